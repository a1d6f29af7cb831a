//! Plans the replication of the backlog: order, duration, and what retention deletes before its turn. Pure.
//!
//! The forecast assumes that cameras keep recording at the rate of the waiting segments and have precedence, that the link
//! keeps its last measured capacity, and that limits and windows apply as configured. A link that is cut is taken to stay so.
//! Space is freed as in [`retention::plan`]: acknowledged segments before others, oldest first.
//!
//! Segments are sent in this order: first those under a hold, then by priority, then those that are deleted first and can still
//! arrive in time. The others are sent only when nothing else is waiting, and the latest first. Beginning with the oldest would
//! send nothing but pieces on a line that never catches up, because retention deletes each segment while it is under way.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use api::status::{FootagePeriod, LossReason, PredictedFootageLoss, Storage, UnstoredFootage};
use wire::{LedgerId, Seq, StreamId, UnixMicros};

use super::link_schedule::{HORIZON_S, LinkSchedule, LinkScheduleInterval};

/// A segment that the hub hasn't acknowledged, or several consecutive ones if there are very many.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingSegments {
    pub ledger: LedgerId,
    /// The entry of the first segment.
    pub seq: Seq,
    /// The entry of the last segment.
    pub last: Seq,
    pub segments: u64,
    pub priority: u8,
    /// Whether the stream is sent only during transfer windows.
    pub scheduled: bool,
    /// Whether the recorder's run that recorded the footage has ended.
    pub ended: bool,
    pub start: UnixMicros,
    pub end: UnixMicros,
    pub bytes: u64,
    /// When retention deletes the footage because of its age.
    pub expires: Option<UnixMicros>,
    /// Whether the footage is under a hold, so that it is deleted neither for its age nor to free space.
    pub is_held: bool,
}

impl PendingSegments {
    fn period(&self) -> FootagePeriod {
        let &Self { ref ledger, start, end, bytes, segments, .. } = self;
        FootagePeriod { stream: ledger.stream.clone(), from: start, to: end, segments, bytes }
    }
}

/// The input of the plan.
#[derive(Clone, Debug, Default)]
pub struct BacklogInputs {
    pub now: UnixMicros,
    pub waiting: Vec<PendingSegments>,
    /// The last measured capacity of the link, in payload bytes per second.
    pub carried: Option<f64>,
    /// Consecutive periods with their limits for the backlog.
    pub periods: Vec<LinkScheduleInterval>,
    /// How many bytes can be recorded before unacknowledged segments are deleted to free space; `None` if they never are.
    pub room: Option<u64>,
}

/// The order in which the backlog is sent, with a forecast of how long that takes and of what is lost.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct BacklogPlan {
    /// Number of waiting segments.
    pub segments: u64,
    /// Size of all waiting segments.
    pub bytes: u64,
    /// The waiting segments, merged into periods of consecutive footage of one stream.
    pub pieces: Vec<FootagePeriod>,
    /// Rate at which the backlog can currently be sent, in bytes per second; `None` if unknown.
    pub rate: Option<f64>,
    /// Time until everything that isn't lost is replicated; `None` if unknown or never, or if all is lost.
    pub duration: Option<Duration>,
    /// What will be lost if nothing changes.
    pub lost: Vec<PredictedFootageLoss>,
    /// How long the oldest segment has been waiting.
    pub lag: Duration,
    /// The segments that have arrived at the hub, and wait for its object store. The figures of the backlog leave them out.
    pub unstored: Option<UnstoredFootage>,
    /// How long ago the oldest unstored segment ended.
    pub unstored_age: Duration,
    /// The next segments to send, in this order. The list has a limited length.
    pub send_order: Vec<(LedgerId, Seq)>,
    /// The segments that were planned.
    pub waiting: Vec<PendingSegments>,
    /// How long the disks last. Only a site that records has this forecast.
    pub storage: Option<Storage>,
}

/// Limits [`BacklogPlan::send_order`] to more than can be sent between two plans.
const ORDER_MAX: usize = 4096;

/// Segments of a stream that are closer than this count as consecutive.
const ADJACENT_WITHIN: Duration = Duration::from_secs(1);

/// While the link is cut, a loss is forecast only if it begins within this time, since every outage would delete footage in the
/// end.
const CUT_WARNING: Duration = Duration::from_secs(24 * 3600);

/// When and why a segment will be deleted, or `None` if no deletion is foreseen.
type Deletion = Option<(UnixMicros, LossReason)>;

/// Orders the backlog, and forecasts how long sending it takes and what retention deletes first.
pub fn plan(inputs: BacklogInputs) -> BacklogPlan {
    let deletions = deletions(&inputs);
    let mut order: Vec<(&PendingSegments, Deletion)> = inputs.waiting.iter().zip(deletions).collect();
    order.sort_by_key(|(pending, deletion)| {
        let deleted_at = deletion.map_or(UnixMicros::MAX, |(at, _)| at);
        (Reverse(pending.is_held), Reverse(pending.priority), deleted_at, !pending.ended, pending.start)
    });
    let live_rate = recording_rate(inputs.waiting.iter().filter(|pending| !pending.scheduled));
    let mut link_schedule = inputs
        .carried
        .map(|carried| LinkSchedule::new(inputs.now, (carried - live_rate).max(0.0), &inputs.periods));
    let mut plan =
        BacklogPlan { rate: link_schedule.as_ref().map(LinkSchedule::rate), ..BacklogPlan::default() };
    let mut duration = link_schedule.as_ref().map(|_| Duration::ZERO);
    let mut hopeless = Vec::new();
    for (pending, deletion) in order {
        plan.count(inputs.now, pending);
        let Some(link_schedule) = &mut link_schedule else {
            // Without a known rate nothing can be forecast.
            plan.append(pending);
            continue;
        };
        let within = deletion.map(|(at, _)| since(at, inputs.now));
        match (link_schedule.schedule(pending.bytes, pending.scheduled, within), deletion) {
            (None, Some((at, why))) => {
                add_loss(&mut plan.lost, pending, at, why);
                hopeless.push((pending, at));
            }
            (sent_after, _) => {
                duration = duration.zip(sent_after).map(|(so_far, sent_after)| so_far.max(sent_after));
                plan.append(pending);
            }
        }
    }
    // Losing all of it doesn't count as having sent it.
    plan.duration = duration.filter(|_| hopeless.is_empty() || hopeless.len() < inputs.waiting.len());
    hopeless.sort_by_key(|(pending, deleted_at)| Reverse((pending.priority, *deleted_at, pending.start)));
    hopeless.into_iter().for_each(|(pending, _)| plan.append(pending));
    plan.waiting = inputs.waiting;
    plan
}

/// Returns the plan while nothing can be sent. The last measured capacity only decides the order for when the link is back.
pub fn plan_while_cut(inputs: BacklogInputs) -> BacklogPlan {
    let soon = inputs.now + CUT_WARNING;
    let send_order = plan(inputs.clone()).send_order;
    let mut plan = plan(BacklogInputs { carried: Some(0.0), ..inputs });
    plan.lost.retain(|lost| lost.at <= soon);
    BacklogPlan { send_order, ..plan }
}

impl BacklogPlan {
    /// Returns the earliest time at which footage will be deleted before the hub has it.
    pub fn first_loss(&self) -> Option<UnixMicros> {
        self.lost.iter().map(|lost| lost.at).min()
    }

    /// Adds the segments to the backlog's totals and periods, whether they will arrive or not.
    fn count(&mut self, now: UnixMicros, pending: &PendingSegments) {
        self.segments += pending.segments;
        self.bytes += pending.bytes;
        self.lag = self.lag.max(since(now, pending.start));
        add_to_periods(&mut self.pieces, pending.period());
    }

    /// Appends the segments to the send order, as far as [`ORDER_MAX`] allows.
    fn append(&mut self, pending: &PendingSegments) {
        let left = ORDER_MAX.saturating_sub(self.send_order.len());
        // The range may contain entries that aren't segments; the sender skips them.
        let seqs = (pending.seq.0..=pending.last.0).take(left);
        self.send_order.extend(seqs.map(|seq| (pending.ledger.clone(), Seq(seq))));
    }
}

/// Returns for each element of `inputs.waiting` when it is deleted, because of its age or to free space.
fn deletions(inputs: &BacklogInputs) -> Vec<Deletion> {
    let rate = recording_rate(&inputs.waiting);
    let deletion = |(pending, before): (&PendingSegments, u64)| {
        let room = inputs.room.filter(|_| !pending.is_held);
        let full_after = room.and_then(|room| within_horizon((room + before) as f64 / rate));
        let for_room = full_after.map(|after| (inputs.now + after, LossReason::Room));
        let for_age = pending.expires.map(|at| (at, LossReason::Age));
        for_age.into_iter().chain(for_room).min()
    };
    inputs.waiting.iter().zip(bytes_deleted_before(&inputs.waiting)).map(deletion).collect()
}

/// Returns for each element of `waiting` the size of the waiting segments that retention deletes before it. The oldest are deleted
/// first, whatever the order of sending.
fn bytes_deleted_before(waiting: &[PendingSegments]) -> Vec<u64> {
    let mut by_age: Vec<usize> = (0..waiting.len()).collect();
    by_age.sort_by_key(|at| (!waiting[*at].ended, waiting[*at].start));
    let mut older = vec![0; waiting.len()];
    let mut before = 0;
    for at in by_age {
        older[at] = before;
        before += if waiting[at].is_held { 0 } else { waiting[at].bytes };
    }
    older
}

/// Returns the total recording rate of the segments' streams, in bytes per second.
fn recording_rate<'a>(waiting: impl IntoIterator<Item = &'a PendingSegments>) -> f64 {
    let mut streams: BTreeMap<&StreamId, (u64, Duration)> = BTreeMap::new();
    for pending in waiting {
        let (bytes, length) = streams.entry(&pending.ledger.stream).or_default();
        *bytes += pending.bytes;
        *length += pending.end.since(pending.start);
    }
    let rates = streams.values().filter(|(_, length)| !length.is_zero());
    rates.map(|(bytes, length)| *bytes as f64 / length.as_secs_f64()).sum()
}

/// Converts seconds to a duration. Returns `None` if that is practically forever.
fn within_horizon(seconds: f64) -> Option<Duration> {
    (seconds < HORIZON_S).then(|| Duration::from_secs_f64(seconds.max(0.0)))
}

/// Returns the time from `then` to `later`, or zero if `later` isn't later.
fn since(later: UnixMicros, then: UnixMicros) -> Duration {
    if then < later { later.since(then) } else { Duration::ZERO }
}

/// Adds the segments to their stream's last period if they continue it, and otherwise as a new period.
pub(super) fn add_to_periods(pieces: &mut Vec<FootagePeriod>, more: FootagePeriod) {
    let last = pieces.iter_mut().rev().find(|piece| piece.stream == more.stream);
    match last.filter(|piece| more.from <= piece.to + ADJACENT_WITHIN && more.from >= piece.from) {
        Some(piece) => {
            piece.to = piece.to.max(more.to);
            piece.segments += more.segments;
            piece.bytes += more.bytes;
        }
        None => pieces.push(more),
    }
}

/// Adds the segments to their stream's last loss if they continue it and have the same reason, and otherwise as a new loss.
fn add_loss(
    lost: &mut Vec<PredictedFootageLoss>,
    pending: &PendingSegments,
    at: UnixMicros,
    why: LossReason,
) {
    let last = lost.iter_mut().rev().find(|lost| lost.period.stream == pending.ledger.stream);
    if let Some(lost) =
        last.filter(|lost| lost.why == why && pending.start <= lost.period.to + ADJACENT_WITHIN)
    {
        let mut pieces = vec![lost.period.clone()];
        add_to_periods(&mut pieces, pending.period());
        if let [piece] = pieces.as_slice() {
            lost.period = piece.clone();
            lost.at = lost.at.min(at);
            return;
        }
    }
    lost.push(PredictedFootageLoss { period: pending.period(), at, why });
}

#[cfg(test)]
mod tests {
    use wire::OriginId;

    use super::*;

    const NOW: UnixMicros = UnixMicros(1_750_000_000_000_000);
    const SEGMENT: Duration = Duration::from_secs(10);
    const BYTES: u64 = 1_000_000;

    /// Consecutive segments of 10 s and 100 kB/s, the last of which ends now.
    fn waiting(stream: &str, count: u32) -> Vec<PendingSegments> {
        let segment = |back: u32| {
            let end = NOW - SEGMENT * back;
            PendingSegments {
                ledger: LedgerId { origin: OriginId([1; 16]), stream: stream.parse().unwrap() },
                seq: Seq(u64::from(count - back)),
                last: Seq(u64::from(count - back)),
                segments: 1,
                priority: 100,
                scheduled: false,
                ended: false,
                start: end - SEGMENT,
                end,
                bytes: BYTES,
                expires: None,
                is_held: false,
            }
        };
        (0..count).rev().map(segment).collect()
    }

    fn facts(waiting: Vec<PendingSegments>, carried: f64) -> BacklogInputs {
        let periods = LinkScheduleInterval::always(None, true);
        BacklogInputs { now: NOW, waiting, carried: Some(carried), periods, room: None }
    }

    #[test]
    fn an_empty_backlog_gives_an_empty_plan() {
        let plan = plan(facts(Vec::new(), 1e6));
        assert_eq!((plan.segments, plan.bytes, plan.duration), (0, 0, Some(Duration::ZERO)));
        assert!(plan.pieces.is_empty() && plan.lost.is_empty());
    }

    #[test]
    fn backlog_gets_the_bandwidth_left_by_live_streams() {
        let mut all = waiting("till-1/main", 60);
        all.extend(waiting("till-2/main", 60));
        // The link carries 500 kB/s, and two streams of 100 kB/s leave 300.
        let plan = plan(facts(all, 500e3));
        assert_eq!((plan.segments, plan.bytes), (120, 120 * BYTES));
        assert_eq!(plan.rate, Some(300e3));
        assert_eq!(plan.duration, Some(Duration::from_secs(400)));
        assert_eq!(plan.lag, SEGMENT * 60);
        assert_eq!(plan.pieces.len(), 2, "{:?}", plan.pieces);
        assert!(plan.pieces.iter().all(|piece| piece.segments == 60 && piece.to == NOW));
        assert!(plan.lost.is_empty());
    }

    #[test]
    fn limits_apply_and_an_unknown_rate_gives_no_forecast() {
        let periods = LinkScheduleInterval::always(Some(100e3), true);
        let limited = BacklogInputs { periods, ..facts(waiting("till-1/main", 30), 1e6) };
        assert_eq!(plan(limited).duration, Some(Duration::from_secs(300)));
        let unknown =
            BacklogInputs { carried: None, room: Some(1), ..facts(waiting("till-1/main", 30), 0.0) };
        let plan = plan(unknown);
        assert_eq!((plan.rate, plan.duration), (None, None));
        assert!(plan.lost.is_empty());
    }

    #[test]
    fn footage_that_expires_before_its_turn_is_lost_and_uses_no_link_time() {
        let mut all = waiting("till-1/main", 100);
        // Of 200 kB/s, 100 are left: the n-th segment arrives after 10 n s. Each is deleted 1,300 s after its end.
        all.iter_mut().for_each(|one| one.expires = Some(one.end + Duration::from_secs(1300)));
        assert!(plan(facts(all.clone(), 200e3)).lost.is_empty());
        // After half the time, the oldest are deleted immediately, which makes room for the others.
        all.iter_mut().for_each(|one| one.expires = Some(one.end + Duration::from_secs(600)));
        let plan = plan(facts(all, 200e3));
        let [lost] = plan.lost.as_slice() else { panic!("{:?}", plan.lost) };
        assert_eq!(lost.why, LossReason::Age);
        assert_eq!(lost.period.from, NOW - SEGMENT * 100);
        assert_eq!(lost.period.segments, 40);
        assert_eq!(plan.duration, Some(Duration::from_secs(600)));
    }

    #[test]
    fn low_priority_footage_is_sent_last_but_not_deleted_earlier() {
        let (mut low, high) = (waiting("till-1/main", 20), waiting("till-2/main", 20));
        low.iter_mut().for_each(|one| one.priority = 7);
        let all = || low.iter().chain(&high).cloned().collect();
        // 200 of 300 kB/s are needed for recordings. A segment takes ten seconds, so all of one camera take 200 s. The first one
        // is deleted after the same time, and another of each camera every 10 s.
        let facts = BacklogInputs { room: Some(40 * BYTES), ..facts(all(), 300e3) };
        let plan = plan(facts);
        assert!(!plan.lost.is_empty());
        assert!(plan.lost.iter().all(|lost| lost.period.stream.camera() == "till-1"), "{:?}", plan.lost);
        let lost: u64 = plan.lost.iter().map(|lost| lost.period.segments).sum();
        // The n-th segment of the low-priority camera is deleted after 200 + 10 n s. It would arrive after 210 s, plus 10 s for each
        // earlier one that wasn't lost.
        assert_eq!(lost, 1, "{:?}", plan.lost);
    }

    #[test]
    fn a_link_slower_than_recording_loses_all_expiring_footage() {
        let facts = BacklogInputs { room: Some(5 * BYTES), ..facts(waiting("till-1/main", 20), 90e3) };
        let plan = plan(facts);
        let [lost] = plan.lost.as_slice() else { panic!("{:?}", plan.lost) };
        assert_eq!((lost.why, lost.period.segments), (LossReason::Room, 20));
        // There is space for five segments, so the oldest is deleted after 50 s.
        assert_eq!(lost.at, NOW + Duration::from_secs(50));
        assert_eq!(plan.rate, Some(0.0));
    }

    #[test]
    fn a_link_that_is_cut_carries_nothing_however_fast_it_was() {
        let with_room = |room| BacklogInputs { room: Some(room), ..facts(waiting("till-1/main", 20), 190e6) };
        assert!(plan(with_room(5 * BYTES)).lost.is_empty());
        let cut = plan_while_cut(with_room(5 * BYTES));
        assert_eq!((cut.rate, cut.duration), (Some(0.0), None));
        assert_eq!(cut.first_loss(), Some(NOW + Duration::from_secs(50)));
        assert_eq!(cut.send_order.len(), 20, "all can be saved if the link returns");
        let never_measured = plan_while_cut(BacklogInputs { carried: None, ..with_room(5 * BYTES) });
        assert_eq!(never_measured.lost, cut.lost);
        // A day is 8,640 segments.
        assert!(plan_while_cut(with_room(8_600 * BYTES)).first_loss().is_some());
        let later = plan_while_cut(with_room(8_700 * BYTES));
        assert_eq!((later.first_loss(), later.duration), (None, None));
    }

    #[test]
    fn the_earliest_expiry_is_sent_first_and_hopeless_footage_last() {
        let (mut short, long) = (waiting("till-1/main", 20), waiting("till-2/main", 20));
        // 100 kB/s are left, so a segment takes 10 s. The first camera's segments are deleted 250 s after their end.
        short.iter_mut().for_each(|one| one.expires = Some(one.end + Duration::from_secs(250)));
        let plan = plan(facts(long.iter().chain(&short).cloned().collect(), 300e3));
        let send_order: Vec<_> =
            plan.send_order.iter().map(|(ledger, seq)| (ledger.stream.camera(), seq.0)).collect();
        // If only space mattered, the segments would be sent by age; the limit on age requires the first camera's to go first.
        let lost: u64 = plan.lost.iter().map(|lost| lost.period.segments).sum();
        assert_eq!(lost, 0, "{:?}", plan.lost);
        let first: Vec<_> = (1..=20).map(|seq| ("till-1", seq)).collect();
        assert_eq!(send_order[..20], first[..]);
        assert_eq!(send_order.len(), 40);
    }

    #[test]
    fn footage_that_cannot_arrive_in_time_delays_no_other() {
        let mut all = waiting("till-1/main", 30);
        all.iter_mut().for_each(|one| one.expires = Some(one.end + Duration::from_secs(200)));
        let plan = plan(facts(all, 200e3));
        // The oldest ten have expired, or will before they can arrive.
        let [lost] = plan.lost.as_slice() else { panic!("{:?}", plan.lost) };
        let seqs: Vec<_> = plan.send_order.iter().map(|(_, seq)| seq.0).collect();
        let in_time = lost.period.segments + 1..=30;
        assert_eq!(seqs, in_time.chain((1..=lost.period.segments).rev()).collect::<Vec<_>>());
    }

    #[test]
    fn a_full_disk_behind_a_thin_line_sends_what_it_deletes_last() {
        let (low, mut high) = (waiting("till-1/main", 3), waiting("till-2/main", 3));
        high.iter_mut().for_each(|one| one.priority = 200);
        let plan = plan(BacklogInputs { room: Some(0), ..facts([low, high].concat(), 150e3) });
        let order =
            Vec::from_iter(plan.send_order.iter().map(|(ledger, seq)| (ledger.stream.camera(), seq.0)));
        assert_eq!(
            order,
            [("till-2", 3), ("till-2", 2), ("till-2", 1), ("till-1", 3), ("till-1", 2), ("till-1", 1)]
        );
        assert_eq!(plan.duration, None, "nothing arrives, so there is no time in which it does");
    }

    #[test]
    fn held_footage_is_sent_before_higher_priority_footage() {
        let (mut held, mut high) = (waiting("till-1/main", 3), waiting("till-2/main", 3));
        held.iter_mut().for_each(|one| one.is_held = true);
        high.iter_mut().for_each(|one| one.priority = 200);
        let plan = plan(facts(high.into_iter().chain(held).collect(), 1e6));
        let cameras: Vec<_> = plan.send_order.iter().map(|(ledger, _)| ledger.stream.camera()).collect();
        assert_eq!(cameras, ["till-1", "till-1", "till-1", "till-2", "till-2", "till-2"]);
    }

    #[test]
    fn loss_is_predicted_if_the_transfer_window_opens_too_late() {
        let mut all = waiting("till-1/main", 10);
        all.iter_mut().for_each(|one| {
            one.scheduled = true;
            one.expires = Some(one.end + Duration::from_secs(3600));
        });
        let opens = |after: u64| {
            let opens = NOW + Duration::from_secs(after);
            let shut = LinkScheduleInterval { until: opens, backlog_max: None, window: false };
            let periods =
                vec![shut, LinkScheduleInterval { until: UnixMicros::MAX, backlog_max: None, window: true }];
            plan(BacklogInputs { periods, ..facts(all.clone(), 1e6) })
        };
        let soon = opens(1800);
        assert!(soon.lost.is_empty());
        // They have the whole link, since they aren't sent while being recorded.
        assert_eq!(soon.duration, Some(Duration::from_secs(1810)));
        assert_eq!(opens(4000).lost.iter().map(|lost| lost.period.segments).sum::<u64>(), 10);
    }

    #[test]
    fn non_consecutive_segments_are_planned_as_separate_ranges() {
        let mut all = waiting("till-1/main", 30);
        all.remove(10);
        let plan = plan(facts(all, 1e6));
        assert_eq!(plan.pieces.iter().map(|piece| piece.segments).collect::<Vec<_>>(), [10, 19]);
    }
}
