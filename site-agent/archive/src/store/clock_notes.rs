//! What a ledger's entries say about a clock that hadn't been compared with the hub's. Pure.
//!
//! Each segment that was recorded by such a clock names its setting, and consecutive ones with the same setting are a *stretch*.
//! Once the hub has confirmed the time, the site writes a [`ClockConfirmation`]. That speaks for all ledgers of the site, since
//! nothing can be appended to those of earlier runs.

use serde::{Deserialize, Serialize};
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::proto::{self, ClockSetting};
use wire::{Seq, UnixMicros};

pub(super) const CONFIRMED: &str = "clock.confirmed";
/// Of one ledger. Further ones are joined with the last, whose true time then stays unknown.
const STRETCHES_MAX: usize = 32;
/// In one confirmation. The next run confirms the rest.
pub(super) const EARLIER_BOOTS_MAX: usize = 256;

/// A part of a ledger's record.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ClockNotes {
    /// The boot in which this machine has opened the ledger. Only at a site with a hub.
    #[prost(fixed64, optional, tag = "1")]
    pub(super) boot: Option<u64>,
    /// With `boot`: the end of the last segment whose clock had been compared with the hub's.
    #[prost(int64, optional, tag = "2")]
    pub(super) checked_until_us: Option<i64>,
    #[prost(message, repeated, tag = "3")]
    pub(super) stretches: Vec<Stretch>,
    /// The first in the ledger.
    #[prost(message, optional, tag = "4")]
    pub(super) confirmation: Option<ClockConfirmation>,
    /// When this archive learned of `confirmation`.
    #[prost(int64, tag = "5")]
    pub(super) confirmation_noted_us: i64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Stretch {
    #[prost(uint64, tag = "1")]
    pub(super) first_seq: u64,
    #[prost(uint64, tag = "2")]
    pub(super) next_seq: u64,
    #[prost(int64, tag = "3")]
    pub(super) start_us: i64,
    #[prost(int64, tag = "4")]
    pub(super) end_us: i64,
    #[prost(message, required, tag = "5")]
    pub(super) setting: ClockSetting,
    /// The run that has recorded it, if it was recovered from another ledger.
    #[prost(bytes = "vec", tag = "6")]
    pub(super) recovered_from: Vec<u8>,
    /// When this archive learned of its last segment.
    #[prost(int64, tag = "7")]
    pub(super) noted_us: i64,
    /// It has several settings, of which `setting` is the last.
    #[prost(bool, tag = "8")]
    pub(super) is_mixed: bool,
    /// A segment with a checked clock has followed.
    #[prost(bool, tag = "9")]
    pub(super) is_over: bool,
}

/// The event with which a site says that the hub has confirmed the time.
#[derive(Clone, PartialEq, prost::Message, Serialize, Deserialize)]
pub struct ClockConfirmation {
    #[prost(int64, tag = "1")]
    pub at_us: i64,
    /// The boot in which that happened.
    #[prost(fixed64, tag = "2")]
    pub boot: u64,
    /// When that boot was, by the hub's clock.
    #[prost(int64, tag = "3")]
    pub booted_us: i64,
    /// Those that ended without a confirmation. Nothing can tell any more when they were.
    #[prost(fixed64, repeated, tag = "4")]
    #[serde(default)]
    pub earlier_boots: Vec<u64>,
    /// The end of the last footage before those boots whose clock had been compared with the hub's.
    #[prost(int64, optional, tag = "5")]
    pub checked_until_us: Option<i64>,
}

impl ClockConfirmation {
    pub fn to_event(&self) -> proto::Event {
        proto::Event {
            at_us: self.at_us,
            kind: CONFIRMED.to_owned(),
            content_type: "application/json".to_owned(),
            body: serde_json::to_vec(self).unwrap_or_default().into(), // numbers are always valid JSON
        }
    }

    fn of(entry: &Entry) -> Option<Self> {
        let Kind::Event(event) = entry.kind()? else { return None };
        let body = (event.kind == CONFIRMED).then_some(&event.body)?;
        let read: Self = serde_json::from_slice(body).ok()?;
        (read.earlier_boots.len() <= EARLIER_BOOTS_MAX).then_some(read)
    }
}

impl ClockNotes {
    /// For a ledger that this machine opens in this boot.
    pub(super) fn opened_in(boot: u64) -> Box<Self> {
        Box::new(Self { boot: Some(boot), ..Self::default() })
    }

    fn add(&mut self, new: Stretch) {
        let is_full = self.stretches.len() >= STRETCHES_MAX;
        let Some(last) = self.stretches.last_mut() else { return self.stretches.push(new) };
        let goes_on = !last.is_over
            && last.setting.agrees_with(new.setting)
            && last.recovered_from == new.recovered_from;
        if !goes_on && !is_full {
            return self.stretches.push(new);
        }
        if !goes_on {
            (last.is_mixed, last.setting) = (true, new.setting);
        }
        (last.start_us, last.end_us) = (last.start_us.min(new.start_us), last.end_us.max(new.end_us));
        (last.next_seq, last.noted_us) = (new.next_seq, new.noted_us);
    }

    /// Takes note of a ledger's latest entry, of which this archive has learned at `now`.
    pub(super) fn note(notes: &mut Option<Box<Self>>, seq: Seq, entry: &Entry, now: UnixMicros) {
        if let Some(confirmation) = ClockConfirmation::of(entry) {
            let notes = notes.get_or_insert_default();
            if notes.confirmation.is_none() {
                (notes.confirmation, notes.confirmation_noted_us) = (Some(confirmation), now.0);
            }
        }
        let Some(segment) = entry.segment() else { return };
        if let Some(setting) = segment.unchecked_clock {
            let former = segment.recovered_from.as_ref().filter(|name| name.origin.len() == 16);
            notes.get_or_insert_default().add(Stretch {
                first_seq: seq.0,
                next_seq: seq.0 + 1,
                start_us: segment.start_us,
                end_us: segment.end_us,
                setting,
                recovered_from: former.map(|name| name.origin.to_vec()).unwrap_or_default(),
                noted_us: now.0,
                is_mixed: false,
                is_over: false,
            });
        } else if let Some(notes) = notes {
            if let Some(last) = notes.stretches.last_mut() {
                last.is_over = true;
            }
            if notes.boot.is_some() && segment.clock_offset_us.is_some() {
                notes.checked_until_us = Some(segment.end_us);
            }
        }
    }
}
