//! The way to a camera: its settings, the addresses that are allowed, what is known about its device, and RTSP.

pub(crate) mod access;
pub(crate) mod device;
pub(crate) mod probe;
pub(crate) mod rtsp;
pub(crate) mod stream;
