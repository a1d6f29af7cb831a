//! One stream of a camera as it is recorded: by the site, else by the standby, else by a partner.

mod pieces;
mod playhead;
mod switch;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use archive::live::{LivePart, load_for_viewer};
use archive::previews::PreviewSubscription;
use futures::StreamExt;
use futures::stream::{FuturesUnordered, SelectAll};
use media::preview::FragmentPreview;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use tokio_stream::wrappers::BroadcastStream;
use wire::{LedgerId, SiteId, StreamId, UnixMicros};

use self::switch::Switch;
use super::FeedItem;
use crate::live::LiveFootage;
use crate::live::partner::Partner;

const QUEUED_MAX: usize = 64;
/// How often silence is checked for.
const TICK: Duration = Duration::from_millis(200);

/// Hub nodes send it to each other.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FeedRequest {
    pub site: SiteId,
    pub stream: StreamId,
    /// The camera's other streams. A standby or a partner may record only one of them.
    pub stand_ins: Vec<StreamId>,
    /// The last frame that the viewer has from another node.
    pub after: Option<UnixMicros>,
}

/// Begins at the latest keyframe, and goes on until the receiver is dropped. No recorder waits for it: a receiver that
/// falls behind by about a minute continues at a later keyframe.
pub fn spawn(footage: LiveFootage, request: FeedRequest) -> mpsc::Receiver<FeedItem> {
    let (viewer, items) = mpsc::channel(QUEUED_MAX);
    let FeedRequest { site, stream, stand_ins, after } = request;
    let streams: Vec<_> = [stream.clone()].into_iter().chain(stand_ins).collect();
    let feed = LiveFeed {
        footage,
        partner: Partner::new(site.clone(), streams.clone()).preferring(stream.clone()),
        switch: Switch::new(stream, after, wire::clock::now()),
        site,
        streams,
        previews: BTreeMap::new(),
    };
    tokio::spawn(feed.run(viewer));
    items
}

struct LiveFeed {
    footage: LiveFootage,
    site: SiteId,
    streams: Vec<StreamId>,
    partner: Partner,
    switch: Switch,
    previews: BTreeMap<LedgerId, PreviewSubscription>,
}

impl LiveFeed {
    async fn run(mut self, viewer: mpsc::Sender<FeedItem>) {
        let follow = |stream| BroadcastStream::new(self.footage.live.follow(&self.site, stream).1);
        let mut parts: SelectAll<_> = self.streams.iter().map(follow).collect();
        let mut open =
            Vec::from_iter(self.streams.iter().flat_map(|stream| self.footage.live.open(&self.site, stream)));
        open.retain(|kept| {
            let ledger = &kept.description().ledger;
            self.switch.may_show(ledger, self.footage.recorder(ledger))
        });
        for part in load_for_viewer(open).await {
            self.switch.handle_part(&part, self.footage.recorder(&part.ledger), part.since);
        }
        loop {
            let now = wire::clock::now();
            let items = self.switch.take_items(now);
            self.subscribe(now);
            for item in items {
                let _ = viewer.send(item).await; // noticed below
            }
            tokio::select! {
                biased;
                () = viewer.closed() => return,
                // The end of a fragment comes before the preview of the next one.
                Some(part) = parts.next() => if let Ok(part) = part {
                    self.handle_part(&part);
                },
                Some((ledger, preview)) = next_preview(&mut self.previews) => {
                    self.switch.handle_preview(&ledger, preview, wire::clock::now());
                }
                () = tokio::time::sleep(TICK) => {}
            }
        }
    }

    fn handle_part(&mut self, part: &LivePart) {
        self.switch.handle_part(part, self.footage.recorder(&part.ledger), wire::clock::now());
    }

    fn subscribe(&mut self, now: Instant) {
        self.partner.watch(&self.footage, self.switch.wants_partner(now), now);
        let wanted = self.switch.wanted_previews(now);
        self.previews.retain(|ledger, _| wanted.contains(&ledger));
        for ledger in wanted {
            let subscribe = || self.footage.live.previews(&self.site).subscribe(ledger);
            self.previews.entry(ledger.clone()).or_insert_with(subscribe);
        }
    }
}

/// `None` without subscriptions. Cancel safe.
async fn next_preview(
    previews: &mut BTreeMap<LedgerId, PreviewSubscription>,
) -> Option<(LedgerId, Arc<FragmentPreview>)> {
    let mut waiting = FuturesUnordered::new();
    for (ledger, subscription) in previews {
        waiting.push(async move {
            let preview = subscription.recv().await;
            (ledger.clone(), preview)
        });
    }
    waiting.next().await
}
