//! The frames of a live stream from one node to another.

use std::io;
use std::time::Duration;

use cluster::relay::{Relay, RelayError, Streamed, call};
use decide::NodeId;
use playback::feed::FeedItem;
use playback::feed::live::FeedRequest;
use playback::feed::message::{decode, encode};
use serve::RelayedApi;
use tokio::sync::mpsc;

use super::live;

call!(FEED = "feed": FeedRequest => Streamed);
const QUEUED_MAX: usize = 16;
/// A node refuses the topic while it starts or stops. After this many refusals in a row, the viewer is told.
const REFUSALS_MAX: usize = 10;
const RETRY: Duration = Duration::from_millis(500);

pub(super) fn serve(relay: &Relay, api: RelayedApi) {
    relay.accept(FEED, &api, |api, _, request, stream| live::send(api.feed(request), encode, stream));
}

pub(super) fn watch(relay: &Relay, name: &str, request: FeedRequest) -> mpsc::Receiver<FeedItem> {
    let (relay, name, (viewer, items)) = (relay.clone(), name.to_owned(), mpsc::channel(QUEUED_MAX));
    let Some(node) = live::node_named(&relay, &name) else { return items };
    tokio::spawn(async move {
        let receive = async {
            if let Some(why) = receive(&relay, node, &request, &viewer).await {
                let why = format!("the live pictures of {} arrive at {name}: {why}", request.site);
                let _ = viewer.send(FeedItem::End(why)).await; // the viewer may be gone
            }
        };
        tokio::select! {
            () = receive => {}
            () = viewer.closed() => {}
        }
    });
    items
}

/// Returns why the node won't send the feed. `None` if it may at the next attempt.
async fn receive(
    relay: &Relay,
    node: NodeId,
    request: &FeedRequest,
    viewer: &mpsc::Sender<FeedItem>,
) -> Option<String> {
    for _ in 0..REFUSALS_MAX {
        let mut stream = match relay.open(node, FEED, request).await {
            Ok(stream) => stream,
            Err(error @ RelayError::Busy(_)) => return Some(error.to_string()),
            Err(_) => return None,
        };
        let mut message = match stream.read_message().await {
            Ok(first) => first,
            Err(error) if error.kind() == io::ErrorKind::ConnectionReset => {
                tokio::time::sleep(RETRY).await;
                continue;
            }
            Err(_) => return None,
        };
        loop {
            // A later release may have more kinds of messages.
            if let Some(item) = decode(message) {
                viewer.send(item).await.ok()?;
            }
            message = stream.read_message().await.ok()?;
        }
    }
    Some("it is starting or stopping".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_match_their_examples() {
        hub_fixtures::calls::check_messages(FEED.topic(), decode, encode);
    }
}
