//! Decides which requests reach a camera. Pure.
//!
//! Nothing is passed on as it arrived. A request is parsed strictly and written anew from checked values, so that
//! the camera can't understand it differently than the gateway did.

mod onvif;
mod report;
mod request;
mod response;
mod rtsp;
#[cfg(test)]
mod tests;
mod values;

pub use onvif::{check_onvif, check_search};
pub use report::check_report;
pub use request::Request;
pub use response::ResponseReader;
pub use rtsp::{RtspFilter, check_probe};

/// What to do with a request that isn't forbidden.
#[derive(Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Send this to the camera.
    Forward(String),
    /// Likewise. From now on video may arrive, even if PLAY is sent on another connection.
    Setup(String),
    /// Likewise, and the camera will answer with video.
    Play(String),
    /// Send this back instead of asking the camera, and end the tunnel.
    Reply(String),
}
