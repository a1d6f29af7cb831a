//! Synthetic part contents. A fragment encodes its origin and time span, so the oracle can tell what any copy covers,
//! and no two recorders write the same bytes.

use bytes::Bytes;
use wire::{LedgerId, SegmentNumber};

use crate::time::Time;

const HEADER_BYTES: usize = 20;
const FRAGMENT_BYTES: usize = 24;

pub fn header(ledger: &LedgerId, number: SegmentNumber) -> Bytes {
    let mut bytes = Vec::with_capacity(HEADER_BYTES);
    bytes.extend_from_slice(b"head");
    bytes.extend_from_slice(&ledger.origin.0[..8]);
    bytes.extend_from_slice(&number.0.to_le_bytes());
    bytes.into()
}

/// A fragment covering `start..end`.
pub fn fragment(ledger: &LedgerId, start: Time, end: Time) -> Bytes {
    let mut bytes = Vec::with_capacity(FRAGMENT_BYTES);
    bytes.extend_from_slice(&ledger.origin.0[..8]);
    bytes.extend_from_slice(&start.0.to_le_bytes());
    bytes.extend_from_slice(&end.0.to_le_bytes());
    bytes.into()
}

/// Decodes a fragment's time span.
pub fn fragment_span(fragment: &[u8]) -> Option<(Time, Time)> {
    let number = |from: usize| Some(u64::from_le_bytes(fragment.get(from..from + 8)?.try_into().ok()?));
    (fragment.len() == FRAGMENT_BYTES).then_some(())?;
    Some((Time(number(8)?), Time(number(16)?)))
}

/// Counts the intact parts at the start of a file. Stands in for checksums.
pub fn intact_part_count(parts: &[Bytes]) -> usize {
    let is_whole =
        |(part, bytes): (usize, &Bytes)| bytes.len() == if part == 0 { HEADER_BYTES } else { FRAGMENT_BYTES };
    parts.iter().enumerate().take_while(|(part, bytes)| is_whole((*part, bytes))).count()
}
