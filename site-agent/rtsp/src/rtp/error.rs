//! Why something can't be sent.

use media::VideoCodec;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RtpError {
    #[error("the video changes from {} to {}; play it again", .from.name(), .to.name())]
    CodecChanged { from: VideoCodec, to: VideoCodec },
    #[error("the recording's {} parameters are invalid", .0.name())]
    Parameters(VideoCodec),
    #[error("a frame can't be sent: {0}")]
    Frame(&'static str),
}
