//! The fragments of one ledger as they are recorded, each once.

use std::collections::VecDeque;
use std::sync::Arc;

use archive::live::{KeptPart, LivePart, LiveSegments, RecvError};
use media::VideoTrack;
use media::read::{Header, ParsedFragment, parse_fragment};
use tokio::sync::broadcast;
use wire::{LedgerId, SegmentNumber, SiteId};

use crate::feed::Fragment;

pub(crate) struct Source {
    live: Arc<LiveSegments>,
    ledger: LedgerId,
    parts: broadcast::Receiver<Arc<LivePart>>,
    track: Option<(SegmentNumber, VideoTrack)>,
    /// The media time at which the last fragment ends.
    end_90k: Option<i64>,
    /// Taken, and given back unused. They come first.
    pub(crate) unused: VecDeque<Fragment>,
}

impl Source {
    /// Leaves out what is recorded already, since an earlier process of the module may have seen it.
    pub(crate) fn new(live: Arc<LiveSegments>, site: &SiteId, ledger: LedgerId) -> Self {
        let (_, parts) = live.follow(site, &ledger.stream);
        Self { live, ledger, parts, track: None, end_90k: None, unused: VecDeque::new() }
    }

    /// Cancel safe.
    pub(crate) async fn next(&mut self) -> Fragment {
        if let Some(fragment) = self.unused.pop_front() {
            return fragment;
        }
        loop {
            match self.parts.recv().await {
                Ok(part) if part.ledger == self.ledger => {
                    if let Some(fragment) = self.read(&part) {
                        return fragment;
                    }
                }
                Ok(_) | Err(RecvError::Lagged(_)) => {}
                // Not while there is a follower.
                Err(RecvError::Closed) => std::future::pending().await,
            }
        }
    }

    fn read(&mut self, part: &LivePart) -> Option<Fragment> {
        let track_of = |header: &LivePart| Some((header.segment, Header::parse(&header.data).ok()?.video));
        if part.part == 0 {
            self.track = track_of(part);
            return None;
        }
        if self.track.as_ref().is_none_or(|(segment, _)| *segment != part.segment) {
            let open = self.live.open(&part.site, &part.ledger.stream);
            let is_header =
                |kept: &&LivePart| (&kept.ledger, kept.segment, kept.part) == (&part.ledger, part.segment, 0);
            self.track = track_of(open.iter().map(KeptPart::description).find(is_header)?);
        }
        let track = self.track.clone()?.1;
        let ParsedFragment { info, video: samples, .. } = parse_fragment(&part.data).ok()?;
        let end_90k = info.decode_time_90k.saturating_add(info.duration_90k.into());
        let follows = self.end_90k.replace(end_90k) == Some(info.decode_time_90k);
        Some(Fragment { track, start: part.start, samples, follows })
    }
}
