//! The recorder with simulated cameras.

mod card_holes;
mod cards;
mod channels;
mod common;
mod descriptions;
mod detections;
mod devices;
mod findings;
mod keyframe;
mod logins;
mod odd_camera;
mod oddities;
mod onvif_devices;
mod recording;
mod restarts;
mod scripted_device;
mod transports;
mod tunnels;
mod watch;
