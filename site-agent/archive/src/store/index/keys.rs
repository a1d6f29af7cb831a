//! Encodes and parses the keys that several column families share.

use wire::{LedgerId, OriginId, SegmentNumber, Seq, SiteId, StreamId, UnixMicros};

pub(super) fn ledger_key(ledger: &LedgerId) -> Vec<u8> {
    let name = ledger.stream.as_str().as_bytes();
    // Two names and a slash: at most 127 bytes.
    [ledger.origin.0.as_slice(), &[u8::try_from(name.len()).unwrap_or(u8::MAX)], name].concat()
}

pub(super) fn parse_ledger_key(key: &[u8]) -> Option<LedgerId> {
    let (origin, rest) = key.split_at_checked(16)?;
    let (_, name) = rest.split_first()?;
    let stream = std::str::from_utf8(name).ok()?.parse().ok()?;
    Some(LedgerId { origin: OriginId::from_bytes(origin).ok()?, stream })
}

pub(super) fn entry_key(ledger: &LedgerId, seq: Seq) -> Vec<u8> {
    [ledger_key(ledger).as_slice(), &seq.0.to_be_bytes()].concat()
}

pub(super) fn number_key(ledger: &LedgerId, number: SegmentNumber) -> Vec<u8> {
    [ledger_key(ledger).as_slice(), &number.0.to_be_bytes()].concat()
}

/// Parses the key of a segment.
pub(super) fn parse_number_key(key: &[u8]) -> Option<(LedgerId, SegmentNumber)> {
    let (ledger, number) = key.split_last_chunk::<8>()?;
    Some((parse_ledger_key(ledger)?, SegmentNumber(u64::from_be_bytes(*number))))
}

pub(super) fn time_prefix(magnitude: u8, site: &SiteId, stream: &StreamId) -> Vec<u8> {
    let long: &[u8] = if magnitude == 0 { &[] } else { &[1, magnitude] };
    [long, site.as_str().as_bytes(), b"\0", stream.as_str().as_bytes(), b"\0"].concat()
}

/// Encodes a time so that the bytes sort correctly.
pub(super) fn ordered(at: UnixMicros) -> [u8; 8] {
    (at.0.cast_unsigned() ^ (1 << 63)).to_be_bytes()
}

pub(super) fn from_ordered(bytes: &[u8]) -> UnixMicros {
    UnixMicros((number(bytes) ^ (1 << 63)).cast_signed())
}

pub(super) fn number(bytes: &[u8]) -> u64 {
    bytes.iter().take(8).fold(0, |number, byte| (number << 8) | u64::from(*byte))
}
