use proptest::prelude::*;
use wire::{OriginId, TimeRange};

use super::*;

const NOW: UnixMicros = UnixMicros(1_000_000_000_000);
const HOUR: Duration = Duration::from_secs(3600);

fn camera(index: u8) -> CameraKey {
    CameraKey { site: SiteId::new("shop-1").unwrap(), id: format!("c-{index}") }
}

/// Ten seconds that ended so many seconds ago.
fn segment(camera_index: u8, run: u8, seq: u64, ago_s: u64, bytes: u64, acked: bool) -> Segment {
    let end = NOW - Duration::from_secs(ago_s);
    let stream = format!("c-{camera_index}/main").parse().unwrap();
    Segment {
        ledger: LedgerId { origin: OriginId([run; 16]), stream },
        seq: Seq(seq),
        from: Seq(seq),
        camera: camera(camera_index),
        time: TimeRange::new(end - Duration::from_secs(10), end),
        other_time: None,
        needed_for: Duration::ZERO,
        bytes,
        acked,
        age: DeletionSortKey { own: true, current: run == 9, end },
        disk: 0,
        unindexed: None,
        in_order: true,
        in_order_on_disk: true,
    }
}

fn state(segments: &[Segment], free_bytes: u64) -> RetentionInputs {
    let mut on_disk = BTreeMap::new();
    for one in segments {
        *on_disk.entry(one.camera.clone()).or_default() += one.bytes;
    }
    let room = DiskFreeSpace { free_bytes, making_room: false };
    let disks = segments.iter().map(|one| one.disk).chain([0]).map(|disk| (disk, room)).collect();
    RetentionInputs {
        now: trusted_now(),
        disks,
        inodes: BTreeMap::new(),
        refused: BTreeMap::new(),
        on_disk,
        kept: BTreeMap::new(),
    }
}

fn trusted_now() -> Option<TrustedTime> {
    Some(TrustedTime::assumed(NOW))
}

fn making_room(state: RetentionInputs, making: bool) -> RetentionInputs {
    let disks =
        state.disks.into_iter().map(|(disk, room)| (disk, DiskFreeSpace { making_room: making, ..room }));
    RetentionInputs { disks: disks.collect(), ..state }
}

fn freed(state: &mut RetentionInputs, one: &Segment) {
    state.disks.get_mut(&one.disk).unwrap().free_bytes += one.bytes;
}

/// A state in which the size of held footage has been measured.
fn measured(
    segments: &[Segment],
    rules: &DeletionRules,
    free_bytes: u64,
    clock_good: bool,
) -> RetentionInputs {
    let mut state =
        RetentionInputs { now: trusted_now().filter(|_| clock_good), ..state(segments, free_bytes) };
    for one in segments {
        if rules.keeps(state.now, &one.camera, one.time) {
            let kept = state.kept.entry(one.camera.clone()).or_insert(Some(0));
            *kept = kept.map(|bytes| bytes + one.bytes);
        }
    }
    state
}

fn rules() -> DeletionRules {
    DeletionRules {
        marks: Some(Watermarks { low: 100, high: 200 }),
        acked_by_hub: true,
        ..DeletionRules::default()
    }
}

fn seqs(plan: &DeletionPlan) -> Vec<u64> {
    plan.free.iter().map(|(one, _)| one.seq.0).collect()
}

#[test]
fn size_limits_wait_until_held_footage_is_measured() {
    let rules = DeletionRules {
        policy: RetentionPolicy { bytes_max: Some(0), ..RetentionPolicy::default() },
        ..DeletionRules::default()
    };
    let segments = [segment(0, 1, 0, 100, 30, true), segment(1, 1, 1, 90, 30, true)];
    let unknown = RetentionInputs { kept: [(camera(0), None)].into(), ..state(&segments, 1000) };
    assert_eq!(seqs(&plan(&rules, &unknown, segments.to_vec(), 9)), [1]);
}

#[test]
fn acked_footage_is_freed_to_the_high_watermark_and_unacked_to_the_low() {
    let segments: Vec<_> = (0..10).map(|n| segment(0, 1, n, 1000 - 10 * n, 30, n >= 4)).collect();
    let plan_with = |free, making_room, segments: &[Segment]| {
        plan(&rules(), &self::making_room(state(segments, free), making_room), segments.to_vec(), 99)
    };
    assert_eq!(plan_with(100, false, &segments), DeletionPlan::default(), "enough");
    assert_eq!(seqs(&plan_with(99, false, &segments)), [4, 5, 6, 7], "219 are free then");
    assert_eq!(seqs(&plan_with(150, true, &segments)), [4, 5], "it was begun");
    let one_acked = &segments[..5];
    let first = plan_with(0, false, one_acked);
    assert_eq!(
        (seqs(&first), first.making_room.contains(&0)),
        (vec![4], true),
        "what isn't acked waits for the next step"
    );
    assert_eq!(seqs(&plan_with(30, true, &segments[..4])), [0, 1, 2], "only what must be");
    let none = plan_with(0, false, &[]);
    assert!(none.stuck.contains(&0) && none.making_room.is_empty());
}

#[test]
fn a_vault_frees_space_only_from_copies_that_another_vault_has() {
    let segments: Vec<_> = (0..6).map(|n| segment(0, 1, n, 1000 - 10 * n, 30, n >= 4)).collect();
    let vault = DeletionRules { unacked: UnackedPolicy::Vaulted, acked_by_hub: false, ..rules() };
    let step = plan(&vault, &state(&segments, 0), segments.to_vec(), 99);
    assert_eq!(seqs(&step), [4, 5], "though others are older");
    assert_eq!(tombstone_cause(&vault, &segments[4]), GapCause::Expired);
    let own = plan(&vault, &state(&segments[..4], 0), segments[..4].to_vec(), 99);
    assert!(
        own.free.is_empty() && own.stuck.contains(&0),
        "a full vault takes nothing more, frees nothing, and says so"
    );
}

#[test]
fn the_keep_policy_preserves_unacked_footage() {
    let segments = [segment(0, 1, 0, 100, 30, false)];
    let keep = DeletionRules { unacked: UnackedPolicy::Keep, ..rules() };
    let kept = plan(&keep, &state(&segments, 0), segments.to_vec(), 9);
    assert!(kept.free.is_empty() && kept.stuck.contains(&0));
    let alone = DeletionRules { acked_by_hub: false, ..keep };
    let freed = plan(&alone, &state(&segments, 0), segments.to_vec(), 9);
    assert_eq!(freed.free.len(), 1, "without a hub nobody waits for it");
    assert_eq!(tombstone_cause(&alone, &segments[0]), GapCause::Expired);
    assert_eq!(tombstone_cause(&rules(), &segments[0]), GapCause::LostBeforeReplication);
}

#[test]
fn the_current_run_counts_as_newest_regardless_of_its_timestamps() {
    let segments = [segment(0, 9, 0, 90_000, 150, true), segment(0, 1, 7, 10, 150, true)];
    assert_eq!(seqs(&plan(&rules(), &state(&segments, 99), segments.to_vec(), 9)), [7]);
}

#[test]
fn restored_footage_is_deleted_before_locally_recorded_footage() {
    let mut segments = [segment(0, 1, 0, 90_000, 150, true), segment(0, 2, 7, 10, 150, true)];
    assert_eq!(seqs(&plan(&rules(), &state(&segments, 99), segments.to_vec(), 9)), [0], "the oldest");
    segments[1].age.own = false;
    assert_eq!(seqs(&plan(&rules(), &state(&segments, 99), segments.to_vec(), 9)), [7]);
}

#[test]
fn each_camera_has_its_own_policy() {
    let old = |camera| segment(camera, 1, u64::from(camera), 2 * 3600, 10, false);
    let segments: Vec<_> = (0..3).map(old).collect();
    let mut rules = rules();
    rules.policy = RetentionPolicy { age_max: Some(HOUR), bytes_max: None };
    rules.cameras.insert(camera(1), RetentionPolicy { age_max: Some(3 * HOUR), bytes_max: None });
    rules.cameras.insert(camera(2), RetentionPolicy { age_max: None, bytes_max: Some(5) });
    let done = plan(&rules, &state(&segments, 1000), segments.to_vec(), 9);
    let whys: Vec<_> = done.free.iter().map(|(one, why)| (one.seq.0, *why)).collect();
    assert_eq!(whys, [(0, DeletionReason::Age), (2, DeletionReason::CameraLimit)]);
    let doubtful = RetentionInputs { now: None, ..state(&segments, 1000) };
    assert_eq!(seqs(&plan(&rules, &doubtful, segments.clone(), 9)), [2], "bytes need no clock");
}

fn segments() -> impl Strategy<Value = Vec<Segment>> {
    let one =
        (0u8..3, prop_oneof![Just(1u8), Just(2), Just(9)], 1u64..20_000, 1u64..50, any::<bool>(), 0u32..2);
    proptest::collection::vec(one, 0..40).prop_map(|made| {
        let seqs = 0u64..;
        let all = made.into_iter().zip(seqs);
        let one = |((camera, run, ago, bytes, acked, disk), seq)| Segment {
            disk,
            ..segment(camera, run, seq, ago, bytes, acked)
        };
        all.map(one).collect()
    })
}

fn any_rules() -> impl Strategy<Value = DeletionRules> {
    let policy = || {
        let age = proptest::option::of((1u64..20_000).prop_map(Duration::from_secs));
        (age, proptest::option::of(0u64..400))
            .prop_map(|(age_max, bytes_max)| RetentionPolicy { age_max, bytes_max })
    };
    let marks = proptest::option::of(
        (0u64..500, 1u64..500).prop_map(|(low, more)| Watermarks { low, high: low + more }),
    );
    let hold = (0u8..3, 0u64..20_000, 0u64..9_000, any::<bool>()).prop_map(|(index, ago, length, over)| {
        let to = NOW - Duration::from_secs(ago);
        let until = if over { NOW } else { NOW + HOUR };
        // Two of three name a camera; the third is of all.
        let cameras = if index < 2 { [camera(index).id].into() } else { BTreeSet::new() };
        Hold {
            site: camera(index).site,
            cameras,
            time: TimeRange::new(to - Duration::from_secs(length), to),
            until,
            reason: String::new(),
        }
    });
    (policy(), policy(), marks, any::<[bool; 2]>(), proptest::collection::vec(hold, 0..3)).prop_map(
        |(policy, special, marks, [keep, acked_by_hub], holds)| DeletionRules {
            pruning: None,
            partner_copies: BTreeMap::new(),
            copies_spared_for: Duration::ZERO,
            spared_for: Duration::ZERO,
            unspared: BTreeSet::new(),
            policy,
            cameras: [(camera(1), special)].into(),
            marks,
            unacked: if keep { UnackedPolicy::Keep } else { UnackedPolicy::Free },
            acked_by_hub,
            holds,
            withheld: wire::StreamPolicies::default(),
            owed: Default::default(),
        },
    )
}

/// Steps until nothing more is to be done, as the shell does; what was freed in each.
fn run(
    rules: &DeletionRules,
    mut state: RetentionInputs,
    mut left: Vec<Segment>,
    most: usize,
) -> (Vec<DeletionPlan>, RetentionInputs, Vec<Segment>) {
    let mut plans = Vec::new();
    loop {
        let done = plan(rules, &state, left.clone(), most);
        if done.free.is_empty() {
            plans.push(done);
            return (plans, state, left);
        }
        for (one, _) in &done.free {
            let before = left.len();
            left.retain(|other| other != one);
            assert_eq!(left.len() + 1, before, "freed once, and only what was there");
            *state.on_disk.get_mut(&one.camera).unwrap() -= one.bytes;
            freed(&mut state, one);
        }
        for (disk, room) in &mut state.disks {
            room.making_room = done.making_room.contains(disk);
        }
        plans.push(done);
    }
}

proptest! {
    #[test]
    fn held_footage_is_never_deleted(segments in segments(), rules in any_rules(), free in 0u64..500) {
        let (plans, ..) = run(&rules, measured(&segments, &rules, free, true), segments, 5);
        for (one, _) in plans.iter().flat_map(|plan| &plan.free) {
            prop_assert!(!rules.keeps(trusted_now(), &one.camera, one.time));
        }
    }

    /// Holds that are over by a clock that nobody believes go on.
    #[test]
    fn holds_do_not_expire_while_the_clock_is_untrusted(segments in segments(), rules in any_rules(), free in 0u64..500) {
        let (plans, ..) = run(&rules, measured(&segments, &rules, free, false), segments, 5);
        for (one, _) in plans.iter().flat_map(|plan| &plan.free) {
            prop_assert!(!rules.keeps(None, &one.camera, one.time));
        }
    }

    /// Held footage doesn't count towards a camera's limit: the rest is freed as if it weren't there.
    #[test]
    fn a_hold_does_not_change_which_other_footage_is_deleted(segments in segments(), rules in any_rules()) {
        let rules = DeletionRules { marks: None, ..rules };
        let (_, _, left) = run(&rules, measured(&segments, &rules, 0, true), segments.clone(), 5);
        let keeps = |one: &&Segment| rules.keeps(trusted_now(), &one.camera, one.time);
        let others: Vec<_> = segments.iter().filter(|one| !keeps(one)).cloned().collect();
        let (_, _, alone) = run(&DeletionRules { holds: Vec::new(), ..rules.clone() }, state(&others, 0), others, 5);
        let left: Vec<_> = left.iter().filter(|one| !keeps(one)).cloned().collect();
        prop_assert_eq!(left, alone);
    }

    #[test]
    fn deletion_continues_until_all_limits_are_met_or_nothing_is_deletable(
        segments in segments(), rules in any_rules(), free in 0u64..500, good in any::<bool>(), most in 1usize..20,
    ) {
        let begin = measured(&segments, &rules, free, good);
        let now = begin.now;
        let (plans, end, left) = run(&rules, begin, segments, most);
        let may = |one: &&Segment| !rules.keeps(now, &one.camera, one.time);
        let may_for_room = |one: &&Segment| may(one) && (rules.unacked == UnackedPolicy::Free || rules.is_safe(one));
        for one in left.iter().filter(may) {
            let old = rules.of(&one.camera).age_max.is_some_and(|age| one.time.end + age < NOW);
            prop_assert!(!old || !good, "{one:?} is too old");
        }
        for (camera, on_disk) in &end.on_disk {
            let beside = end.kept.get(camera).copied().flatten().unwrap_or(0);
            if rules.of(camera).bytes_max.is_some_and(|most| on_disk - beside > most) {
                prop_assert!(!left.iter().filter(|one| one.camera == *camera).any(|one| may_for_room(&one)));
            }
        }
        for (disk, room) in &end.disks {
            let short = rules.marks.is_some_and(|marks| room.free_bytes < marks.low);
            let mut here = left.iter().filter(|one| one.disk == *disk);
            prop_assert!(!short || !here.any(|one| may_for_room(&one)), "{room:?} of {:?}", rules.marks);
            prop_assert_eq!(plans.last().unwrap().stuck.contains(disk), short, "it says so, and only then");
        }
    }

    #[test]
    fn every_deletion_has_a_reason(
        segments in segments(), rules in any_rules(), free in 0u64..500, good in any::<bool>(), most in 1usize..20,
    ) {
        let mut state = measured(&segments, &rules, free, good);
        let now = state.now;
        let mut left = segments;
        loop {
            let done = plan(&rules, &state, left.clone(), most);
            prop_assert!(done.free.len() <= most);
            for (one, why) in &done.free {
                let policy = rules.of(&one.camera);
                match why {
                    DeletionReason::Age => prop_assert!(good && policy.age_max.is_some_and(|age| one.time.end + age < NOW)),
                    DeletionReason::CameraLimit => prop_assert!(policy.bytes_max.is_some_and(|most| state.on_disk[&one.camera] > most)),
                    DeletionReason::DiskFull => {
                        let marks = rules.marks.unwrap();
                        let enough = if rules.is_safe(one) { marks.high } else { marks.low };
                        prop_assert!(state.disks[&one.disk].free_bytes < enough, "of its own disk");
                    }
                }
                if *why != DeletionReason::Age {
                    let rivals = left.iter().filter(|other| {
                        let of_camera = match why {
                            DeletionReason::DiskFull => other.disk == one.disk,
                            _ => other.camera == one.camera,
                        };
                        of_camera && !rules.keeps(now, &other.camera, other.time)
                    });
                    for other in rivals {
                        prop_assert!(rules.is_safe(one) || !rules.is_safe(other), "{other:?} is safer than {one:?}");
                        let same = rules.is_safe(one) == rules.is_safe(other);
                        prop_assert!(!same || one.age <= other.age, "{other:?} is older than {one:?}");
                    }
                }
                left.retain(|other| other != one);
                *state.on_disk.get_mut(&one.camera).unwrap() -= one.bytes;
                freed(&mut state, one);
            }
            if done.free.is_empty() {
                break;
            }
            for (disk, room) in &mut state.disks {
                room.making_room = done.making_room.contains(disk);
            }
        }
    }
}

#[test]
fn adjacent_segments_share_a_tombstone_up_to_a_hole_or_an_hour() {
    let sizes = |ages_s: Vec<u64>| {
        let segments = (0..).zip(ages_s).map(|(seq, ago_s)| segment(0, 1, seq, ago_s, 30, true));
        Vec::from_iter(crate::groups::deletion_groups(&rules(), segments).iter().map(|group| group.count))
    };
    assert_eq!(sizes(vec![100, 90, 79, 50, 40]), [3, 2]);
    assert_eq!(sizes((1..=400).rev().map(|n| 10 * n).collect()), [360, 40]);
}

#[test]
fn space_is_freed_per_disk() {
    let on = |disk, one: Segment| Segment { disk, ..one };
    let segments: Vec<_> =
        (0..8).map(|n| on(u32::from(n >= 4), segment(0, 1, n, 1000 - 10 * n, 30, true))).collect();
    let mut state = state(&segments, 1000);
    state.disks.get_mut(&1).unwrap().free_bytes = 99;
    let done = plan(&rules(), &state, segments.clone(), 99);
    assert_eq!(seqs(&done), [4, 5, 6, 7], "the older ones are on a disk with room");
    state.disks.get_mut(&1).unwrap().free_bytes = 0;
    let only_first = plan(&rules(), &state, segments[..4].to_vec(), 99);
    assert_eq!((only_first.free.len(), only_first.stuck), (0, [1].into()), "nothing to be had there");
}

#[test]
fn out_of_order_segments_are_deleted_only_for_space_or_age() {
    let behind = Segment { disk: 1, in_order: false, ..segment(0, 1, 5, 5, 30, true) };
    let segments = vec![segment(0, 1, 0, 100, 30, true), behind];
    let rules = DeletionRules {
        policy: RetentionPolicy { bytes_max: Some(0), ..RetentionPolicy::default() },
        ..rules()
    };
    assert_eq!(seqs(&plan(&rules, &state(&segments, 1000), segments.clone(), 99)), [0]);
    assert_eq!(seqs(&plan(&rules, &state(&segments, 99), segments.clone(), 99)), [0, 5]);
}

#[test]
fn a_burst_does_not_evict_recently_received_footage() {
    let policy = RetentionPolicy { bytes_max: Some(50), ..RetentionPolicy::default() };
    let rules = DeletionRules { policy, spared_for: HOUR, acked_by_hub: false, ..DeletionRules::default() };
    // Two old segments, one of this hour, and the burst.
    let segments: Vec<_> = [7300, 7200, 1800, 20, 10]
        .iter()
        .zip(0..)
        .map(|(ago, seq)| segment(0, 1, seq, *ago, 30, true))
        .collect();
    let state = state(&segments, 1000);
    assert_eq!(seqs(&plan(&rules, &state, segments.clone(), 99)), [0, 1], "it stays over its limit");
    let unspared = DeletionRules { unspared: [camera(0)].into(), ..rules.clone() };
    assert_eq!(seqs(&plan(&unspared, &state, segments.clone(), 99)), [0, 1, 2, 3]);
    let in_doubt = RetentionInputs { now: None, ..state };
    assert!(plan(&rules, &in_doubt, segments, 99).free.is_empty());
}
