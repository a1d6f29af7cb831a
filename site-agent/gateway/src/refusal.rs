//! Why the gateway doesn't do what a hub node asks.

use std::fmt::Display;

use wire::proto;
pub use wire::proto::GatewayRefusalCode as RefusalCode;
use wire::text::excerpt;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    pub code: RefusalCode,
    /// One short line. It never quotes a URL or a header, which may contain a password.
    pub detail: String,
}

impl Refusal {
    pub(crate) fn new(code: RefusalCode, detail: impl Display) -> Self {
        Self { code, detail: excerpt(&detail.to_string()) }
    }

    pub(crate) fn forbidden_request(detail: impl Display) -> Self {
        Self::new(RefusalCode::ForbiddenRequest, detail)
    }

    /// Whether it is logged and sent to all nodes. They learn the others from their own probes.
    pub(crate) fn is_reported(&self) -> bool {
        use RefusalCode::{CameraPortClosed, CameraUnreachable, SwitchedOff};
        !matches!(self.code, CameraPortClosed | CameraUnreachable | SwitchedOff)
    }

    pub(crate) fn to_proto(&self, node: &str, stream: &str) -> proto::GatewayRefusal {
        proto::GatewayRefusal {
            code: self.code.into(),
            detail: self.detail.clone(),
            stream: excerpt(stream),
            node: node.to_owned(),
        }
    }
}
