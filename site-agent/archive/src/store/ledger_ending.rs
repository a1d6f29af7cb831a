//! How consecutive entries of a ledger end, which tells how its run ended. Pure.

use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::proto::{Gap, Segment};

/// The event with which a site reports that footage will be deleted before it can be sent to the hub.
pub const FORECAST: &str = "replication.forecast";
/// The last event of a recorder that was stopped.
pub const STOPPED: &str = "recorder.stopped";
/// The last event of a stream whose camera was removed from the configuration while the site's recorder was running.
pub const CAMERA_REMOVED: &str = "camera.removed";

#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct LedgerEnding {
    /// The end of the last segment or gap.
    #[prost(int64, optional, tag = "1")]
    pub last_us: Option<i64>,
    /// Did the recorder write any of these entries? Retention and the forecast also write to its ledgers.
    #[prost(bool, tag = "2")]
    pub by_recorder: bool,
    /// When the recorder was stopped, if it has written nothing since.
    #[prost(int64, optional, tag = "3")]
    pub stopped_us: Option<i64>,
    /// Whether the camera was removed from the configuration, and the recorder has written nothing since.
    #[prost(bool, tag = "4")]
    pub removed: bool,
}

impl LedgerEnding {
    pub fn of(entry: &Entry) -> Self {
        match entry.kind() {
            Some(Kind::Segment(Segment { end_us, .. }) | Kind::Gap(Gap { end_us, .. })) => {
                Self { last_us: Some(*end_us), by_recorder: true, ..Self::default() }
            }
            Some(Kind::Event(event)) => Self {
                last_us: None,
                by_recorder: event.kind != FORECAST,
                stopped_us: (event.kind == STOPPED).then_some(event.at_us),
                removed: event.kind == CAMERA_REMOVED,
            },
            Some(Kind::Tombstone(_) | Kind::Salvage(_)) | None => Self::default(),
        }
    }

    pub fn followed_by(self, later: Self) -> Self {
        if later.last_us.is_some() {
            return later;
        }
        Self {
            last_us: self.last_us,
            by_recorder: self.by_recorder || later.by_recorder,
            stopped_us: self.stopped_us.max(later.stopped_us),
            removed: self.removed || later.removed,
        }
    }
}
