//! The recorder with real cameras.

mod common;
mod keyframe;
mod logins;
mod recording;
mod tunnels;
mod watch;
