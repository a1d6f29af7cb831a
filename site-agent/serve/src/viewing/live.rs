//! Gets the frames of a live stream from whichever hub node has them.

use std::sync::Arc;
use std::time::Duration;

use playback::feed::FeedItem;
use playback::feed::live::{self, FeedRequest};
use tokio::sync::mpsc;
use wire::{SiteId, StreamId};

use super::Viewing;
use super::outage::explain;
use crate::context::app::{ApiState, blocking};
use crate::context::other_nodes::{LiveNode, SiteFollower};

/// Players give up after about 10 s, and should learn the cause before.
const FIRST_PICTURE_TIMEOUT: Duration = Duration::from_secs(6);
const QUEUED_MAX: usize = 16;
/// Of the camera's other streams, which may stand in.
const STAND_INS_MAX: usize = 7;

impl Viewing {
    /// Until the receiver is dropped. Without a first picture it ends with the cause; after one, it outlasts any outage.
    pub fn live(&self, site: SiteId, stream: StreamId) -> mpsc::Receiver<FeedItem> {
        let (shared, (viewer, items)) = (self.shared.clone(), mpsc::channel(QUEUED_MAX));
        tokio::spawn(async move {
            tokio::select! {
                why = follow(&shared, site, stream, &viewer) => drop(viewer.send(FeedItem::End(why)).await),
                () = viewer.closed() => {}
            }
        });
        items
    }
}

/// The frames that this node has.
pub(crate) fn own(shared: &ApiState, request: FeedRequest) -> mpsc::Receiver<FeedItem> {
    live::spawn(shared.live_footage(), request)
}

/// Returns why nothing follows.
async fn follow(
    shared: &Arc<ApiState>,
    site: SiteId,
    stream: StreamId,
    viewer: &mpsc::Sender<FeedItem>,
) -> String {
    let known = match blocking(shared, |shared| Ok(shared.known())).await {
        Ok(known) => known,
        Err(error) => return error.to_string(),
    };
    let others = known.into_iter().filter_map(|(at, other)| {
        (at == site && other.camera() == stream.camera() && other != stream).then_some(other)
    });
    let stand_ins = others.take(STAND_INS_MAX).collect();
    let mut follower = SiteFollower::new(shared.other_nodes.clone(), site.clone());
    let mut request = FeedRequest { site, stream, stand_ins, after: None };
    loop {
        let next = follower.next(|node: Option<LiveNode<'_>>| match node {
            Some(LiveNode { nodes, name }) => nodes.feed(name, request.clone()),
            None => own(shared, request.clone()),
        });
        let item = match request.after {
            Some(_) => next.await,
            None => match tokio::time::timeout(FIRST_PICTURE_TIMEOUT, next).await {
                Ok(item) => item,
                Err(_) => return why_no_picture(shared, request.clone()).await,
            },
        };
        match &item {
            FeedItem::End(why) => return why.clone(),
            FeedItem::Video(frame) => request.after = Some(frame.recorded),
            FeedItem::Start(_) | FeedItem::Audio(_) => {}
        }
        let _ = viewer.send(item).await; // the caller notices when the viewer is gone
    }
}

async fn why_no_picture(shared: &Arc<ApiState>, FeedRequest { site, stream, .. }: FeedRequest) -> String {
    let name = format!("{site}/{stream}");
    let explained = blocking(shared, move |shared| Ok(explain(shared, &site, &[stream]))).await;
    let why = match explained {
        Ok((cause, _)) if cause == "not_sent_live" => "the site doesn't send it to the hub live".to_owned(),
        Ok((cause, _)) if cause == "waiting" => "no keyframe has arrived yet".to_owned(),
        Ok((cause, detail)) if detail.is_empty() => cause.replace('_', " "),
        Ok((_, detail)) => detail,
        Err(error) => error.to_string(),
    };
    format!("{name} has no live picture: {why}")
}
