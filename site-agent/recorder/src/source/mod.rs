//! The way to a camera: its settings, the addresses and logins that are allowed, and RTSP.

pub(crate) mod access;
pub(crate) mod probe;
pub(crate) mod rtsp;
pub(crate) mod stream;
