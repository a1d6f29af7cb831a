//! The fragments of one ledger as they are recorded, each once.

use std::collections::VecDeque;
use std::sync::Arc;

use archive::live::{LivePart, LiveSegments, RecvError};
use media::VideoTrack;
use media::read::{Header, parse_fragment};
use tokio::sync::broadcast;
use wire::{LedgerId, SegmentNumber, SiteId};

use crate::feed::Fragment;

pub(crate) struct Source {
    live: Arc<LiveSegments>,
    ledger: LedgerId,
    parts: broadcast::Receiver<Arc<LivePart>>,
    track: Option<(SegmentNumber, VideoTrack)>,
    last: Option<(SegmentNumber, u32)>,
    /// Taken, and given back unused. They come first.
    pub(crate) unused: VecDeque<Fragment>,
}

impl Source {
    /// Leaves out what is recorded already, since an earlier process of the module may have seen it.
    pub(crate) fn new(live: Arc<LiveSegments>, site: &SiteId, ledger: LedgerId) -> Self {
        let (_, parts) = live.follow(site, &ledger.stream);
        Self { live, ledger, parts, track: None, last: None, unused: VecDeque::new() }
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
            let is_header = |kept: &&Arc<LivePart>| {
                (&kept.ledger, kept.segment, kept.part) == (&part.ledger, part.segment, 0)
            };
            self.track = track_of(open.iter().find(is_header)?);
        }
        let (track, samples) = (self.track.clone()?.1, parse_fragment(&part.data).ok()?.video);
        let follows = self.last.replace((part.segment, part.part)) == Some((part.segment, part.part - 1));
        Some(Fragment { track, start: part.start, samples, follows })
    }
}
