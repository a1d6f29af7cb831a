//! Whether a stream is received from its camera's multicast group.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::proto;
use wire::text::excerpt;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, ToSchema)]
pub struct MulticastStatus {
    /// For example `239.1.1.1:5000`. If there is one, there is a `multicast.sdp`.
    pub group: Option<String>,
    /// Why the stream is recorded by unicast instead. Continues "the camera …".
    pub failure: Option<String>,
    /// The camera has agreed over ONVIF to send without any session. Otherwise it may stop after the last recorder has.
    pub outlasts_recorder: bool,
}

impl From<MulticastStatus> for proto::MulticastStatus {
    fn from(MulticastStatus { group, failure, outlasts_recorder }: MulticastStatus) -> Self {
        let failure = failure.as_deref().map(excerpt).unwrap_or_default();
        Self { group: group.unwrap_or_default(), failure, outlasts_recorder }
    }
}

impl From<&proto::MulticastStatus> for MulticastStatus {
    fn from(sent: &proto::MulticastStatus) -> Self {
        let text = |text: &str| (!text.is_empty()).then(|| excerpt(text));
        Self {
            group: text(&sent.group),
            failure: text(&sent.failure),
            outlasts_recorder: sent.outlasts_recorder,
        }
    }
}
