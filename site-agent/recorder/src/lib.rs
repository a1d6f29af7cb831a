//! Records RTSP cameras into an archive.
//!
//! | module | content |
//! |---|---|
//! | `source` | the way to a camera: allowed addresses, what is known about each device, RTSP and its transports |
//! | `onvif` | finds cameras and their streams, asks for keyframes, and reads their own detections |
//! | [`settings`] | the configuration of cameras |
//! | [`recording`] | keeps streams connected, and records them at the site or on a standby |
//! | [`card`] | fills gaps from a camera's memory card |
//! | [`outside_hours`] | finds footage from times at which a camera was meant to be off |
//! | [`probe`] | checks whether cameras are reachable and would deliver their streams |
//!
//! This crate doesn't know the hub, nor the rest of a site's configuration.

pub mod card;
mod onvif;
pub mod outside_hours;
pub mod probe;
pub mod recording;
pub mod settings;
mod source;
