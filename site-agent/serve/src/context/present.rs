//! Timelines, with what the daemon knows in addition to the archive.

use access::Sight;
use archive::Result;
use playback::StreamFootage;
use playback::live::LiveFootage;
use timeline::coverage::Viewpoint;
use timeline::others::{OtherArchives, OwnStream};
use timeline::runs::SiteRunIndex;
use timeline::{Overview, Timeline, TimelineContext};
use wire::{SiteId, StreamId, TimeRange, UnixMicros};

use crate::context::app::{ApiState, DaemonRole};
use crate::context::camera_info::StreamInfo;

/// The footage of a site at all nodes, for the time of one request.
pub(crate) struct SiteFootage<'a> {
    runs: SiteRunIndex<'a>,
    others: OtherArchives,
}

impl ApiState {
    pub(crate) fn other_archives(&self, site: &SiteId) -> OtherArchives {
        self.other_nodes.as_ref().map(|nodes| nodes.archives(site)).unwrap_or_default()
    }

    pub(crate) fn event_archives(&self, site: &SiteId) -> OtherArchives {
        self.other_nodes.as_ref().map(|nodes| nodes.event_archives(site)).unwrap_or_default()
    }

    pub(crate) fn unread_store(&self, site: &SiteId) -> Option<String> {
        self.other_nodes.as_ref()?.unread_store(site)
    }

    pub(crate) fn site_footage(&self, site: &SiteId) -> SiteFootage<'_> {
        SiteFootage { runs: SiteRunIndex::of(&self.served.archive, site), others: self.other_archives(site) }
    }

    pub(crate) fn footage<'a>(
        &'a self,
        site: &'a SiteId,
        stream: &'a StreamId,
        sight: Sight,
    ) -> StreamFootage<'a> {
        let info = self.served.cameras.stream_info(site, stream);
        let context = self.present(site, stream, info.as_ref(), wire::clock::wall());
        let others = self.other_archives(site);
        StreamFootage {
            archive: &self.served.archive,
            tails: &*self.served.tails,
            others,
            site,
            stream,
            context,
            sight,
        }
    }

    pub(crate) fn live_footage(&self) -> LiveFootage {
        LiveFootage { archive: self.served.archive.read_only(), live: self.served.live.clone() }
    }

    /// The current timeline of a stream.
    pub(crate) fn timeline(&self, site: &SiteId, stream: &StreamId, range: TimeRange) -> Result<Timeline> {
        self.footage(site, stream, Sight::unlimited()).timeline(range)
    }

    /// Like [`Self::timeline`], without single segments, and fast for any range.
    pub(crate) fn overview(
        &self,
        SiteFootage { runs, others }: &SiteFootage<'_>,
        (site, stream): (&SiteId, &StreamId),
        range: TimeRange,
    ) -> Result<Overview> {
        let info = self.served.cameras.stream_info(site, stream);
        let present = self.present(site, stream, info.as_ref(), wire::clock::wall());
        others.overview(OwnStream { runs, tails: &*self.served.tails, site, stream }, range, present)
    }

    /// What is known about a stream besides its footage. `reported` is its state as reported by the recorder.
    pub(crate) fn present(
        &self,
        site: &SiteId,
        stream: &StreamId,
        reported: Option<&StreamInfo>,
        now: UnixMicros,
    ) -> TimelineContext {
        let viewpoint = match self.served.role {
            DaemonRole::Site(_) => Viewpoint::Recorder,
            DaemonRole::Hub => Viewpoint::Vault { late: self.served.cameras.late(site) },
        };
        TimelineContext {
            current: reported.and_then(|info| info.not_recording.clone()),
            unrecorded: self.served.cameras.unrecorded(site, stream),
            viewpoint,
            replicate: self.served.cameras.replicate(site, stream),
            configured: reported.is_some(),
            now,
            ..TimelineContext::default()
        }
    }
}
