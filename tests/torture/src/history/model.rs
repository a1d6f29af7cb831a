//! What must be true after all that was asked and answered. Pure, and without any of the product's code.
//!
//! A request without a clear answer may or may not have had its effect, so it only ever weakens what is demanded.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

/// In microseconds of Unix time.
pub(super) type Time = i64;
pub(super) const SECOND: Time = 1_000_000;
pub(super) const HOUR: Time = 3600 * SECOND;
pub(super) const DAY: Time = 24 * HOUR;
/// A segment goes as a whole, and a request takes time.
pub(super) const SLACK: Time = 4 * SECOND;
/// The age at which shortened retention deletes at the hub.
pub(super) const SHORT_AT_HUB: Time = 17 * SECOND;
/// The same at a site, which takes no shorter one.
pub(super) const SHORT_AT_SITE: Time = DAY / 1000;

/// What the retention of one copy of a site's footage may have deleted.
#[derive(Clone, Default)]
pub(super) struct Retention<const SHORT: Time> {
    /// The short one may be in force from then on.
    short_from: Option<Time>,
    /// When the short one last ended or was cancelled.
    short_until: Time,
    /// Whatever begins earlier may be gone, unless it is held.
    may_go_before: Time,
    /// When the hub confirmed the long one for a site, which may not have heard of it yet.
    pub(super) lengthening: Option<Time>,
}

impl<const SHORT: Time> Retention<SHORT> {
    pub(super) fn is_short(&self) -> bool {
        self.short_from.is_some()
    }

    /// Whether the short one certainly isn't in force yet, even if a request takes its time.
    pub(super) fn is_waiting(&self, now: Time) -> bool {
        self.short_from.is_some_and(|from| from > now + 2 * SLACK)
    }

    /// Before the request. `from` is the end of its wait.
    pub(super) fn shorten(&mut self, from: Time) {
        (self.short_from, self.lengthening) = (Some(self.short_from.unwrap_or(from).min(from)), None);
    }

    /// After the confirmation.
    pub(super) fn lengthen(&mut self, now: Time) {
        // Another node may still act on the old rule for a moment.
        (self.may_go_before, self.lengthening) = (self.goes_before(now + SLACK), None);
        if self.short_from.take().is_some() {
            self.short_until = now;
        }
    }

    /// The rule of that time may be in force again.
    pub(super) fn go_back(&mut self, to: Time, now: Time) {
        if self.is_short() || self.short_until > to - SLACK {
            self.shorten(now);
        }
    }

    /// As a full disk may.
    pub(super) fn allow_deletion(&mut self, before: Time) {
        self.may_go_before = self.may_go_before.max(before);
    }

    fn goes_before(&self, now: Time) -> Time {
        let is_in_force = self.short_from.is_some_and(|from| from <= now + SLACK);
        self.may_go_before.max(if is_in_force { now - SHORT + SLACK } else { 0 })
    }

    fn keeps(&self, period: Period, now: Time) -> bool {
        period.from > self.goes_before(now)
    }

    /// The part of `period` for which a hold comes in time.
    fn still_there(&self, period: Period, now: Time) -> Period {
        Period { from: period.from.max(self.goes_before(now + SLACK)), ..period }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Rule {
    /// Acknowledged or held footage doesn't export as the camera sent it.
    FootageLost,
    /// A node says that nothing was recorded, although it was.
    FalseGap,
    /// Footage from a wrong clock isn't found under its true time, or is shown without a word about the clock.
    FalseTime,
    ExpiredIsBack,
    /// A search lacks an event and doesn't say that it may.
    EventLost,
    CaseLost,
    /// A node that reports no problem, or a site that had it, lacks a hold or calls it over.
    HoldLost,
    /// A removed token, a link that was ended with it, a used recovery code, a password without its second factor, or a revoked
    /// recorder is accepted.
    AccessIsBack,
    /// A node refuses to remove a token because there is none, although there is.
    FalseRefusal,
    /// A status has no problem during a fault.
    FalselyWell,
    /// The report calls more time recorded than there are frames for.
    FalselyRecorded,
    FiguresDiffer,
    /// The report on a period that is over has changed, although no footage has arrived or is lost.
    PastChanged,
    /// An export has ended with status 0, and lacks frames that were recorded.
    PartialSuccess,
    /// Another retention is in force than the commands have answered.
    NotAsAnswered,
    /// An alarm speaks of deletion, although no request could delete anything.
    FalseAlarm,
    /// A site's installer gets bytes that nobody has sent to it.
    WrongPackage,
    /// The loss of a failure domain has other consequences than the plan has said.
    NotAsPlanned,
    /// An intrusion is no alarm at some node, or stays open there after its acknowledgement.
    AlarmMissed,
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

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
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

    fn covers(self, other: Self) -> bool {
        self.from <= other.from && other.to <= self.to
    }

    fn overlaps(self, other: Self) -> bool {
        self.from < other.to && other.from < self.to
    }

    pub(super) fn moved_by(self, time: Time) -> Self {
        Self { from: self.from + time, to: self.to + time }
    }

    pub(super) fn query(self) -> String {
        format!("from={}&to={}", self.from, self.to)
    }
}

#[derive(Clone, Copy)]
pub(super) struct Hold {
    pub(super) period: Period,
    /// What it certainly protects at the hub. The rest may have been gone already.
    protected: Period,
    pub(super) placed: Time,
}

/// A segment that a site has finished while its clock was wrong.
#[derive(Clone, Copy, Debug)]
pub(super) struct Misdated {
    pub(super) stored: Period,
    /// The stored time minus the true one.
    pub(super) error: Time,
    /// When its machine had booted. `None` if that had booted again before the clock was right.
    pub(super) boot: Option<Time>,
}

/// A period that is over, with what a node that knew all of it has reported.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClosedPeriod {
    pub(super) period: Period,
    pub(super) recorded_s: f64,
}

#[derive(Default)]
pub(super) struct SiteModel {
    /// From the start of each segment that the site knows as acknowledged to its end and its origin.
    acked: BTreeMap<Time, (Time, String)>,
    pub(super) at_hub: Retention<SHORT_AT_HUB>,
    pub(super) at_site: Retention<SHORT_AT_SITE>,
    /// What the site has lost by going back to a snapshot. It gets that back as long as the hub has it.
    pub(super) only_at_hub: Vec<Period>,
    pub(super) misdated: Vec<Misdated>,
    /// In order. They are forgotten whenever the hub may lose entries.
    pub(super) closed: Vec<ClosedPeriod>,
    /// Whatever begins earlier may be gone from the hub, even if it is held.
    may_be_lost_before: Time,
    /// The same since the store was lost or has gone back, except for the segments that begin at the times of `safe`.
    store_lost_at: Time,
    safe: BTreeSet<Time>,
    /// The origins that the site has been seen to record itself.
    pub(super) own_origins: BTreeSet<String>,
    /// By id.
    pub(super) holds: BTreeMap<u64, Hold>,
    /// Those that the site has listed, with what they certainly protect there. A hub that forgets them can't end them.
    pub(super) own_holds: BTreeMap<Period, Period>,
    /// From the origin and the middle of a segment to the time at which a node first called it expired.
    expired: BTreeMap<(String, Time), Time>,
    /// By their text, with the time of the answer.
    pub(super) events: BTreeMap<String, Time>,
    /// It is stolen, may have been taken out of service, or hasn't joined.
    pub(super) is_gone: bool,
    /// It hasn't joined, so no node knows it.
    pub(super) is_to_come: bool,
    /// When it was taken out of service, if its own shorter retention was waiting then.
    pub(super) removed_while_waiting: Option<Time>,
    /// When the hub confirmed its revocation.
    pub(super) revoked: Option<Time>,
}

impl SiteModel {
    pub(super) fn note_acked(&mut self, segment: Period, origin: &str) {
        self.acked.entry(segment.from).or_insert_with(|| (segment.to, origin.to_owned()));
    }

    /// Without a store, only the keeper knows what has expired. If it can't say so, the site sends all that it still has.
    pub(super) fn forget_expiry(&mut self) {
        self.expired.clear();
    }

    pub(super) fn allow_loss(&mut self, before: Time) {
        self.forget_expiry();
        self.may_be_lost_before = before;
    }

    /// The store has lost all but these segments.
    pub(super) fn lose_stored(&mut self, left: &[Period], now: Time) {
        self.forget_expiry();
        self.closed.clear();
        self.safe = self.kept(now).iter().filter(|one| left.contains(one)).map(|one| one.from).collect();
        self.store_lost_at = now;
    }

    /// The site's disk is as it was at the time `taken`. It lacks what was recorded since, and may lack any earlier footage of
    /// others, which it may have restored since.
    pub(super) fn go_back(&mut self, taken: Time, now: Time) {
        let of_others = self.acked.iter().filter(|(_, (_, origin))| !self.own_origins.contains(origin));
        self.only_at_hub.extend(of_others.map(|(from, (to, _))| Period { from: *from, to: *to }));
        self.only_at_hub.push(Period { from: taken - SLACK, to: now });
    }

    /// The site has had the time to send again what it has recorded and still has.
    pub(super) fn demand_again(&mut self, now: Time) {
        if !self.is_gone {
            let starts = self.kept_at_site(now).into_iter().map(|segment| segment.from);
            self.safe.extend(starts.filter(|start| self.own_origins.contains(&self.acked[start].1)));
        }
    }

    fn may_be_lost_in_store(&self, period: Period) -> bool {
        let earlier = || self.segments().filter(|one| one.overlaps(period) && one.from < self.store_lost_at);
        period.from < self.store_lost_at
            && (earlier().next().is_none() || earlier().any(|one| !self.safe.contains(&one.from)))
    }

    pub(super) fn note_hold(&mut self, id: u64, period: Period, now: Time) {
        let protected = self.at_hub.still_there(period, now);
        self.holds.insert(id, Hold { period, protected, placed: now });
    }

    /// The site lists a hold of this period.
    pub(super) fn note_own_hold(&mut self, period: Period, now: Time) {
        if self.holds.values().any(|hold| hold.period == period) {
            self.own_holds.entry(period).or_insert(self.at_site.still_there(period, now));
        }
    }

    /// Before the request to release it.
    pub(super) fn take_hold(&mut self) -> Option<u64> {
        let (id, hold) = self.holds.pop_first()?;
        self.own_holds.remove(&hold.period);
        Some(id)
    }

    /// The hub may have forgotten what it was told after `time`.
    pub(super) fn forget_since(&mut self, time: Time) {
        self.holds.retain(|_, hold| hold.placed < time);
        self.revoked = self.revoked.filter(|at| *at < time);
    }

    /// Before an operator resumes deletion, and so gives up the holds that the hub has forgotten.
    pub(super) fn give_up_forgotten_holds(&mut self) {
        self.own_holds.retain(|period, _| self.holds.values().any(|hold| hold.period == *period));
    }

    pub(super) fn must_keep(&self, period: Period, now: Time) -> bool {
        let is_held = self.holds.values().any(|hold| hold.protected.covers(period));
        period.from > self.may_be_lost_before
            && !self.may_be_lost_in_store(period)
            && (is_held || self.at_hub.keeps(period, now))
    }

    /// An event goes with its footage, also with footage that the site deletes before the hub has it.
    pub(super) fn must_keep_event(&self, at: Time, now: Time) -> bool {
        let around = Period { from: at - 10 * SECOND, to: at };
        let is_acked = |time| self.segments().any(|segment| segment.contains(time));
        self.must_keep(around, now) && (self.at_site.keeps(around, now) || is_acked(at))
    }

    fn segments(&self) -> impl Iterator<Item = Period> {
        self.acked.iter().map(|(from, (to, _))| Period { from: *from, to: *to })
    }

    /// The acknowledged segments that no rule has let go at the hub, in order.
    pub(super) fn kept(&self, now: Time) -> Vec<Period> {
        self.segments().filter(|segment| self.must_keep(*segment, now)).collect()
    }

    /// The same at the site.
    pub(super) fn kept_at_site(&self, now: Time) -> Vec<Period> {
        let is_held = |segment: Period| self.own_holds.values().any(|held| held.covers(segment));
        let is_gone = |segment: Period| {
            self.only_at_hub.iter().any(|lost| lost.overlaps(segment)) && !self.must_keep(segment, now)
        };
        let is_kept = |segment: Period| is_held(segment) || self.at_site.keeps(segment, now);
        self.segments().filter(|segment| is_kept(*segment) && !is_gone(*segment)).collect()
    }

    /// The misdated segments that the site must have delivered, and that no rule has let go at their true age.
    pub(super) fn kept_misdated(&self, now: Time) -> Vec<Misdated> {
        let is_kept = |footage: &Misdated| {
            let period = footage.stored.moved_by(-footage.error);
            let is_lost = self.is_gone || self.only_at_hub.iter().any(|lost| lost.overlaps(period));
            let is_there = period.from > self.may_be_lost_before && self.at_hub.keeps(period, now);
            !is_lost && is_there && self.at_site.keeps(period, now)
        };
        self.misdated.iter().copied().filter(is_kept).collect()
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
    /// `None` if a restore may have closed it.
    pub(super) link: Option<String>,
    pub(super) zip: Vec<u8>,
    pub(super) made: Time,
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
        site.at_hub.shorten(95 * SECOND);
        site.note_hold(2, at(10), 96 * SECOND);
        site.at_hub.lengthen(97 * SECOND);
        assert_eq!(site.kept(999 * SECOND), [20, 90].map(at), "the second hold has come too late");
        assert_eq!((site.take_hold(), site.kept(999 * SECOND)), (Some(1), vec![at(90)]));
        site.note_expired(at(10), 98 * SECOND);
        let had_expired = |origin| site.had_expired(at(10), origin, 99 * SECOND);
        assert!(had_expired("own") && !had_expired("salvaged"));
    }

    #[test]
    fn what_a_store_has_lost_is_demanded_again_if_the_site_has_recorded_it_and_still_has_it() {
        let at = |from: i64| Period { from: from * SECOND, to: (from + 2) * SECOND };
        let mut site = SiteModel { own_origins: ["own".to_owned()].into(), ..SiteModel::default() };
        [10, 20, 40].into_iter().for_each(|from| site.note_acked(at(from), "own"));
        site.note_acked(at(30), "standby");
        site.at_site.allow_deletion(25 * SECOND);
        site.lose_stored(&[at(10)], 50 * SECOND);
        site.note_acked(at(60), "own");
        assert_eq!(site.kept(70 * SECOND), [10, 60].map(at));
        site.demand_again(70 * SECOND);
        assert_eq!(site.kept(70 * SECOND), [10, 40, 60].map(at));
    }

    #[test]
    fn a_retention_that_ends_during_its_wait_lets_nothing_go_until_its_machine_goes_back() {
        let (mut retention, old) =
            (Retention::<SHORT_AT_HUB>::default(), Period { from: SECOND, to: 3 * SECOND });
        retention.shorten(130 * SECOND);
        assert!(retention.is_waiting(105 * SECOND) && !retention.keeps(old, 130 * SECOND));
        retention.lengthen(105 * SECOND);
        retention.go_back(110 * SECOND, 200 * SECOND);
        assert!(retention.keeps(old, 999 * SECOND), "it was long by then");
        retention.go_back(102 * SECOND, 200 * SECOND);
        assert!(!retention.keeps(old, 200 * SECOND));
    }

    #[test]
    fn a_site_that_goes_back_may_lack_an_earlier_standbys_footage_that_the_hub_no_longer_has() {
        let at = |from: i64| Period { from: from * SECOND, to: (from + 2) * SECOND };
        let mut site = SiteModel { own_origins: ["own".to_owned()].into(), ..SiteModel::default() };
        [10, 50].into_iter().for_each(|from| site.note_acked(at(from), "own"));
        site.note_acked(at(20), "standby");
        site.go_back(40 * SECOND, 60 * SECOND);
        assert_eq!(site.kept_at_site(60 * SECOND), [10, 20, 50].map(at));
        site.at_hub.allow_deletion(60 * SECOND);
        assert_eq!(site.kept_at_site(60 * SECOND), [at(10)]);
    }
}
