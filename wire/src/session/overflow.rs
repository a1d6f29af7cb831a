//! Keeps the description of a ledger with very many holes within one message.

use crate::proto;
use crate::range::{MESSAGE_RANGES_MAX, RangeSet};

/// The ranges that follow a `Have` as `Ack` and `Received`. Senders of every release add those to what it has listed.
pub(super) struct Overflow {
    pub(super) acked: RangeSet,
    pub(super) received: RangeSet,
}

impl Overflow {
    /// Takes out of `held` what doesn't fit. Returns `None` if it needs no change.
    pub(super) fn split_off(held: &mut proto::LedgerHeld) -> Option<Self> {
        if held.held.len() + held.gone.len() + held.received.len() <= MESSAGE_RANGES_MAX {
            return None;
        }
        // A sender treats both sets alike, and what it has deleted unsent fills the holes in what is held.
        let gone = RangeSet::from_proto(&std::mem::take(&mut held.gone));
        held.held = RangeSet::from_proto(&held.held).union(&gone).to_proto();
        let rest = |ranges: &mut Vec<proto::Range>| {
            RangeSet::from_proto(&ranges.split_off(ranges.len().min(MESSAGE_RANGES_MAX)))
        };
        Some(Self { acked: rest(&mut held.held), received: rest(&mut held.received) })
    }
}
