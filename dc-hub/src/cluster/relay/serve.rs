//! Serves the relay's connection of another node.

use std::time::Duration;

use decide::NodeId;
use tokio::task::JoinSet;

use super::dial::transport_settings;
use super::{ANSWER_TIMEOUT, Relay, RelayStream, STREAMS_MAX, TOPIC_BYTES_MAX, UNKNOWN_TOPIC};
use crate::cluster::framing;

/// How long a stream outlasts the revocation of its node.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

impl Relay {
    /// Until the connection ends, or the node `name` is no member any more.
    pub(crate) async fn serve(&self, name: &str, connection: quinn::Connection) {
        connection.set_receive_window(transport_settings().receive_window.into());
        connection.set_max_concurrent_bi_streams(STREAMS_MAX.into());
        let (mut tasks, mut checks) = (JoinSet::new(), tokio::time::interval(CHECK_INTERVAL));
        loop {
            let opened = tokio::select! {
                stream = connection.accept_bi() => match stream {
                    Ok((send, receive)) => Some(RelayStream { send, receive, _place: None }),
                    Err(_) => return,
                },
                Some(_) = tasks.join_next() => continue,
                _ = checks.tick() => None,
            };
            let Some(from) = self.0.peers.id_of(name) else {
                return connection.close(framing::NOT_A_MEMBER, b"this node is not a member of the hub");
            };
            if let Some(stream) = opened {
                tasks.spawn(self.clone().dispatch(from, stream));
            }
        }
    }

    async fn dispatch(self, from: NodeId, mut stream: RelayStream) {
        let topic = tokio::time::timeout(ANSWER_TIMEOUT, framing::read(&mut stream.receive, TOPIC_BYTES_MAX));
        let Ok(Ok(Some(topic))) = topic.await else { return };
        let handler = self.0.handlers.lock().get(&*String::from_utf8_lossy(&topic)).cloned();
        match handler {
            Some(handler) => handler(from, stream).await,
            None => drop(stream.send.reset(UNKNOWN_TOPIC.into())),
        }
    }
}
