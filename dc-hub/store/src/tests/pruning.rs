//! Pruned entries in index objects, and summaries.

use std::ops::Range;
use std::time::Duration;

use archive::unfinished::NoUnfinishedSegments;
use archive::{LedgerUpdate, Pack};
use retention::plan::DeletionRules;
use retention::{OwedLedgers, PruningRules};
use timeline::coverage::{SpanKind, summary};
use timeline::{TimelineContext, timeline};
use wire::TimeRange;
use wire::clock::TrustedTime;
use wire::permit::DeletionPermit;
use wire::proto::GapCause;

use super::*;
use crate::Summarised;
use crate::objects::{DAY_US, day_of, midnight};

/// Entries of each day, in two index objects.
const A_DAY: u64 = 6;
const DAYS: u32 = 12;
/// Its footage outlasts that of later days, as under a hold.
const HELD_DAY: u32 = 2;
const EXPIRED_DAYS: u32 = 9;

/// Days are counted from tomorrow, since no name can be earlier than the clock.
fn day(first: u32, day: u32) -> UnixMicros {
    midnight(first + day) + Duration::from_secs(60)
}

fn tomorrow() -> u32 {
    u32::try_from(wire::clock::wall().0 / DAY_US).unwrap_or(0) + 1
}

fn seqs_of(day: u32) -> Range<u64> {
    u64::from(day) * A_DAY..u64::from(day + 1) * A_DAY
}

async fn prune(node: &Store) -> u64 {
    let pruning = Some(PruningRules { margin: Duration::ZERO, owed: OwedLedgers::None });
    let mut rules = DeletionRules { pruning, ..DeletionRules::default() };
    rules.policy.age_max = Some(Duration::from_secs(3600));
    let pruning = move |archive: &VaultArchive, _: &str| {
        retention::prune(archive, &rules, wire::clock::TrustedTime::assumed(wire::clock::wall()))
    };
    node.in_archive(pruning).await.unwrap()
}

/// As a keeper does: first `expired`, then the packs, then the tombstone and `deleted`.
async fn expire(node: &Store, seqs: Range<u64>) {
    let (archive, expired) = (node.archive(), RangeSet::from(seqs.clone()).to_proto());
    let update = LedgerUpdate { expired: expired.clone(), ..node.update_about(&ledger(1)).unwrap() };
    node.publish(&site(), vec![update]).await.unwrap();
    delete_files(node).await;
    let is_spent = |pack: &Pack| pack.seqs().values().all(|seq| seqs.contains(&seq));
    let packs: Vec<_> = archive::fixtures::packs(archive, &ledger(1)).into_iter().filter(is_spent).collect();
    let at = UnixMicros(1);
    archive.submit(ArchiveChange::OpenSalvage { ledger: ledger(2), site: site(), opened: at }).await.unwrap();
    for pack in &packs {
        node.bucket().delete(&node.pack_name(&site(), pack.id)).await.unwrap();
        let kind = Kind::Tombstone(proto::Tombstone {
            ledger: Some(ledger(1).to_proto()),
            seqs: pack.seqs().to_proto(),
            cause: GapCause::Expired.into(),
            start_us: pack.start_us,
            end_us: pack.end_us,
        });
        archive.submit(ArchiveChange::Append { ledger: ledger(2), at, kind, file: None }).await.unwrap();
    }
    upload(node).await;
    let deleted = packs.iter().map(|pack| pack.id).collect();
    node.publish(&site(), vec![LedgerUpdate { deleted, ..node.update_about(&ledger(1)).unwrap() }])
        .await
        .unwrap();
}

/// All that must be equal at all nodes, and what they show.
fn shown(node: &Store) -> impl PartialEq + std::fmt::Debug + use<> {
    let (range, stream) = (TimeRange::from_micros(0, 1_000_000_000), ledger(1).stream);
    let context = TimelineContext { now: range.end, ..TimelineContext::default() };
    let spans =
        timeline(node.archive(), &NoUnfinishedSegments, (&site(), &stream), range, context).unwrap().spans;
    let spans: Vec<_> =
        summary(&spans).iter().map(|span| (span.start, span.end, span.state, span.cause)).collect();
    (shared(node), spans)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_promises_no_stored_footage_until_it_has_read_whether_that_has_expired() {
    let hub = Hub::new().await;
    let (keeper, new) = (hub.node("keeper").await, hub.node("new").await);
    super::receive(&keeper, 0..2).await;
    upload(&keeper).await;
    let with_packs = hub.names("index/").await.remove(0);
    expire(&keeper, 0..1).await;
    new.archive().set_store_unread(true);
    new.follow_object(&site(), &with_packs).await.unwrap();
    assert_eq!((record(&new).stored().len(), count_recorded(&new)), (2, 0));
    follow(&new).await;
    assert_eq!(count_recorded(&new), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn nor_does_it_promise_footage_whose_expiry_it_reads_during_the_question() {
    let hub = Hub::new().await;
    let (keeper, new) = (hub.node("keeper").await, hub.node("new").await);
    for seq in 0..40 {
        super::receive(&keeper, seq..seq + 1).await;
        upload(&keeper).await;
        expire(&keeper, seq..seq + 1).await;
    }
    new.archive().set_store_unread(true);
    let following = tokio::spawn({
        let new = new.clone();
        async move { follow(&new).await }
    });
    while !following.is_finished() {
        assert_eq!(count_recorded(&new), 0);
    }
    following.await.unwrap();
}

fn count_recorded(node: &Store) -> usize {
    let range = TimeRange::from_micros(0, 1_000_000_000);
    let context = TimelineContext { now: range.end, ..TimelineContext::default() };
    let found = timeline(node.archive(), &NoUnfinishedSegments, (&site(), &ledger(1).stream), range, context);
    found.unwrap().spans.iter().filter(|span| matches!(span.what, SpanKind::Recorded { .. })).count()
}

/// A keeper that has recorded for some days, of which most have expired and are pruned.
struct Aged {
    hub: Hub,
    keeper: Store,
    first: u32,
}

impl Aged {
    async fn new() -> Self {
        let aged = Self::empty().await;
        aged.live(0..DAYS).await;
        aged
    }

    async fn empty() -> Self {
        let hub = Hub::new().await;
        let keeper = hub.node("keeper").await;
        Self { hub, keeper, first: tomorrow() }
    }

    async fn live(&self, days: Range<u32>) {
        for today in days {
            super::name_from(&self.keeper, day(self.first, today));
            let seqs = seqs_of(today);
            for seqs in [seqs.start..seqs.start + 3, seqs.start + 3..seqs.end] {
                receive(&self.keeper, seqs).await;
                upload(&self.keeper).await;
            }
            if let Some(old) = today.checked_sub(DAYS - EXPIRED_DAYS).filter(|old| *old != HELD_DAY) {
                expire(&self.keeper, seqs_of(old)).await;
            }
        }
        follow(&self.keeper).await;
        prune(&self.keeper).await;
    }

    async fn summarise(&self, today: u32) -> Summarised {
        self.keeper.summarise(&site(), TrustedTime::assumed(day(self.first, today))).await.unwrap()
    }

    /// The days of the objects that a node remembers.
    fn days_at(&self, node: &Store) -> Vec<u32> {
        let objects = node.archive().index_objects(&site()).unwrap();
        let mut days: Vec<_> =
            objects.iter().map(|object| day_of(&object.name).unwrap() - self.first).collect();
        days.dedup();
        days
    }

    /// It must come to show what the keeper does.
    async fn joined(&self, name: &str) -> Store {
        let node = self.hub.node(name).await;
        assert_eq!(follow(&node).await, Followed::default());
        assert_eq!(shown(&node), shown(&self.keeper));
        node
    }
}

#[tokio::test]
async fn a_late_node_skips_expired_days_and_shows_the_same_timeline_and_held_footage() {
    let aged = Aged::new().await;
    let early = aged.joined("early").await;
    assert_eq!(record(&aged.keeper).pruned(), [0..12, 18..54].into_iter().collect());
    assert_eq!(aged.summarise(DAYS).await, Summarised::Written);
    assert_eq!(aged.summarise(DAYS).await, Summarised::Unchanged);

    let late = aged.joined("late").await;
    let (all, few) = (early.bucket().requests().gets, late.bucket().requests().gets);
    assert!(2 * few < all, "{few} of {all} objects were read");
    let held = seqs_of(HELD_DAY).start;
    assert_eq!(read(&late, held).await.unwrap(), segment(&ledger(1), held).0.concat());
    assert_eq!(record(&late).pruned(), record(&aged.keeper).pruned());

    follow(&early).await;
    for node in [&aged.keeper, &early, &late] {
        assert_eq!(aged.days_at(node), [HELD_DAY, 9, 10, 11]);
        let (before, listed) = (node.bucket().requests(), node.list_index_objects(&site()).await.unwrap());
        assert_eq!(listed.len(), node.archive().index_objects(&site()).unwrap().len());
        assert_eq!(follow(node).await, Followed::default());
        assert_eq!(node.bucket().requests().gets - before.gets, 1, "only the marker is read");
    }
}

#[tokio::test]
async fn a_node_that_was_away_for_long_drops_the_packs_that_were_deleted_meanwhile() {
    let aged = Aged::empty().await;
    aged.live(0..2).await;
    let away = aged.joined("away").await;
    let pack = archive::fixtures::packs(away.archive(), &ledger(1)).remove(0);
    aged.live(2..DAYS).await;
    aged.summarise(DAYS).await;
    assert_eq!(follow(&away).await, Followed::default());
    assert_eq!(shown(&away), shown(&aged.keeper));
    assert_eq!(prune(&away).await.min(12), 12);
    assert_eq!(record(&away).pruned(), record(&aged.keeper).pruned());
    for node in [&away, &aged.keeper] {
        assert!(!node.archive().is_pack_deleted(&ledger(1), pack.id).unwrap(), "its last row is gone, too");
    }
}

#[tokio::test]
async fn summaries_follow_each_other_whoever_writes_them_and_a_held_day_goes_after_its_footage() {
    let aged = Aged::new().await;
    aged.summarise(DAYS).await;
    aged.live(DAYS..DAYS + 2).await;
    assert_eq!(aged.summarise(DAYS + 2).await, Summarised::Written);
    let next = aged.joined("next").await;
    assert_eq!(aged.days_at(&next), [HELD_DAY, 11, 12, 13]);

    let aged = Aged { keeper: next, ..aged };
    super::name_from(&aged.keeper, day(aged.first, DAYS + 2));
    expire(&aged.keeper, seqs_of(HELD_DAY)).await;
    prune(&aged.keeper).await;
    assert_eq!(aged.summarise(DAYS + 2).await, Summarised::Written);
    assert_eq!(aged.days_at(&aged.joined("last").await), [11, 12, 13, 14]);
    assert_eq!(aged.hub.names("summaries/").await.len(), 2);
}

#[tokio::test]
async fn a_lost_object_of_a_held_day_is_noticed_and_restated_and_a_damaged_summary_is_replaced() {
    let aged = Aged::new().await;
    aged.summarise(DAYS).await;
    let lost = aged.keeper.archive().index_objects(&site()).unwrap().remove(1);
    fs::remove_file(aged.hub.path(&lost.name)).unwrap();
    let node = aged.hub.node("new").await;
    assert_ne!(follow(&node).await.waiting, 0);
    assert!(!node.archive().may_prune_stored(&site()).unwrap());
    assert_eq!(
        node.summarise(&site(), TrustedTime::assumed(day(aged.first, DAYS))).await.unwrap(),
        Summarised::Unchanged
    );
    aged.keeper.restate(&site(), &lost).await.unwrap();
    assert_eq!(follow(&node).await, Followed::default());
    assert_eq!(shown(&node), shown(&aged.keeper));

    let name = aged.hub.names("summaries/").await.remove(0);
    fs::write(aged.hub.path(&name), "altered").unwrap();
    assert_eq!(aged.days_at(&aged.joined("without").await).len(), DAYS as usize);
    assert_eq!(aged.summarise(DAYS).await, Summarised::Replaced(name));
    assert_eq!(aged.days_at(&aged.joined("with").await), [HELD_DAY, 9, 10, 11]);
}

#[tokio::test]
async fn an_object_whose_entries_are_pruned_is_restated_with_their_extents() {
    let aged = Aged::new().await;
    let lost = aged.keeper.archive().index_objects(&site()).unwrap().remove(1);
    fs::remove_file(aged.hub.path(&lost.name)).unwrap();
    aged.keeper.restate(&site(), &lost).await.unwrap();
    let node = aged.hub.node("new").await;
    assert_eq!(follow(&node).await, Followed::default());
    assert_eq!(shown(&node), shown(&aged.keeper));
}

#[tokio::test]
async fn footage_that_a_slow_clock_has_put_into_a_skipped_day_is_named_again() {
    let aged = Aged::new().await;
    let slow = aged.joined("slow").await;
    aged.summarise(DAYS).await;
    let seqs = seqs_of(DAYS);
    receive(&slow, seqs.clone()).await;
    upload(&slow).await;
    follow(&aged.keeper).await;
    assert_eq!(record(&aged.keeper).next, seqs.start, "nobody lists that day");
    follow(&slow).await;
    follow(&aged.keeper).await;
    assert!(record(&aged.joined("new").await).stored().contains_all(seqs));

    receive(&slow, seqs_of(DAYS + 1)).await;
    upload(&slow).await;
    follow(&aged.keeper).await;
    assert_eq!(record(&aged.keeper).stored(), record(&slow).stored(), "it knows the summary by now");
}

/// A node that has pruned the first six entries before the hub had a store.
async fn pruned_before_the_store(hub: &Hub) -> Store {
    let node = hub.node_without_rules("pruned");
    receive_entries(&node, 0, (0..6).map(entry).collect()).await;
    let gone = VaultChange::AtOtherNode {
        ledger: ledger(1),
        node: 1,
        present: RangeSet::new(),
        deleted: (0..6).into(),
    };
    node.archive().submit(gone).await.unwrap();
    assert_eq!(prune(&node).await, 6);
    node.archive().submit(VaultChange::BeginStore).await.unwrap();
    node
}

#[tokio::test]
async fn pruned_entries_hide_no_copy_in_any_order() {
    let hub = Hub::new().await;
    let (pruned, former) = (pruned_before_the_store(&hub).await, hub.node("former").await);
    receive(&pruned, 6..9).await;
    assert_eq!(pruned.upload_site(&site()).await.unwrap(), Uploaded::Part);
    upload(&pruned).await;
    let expiry =
        LedgerUpdate { expired: RangeSet::from(6..7).to_proto(), ..pruned.update_about(&ledger(1)).unwrap() };
    pruned.publish(&site(), vec![expiry]).await.unwrap();
    receive(&former, 0..4).await;
    upload(&former).await;
    for node in [&pruned, &former] {
        assert_eq!(follow(node).await, Followed::default());
        assert_eq!(record(node).stored(), [0..4, 7..9].into_iter().collect());
        assert_eq!(read(node, 3).await.unwrap(), segment(&ledger(1), 3).0.concat());
    }
    assert_eq!(shown(&pruned), shown(&former));
    for node in in_every_order(&hub).await {
        assert_eq!(shown(&node), shown(&former));
        assert_eq!(record(&node).pruned(), (4..6).into());
    }
}

#[tokio::test]
async fn entries_without_footage_are_uploaded_although_a_pruned_range_has_taken_their_place() {
    for footage in [0..0, 3..5] {
        let hub = Hub::new().await;
        let (pruned, former) = (pruned_before_the_store(&hub).await, hub.node("former").await);
        upload(&pruned).await;
        receive(&former, footage.clone()).await;
        receive_entries(&former, 0, (0..6).map(entry).collect()).await;
        follow(&former).await;
        assert_eq!(record(&former).in_store.next, 6);
        upload(&former).await;
        assert!(record(&former).received().is_empty(), "they would never be acknowledged");
        follow(&pruned).await;
        assert_eq!(record(&pruned).stored(), [2..3, footage, 5..6].into_iter().collect());
    }
}

#[tokio::test]
async fn footage_that_is_uploaded_after_its_entries_were_pruned_brings_them_along() {
    let hub = Hub::new().await;
    let (keeper, former) = (hub.node("keeper").await, hub.node("former").await);
    receive_entries(&former, 0, (0..6).map(entry).collect()).await;
    upload(&former).await;
    follow(&keeper).await;
    let gone =
        LedgerUpdate { gone: RangeSet::from(0..6).to_proto(), ..keeper.update_about(&ledger(1)).unwrap() };
    keeper.publish(&site(), vec![gone]).await.unwrap();
    assert_eq!(prune(&keeper).await, 6);
    receive(&former, 3..5).await;
    upload(&former).await;
    assert_eq!(follow(&keeper).await, Followed::default());
    assert_eq!(read(&keeper, 4).await.unwrap(), segment(&ledger(1), 4).0.concat());
}

#[tokio::test]
async fn a_pruned_range_with_another_head_quarantines_the_ledger() {
    let hub = Hub::new().await;
    let (pruned, other) = (pruned_before_the_store(&hub).await, hub.node("other").await);
    upload(&pruned).await;
    receive_entries(&other, 0, [0, 1, 2, 3, 4, 6].map(entry).into()).await;
    upload(&other).await;
    for node in [&pruned, &other] {
        assert_eq!(follow(node).await, Followed::default());
        assert!(record(node).quarantined.contains("different contents"));
    }
}

#[tokio::test]
async fn a_summary_that_was_written_a_year_off_skips_no_needed_day_and_gives_way_to_later_ones() {
    let aged = Aged::new().await;
    let behind = TrustedTime::assumed(day(aged.first - 365, DAYS));
    assert_eq!(aged.keeper.summarise(&site(), behind).await.unwrap(), Summarised::Unchanged);
    assert_eq!(aged.summarise(DAYS + 365).await, Summarised::Written);
    assert_eq!(aged.days_at(&aged.joined("late").await), [HELD_DAY, 9, 10, 11]);
    aged.live(DAYS..DAYS + 2).await;
    assert_eq!(aged.summarise(DAYS + 2).await, Summarised::Written);
    assert_eq!(aged.days_at(&aged.joined("later").await), [HELD_DAY, 11, 12, 13]);
}

impl Aged {
    /// The daily check of a keeper. Returns how many index objects it has deleted.
    async fn check(&self, today: u32) -> usize {
        let now = TrustedTime::assumed(day(self.first, today));
        let deleted = self.keeper.delete_summarised(&site(), now, DeletionPermit::unguarded()).await.unwrap();
        self.summarise(today).await;
        deleted
    }

    async fn days_in_store(&self) -> Vec<u32> {
        let names = self.hub.names("index/").await;
        let mut days = Vec::from_iter(names.iter().map(|name| day_of(name).unwrap() - self.first));
        days.dedup();
        days
    }
}

#[tokio::test]
async fn index_objects_are_deleted_once_two_summaries_stand_for_them_and_every_node_has_seen_one() {
    let aged = Aged::empty().await;
    aged.live(0..2).await;
    let away = aged.joined("away").await;
    aged.live(2..DAYS).await;
    assert_eq!([aged.check(DAYS).await, aged.check(DAYS + 1).await], [0, 0]);
    let names = aged.hub.names("summaries/").await;
    let (older, whole) = (aged.hub.path(&names[0]), fs::read(aged.hub.path(&names[0])).unwrap());
    fs::write(&older, "altered").unwrap();
    let later = TrustedTime::assumed(day(aged.first, DAYS + 2));
    assert_eq!(aged.keeper.delete_summarised(&site(), later, DeletionPermit::unguarded()).await.unwrap(), 0);
    fs::write(&older, whole).unwrap();

    assert_ne!(aged.check(DAYS + 2).await, 0);
    assert_eq!(aged.days_in_store().await, [HELD_DAY, 9, 10, 11]);
    let held = seqs_of(HELD_DAY).start;
    assert_eq!(read(&aged.joined("new").await, held).await.unwrap(), segment(&ledger(1), held).0.concat());
    assert_eq!(follow(&away).await, Followed::default());
    assert_eq!(shown(&away), shown(&aged.keeper));
    fs::remove_file(aged.hub.path(&aged.hub.names("summaries/").await[1])).unwrap();
    aged.joined("with the older summary").await;
}

/// One camera that records without a pause, and keeps three days. One day is held throughout. Returns the store's objects and bytes
/// after each third of the time.
async fn sizes_over(days: u32) -> Vec<(usize, u64)> {
    let (aged, mut sizes, (parts, pattern)) = (Aged::empty().await, Vec::new(), segment(&ledger(1), 0));
    let (keeper, length_us) = (&aged.keeper, DAY_US / A_DAY.cast_signed());
    for today in 0..days {
        super::name_from(keeper, day(aged.first, today));
        for seq in seqs_of(today) {
            let start_us = seq.cast_signed() * length_us;
            let segment =
                proto::Segment { number: seq, start_us, end_us: start_us + length_us, ..pattern.clone() };
            receive_entries(keeper, seq, vec![Entry::new(UnixMicros(1), Kind::Segment(segment))]).await;
            let file = keeper.archive().incoming_path(&ledger(1), SegmentNumber(seq), 0).unwrap();
            fs::write(&file, parts.concat()).unwrap();
            keeper
                .archive()
                .submit(ArchiveChange::Bytes { ledger: ledger(1), seq: Seq(seq), file })
                .await
                .unwrap();
        }
        upload(keeper).await;
        if let Some(old) = today.checked_sub(3).filter(|old| *old != HELD_DAY) {
            expire(keeper, seqs_of(old)).await;
        }
        follow(keeper).await;
        prune(keeper).await;
        aged.check(today).await;
        if (today + 1) % (days / 3) == 0 {
            let all = aged.hub.bucket().list("", None).await.unwrap();
            sizes.push((all.len(), all.iter().map(|object| object.bytes).sum()));
        }
    }
    aged.joined("new").await;
    println!("objects and bytes: {sizes:?}");
    sizes
}

/// All that stays of a day is its line in the timeline, in each of the two summaries: under a kilobyte.
async fn assert_flat_over(days: u32) {
    let [first, _, last] = sizes_over(days).await[..] else { panic!("three sizes") };
    assert_eq!(last.0, first.0);
    assert!(last.1.saturating_sub(first.1) <= 1000 * u64::from(days / 3 * 2), "{first:?}, then {last:?}");
}

#[tokio::test]
async fn the_store_stops_growing() {
    assert_flat_over(36).await;
}

#[tokio::test]
#[ignore = "long"]
async fn the_store_is_flat_over_three_years() {
    assert_flat_over(3 * 365).await;
}
