//! Live pictures from one node to another. The viewer's node sends the subscription, and gets messages until either ends the
//! stream. A message begins with 0 and has an event as JSON, or with 1 and has an epoch of 8 bytes and video.

use api::live::LiveEvent;
use bytes::{Buf, Bytes};
use cluster::relay::{Relay, RelayError, Streamed, call};
use playback::live::tile::{Subscription, TileMessage};
use serve::RelayedApi;
use tokio::sync::mpsc;
use wire::UnixMicros;
use wire::shares::on_behalf_of;

use super::live;

call!(TILE = "tile": Subscription => Streamed);
const EVENT: u8 = 0;
const VIDEO: u8 = 1;

pub(super) fn serve(relay: &Relay, api: RelayedApi) {
    relay.accept(TILE, &api, |api, _, camera, stream| live::send(api.tile(camera), encode, stream));
}

pub(super) fn watch(relay: &Relay, name: &str, camera: Subscription) -> mpsc::Receiver<TileMessage> {
    let (relay, (viewer, messages)) = (relay.clone(), mpsc::channel(1));
    let Some(node) = live::node_named(&relay, name) else { return messages };
    tokio::spawn(async move {
        let receive = async {
            let opening = on_behalf_of(camera.viewer.as_str().into(), relay.open(node, TILE, &camera));
            let mut stream = match opening.await {
                Ok(stream) => stream,
                Err(error @ RelayError::Busy(_)) => {
                    let (cause, detail) = ("rate_limited".to_owned(), error.to_string());
                    let refusal = LiveEvent::Unavailable { tile: camera.tile, cause, detail, since_us: None };
                    return viewer.send(TileMessage::Event(refusal)).await.ok();
                }
                Err(_) => return None,
            };
            loop {
                // A later release may have more kinds of messages.
                if let Some(message) = decode(stream.read_message().await.ok()?) {
                    viewer.send(message).await.ok()?;
                }
            }
        };
        tokio::select! {
            _ = receive => {}
            () = viewer.closed() => {}
        }
    });
    messages
}

fn encode(message: &TileMessage) -> Vec<u8> {
    match message {
        TileMessage::Event(event) => [&[EVENT][..], serde_json::json!(event).to_string().as_bytes()].concat(),
        TileMessage::Video { epoch, mp4 } => [&[VIDEO][..], &epoch.0.to_be_bytes(), mp4].concat(),
    }
}

fn decode(mut message: Bytes) -> Option<TileMessage> {
    match message.try_get_u8().ok()? {
        EVENT => serde_json::from_slice(&message).ok().map(TileMessage::Event),
        VIDEO => Some(TileMessage::Video { epoch: UnixMicros(message.try_get_i64().ok()?), mp4: message }),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_match_their_examples() {
        hub_fixtures::calls::check_messages(TILE.topic(), decode, encode);
    }
}
