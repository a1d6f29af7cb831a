//! Live video as an endless MP4.
//!
//! It starts with the header and the latest keyframe of the current segment. It ends when the parameters change, or when another
//! recorder takes over, because the header is then no longer valid. Clients that are too slow miss frames and continue at the
//! next keyframe.

use std::sync::Arc;
use std::time::Duration;

use api::live::Recorder;
use archive::live::{KeptPart, LivePart, RecvError, load_for_viewer};
use archive::previews::PreviewSubscription;
use bytes::Bytes;
use tokio::sync::broadcast::Receiver;
use tokio::time::Instant;
use wire::{LedgerId, OriginKind, SegmentNumber, SiteId, StreamId};

use super::footage::LiveFootage;

/// How long the current recorder must be silent before the stream ends because of another recorder.
const SILENT_AFTER: Duration = Duration::from_secs(3);

pub struct Viewer {
    footage: LiveFootage,
    site: SiteId,
    stream: StreamId,
    parts: Receiver<Arc<LivePart>>,
    ledger: LedgerId,
    header: Bytes,
    /// The last segment for which the header is valid.
    segment: SegmentNumber,
    /// Since when only another recorder has sent parts.
    other_since: Option<Instant>,
    /// Parts were missed, so decoding must restart at a keyframe.
    wants_key: bool,
    /// Keeps a partner sending.
    _watched: Vec<PreviewSubscription>,
}

impl Viewer {
    /// Waits until a segment is being recorded. Also returns the data with which to start. Without `recorder`, a partner's is
    /// only taken while nobody else sends.
    pub async fn join(
        footage: LiveFootage,
        site: SiteId,
        stream: StreamId,
        recorder: Option<Recorder>,
    ) -> Option<(Self, Vec<Bytes>)> {
        let (mut open, mut parts) = footage.live.follow(&site, &stream);
        let is_partners = |part: &LivePart| part.ledger.origin.kind() == OriginKind::Partner;
        let others_send = || {
            let now = wire::clock::now();
            let open = footage.live.open(&site, &stream);
            open.iter().map(KeptPart::description).any(|part| {
                !is_partners(part) && now < part.since + part.end.since(part.start) + SILENT_AFTER
            })
        };
        let takes_partner = recorder.map_or_else(|| !others_send(), |recorder| recorder == Recorder::Partner);
        let is_wanted = |part: &LivePart| match recorder {
            Some(recorder) => recorder == footage.recorder(&part.ledger),
            None => takes_partner || !is_partners(part),
        };
        let mut watched = match takes_partner {
            true => footage.watch(&site, &footage.partner_ledgers(&site, std::slice::from_ref(&stream))),
            false => Vec::new(),
        };
        if !open.first().map(KeptPart::description).is_some_and(is_wanted) {
            open = footage.live.open(&site, &stream);
            open.retain(|kept| is_wanted(kept.description()));
            let newest = open.iter().rposition(|kept| kept.description().part == 0).unwrap_or(0);
            open.drain(..newest);
        }
        let mut open = load_for_viewer(open).await;
        // Of a recorder that is silent, only the header is left. It is of use if that recorder goes on.
        let is_silent =
            matches!(&open[..], [only] if only.part == 0 && wire::clock::now() > only.since + SILENT_AFTER);
        let old_header = open.pop_if(|_| is_silent);
        let header_of = |part: &LivePart| {
            old_header.clone().filter(|header| {
                part.part > 0 && (&header.ledger, header.segment) == (&part.ledger, part.segment)
            })
        };
        while open.first().is_none_or(|first| first.part != 0) {
            open = match parts.recv().await {
                Ok(part) if !is_wanted(&part) => continue,
                Ok(part) => header_of(&part).into_iter().chain([part]).collect(),
                Err(RecvError::Lagged(_)) => Vec::new(),
                Err(RecvError::Closed) => return None,
            };
        }
        let header = open.first()?;
        watched.retain(|_| is_partners(header));
        let from = open.iter().rposition(|part| part.key);
        let latest = from.and_then(|from| open.get(from..)).unwrap_or_default();
        let first = std::iter::once(header).chain(latest).map(|part| part.data.clone()).collect();
        let viewer = Self {
            footage,
            ledger: header.ledger.clone(),
            header: header.data.clone(),
            segment: header.segment,
            other_since: None,
            wants_key: from.is_none(),
            _watched: watched,
            site,
            stream,
            parts,
        };
        Some((viewer, first))
    }

    /// `None` at the end of the stream.
    pub async fn next(&mut self) -> Option<Bytes> {
        loop {
            let received = match self.other_since {
                Some(since) => tokio::time::timeout_at(since + SILENT_AFTER, self.parts.recv()).await.ok()?,
                None => self.parts.recv().await,
            };
            match received {
                Ok(part) if part.ledger != self.ledger => {
                    self.other_since.get_or_insert_with(|| Instant::from_std(wire::clock::now()));
                }
                Ok(part) => {
                    self.other_since = None;
                    if !self.fits(&part) {
                        return None;
                    }
                    if part.part > 0 && (part.key || !self.wants_key) {
                        self.wants_key = false;
                        return Some(part.data.clone());
                    }
                }
                Err(RecvError::Lagged(_)) => self.wants_key = true,
                Err(RecvError::Closed) => return None,
            }
        }
    }

    /// Whether the header that was sent is also valid for this part.
    fn fits(&mut self, part: &LivePart) -> bool {
        if part.segment == self.segment {
            return true;
        }
        let fits = if part.part == 0 {
            part.data == self.header
        } else {
            // The part with the new header was missed.
            let open = self.footage.live.open(&self.site, &self.stream);
            open.iter().map(KeptPart::description).any(|first| {
                first.part == 0
                    && (&first.ledger, first.segment) == (&part.ledger, part.segment)
                    && first.data == self.header
            })
        };
        if fits {
            self.segment = part.segment;
        }
        fits
    }
}
