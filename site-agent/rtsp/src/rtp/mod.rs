//! Turns a feed into RTP and RTCP packets, and describes it in SDP. Pure: the time comes in as an argument.
//!
//! Pictures and sound are sent as they were recorded. [`Packetizer`] is where to start.

mod burst;
mod description;
mod error;
mod jpeg;
mod packetizer;
mod payload;
mod rtcp;
#[cfg(test)]
mod tests;
mod timeline;

pub use burst::{Burst, PACKET_BYTES_MAX};
pub use description::{Description, Track};
pub use error::RtpError;
pub use packetizer::{Packetizer, Packets};
pub use timeline::Mode;
