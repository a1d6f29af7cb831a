//! Live video on a relay's stream: one request as JSON, then messages until either node ends the stream.

use cluster::framing;
use cluster::relay::{Relay, RelayStream};
use decide::NodeId;
use tokio::sync::mpsc;

pub(super) async fn send<M>(
    mut messages: mpsc::Receiver<M>,
    encode: fn(&M) -> Vec<u8>,
    mut stream: RelayStream,
) {
    loop {
        let message = tokio::select! {
            message = messages.recv() => message,
            _ = stream.send.stopped() => None,
        };
        let Some(message) = message.map(|message| encode(&message)) else { return };
        if framing::write(&mut stream.send, &message).await.is_err() {
            return;
        }
    }
}

pub(super) fn node_named(relay: &Relay, name: &str) -> Option<NodeId> {
    relay.members().into_iter().find(|(_, member)| member.name == name).map(|(node, _)| node)
}
