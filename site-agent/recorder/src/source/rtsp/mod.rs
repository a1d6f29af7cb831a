//! An RTSP client that puts up with what cameras really send. The `retina` crate turns packets of video and metadata into frames.
//!
//! | module | content |
//! |---|---|
//! | `message`, `sdp` | what a camera sends, read leniently (pure) |
//! | `group` | where a camera multicasts to, and the SDP file for others who watch it there (pure) |
//! | `login` | answers to a camera's challenges (pure) |
//! | `client`, `http_tunnel` | one connection: requests, and their answers |
//! | `describe`, `session`, `playing`, `keep_alive`, `teardown` | a session from DESCRIBE to its end |
//! | `reports` | receiver reports (pure) |
//! | `packing` | the names of the video encodings and packings that can't be recorded (pure) |
//! | `transport` | how bytes and packets arrive from the camera, with one module for each transport |
//! | `rtp`, `source`, `video_repair`, `jpeg_repair`, `replay_times`, `track` | from packets to frames (pure) |
//! | `video` | parameter sets and keyframes of H.264 and H.265 (pure) |
//! | `sound` | every packing of AAC; Opus and G.711 (pure) |
//! | `transcript` | a session's requests and answers, for a bug report |
//!
//! Whatever a camera answers, connections go only to allowed addresses, and the login only to the configured host.

mod bits;
mod client;
mod describe;
mod error;
mod group;
mod http_tunnel;
mod jpeg_repair;
mod keep_alive;
mod login;
mod message;
mod packing;
mod parameters;
mod playing;
mod replay_times;
mod reports;
mod rtp;
mod sdp;
mod session;
mod sound;
mod source;
mod teardown;
mod track;
mod transcript;
mod transport;
mod video;
mod video_repair;

pub(crate) use describe::SessionOptions;
pub(crate) use error::RtspError;
pub use group::{MulticastSession, fuzz_group};
pub(crate) use message::{HEAD_BYTES_MAX, Head};
pub(crate) use playing::{Playing, arrival_now};
pub(crate) use replay_times::ReplayProgress;
pub(crate) use reports::ReportTolerance;
pub(crate) use session::{Described, SoundOffer, TrackIndex};
pub(crate) use teardown::Teardowns;
pub(crate) use track::{Item, Picture, TrackKind};
pub use track::{fuzz_replay, fuzz_track};
pub(crate) use transcript::Transcript;
