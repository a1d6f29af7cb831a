//! A week at a line of half the cameras' rate, by the pure plans of retention and of reconciliation: what is lost is what
//! the policy says, each segment of it was announced long before, and none of it is held footage.
//!
//! Two cameras of 2 Mbit/s, a line of 2 Mbit/s, so live takes all of it and half of what is recorded never crosses; a
//! disk of a day's recordings. A step is ten seconds, a forecast is made every three hours.

#![allow(clippy::unwrap_used)] // a test's helpers panic like the test itself

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use retention::plan::{
    CameraKey, DeletionReason, DeletionRules, DeletionSortKey, DiskFreeSpace, Hold, RetentionInputs, Segment,
    UnackedPolicy, Watermarks, plan as retain, tombstone_cause,
};
use sender::reconcile::link_schedule::LinkScheduleInterval;
use sender::reconcile::plan::{BacklogInputs, PendingSegments, plan as forecast};
use wire::proto::GapCause;
use wire::{LedgerId, OriginId, Seq, SiteId, TimeRange, UnixMicros};

const BEGAN: UnixMicros = UnixMicros(1_750_000_000_000_000);
const STEP: Duration = Duration::from_secs(10);
const STEPS: u64 = 7 * 8640;
const HOUR: u64 = 360;
const SEGMENT_BYTES: u64 = 2_500_000;
const LINE_BYTES_PER_S: f64 = 250_000.0;
const DISK_BYTES: u64 = 43_200_000_000;
const MARKS: Watermarks = Watermarks { low: 2_000_000_000, high: 4_000_000_000 };
/// The steps whose segments touch the two hours of [`hold`].
const HELD: std::ops::Range<u64> = 50 * HOUR..52 * HOUR;
/// Segments that retention is shown of each kind, and frees in a step.
const WINDOW: usize = 64;

/// Step and camera: the segment of that camera that ended with that step.
type Name = (u64, u8);

fn camera(index: u8) -> CameraKey {
    CameraKey { site: SiteId::new("shop-1").unwrap(), id: format!("till-{index}") }
}

fn end_of(step: u64) -> UnixMicros {
    BEGAN + STEP * u32::try_from(step + 1).unwrap()
}

/// Two hours of the first camera, in the third night.
fn hold() -> Hold {
    Hold {
        site: camera(0).site,
        cameras: BTreeSet::from([camera(0).id]),
        time: TimeRange::new(BEGAN + Duration::from_secs(50 * 3600), BEGAN + Duration::from_secs(52 * 3600)),
        until: UnixMicros::MAX,
        reason: "the night that matters".to_owned(),
    }
}

#[derive(Default)]
struct Site {
    acked: BTreeSet<Name>,
    unacked: BTreeSet<Name>,
    lost: BTreeMap<Name, u64>,
    /// When a segment was first announced to be lost.
    announced: BTreeMap<Name, u64>,
    making_room: bool,
    /// The segments that no hold keeps, oldest first.
    deletable_acked: VecDeque<Segment>,
    deletable_unacked: VecDeque<Segment>,
}

impl Site {
    fn rules() -> DeletionRules {
        DeletionRules {
            marks: Some(MARKS),
            unacked: UnackedPolicy::Free,
            acked_by_hub: true,
            holds: vec![hold()],
            ..DeletionRules::default()
        }
    }

    fn free_bytes(&self) -> u64 {
        DISK_BYTES - SEGMENT_BYTES * (self.acked.len() + self.unacked.len()) as u64
    }

    /// As [`hold`] has it, without asking it a million times.
    fn is_held((step, index): Name) -> bool {
        index == 0 && HELD.contains(&step)
    }

    fn segment(&self, (step, index): Name) -> Segment {
        let (end, camera) = (end_of(step), camera(index));
        let stream = format!("{}/main", camera.id).parse().unwrap();
        Segment {
            ledger: LedgerId { origin: OriginId([1; 16]), stream },
            seq: Seq(step),
            from: Seq(step),
            camera,
            time: TimeRange::new(end - STEP, end),
            other_time: None,
            needed_for: Duration::ZERO,
            bytes: SEGMENT_BYTES,
            acked: self.acked.contains(&(step, index)),
            age: DeletionSortKey { own: true, current: true, end },
            disk: 0,
            unindexed: None,
            in_order: true,
            in_order_on_disk: true,
        }
    }

    /// As the survey shows them: the oldest of each kind that no hold keeps.
    fn candidates(&self) -> Vec<Segment> {
        let acked = self.deletable_acked.iter().take(WINDOW);
        acked.chain(self.deletable_unacked.iter().take(WINDOW)).cloned().collect()
    }

    /// Live takes the whole line: one camera's segment is sent in ten seconds.
    fn record(&mut self, step: u64) {
        let (sent, unsent) = ((step, u8::from(step.is_multiple_of(2))), (step, u8::from(step % 2 == 1)));
        self.acked.insert(sent);
        self.unacked.insert(unsent);
        let [sent, unsent] = [sent, unsent].map(|name| (!Self::is_held(name)).then(|| self.segment(name)));
        self.deletable_acked.extend(sent);
        self.deletable_unacked.extend(unsent);
    }

    fn make_room(&mut self, now: u64) {
        loop {
            let state = RetentionInputs {
                now: Some(wire::clock::TrustedTime::assumed(end_of(now))),
                disks: [(0, DiskFreeSpace { free_bytes: self.free_bytes(), making_room: self.making_room })]
                    .into(),
                inodes: BTreeMap::new(),
                refused: BTreeMap::new(),
                on_disk: BTreeMap::new(),
                kept: BTreeMap::new(),
            };
            let plan = retain(&Self::rules(), &state, self.candidates(), WINDOW);
            self.making_room = !plan.making_room.is_empty();
            assert!(plan.stuck.is_empty(), "recording would stop");
            if plan.free.is_empty() {
                return;
            }
            for (segment, why) in plan.free {
                assert_eq!(why, DeletionReason::DiskFull);
                self.free(now, &segment);
            }
        }
    }

    fn free(&mut self, now: u64, segment: &Segment) {
        let name =
            (segment.seq.0, segment.ledger.stream.camera().trim_start_matches("till-").parse().unwrap());
        let end = end_of(name.0);
        assert!(
            !hold().keeps(
                Some(wire::clock::TrustedTime::assumed(end)),
                &camera(name.1),
                TimeRange::new(end - STEP, end)
            ),
            "held footage was freed"
        );
        if self.acked.remove(&name) {
            assert_eq!(tombstone_cause(&Self::rules(), segment), GapCause::Expired);
            assert_eq!(self.deletable_acked.pop_front().unwrap().seq, segment.seq, "not the oldest");
            return;
        }
        assert_eq!(tombstone_cause(&Self::rules(), segment), GapCause::LostBeforeReplication);
        assert!(self.deletable_acked.is_empty(), "replicated footage should have been deleted first");
        assert_eq!(self.deletable_unacked.pop_front().unwrap().seq, segment.seq, "not the oldest");
        self.unacked.remove(&name);
        self.lost.insert(name, now);
    }

    /// Records the losses that are currently forecast to the operator.
    fn announce(&mut self, now: u64) {
        let waiting: Vec<PendingSegments> =
            self.unacked.iter().map(|name| Self::waiting(self.segment(*name), *name)).collect();
        let kept = SEGMENT_BYTES
            * (HELD.start..HELD.end.min(now))
                .map(|step| (step, 0))
                .filter(|name| self.acked.contains(name) || self.unacked.contains(name))
                .count() as u64;
        let acked = SEGMENT_BYTES * self.acked.len() as u64;
        let unkept = (self.free_bytes() - MARKS.low.min(self.free_bytes()) + acked).saturating_sub(kept);
        let facts = BacklogInputs {
            now: end_of(now),
            waiting,
            carried: Some(LINE_BYTES_PER_S),
            periods: LinkScheduleInterval::always(None, true),
            room: Some(unkept),
        };
        for lost in forecast(facts).lost {
            let index = u8::from(lost.period.stream.camera() == "till-1");
            let step = |at: UnixMicros| at.since(BEGAN).as_secs() / STEP.as_secs();
            for name in (step(lost.period.from)..step(lost.period.to)).map(|step| (step, index)) {
                if self.unacked.contains(&name) {
                    assert!(!Self::is_held(name), "held footage was announced to be lost");
                    self.announced.entry(name).or_insert(now);
                }
            }
        }
    }

    fn waiting(segment: Segment, name: Name) -> PendingSegments {
        PendingSegments {
            ledger: segment.ledger,
            seq: segment.seq,
            last: segment.seq,
            segments: 1,
            priority: 100,
            scheduled: false,
            ended: false,
            start: segment.time.start,
            end: segment.time.end,
            bytes: segment.bytes,
            expires: None,
            is_held: Self::is_held(name),
        }
    }
}

#[test]
fn losses_in_a_week_at_half_rate_match_the_policy_and_the_forecast() {
    let mut site = Site::default();
    for step in 0..STEPS {
        site.record(step);
        if step % (3 * HOUR) == 0 {
            site.announce(step);
        }
        site.make_room(step);
    }
    let lost = site.lost.len() as u64;
    assert_eq!(lost + site.unacked.len() as u64, STEPS, "half of what was recorded");
    assert!(lost > STEPS / 2, "{lost} lost");
    for (name, at) in &site.lost {
        let announced_at =
            site.announced.get(name).unwrap_or_else(|| panic!("{name:?} was lost without warning"));
        assert!(
            announced_at + 12 * HOUR <= *at,
            "{name:?} was announced {} s before",
            (at - announced_at) * 10
        );
    }
    for name in site.announced.keys() {
        assert!(
            site.lost.contains_key(name) || site.unacked.contains(name),
            "{name:?} was announced, and crossed"
        );
    }
    let held = (0..STEPS).filter(|step| Site::is_held((*step, 0))).count();
    assert_eq!(held, 720, "two hours of it");
    assert!(
        (0..STEPS)
            .filter(|step| Site::is_held((*step, 0)))
            .all(|step| { site.acked.contains(&(step, 0)) || site.unacked.contains(&(step, 0)) })
    );
}
