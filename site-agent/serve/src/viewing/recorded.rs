//! Recorded footage as a feed. A hub node reads what it lacks from the others, so a feed outlives the site's keeper.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use playback::feed::FeedItem;
use playback::feed::recorded::{Progress, RecordedFeed};
use tokio::sync::mpsc;
use wire::{SiteId, StreamId, TimeRange, UnixMicros};

use super::Viewer;
use crate::context::app::{ApiState, blocking};
use crate::http::error::{ApiError, ErrorKind};

/// How often a feed that has reached the present looks for more.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// With the segment that it has read last, this is all that a feed keeps in memory.
const QUEUED_ITEMS_MAX: usize = 64;

impl Viewer {
    /// Returns when the first frame is there. Without an end, the feed follows the growing recording. It reads only as
    /// fast as it is emptied, and stops when the receiver is dropped.
    pub async fn recorded(
        &self,
        site: SiteId,
        stream: StreamId,
        from: UnixMicros,
        to: Option<UnixMicros>,
    ) -> Result<mpsc::Receiver<FeedItem>, ApiError> {
        if to.is_some_and(|to| to <= from) {
            return Err(ApiError::invalid("from", "it must be earlier than `to`"));
        }
        let sight = self.admission.sight(&site, stream.camera())?;
        let seen = sight.parts_of(TimeRange::new(from, to.unwrap_or(UnixMicros::MAX))).next();
        let from = seen
            .ok_or_else(|| ApiError::new(ErrorKind::Forbidden, "nothing of this range may be seen"))?
            .start;
        let feed = Mutex::new(RecordedFeed::new(from, to));
        let reader = Arc::new(Reader { viewer: self.clone(), site, stream, feed });
        let first = reader.next().await?;
        let (sender, receiver) = mpsc::channel(QUEUED_ITEMS_MAX);
        tokio::spawn(async move {
            tokio::select! {
                () = sender.closed() => {}
                () = reader.send(first, &sender) => {}
            }
        });
        Ok(receiver)
    }
}

struct Reader {
    viewer: Viewer,
    site: SiteId,
    stream: StreamId,
    feed: Mutex<RecordedFeed>,
}

impl Reader {
    /// At least one item.
    async fn next(self: &Arc<Self>) -> Result<Vec<FeedItem>, ApiError> {
        loop {
            let reader = self.clone();
            let advance = move |shared: &ApiState| {
                let sight = reader.viewer.admission.sight(&reader.site, reader.stream.camera())?;
                let footage = shared.footage(&reader.site, &reader.stream, sight);
                Ok(reader.feed.lock().advance(&footage, wire::clock::wall())?)
            };
            match blocking(&self.viewer.shared, advance).await? {
                Progress::Items(items) if items.is_empty() => {}
                Progress::Items(items) => return Ok(items),
                Progress::Waiting => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }

    async fn send(self: &Arc<Self>, mut items: Vec<FeedItem>, sender: &mpsc::Sender<FeedItem>) {
        loop {
            for item in items {
                let is_last = matches!(item, FeedItem::End(_));
                if sender.send(item).await.is_err() || is_last {
                    return;
                }
            }
            items = match self.next().await {
                Ok(items) => items,
                Err(error)
                    if matches!(
                        error.kind(),
                        ErrorKind::Busy | ErrorKind::TooManyRequests | ErrorKind::NodeDown
                    ) =>
                {
                    tokio::time::sleep(POLL_INTERVAL).await;
                    Vec::new()
                }
                Err(error) => vec![FeedItem::End(error.to_string())],
            };
        }
    }
}
