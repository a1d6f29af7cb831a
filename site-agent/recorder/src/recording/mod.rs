//! `camera` keeps one stream connected and says why it isn't; `virtual_server` records all cameras of a site.

pub mod camera;
pub mod virtual_server;
