//! Live pictures from one node to another. The viewer's node sends the subscription, and gets messages until either ends the
//! stream. A message begins with 0 and has an event as JSON, or with 1 and has an epoch of 8 bytes and video.

use api::live::LiveEvent;
use bytes::{Buf, Bytes};
use playback::live::tile::{Subscription, TileMessage};
use serve::RelayedApi;
use tokio::sync::mpsc;
use wire::UnixMicros;

use crate::cluster::framing;
use crate::cluster::relay::{Relay, RelayError, RelayStream};

const TOPIC: &str = "tile";
const EVENT: u8 = 0;
const VIDEO: u8 = 1;

pub(super) fn serve(relay: &Relay, api: RelayedApi) {
    relay.accept(TOPIC, move |_, stream| send(api.clone(), stream));
}

async fn send(api: RelayedApi, mut stream: RelayStream) {
    let Ok(camera) = stream.read_json().await else { return };
    let mut messages = api.tile(camera);
    loop {
        let message = tokio::select! {
            message = messages.recv() => message,
            _ = stream.send.stopped() => None,
        };
        let Some(message) = message else { return };
        if framing::write(&mut stream.send, &encode(&message)).await.is_err() {
            return;
        }
    }
}

pub(super) fn watch(relay: &Relay, name: &str, camera: Subscription) -> mpsc::Receiver<TileMessage> {
    let (relay, (viewer, messages)) = (relay.clone(), mpsc::channel(1));
    let Some((node, _)) = relay.members().into_iter().find(|(_, member)| member.name == name) else {
        return messages;
    };
    tokio::spawn(async move {
        let receive = async {
            let mut stream = match relay.open(node, TOPIC).await {
                Ok(stream) => stream,
                Err(error @ RelayError::Busy(_)) => {
                    let (cause, detail) = ("rate_limited".to_owned(), error.to_string());
                    let refusal = LiveEvent::Unavailable { tile: camera.tile, cause, detail, since_us: None };
                    return viewer.send(TileMessage::Event(refusal)).await.ok();
                }
                Err(_) => return None,
            };
            stream.write_json(&camera).await.ok()?;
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
