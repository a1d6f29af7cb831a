//! Compresses a message with the ones before it on the same stream as the dictionary. Pure.
//!
//! A heartbeat mostly repeats the last one, and every entry and receipt repeats its signer's certificates. The receiver gets the
//! original bytes back, so hashes and signatures hold. Don't compress a secret, since lengths would give it away.

use std::cell::RefCell;

use anyhow::{Context, anyhow};
use bytes::Bytes;
use prost::Message;
use wire::proto::{HubMessage, SiteMessage, hub_message, site_message};
use zstd::zstd_safe::{CCtx, DCtx, get_error_name};

/// So much of the earlier messages is remembered. A hub has several histories for each site.
const HISTORY_BYTES: usize = 8 << 10;
/// A dictionary begins with so many zeros, so that zstd never takes it for one in its own format.
const ZEROS: usize = 8;
/// Longer messages travel as they are. One of this length can't have more items than a hub allows.
const MESSAGE_BYTES_MAX: usize = 32 << 10;
/// A message is at most so many times as long as its compressed form. That limits the work that few bytes can cause.
const RATIO_MAX: usize = 32;
const LEVEL: i32 = 3;

thread_local! {
    // These take over 100 KB each, and carry nothing from one message to the next.
    static COMPRESSOR: RefCell<CCtx<'static>> = RefCell::new(CCtx::create());
    static DECOMPRESSOR: RefCell<DCtx<'static>> = RefCell::new(DCtx::create());
}

/// A message that can stand for another of its type, in compressed form.
pub trait Compressible: Message + Default {
    fn from_compressed(data: Bytes) -> Self;
    fn as_compressed(&self) -> Option<&Bytes>;
}

impl Compressible for SiteMessage {
    fn from_compressed(data: Bytes) -> Self {
        Self { kind: Some(site_message::Kind::Compressed(data)) }
    }

    fn as_compressed(&self) -> Option<&Bytes> {
        let Some(site_message::Kind::Compressed(data)) = &self.kind else { return None };
        Some(data)
    }
}

impl Compressible for HubMessage {
    fn from_compressed(data: Bytes) -> Self {
        Self { kind: Some(hub_message::Kind::Compressed(data)) }
    }

    fn as_compressed(&self) -> Option<&Bytes> {
        let Some(hub_message::Kind::Compressed(data)) = &self.kind else { return None };
        Some(data)
    }
}

/// The last messages that were compressed in one direction of one stream. Both ends keep one, so whatever is compressed must be
/// sent, and in that order.
pub struct MessageHistory(Vec<u8>);

impl Default for MessageHistory {
    fn default() -> Self {
        Self(vec![0; ZEROS])
    }
}

impl MessageHistory {
    pub fn is_empty(&self) -> bool {
        self.0.len() == ZEROS
    }

    /// Returns what to send for `message`, which is the message itself if it is beyond the limits.
    pub fn compress<M: Compressible>(&mut self, message: M) -> M {
        if message.encoded_len() > MESSAGE_BYTES_MAX {
            return message;
        }
        self.compress_encoded(&message.encode_to_vec()).unwrap_or(message)
    }

    /// Compresses an encoded message. Returns `None` if it has to travel as it is.
    pub fn compress_encoded<M: Compressible>(&mut self, plain: &[u8]) -> Option<M> {
        if plain.len() > MESSAGE_BYTES_MAX {
            return None;
        }
        let mut data = Vec::with_capacity(zstd::zstd_safe::compress_bound(plain.len()));
        COMPRESSOR.with_borrow_mut(|zstd| zstd.compress_using_dict(&mut data, plain, &self.0, LEVEL)).ok()?;
        if plain.len() > length_max(&data) {
            return None;
        }
        self.remember(plain);
        Some(M::from_compressed(data.into()))
    }

    /// Returns the message that a compressed one stands for, and any other unchanged. After an error the stream is unusable.
    pub fn decompress<M: Compressible>(&mut self, message: M) -> anyhow::Result<M> {
        let Some(data) = message.as_compressed() else { return Ok(message) };
        let mut plain = vec![0; length_max(data)];
        let length = DECOMPRESSOR
            .with_borrow_mut(|zstd| zstd.decompress_using_dict(&mut plain[..], data, &self.0))
            .map_err(|code| {
                anyhow!("a compressed message is damaged or too long: {}", get_error_name(code))
            })?;
        self.remember(&plain[..length]);
        M::decode(&plain[..length]).context("decode a compressed message")
    }

    fn remember(&mut self, plain: &[u8]) {
        let added = &plain[plain.len().saturating_sub(HISTORY_BYTES)..];
        let excess = (self.0.len() - ZEROS + added.len()).saturating_sub(HISTORY_BYTES);
        self.0.drain(ZEROS..ZEROS + excess);
        self.0.reserve_exact(added.len());
        self.0.extend_from_slice(added);
    }
}

fn length_max(compressed: &[u8]) -> usize {
    compressed.len().saturating_mul(RATIO_MAX).min(MESSAGE_BYTES_MAX)
}

#[cfg(test)]
mod tests {
    use wire::proto;

    use super::*;

    fn noise(seed: u8, length: usize) -> Vec<u8> {
        let mut bytes = vec![0; length];
        blake3::Hasher::new().update(&[seed]).finalize_xof().fill(&mut bytes);
        bytes
    }

    fn message(batch: Vec<u8>) -> SiteMessage {
        let entries = proto::Entries { batch: batch.into(), ..Default::default() };
        SiteMessage { kind: Some(site_message::Kind::Entries(entries)) }
    }

    #[test]
    fn only_the_news_in_a_message_travel_whatever_was_sent_uncompressed_between() {
        let mut sender = MessageHistory::default();
        let mut receiver = MessageHistory::default();
        let mut travelled = |batch: Vec<u8>| {
            let sent = sender.compress(message(batch.clone()));
            let length = sent.encoded_len();
            assert_eq!(receiver.decompress(sent).unwrap(), message(batch));
            assert!(receiver.0.capacity() <= ZEROS + HISTORY_BYTES);
            length
        };
        travelled([noise(99, 2 * HISTORY_BYTES), noise(0, 900)].concat());
        for seed in 1..30 {
            assert!(travelled([noise(seed, 100), noise(0, 900)].concat()) < 150);
            assert!(travelled(vec![0; 5000]) > 5000, "it would grow too much at the receiver");
            assert!(travelled(noise(seed, MESSAGE_BYTES_MAX)) > MESSAGE_BYTES_MAX);
        }
    }

    #[test]
    fn what_is_damaged_or_beyond_the_limits_is_refused() {
        let compressed = |batch| zstd::bulk::compress(&message(batch).encode_to_vec(), LEVEL).unwrap();
        let is_taken = |data: Vec<u8>| {
            MessageHistory::default().decompress(SiteMessage::from_compressed(data.into())).is_ok()
        };
        assert!(is_taken(compressed(noise(1, 5000))));
        assert!(!is_taken(compressed(vec![0; 5000])));
        assert!(!is_taken(compressed(noise(1, MESSAGE_BYTES_MAX))));
        assert!(!is_taken(noise(1, 100)));
    }
}
