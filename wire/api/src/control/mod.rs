//! The control log as the API shows it, and operators' requests that change it.
//!
//! Members with `skip_deserializing` are sent, but not described: they are internal and may change. A variant `Unknown`
//! is never sent: it stands for one that only a later release knows.

mod authority;
mod explanation;
mod internal;
mod keepers;
mod log;
mod plan;
mod requests;
mod site;

pub use authority::*;
pub use explanation::*;
pub use internal::Internal;
pub use keepers::*;
pub use log::*;
pub use plan::*;
pub use requests::*;
pub use site::*;
