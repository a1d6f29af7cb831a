//! What must be true after all that was asked and answered. Pure, and without any of the product's code.
//!
//! A request without a clear answer may or may not have had its effect, so it only ever weakens what is demanded.

use std::collections::BTreeMap;

use serde::Serialize;

/// In microseconds of Unix time.
pub(super) type Time = i64;
pub(super) const SECOND: Time = 1_000_000;
/// The age at which shortened retention deletes.
pub(super) const SHORT_RETENTION: Time = 17 * SECOND;
/// A segment goes as a whole, and a request takes time.
const SLACK: Time = 4 * SECOND;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Rule {
    /// Acknowledged or held footage doesn't export as the camera sent it.
    FootageLost,
    /// A node says that nothing was recorded, although it was.
    FalseGap,
    ExpiredIsBack,
    /// A search lacks an event and doesn't say that it may.
    EventLost,
    CaseLost,
    /// A removed token, or a link that was ended with it, works.
    AccessIsBack,
    /// A node refuses to remove a token because there is none, although there is.
    FalseRefusal,
    /// A status has no problem during a fault.
    FalselyWell,
    FiguresDiffer,
    /// Something stays wrong after the faults have ended.
    NeverWell,
}

#[derive(Clone, Debug, Serialize)]
pub(super) struct Violation {
    pub(super) rule: Rule,
    /// Of the history's time.
    pub(super) at_s: u32,
    pub(super) what: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Period {
    pub(super) from: Time,
    pub(super) to: Time,
}

impl Period {
    pub(super) fn middle(self) -> Time {
        self.from.midpoint(self.to)
    }

    pub(super) fn contains(self, time: Time) -> bool {
        (self.from..self.to).contains(&time)
    }

    pub(super) fn query(self) -> String {
        format!("from={}&to={}", self.from, self.to)
    }
}

#[derive(Default)]
pub(super) struct SiteModel {
    /// From the start of each segment that the site knows as acknowledged to its end and its origin.
    acked: BTreeMap<Time, (Time, String)>,
    /// Shortened retention may be in force.
    is_short: bool,
    /// Whatever begins earlier may be gone, unless it is held.
    may_go_before: Time,
    /// Likewise if it is held.
    may_be_lost_before: Time,
    /// By id, those that certainly protect.
    holds: BTreeMap<u64, Period>,
    /// From the origin and the middle of a segment to the time at which a node first called it expired.
    expired: BTreeMap<(String, Time), Time>,
    /// By their text, with the time of the answer.
    pub(super) events: BTreeMap<String, Time>,
    pub(super) is_stolen: bool,
}

impl SiteModel {
    pub(super) fn note_acked(&mut self, segment: Period, origin: &str) {
        self.acked.entry(segment.from).or_insert_with(|| (segment.to, origin.to_owned()));
    }

    fn goes_before(&self, now: Time) -> Time {
        self.may_go_before.max(if self.is_short { now - SHORT_RETENTION + SLACK } else { 0 })
    }

    /// `is_short` is true before a request to shorten, and false after a confirmed request to lengthen.
    pub(super) fn set_short(&mut self, is_short: bool, now: Time) {
        // Another node may still act on the old rule for a moment.
        (self.may_go_before, self.is_short) = (self.goes_before(now + SLACK), is_short);
    }

    pub(super) fn is_short(&self) -> bool {
        self.is_short
    }

    /// As a full disk may.
    pub(super) fn allow_deletion(&mut self, before: Time) {
        self.may_go_before = self.may_go_before.max(before);
    }

    /// Without a store, only the keeper knows what has expired. If it can't say so, the site sends all that it still has.
    pub(super) fn forget_expiry(&mut self) {
        self.expired.clear();
    }

    pub(super) fn allow_loss(&mut self, before: Time) {
        self.forget_expiry();
        self.may_be_lost_before = before;
    }

    pub(super) fn note_hold(&mut self, id: u64, period: Period, now: Time) {
        let from = period.from.max(self.goes_before(now + SLACK));
        self.holds.insert(id, Period { from, ..period });
    }

    /// Before the request to release it.
    pub(super) fn take_hold(&mut self) -> Option<u64> {
        self.holds.pop_first().map(|(id, _)| id)
    }

    pub(super) fn must_keep(&self, period: Period, now: Time) -> bool {
        let is_held = self.holds.values().any(|hold| hold.from <= period.from && period.to <= hold.to);
        period.from > self.may_be_lost_before && (is_held || period.from > self.goes_before(now))
    }

    /// The acknowledged segments that no rule has let go, in order.
    pub(super) fn kept(&self, now: Time) -> Vec<Period> {
        let segments = self.acked.iter().map(|(from, (to, _))| Period { from: *from, to: *to });
        segments.filter(|segment| self.must_keep(*segment, now)).collect()
    }

    /// Only for what is acknowledged. The site may deliver the rest later, under a longer retention.
    pub(super) fn note_expired(&mut self, period: Period, now: Time) {
        for (from, (to, origin)) in &self.acked {
            if period.from <= *from && *to <= period.to {
                self.expired.entry((origin.clone(), from.midpoint(*to))).or_insert(now);
            }
        }
    }

    /// Whether a node had called some of it expired by then. Another recording of the same seconds, such as a salvaged one, may
    /// arrive later, and expires then.
    pub(super) fn had_expired(&self, period: Period, origin: &str, by: Time) -> bool {
        let [from, to] = [period.from, period.to.max(period.from)].map(|time| (origin.to_owned(), time));
        self.expired.range(from..to).any(|(_, since)| *since <= by)
    }
}

/// A case with all the copies that the hub promises.
pub(super) struct Case {
    pub(super) id: String,
    pub(super) link: String,
    pub(super) zip: Vec<u8>,
}

/// A token whose removal was confirmed, and the link that it had made.
pub(super) struct Dismissed {
    pub(super) token: String,
    pub(super) link: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn footage_is_demanded_until_a_rule_may_have_let_it_go() {
        let (mut site, at) =
            (SiteModel::default(), |from: i64| Period { from: from * SECOND, to: (from + 2) * SECOND });
        [10, 20, 90].map(at).into_iter().for_each(|segment| site.note_acked(segment, "own"));
        site.note_hold(1, at(20), 30 * SECOND);
        assert_eq!(site.kept(999 * SECOND), [10, 20, 90].map(at));
        site.set_short(true, 95 * SECOND);
        site.note_hold(2, at(10), 96 * SECOND);
        site.set_short(false, 97 * SECOND);
        assert_eq!(site.kept(999 * SECOND), [20, 90].map(at), "the second hold has come too late");
        assert_eq!((site.take_hold(), site.kept(999 * SECOND)), (Some(1), vec![at(90)]));
        site.note_expired(at(10), 98 * SECOND);
        let had_expired = |origin| site.had_expired(at(10), origin, 99 * SECOND);
        assert!(had_expired("own") && !had_expired("salvaged"));
    }
}
