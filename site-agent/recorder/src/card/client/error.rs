//! Why a card can't be searched or replayed.

use wire::text::excerpt;

use crate::onvif::recordings::AskError;
use crate::source::rtsp::RtspError;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CardErrorKind {
    Unreachable,
    /// The camera has no free session.
    Busy,
    LoginRefused,
    /// The gateway to the camera passes no replay. That says nothing about the card.
    NotPassed,
    Slow,
    /// A replay has brought no picture at all. That is how a broken card answers, but also one that has a hole there.
    NoPicture,
    /// The camera answers, but not with what was asked for.
    Faulty,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{detail}")]
pub struct CardError {
    pub kind: CardErrorKind,
    /// A whole clause. It never contains credentials.
    pub detail: String,
}

impl CardError {
    pub(super) fn new(kind: CardErrorKind, detail: impl AsRef<str>) -> Self {
        Self { kind, detail: excerpt(detail.as_ref()) }
    }
}

impl From<AskError> for CardError {
    fn from(error: AskError) -> Self {
        match error {
            AskError::Unreachable(detail) => Self { kind: CardErrorKind::Unreachable, detail },
            AskError::Faulty(detail) => Self { kind: CardErrorKind::Faulty, detail },
            AskError::LoginRefused => Self::new(
                CardErrorKind::LoginRefused,
                "the camera refused the ONVIF login: check that its user may search recordings",
            ),
            AskError::TimedOut => {
                Self::new(CardErrorKind::Slow, "the camera's ONVIF service didn't answer in time")
            }
        }
    }
}

impl From<RtspError> for CardError {
    fn from(error: RtspError) -> Self {
        use CardErrorKind::{Busy, Faulty, LoginRefused, NoPicture, Unreachable};
        let (kind, what) = match error {
            RtspError::Address(why) => (Unreachable, format!("can't be connected to: {why}")),
            RtspError::Unreachable(why) => (Unreachable, format!("is unreachable for replay ({why})")),
            RtspError::Tls(why) => (Unreachable, why.to_string()),
            RtspError::NewCertificate(_) => {
                (Unreachable, "shows another certificate than the pinned one".to_owned())
            }
            RtspError::Closed => (Unreachable, "closed the connection during the replay".to_owned()),
            RtspError::Broken(why) => (Unreachable, format!("lost its connection during the replay ({why})")),
            RtspError::Status(status @ (401 | 403)) => (
                LoginRefused,
                format!("refused the login for replay ({status}): check that its user may play recordings"),
            ),
            RtspError::Denied(why) => (LoginRefused, why.to_string()),
            RtspError::Status(status @ (453 | 503)) => {
                (Busy, format!("has no free session for replay ({status})"))
            }
            RtspError::Status(status) => (NoPicture, format!("refused to replay its card ({status})")),
            RtspError::Unsupported(what) | RtspError::Faulty(what) | RtspError::NoMulticast(what) => {
                (Faulty, what)
            }
        };
        Self::new(kind, format!("the camera {what}"))
    }
}
