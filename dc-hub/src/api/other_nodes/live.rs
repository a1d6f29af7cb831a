//! Live video on a relay's stream: one request as JSON, then messages until either node ends the stream.

use std::sync::Arc;

use decide::NodeId;
use serde::de::DeserializeOwned;
use tokio::sync::mpsc;

use crate::cluster::framing;
use crate::cluster::relay::Relay;

pub(super) fn serve<R: DeserializeOwned + Send + 'static, M: Send + 'static>(
    relay: &Relay,
    topic: &'static str,
    open: impl Fn(R) -> mpsc::Receiver<M> + Send + Sync + 'static,
    encode: fn(&M) -> Vec<u8>,
) {
    let open = Arc::new(open);
    relay.accept(topic, move |_, mut stream| {
        let open = open.clone();
        async move {
            let Ok(request) = stream.read_json().await else { return };
            let mut messages = open(request);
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
    });
}

pub(super) fn node_named(relay: &Relay, name: &str) -> Option<NodeId> {
    relay.members().into_iter().find(|(_, member)| member.name == name).map(|(node, _)| node)
}
