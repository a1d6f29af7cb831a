//! What the daemon knows about its sites and cameras, apart from what is in its archive.

use std::collections::{BTreeMap, BTreeSet};

use api::footage::{CameraCounts, Footage, SiteFigures, SiteState};
use api::names::SiteNames;
use api::status::StreamFindings;
use archive::LedgerRecord;
use serde::{Deserialize, Serialize};
use wire::proto::GapCause;
use wire::time::rfc3339;
use wire::{ReplicationMode, SiteId, StreamId, UnixMicros};

/// A summary of the footage of one or more streams.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FootageSummary {
    pub first: Option<UnixMicros>,
    pub last: Option<UnixMicros>,
    pub bytes: u64,
}

impl FootageSummary {
    pub fn of(record: &LedgerRecord) -> Self {
        // What a vault writes about footage, such as a posted event, doesn't make the footage longer.
        let written = record.next > 0 && (record.bytes > 0 || !record.salvage);
        Self {
            first: written.then_some(UnixMicros(record.opened_us)),
            last: written.then_some(UnixMicros(record.last_us)),
            bytes: record.bytes,
        }
    }

    pub fn add(&mut self, other: &Self) {
        self.first = [self.first, other.first].into_iter().flatten().min();
        self.last = self.last.max(other.last);
        self.bytes += other.bytes;
    }

    pub(crate) fn describe(&self) -> Footage {
        Footage { first: self.first.map(rfc3339), last: self.last.map(rfc3339), bytes: self.bytes }
    }
}

#[derive(Clone, Debug)]
pub struct CameraInfo {
    pub site: SiteId,
    pub camera: String,
    /// For display.
    pub name: String,
    pub streams: Vec<StreamInfo>,
}

#[derive(Clone, Debug)]
pub struct StreamInfo {
    pub stream: StreamId,
    /// `connecting`, `recording`, `down`, `refused` or `unknown`.
    pub state: String,
    /// The reason for the state.
    pub detail: String,
    /// Why nothing is being recorded at the moment, if so.
    pub not_recording: Option<(GapCause, String)>,
    pub findings: StreamFindings,
}

/// The state of a site with its reason.
#[derive(Clone, Debug)]
pub struct SiteStatus {
    pub state: SiteState,
    /// `None` if that is unknown.
    pub since: Option<UnixMicros>,
    /// A sentence for people.
    pub description: String,
    pub cameras: CameraCounts,
    pub labels: BTreeMap<String, String>,
}

/// Provides information about the cameras of a daemon.
pub trait CameraInfoSource: Send + Sync {
    fn cameras(&self) -> Vec<CameraInfo>;

    fn names(&self, site: &SiteId) -> SiteNames {
        let cameras = self.cameras().into_iter().filter(|camera| camera.site == *site);
        SiteNames::new(site.as_str(), None, &cameras.map(|info| (info.camera, info.name)).collect())
    }

    /// One stream of a configured camera.
    fn stream_info(&self, site: &SiteId, stream: &StreamId) -> Option<StreamInfo> {
        let mut of_camera = self.cameras().into_iter().filter(|camera| camera.site == *site);
        of_camera.find_map(|camera| camera.streams.into_iter().find(|info| info.stream == *stream))
    }

    /// At a site: the other sites whose cameras it records as their partner. Asked at every request.
    fn partner_sites(&self) -> BTreeSet<SiteId> {
        BTreeSet::new()
    }

    /// At the hub: the footage on other nodes, as each reported it last. A stream occurs once for each node.
    fn footage_elsewhere(&self) -> Vec<((SiteId, StreamId), FootageSummary)> {
        Vec::new()
    }

    /// The states of all sites that are in service.
    fn site_statuses(&self) -> BTreeMap<SiteId, SiteStatus>;

    fn figures(&self, _site: &SiteId) -> SiteFigures {
        SiteFigures::default()
    }

    /// At the hub: why footage of a site may be late, for example because the site is disconnected.
    fn late(&self, _site: &SiteId) -> Option<String> {
        None
    }

    /// At the hub: since when and why a stream isn't recorded, if the site's recorder is known to be down.
    fn unrecorded(&self, _site: &SiteId, _stream: &StreamId) -> Option<(UnixMicros, GapCause, String)> {
        None
    }

    /// The machines whose audit records this daemon may lack. Sites that are out of service count only if `asked` names them.
    fn missing_audit_records(&self, _asked: Option<&str>) -> Vec<api::audit::MissingRecords> {
        Vec::new()
    }

    /// Whether and when the stream is sent to the hub.
    fn replicate(&self, _site: &SiteId, _stream: &StreamId) -> ReplicationMode {
        ReplicationMode::Live
    }
}
