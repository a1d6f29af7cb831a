//! What any answer needs: errors, pages, limits on work, the listener.

pub(crate) mod audit_details;
pub(crate) mod background;
pub(crate) mod byte_range;
pub(crate) mod client;
pub(crate) mod error;
pub(crate) mod html;
pub(crate) mod page;
pub(crate) mod server;
pub(crate) mod slots;
pub(crate) mod stream;
pub(crate) mod work_queue;
