//! Incoming connections from other hub nodes.

use bytes::Bytes;
use decide::NodeId;
use tokio::task::JoinSet;
use wire::transport::{TransportSettings, explain};

use super::{HubPeers, PeerMessage, REQUESTS, framing};

impl HubPeers {
    /// Serves a connection of the hub node `name` until it ends.
    pub async fn serve(&self, name: &str, connection: quinn::Connection) {
        let Some(id) = self.admit(name, &connection) else {
            if self.is_joining(name) {
                return connection
                    .close(framing::NOT_A_MEMBER, b"this node has joined and is waiting to be added");
            }
            let why = format!("hub node `{name}` is neither in the control log nor in the configuration");
            tracing::warn!(from = %connection.remote_address(), "rejected a connection: {why}");
            return connection.close(framing::NOT_A_MEMBER, why.as_bytes());
        };
        // Its receive window was only large enough for a hello message.
        let settings = TransportSettings::default();
        connection.set_receive_window(settings.receive_window.into());
        connection.set_max_concurrent_uni_streams(settings.uni_streams.into());
        connection.set_max_concurrent_bi_streams(REQUESTS.into());
        let mut tasks = JoinSet::new();
        loop {
            tokio::select! {
                stream = connection.accept_bi() => match stream {
                    Ok(stream) => drop(tasks.spawn(self.clone().answer(id, stream))),
                    Err(_) => break,
                },
                stream = connection.accept_uni() => match stream {
                    Ok(stream) => drop(tasks.spawn(self.clone().receive_messages(id, stream))),
                    Err(_) => break,
                },
                Some(_) = tasks.join_next() => {}
            }
        }
        let why = connection.close_reason().map(|reason| explain(&reason)).unwrap_or_default();
        tracing::info!(node = name, why, "a hub node has disconnected");
        self.leave(name, &connection);
    }

    /// Returns the caller's id if it is a node of this hub. Closes an older connection of the same node.
    fn admit(&self, name: &str, connection: &quinn::Connection) -> Option<NodeId> {
        let mut state = self.0.state.lock();
        let (&id, link) = state.links.iter().find(|(_, link)| link.peer().name == name)?;
        link.note_call();
        if let Some((_, before)) = state.callers.insert(name.to_owned(), (id, connection.clone())) {
            before.close(0u32.into(), b"a newer connection of the same node took over");
        }
        Some(id)
    }

    fn is_joining(&self, name: &str) -> bool {
        let Some(state) = self.0.state.lock().log.as_ref().map(|(log, _)| log.state()) else { return false };
        let mut joined = state.joins().nodes.iter();
        joined.any(|(id, node)| node.name.as_str() == name && !state.nodes().contains_key(id))
    }

    fn leave(&self, name: &str, connection: &quinn::Connection) {
        let mut state = self.0.state.lock();
        let current = state.callers.get(name).map(|(_, current)| current.stable_id());
        if current == Some(connection.stable_id()) {
            state.callers.remove(name);
        }
    }

    async fn answer(self, from: NodeId, (mut send, mut receive): (quinn::SendStream, quinn::RecvStream)) {
        let request = framing::read(&mut receive, framing::MESSAGE_MAX).await;
        let log = self.0.state.lock().log.as_ref().map(|(log, _)| log.clone());
        let (Ok(Some(request)), Some(log)) = (request, log) else { return };
        let answer: Bytes = log.handle(from, request).await;
        // The caller may be gone.
        if framing::write(&mut send, &answer).await.is_ok() {
            let _ = send.finish();
        }
    }

    async fn receive_messages(self, from: NodeId, mut stream: quinn::RecvStream) {
        loop {
            match framing::read(&mut stream, framing::CAST_MAX).await {
                Ok(Some(cast)) => match serde_json::from_slice(&cast) {
                    Ok(PeerMessage::Audit(message)) => drop(self.0.audit.try_send((from, *message))),
                    Ok(PeerMessage::Sessions(sites)) => drop(self.0.sessions.send((from, sites))),
                    Ok(cast) => super::report_or_drop(&self.0.received, (from, cast)),
                    Err(error) => tracing::debug!(%from, %error, "ignored a message of another version"),
                },
                Ok(None) | Err(_) => return,
            }
        }
    }
}
