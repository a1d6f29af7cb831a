//! Reads the messages of one stream of heartbeats.

use anyhow::Result;
use futures::FutureExt;
use sender::compression::MessageHistory;
use tokio::io::AsyncRead;
use wire::frame;
use wire::proto::{SiteMessage, site_message};

/// No more heartbeats are skipped in a row, so that a site which never stops sending can't keep a thread to itself.
const SKIPPED_MAX: usize = 64;

pub(super) struct IncomingMessages<'a, R> {
    reader: &'a mut frame::Reader<R>,
    history: MessageHistory,
    /// What was found behind a heartbeat, and has to be returned next.
    ahead: Option<Result<Option<SiteMessage>>>,
}

impl<'a, R: AsyncRead + Unpin> IncomingMessages<'a, R> {
    pub(super) fn new(reader: &'a mut frame::Reader<R>) -> Self {
        Self { reader, history: MessageHistory::default(), ahead: None }
    }

    pub(super) fn has_had_compressed(&self) -> bool {
        !self.history.is_empty()
    }

    /// The next message, or `None` if the stream has ended. Cancel safe.
    pub(super) async fn next(&mut self) -> Result<Option<SiteMessage>> {
        if let Some(ahead) = self.ahead.take() {
            return ahead;
        }
        let message = self.reader.next().await.map_err(ReadError)?;
        message.map(|message| self.history.decompress(message)).transpose()
    }

    /// Returns the last of the heartbeats that wait right behind `message`, if that is one too. A node that answered them all
    /// would fall further behind with each.
    pub(super) fn skip_to_newest(&mut self, mut message: SiteMessage) -> SiteMessage {
        let is_heartbeat = |message: &SiteMessage| matches!(message.kind, Some(site_message::Kind::Beat(_)));
        if !is_heartbeat(&message) {
            return message;
        }
        for _ in 0..SKIPPED_MAX {
            match self.next().now_or_never() {
                Some(Ok(Some(newer))) if is_heartbeat(&newer) => message = newer,
                other => {
                    self.ahead = other;
                    break;
                }
            }
        }
        message
    }
}

/// Reading the stream of heartbeats failed.
#[derive(Debug, thiserror::Error)]
#[error("read heartbeats")]
pub(super) struct ReadError(#[source] frame::FrameError);

impl ReadError {
    /// Whether the connection was closed without a TLS close notification, which a running agent always
    /// sends.
    pub(super) fn is_of_dead_process(&self) -> bool {
        use std::io::ErrorKind::{ConnectionReset, UnexpectedEof};
        match &self.0 {
            frame::FrameError::Io(error) => matches!(error.kind(), ConnectionReset | UnexpectedEof),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use wire::proto;

    use super::*;

    fn beat(number: u64) -> SiteMessage {
        let beat = proto::Beat { number, ..Default::default() };
        SiteMessage { kind: Some(site_message::Kind::Beat(beat)) }
    }

    async fn without_skipped(sent: Vec<SiteMessage>) -> Vec<SiteMessage> {
        let mut history = MessageHistory::default();
        let frames = sent.into_iter().flat_map(|one| frame::encode(&history.compress(one)).unwrap());
        let bytes = Vec::from_iter(frames);
        let mut reader = frame::Reader::new(&bytes[..], 1000);
        let (mut messages, mut got) = (IncomingMessages::new(&mut reader), Vec::new());
        while let Some(message) = messages.next().await.unwrap() {
            got.push(messages.skip_to_newest(message));
        }
        got
    }

    #[tokio::test]
    async fn only_heartbeats_are_skipped_and_the_order_stays() {
        let bye = SiteMessage { kind: Some(site_message::Kind::Bye(proto::Bye::default())) };
        let sent = vec![beat(1), beat(2), beat(3), bye.clone(), bye.clone(), beat(4), beat(5)];
        assert_eq!(without_skipped(sent).await, [beat(3), bye.clone(), bye, beat(5)]);
    }

    #[tokio::test]
    async fn a_flood_of_heartbeats_is_skipped_in_pieces() {
        assert_eq!(without_skipped((1..=100).map(beat).collect()).await, [beat(65), beat(100)]);
    }
}
