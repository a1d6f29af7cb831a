//! Shows what a site and its hub still have to replicate, and what will be lost before.
//!
//! Both daemons serve `GET /api/v1/sites/{site}/reconcile`: a site from the segments that the hub hasn't acknowledged, the hub
//! from the segments that it knows but doesn't have. This module gathers the input for [`plan`]. It only reads the archive.
//! A site's status takes its forecast from the same plan.
//!
//! Segments that wait for the hub's object store are no backlog, since the link is done with them. But the two sides aren't equal
//! before they are stored.

pub mod link_schedule;
mod only_at_site;
pub mod periods;
pub mod plan;
pub(crate) mod preference;
mod unsent;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use api::status::{BACKLOG_PERIODS_MAX, Backlog, LossReason, RestoreProgress, Storage, UnstoredFootage};
use archive::{ArchiveReader, LedgerRecord, Result};
use retention::plan::{CameraKey, DeletionRules, UnackedPolicy};
use wire::session::site::OwedEntries;
use wire::{
    LedgerId, OriginId, OriginKind, RangeSet, ReplicationMode, SiteId, StreamId, StreamPolicies, TimeRange,
    UnixMicros,
};

use crate::received::ReceivedEntries;
use crate::storage::{DAY_S, StorageUsage};
use link_schedule::LinkScheduleInterval;
use plan::{BacklogInputs, BacklogPlan, PendingSegments};
pub use unsent::BacklogCache;
use unsent::PendingLedger;

/// Which daemon computes the plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlannerSide {
    /// From the segments that it has to send.
    Site,
    /// From the segments that it knows but doesn't have.
    Hub,
}

/// Returns the replication policies of a site's streams, as far as known here.
pub type PolicyLookup = dyn Fn(&SiteId) -> StreamPolicies + Send + Sync;

/// At which age a camera's own limits delete footage that the hub lacks, and why.
fn age_at_deletion(
    rules: &DeletionRules,
    usage: Option<&StorageUsage>,
    camera: &CameraKey,
) -> Option<(Duration, LossReason)> {
    let usage = usage.filter(|_| rules.unacked == UnackedPolicy::Free);
    let by_size = usage.and_then(|usage| usage.age_at_size_limit(camera)).map(|age| (age, LossReason::Room));
    rules.of(camera).age_max.map(|age| (age, LossReason::Age)).into_iter().chain(by_size).min()
}

/// How long the disks last. While the link is cut, that ends with the first loss that the plan lists.
fn storage(
    usage: &StorageUsage,
    rules: &DeletionRules,
    plan: &BacklogPlan,
    (now, is_cut): (UnixMicros, bool),
) -> Storage {
    if !rules.acked_by_hub {
        return usage.days_until_full();
    }
    let unstored = plan.unstored.map_or(0, |unstored| unstored.bytes);
    let estimate = usage.days_until_loss(plan.bytes + unstored, plan.lag.max(plan.unstored_age));
    let planned = plan.first_loss().filter(|_| is_cut).map(|at| at.max(now).since(now).as_secs_f64() / DAY_S);
    Storage { days_left: planned.or(estimate.days_left), ..estimate }
}

/// The segments to replicate that ended before `before`, and whether the hub has received each.
fn waiting(
    unsent: &BTreeMap<LedgerId, PendingLedger>,
    (archive, site): (&ArchiveReader, &SiteId),
    before: UnixMicros,
    (rules, usage, policies): (Option<&DeletionRules>, Option<&StorageUsage>, &StreamPolicies),
    received: &ReceivedEntries,
) -> Vec<(PendingSegments, bool)> {
    let now = wire::clock::trusted();
    let mut datings = archive.datings();
    let theirs = |(ledger, unsent): (&LedgerId, &PendingLedger)| -> Vec<(PendingSegments, bool)> {
        let policy = policies.of(&ledger.stream);
        if policy.replicate.stays_at_site() && policy.replicate != ReplicationMode::Events {
            return Vec::new();
        }
        let camera = CameraKey::of(site, ledger);
        let age = rules.and_then(|rules| Some(age_at_deletion(rules, usage, &camera)?.0));
        let blocks = unsent.blocks().filter(|block| block.end <= before);
        let dating = age.and_then(|_| Some(datings.of(ledger, &archive.ledger(ledger)?))).unwrap_or_default();
        let waiting = blocks.map(|block| {
            let other_time =
                dating.other_time(block.first.0..block.last.0 + 1, TimeRange::new(block.start, block.end));
            let aged_from = other_time.map_or(block.end, |time| time.end.max(block.end));
            let is_held =
                rules.is_some_and(|rules| rules.keeps(now, &camera, TimeRange::new(block.start, block.end)));
            let segments = PendingSegments {
                ledger: ledger.clone(),
                seq: block.first,
                last: block.last,
                segments: block.segments,
                priority: policy.priority,
                scheduled: policy.replicate == ReplicationMode::Scheduled,
                ended: unsent.ended,
                start: block.start,
                end: block.end,
                bytes: block.bytes,
                expires: age.filter(|_| !is_held && aged_from < UnixMicros::MAX).map(|age| aged_from + age),
                is_held,
            };
            (segments, unsent.is_received(block, received.get(ledger)))
        });
        waiting.collect()
    };
    unsent.iter().flat_map(theirs).collect()
}

/// What decides, besides a ledger's record, which of its segments are to be replicated.
#[derive(Clone, Debug, Default)]
struct Scope {
    around_events: BTreeSet<StreamId>,
    owed: OwedEntries,
    /// All footage of the site's own recorder counts, whether it is to be sent or not, and no other footage does.
    is_everything: bool,
}

/// Sequence numbers of the segments to replicate. May include entries that aren't segments.
fn wanted(side: PlannerSide, scope: &Scope, ledger: &LedgerId, record: &LedgerRecord) -> RangeSet {
    let is_for_events = scope.around_events.contains(&ledger.stream) && record.is_recorded_by_site();
    let kind = ledger.origin.kind();
    match side {
        _ if scope.is_everything && !record.is_recorded_by_site() => RangeSet::new(),
        // Most of a partner's copy is never sent.
        PlannerSide::Hub if kind == OriginKind::Partner => record.received(),
        PlannerSide::Site if is_for_events => scope.owed.of(ledger).intersection(&record.unacked()),
        // Only the site knows what else it owes.
        PlannerSide::Hub if is_for_events => record.received(),
        PlannerSide::Site if record.is_recorded_by_site() || record.restored => record.unacked(),
        PlannerSide::Hub if record.is_recorded_by_site() || record.host == archive::UNKNOWN_HOST => {
            let settled = record.durable().union(&record.gone()).union(&record.elsewhere());
            RangeSet::from(0..record.next).difference(&settled)
        }
        PlannerSide::Hub => record.received(),
        PlannerSide::Site => RangeSet::new(),
    }
}

/// How many bytes can be recorded before retention deletes something that the hub hasn't acknowledged. `None` if it never does.
/// `kept` is the size of footage under a hold, which is never deleted.
pub fn retention_headroom_bytes(
    archive: &ArchiveReader,
    rules: &DeletionRules,
    kept: u64,
    waiting: &[PendingSegments],
) -> Option<u64> {
    let marks = rules.marks.filter(|_| rules.unacked == UnackedPolicy::Free && rules.acked_by_hub)?;
    let free = archive.recordable_bytes(marks.low);
    let held = archive.stored_bytes();
    let unacked: u64 = waiting.iter().filter(|one| !one.is_held).map(|one| one.bytes).sum();
    Some(free + held.saturating_sub(unacked).saturating_sub(kept))
}

fn describe(plan: BacklogPlan, site: &SiteId, mut link: LinkConditions) -> Backlog {
    if plan.unstored.is_some() && link.waits_for.is_empty() {
        "the hub's object store".clone_into(&mut link.waits_for);
    }
    Backlog {
        site: site.to_string(),
        connected: link.connected,
        equal: link.connected && plan.segments == 0 && link.waits_for.is_empty(),
        waits_for: link.waits_for,
        to_hub: plan.pieces.into(),
        stays_at_site: Default::default(),
        never_sent: BTreeSet::new(),
        to_store: plan.unstored,
        to_site: link.to_site,
        rate_bps: plan.rate.map(|rate| (rate * 8.0).round() as u64),
        duration_s: plan.duration.map(|duration| duration.as_secs_f64()),
        lost_bytes: plan.lost.iter().map(|lost| lost.period.bytes).sum(),
        lost: plan.lost.into_iter().take(BACKLOG_PERIODS_MAX).collect(),
        lag_s: plan.lag.as_secs_f64(),
    }
}

/// What a daemon knows about the link between site and hub.
#[derive(Clone, Debug, Default)]
pub struct LinkConditions {
    pub connected: bool,
    /// At a site: nothing can be sent to its hub, so `carried` is of the past.
    pub is_cut: bool,
    /// See [`BacklogInputs::carried`].
    pub carried: Option<f64>,
    /// See [`BacklogInputs::periods`]; empty if unknown.
    pub periods: Vec<LinkScheduleInterval>,
    /// What the site still restores from the hub; `None` if it hasn't reported that.
    pub to_site: Option<RestoreProgress>,
    /// See [`Backlog::waits_for`].
    pub waits_for: String,
    /// At a site: what the hub has reported as received.
    pub received: ReceivedEntries,
    /// At a site: what is sent of streams that are sent around events.
    pub owed: OwedEntries,
    /// At the hub: the runs of which the site no longer has the footage from some time on, so that it will never arrive.
    pub lost_runs: BTreeMap<OriginId, UnixMicros>,
}

impl LinkConditions {
    /// Whether the site has lost the segment of this ledger that begins at `start`.
    fn is_lost(&self, ledger: &LedgerId, start: UnixMicros) -> bool {
        self.lost_runs.get(&ledger.origin).is_some_and(|from| start >= *from)
    }
}

/// Returns the state of a site's link, or `None` if the site is unknown.
pub type LinkLookup = dyn Fn(&SiteId) -> Option<LinkConditions> + Send + Sync;

/// Returns the current retention rules, and the size of footage under a hold.
pub type RetentionLookup = dyn Fn() -> (DeletionRules, u64) + Send + Sync;

/// Computes plans for the daemon that owns it.
pub struct BacklogPlanner {
    pub side: PlannerSide,
    /// The daemon's archive.
    pub archive: ArchiveReader,
    /// Present if footage can be lost on this side.
    pub rules: Option<Arc<RetentionLookup>>,
    pub link: Arc<LinkLookup>,
    pub policies: Arc<PolicyLookup>,
    /// The segments that were pending at the last request.
    pub backlog: BacklogCache,
}

impl BacklogPlanner {
    /// The plan for segments that ended before `before`; `None` if the site is unknown.
    pub fn plan(&self, site: &SiteId, before: UnixMicros) -> Result<Option<(BacklogPlan, LinkConditions)>> {
        let Some(link) = (self.link)(site) else { return Ok(None) };
        let (policies, rules) = ((self.policies)(site), self.rules.as_ref().map(|rules| rules()));
        let now = wire::clock::wall();
        let usage =
            rules.as_ref().and_then(|(rules, kept)| StorageUsage::measure(&self.archive, rules, *kept, now));
        let by = (rules.as_ref().map(|(rules, _)| rules), usage.as_ref(), &policies);
        let list =
            |unsent: &BTreeMap<_, _>| waiting(unsent, (&self.archive, site), before, by, &link.received);
        let (mut waiting, mut unstored) = (Vec::new(), Vec::new());
        let scope = Scope {
            around_events: policies.sent_around_events().cloned().collect(),
            owed: link.owed.clone(),
            is_everything: false,
        };
        for (segments, is_received) in
            self.backlog.with_backlog(&self.archive, (self.side, site), scope, list)?
        {
            if is_received {
                unstored.push(segments);
            } else if !link.is_lost(&segments.ledger, segments.start) {
                waiting.push(segments);
            }
        }
        // Unstored footage is deleted after the backlog that is older, and so takes room from it.
        let oldest = waiting.iter().map(|one| one.start).min().unwrap_or(UnixMicros::MAX);
        let later: u64 =
            unstored.iter().filter(|one| !one.is_held && one.start > oldest).map(|one| one.bytes).sum();
        let room = rules.as_ref().and_then(|(rules, kept)| {
            Some(retention_headroom_bytes(&self.archive, rules, *kept, &waiting)?.saturating_sub(later))
        });
        let LinkConditions { carried, mut periods, .. } = link.clone();
        if periods.is_empty() {
            periods = LinkScheduleInterval::always(None, true);
        }
        let inputs = BacklogInputs { now, waiting, carried, periods, room };
        let mut plan = if link.is_cut { plan::plan_while_cut(inputs) } else { plan::plan(inputs) };
        for one in unstored {
            let UnstoredFootage { segments, bytes } = plan.unstored.get_or_insert_default();
            (*segments, *bytes) = (*segments + one.segments, *bytes + one.bytes);
            plan.unstored_age = plan.unstored_age.max(now.since(one.end));
        }
        if let Some(((rules, _), usage)) = rules.as_ref().zip(usage.as_ref()) {
            // The plan takes a size limit for an age.
            for lost in plan.lost.iter_mut().filter(|lost| lost.why == LossReason::Age) {
                let camera = CameraKey { site: site.clone(), id: lost.period.stream.camera().to_owned() };
                lost.why = age_at_deletion(rules, Some(usage), &camera).map_or(lost.why, |(_, why)| why);
            }
            plan.storage = Some(storage(usage, rules, &plan, (now, link.is_cut)));
        }
        Ok(Some((plan, link)))
    }

    /// Like [`Self::plan`], as the API shows it.
    pub fn report(&self, site: &SiteId, before: UnixMicros) -> Result<Option<Backlog>> {
        let Some((plan, link)) = self.plan(site, before)? else { return Ok(None) };
        let policies = (self.policies)(site);
        let mut staying = self.backlog.only_at_site(&self.archive, (self.side, site), &link, before)?;
        staying.retain(|piece| policies.replicate(&piece.stream).stays_at_site());
        let streams = staying.iter().map(|piece| piece.stream.clone());
        let never_sent =
            streams.filter(|stream| policies.replicate(stream) == ReplicationMode::Never).collect();
        Ok(Some(Backlog { stays_at_site: staying.into(), never_sent, ..describe(plan, site, link) }))
    }
}

#[cfg(test)]
mod tests {
    use archive::fixtures::{ledger, open_ledger, record, site};
    use archive::{ArchiveChange, VaultArchive, VaultChange};

    use super::*;

    fn report(side: PlannerSide, archive: &VaultArchive, received: RangeSet) -> Backlog {
        let received = ReceivedEntries::from_iter((!received.is_empty()).then_some((ledger(1), received)));
        let link = LinkConditions { connected: true, received, ..LinkConditions::default() };
        let planner = BacklogPlanner {
            side,
            archive: archive.read_only(),
            rules: None,
            link: Arc::new(move |_| Some(link.clone())),
            policies: Arc::new(|_| StreamPolicies::default()),
            backlog: BacklogCache::default(),
        };
        planner.report(&site(), UnixMicros::MAX).unwrap().unwrap()
    }

    /// Segments to send, segments to store, and whether the sides are equal.
    fn counts(backlog: &Backlog) -> (u64, Option<u64>, bool) {
        (backlog.to_hub.segments, backlog.to_store.map(|unstored| unstored.segments), backlog.equal)
    }

    #[test]
    fn at_a_site_received_footage_is_no_backlog_and_not_in_sync() {
        let dir = tempfile::tempdir().unwrap();
        let archive = VaultArchive::open(dir.path()).unwrap();
        open_ledger(&archive, &ledger(1));
        for number in 0..5 {
            record(&archive, &ledger(1), number);
        }
        let with = |received: RangeSet| report(PlannerSide::Site, &archive, received);
        assert_eq!(counts(&with(RangeSet::new())), (5, None, false));
        assert_eq!(counts(&with((0..3).into())), (2, Some(3), false));
        let arrived = with((0..5).into());
        assert_eq!((counts(&arrived), arrived.lag_s), ((0, Some(5), false), 0.0));
        assert_eq!(arrived.waits_for, "the hub's object store");
        archive
            .submit_blocking(ArchiveChange::Acked { ledger: ledger(1), seqs: (0..5).into(), all: false })
            .unwrap();
        assert_eq!(counts(&with(RangeSet::new())), (0, None, true));
    }

    #[test]
    fn of_a_stream_that_is_sent_around_events_only_what_is_owed_is_backlog() {
        let dir = tempfile::tempdir().unwrap();
        let archive = VaultArchive::open(dir.path()).unwrap();
        open_ledger(&archive, &ledger(1));
        for number in 0..5 {
            record(&archive, &ledger(1), number);
        }
        let owed = Arc::new(parking_lot::Mutex::new(OwedEntries::default()));
        let policy = wire::StreamPolicy { replicate: ReplicationMode::Events, ..Default::default() };
        let known = owed.clone();
        let planner = BacklogPlanner {
            side: PlannerSide::Site,
            archive: archive.read_only(),
            rules: None,
            link: Arc::new(move |_| {
                Some(LinkConditions { connected: true, owed: known.lock().clone(), ..Default::default() })
            }),
            policies: Arc::new(move |_| [(ledger(1).stream, policy)].into_iter().collect()),
            backlog: BacklogCache::default(),
        };
        let now = || counts(&planner.report(&site(), UnixMicros::MAX).unwrap().unwrap());
        let staying = || planner.report(&site(), UnixMicros::MAX).unwrap().unwrap().stays_at_site.segments;
        assert_eq!((now(), staying()), ((0, None, true), 5));
        owed.lock().insert(&ledger(1), 1..3);
        assert_eq!(now(), (2, None, false), "although the ledger hasn't changed");
        archive
            .submit_blocking(ArchiveChange::Acked { ledger: ledger(1), seqs: (1..3).into(), all: false })
            .unwrap();
        assert_eq!((now(), staying()), ((0, None, true), 3));
    }

    #[test]
    fn the_hub_is_not_in_sync_while_footage_waits_for_its_store() {
        let dir = tempfile::tempdir().unwrap();
        let archive = VaultArchive::open(dir.path()).unwrap();
        open_ledger(&archive, &ledger(1));
        record(&archive, &ledger(1), 0);
        archive.submit_blocking(VaultChange::BeginStore).unwrap();
        let now = || counts(&report(PlannerSide::Hub, &archive, RangeSet::new()));
        assert_eq!(now(), (0, None, true), "it was acknowledged before the hub had a store");
        record(&archive, &ledger(1), 1);
        assert_eq!(now(), (0, Some(1), false));
    }
}
