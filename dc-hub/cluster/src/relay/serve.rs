//! Serves the relay's connection of another node.

use std::time::Duration;

use bytes::Bytes;
use decide::NodeId;
use tokio::io::AsyncReadExt;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use wire::transport::TcpConnection;

use super::dial::transport_settings;
use super::pipes::{PipeEnd, Secret, secret_of};
use super::{ANSWER_TIMEOUT, Handler, Relay, RelayStream, STREAMS_MAX, TOPIC_BYTES_MAX, UNKNOWN_TOPIC};
use crate::framing;
use crate::peers::HubPeers;

/// How long a stream outlasts the revocation of its node.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// From all nodes together.
const TCP_CONNECTIONS_MAX: usize = 4096;

impl Relay {
    /// Until the connection ends, or the node `name` is no member any more.
    pub async fn serve(&self, peers: &HubPeers, name: &str, connection: quinn::Connection) {
        let Some(secret) = secret_of(&connection) else { return };
        if peers.id_of(name).is_some() {
            self.0.callers.lock().insert(secret, connection.clone());
        }
        self.serve_streams(peers, name, &connection).await;
        self.0.callers.lock().remove(&secret);
    }

    /// Serves the TCP connections of other nodes.
    pub async fn serve_pipes(&self, connections: &mut mpsc::Receiver<TcpConnection>) {
        let mut tasks = JoinSet::new();
        loop {
            tokio::select! {
                Some(connection) = connections.recv() => if tasks.len() < TCP_CONNECTIONS_MAX {
                    tasks.spawn(self.clone().serve_pipe(connection));
                },
                Some(_) = tasks.join_next() => {}
                else => return,
            }
        }
    }

    async fn serve_pipe(self, mut stream: TcpConnection) -> Option<()> {
        let mut secret = Secret::default();
        tokio::time::timeout(ANSWER_TIMEOUT, stream.read_exact(&mut secret)).await.ok()?.ok()?;
        let connection = self.0.callers.lock().get(&secret).cloned()?;
        let handler = self.0.pipe_handler.lock().clone()?;
        let served = handler(PipeEnd::new(stream));
        drop(handler);
        tokio::select! {
            () = served => None,
            _ = connection.closed() => None,
        }
    }

    async fn serve_streams(&self, peers: &HubPeers, name: &str, connection: &quinn::Connection) {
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
            let Some(from) = peers.id_of(name) else {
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
        match self.handler(&String::from_utf8_lossy(&topic)) {
            Some(Handler::Stream(handler)) => handler(from, stream).await,
            Some(Handler::Answer(handler)) => {
                let Ok(question) = stream.read_message().await else { return };
                let _ = reply(stream, handler(question).await).await; // the caller is gone
            }
            None => drop(stream.send.reset(UNKNOWN_TOPIC.into())),
        }
    }
}

async fn reply(mut stream: RelayStream, answer: Result<Bytes, String>) -> std::io::Result<()> {
    let last = match &answer {
        Ok(answer) if answer.len() <= framing::MESSAGE_MAX as usize => {
            framing::write(&mut stream.send, &[]).await?;
            &answer[..]
        }
        Ok(_) => b"the answer is larger than 64 MiB",
        Err(why) if why.is_empty() => b"it has failed",
        Err(why) => why.as_bytes(),
    };
    framing::write(&mut stream.send, last).await
}
