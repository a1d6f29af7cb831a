//! Several nodes' archives and one directory as their store.

mod loss;
mod pruning;
mod recovery;

use std::fs;
use std::path::PathBuf;

use archive::fixtures::{gap, ledger, segment, site};
use archive::{ArchiveChange, ArchiveError, LedgerRecord, PackLoss, VaultArchive, VaultChange};
use bytes::Bytes;
use tempfile::TempDir;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::{RangeSet, SegmentNumber, Seq, UnixMicros, proto};

use crate::name_times::NameTimes;
use crate::{Bucket, Followed, HubKey, Keyring, Listing, MARKER, Store, StoreSettings, Uploaded};

struct Hub {
    dir: TempDir,
    keyring: Keyring,
}

impl Hub {
    async fn new() -> Self {
        let keyring = Keyring::new("test".into(), vec![HubKey::random()]).unwrap();
        let hub = Self { dir: tempfile::tempdir().unwrap(), keyring };
        fs::create_dir(hub.path("")).unwrap();
        hub.bucket().write_marker("test").await.unwrap();
        hub
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join("store").join(name)
    }

    fn bucket(&self) -> Bucket {
        Bucket::open(&StoreSettings::directory(&self.path(""))).unwrap()
    }

    fn node_without_rules(&self, name: &str) -> Store {
        Store::new(
            self.bucket(),
            self.keyring.clone(),
            VaultArchive::open(&self.dir.path().join(name)).unwrap(),
            name.into(),
        )
    }

    async fn node(&self, name: &str) -> Store {
        let node = self.node_without_rules(name);
        node.archive().submit(VaultChange::BeginStore).await.unwrap();
        node
    }

    async fn names(&self, prefix: &str) -> Vec<String> {
        self.bucket().list(prefix, None).await.unwrap().into_iter().map(|one| one.name).collect()
    }
}

/// Every third entry is a gap.
fn entry(seq: u64) -> Entry {
    let kind = if seq % 3 == 2 { gap(1, 2) } else { Kind::Segment(segment(&ledger(1), seq).1) };
    Entry::new(UnixMicros(1), kind)
}

async fn receive_entries(node: &Store, first: u64, entries: Vec<Entry>) {
    let (archive, ledger, site) = (node.archive(), ledger(1), site());
    archive
        .submit(ArchiveChange::Open { ledger: ledger.clone(), site: site.clone(), opened: UnixMicros(0) })
        .await
        .unwrap();
    archive
        .submit(VaultChange::Entries { site, ledger, first: Seq(first), entries, receipts: vec![] })
        .await
        .unwrap();
}

/// The entries up to the end of `seqs`, and the footage of those.
async fn receive(node: &Store, seqs: std::ops::Range<u64>) {
    receive_entries(node, 0, (0..seqs.end).map(entry).collect()).await;
    for seq in seqs.filter(|seq| entry(*seq).segment().is_some()) {
        let file = node.archive().incoming_path(&ledger(1), SegmentNumber(seq), 0).unwrap();
        fs::write(&file, segment(&ledger(1), seq).0.concat()).unwrap();
        node.archive().submit(ArchiveChange::Bytes { ledger: ledger(1), seq: Seq(seq), file }).await.unwrap();
    }
}

async fn upload(node: &Store) {
    assert_eq!(node.upload_site(&site()).await.unwrap(), Uploaded::All);
    assert!(!record(node).has_unstored());
}

async fn follow(node: &Store) -> Followed {
    node.follow_site(&site(), Listing::Complete).await.unwrap()
}

/// The node names its index objects as if it had started at this time.
fn name_from(node: &Store, at: UnixMicros) {
    *node.0.name_times.lock() = NameTimes::new((at, wire::clock::boot_us()));
}

fn record(node: &Store) -> LedgerRecord {
    node.archive().ledger(&ledger(1)).unwrap()
}

async fn read(node: &Store, seq: u64) -> Result<Bytes, ArchiveError> {
    let archive = node.archive().clone();
    tokio::task::spawn_blocking(move || archive.reader(&ledger(1), &segment(&ledger(1), seq).1)?.whole())
        .await
        .unwrap()
}

async fn delete_files(node: &Store) -> usize {
    let archive = node.archive().clone();
    tokio::task::spawn_blocking(move || archive.delete_freed_files(100).unwrap()).await.unwrap()
}

/// What must be equal at all nodes.
fn shared(node: &Store) -> impl PartialEq + std::fmt::Debug + use<> {
    let record = record(node);
    let sums = (record.bytes, record.in_store.stored_bytes);
    (
        record.head(),
        record.present(),
        record.stored(),
        record.expired(),
        sums,
        archive::fixtures::packs(node.archive(), &ledger(1)),
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_has_only_the_store_gets_the_first_receipts() {
    let (hub, installation) = (Hub::new().await, wire::signing::testing::Installation::new());
    let nodes = [hub.node("first").await, hub.node("later").await, hub.node("rebuilt").await];
    for (node, name) in nodes.iter().zip(["hub-1", "hub-2", "hub-3"]) {
        node.archive().set_signer(installation.node(name).signer);
    }
    let [first, later, rebuilt] = &nodes;
    let receipts = |node: &Store| [0, 1, 2].map(|seq| node.archive().receipt(&ledger(1), Seq(seq)).unwrap());
    receive(first, 0..3).await;
    receive(later, 0..3).await;
    let original = receipts(first);
    assert!(original.iter().all(Option::is_some) && receipts(later) != original);
    upload(later).await;
    upload(first).await;
    for node in [first, later, rebuilt] {
        follow(node).await;
        assert_eq!(receipts(node), original);
    }
}

#[tokio::test]
async fn a_listing_of_what_is_new_applies_the_uploads_of_a_clock_that_was_twice_ahead() {
    let hub = Hub::new().await;
    let (keeper, away) = (hub.node("keeper").await, hub.node("away").await);
    follow(&away).await;
    let mut next = 0;
    for (days_ahead, objects) in [(40, 1), (0, 1), (40, 1), (0, 20)] {
        name_from(&keeper, wire::clock::wall() + std::time::Duration::from_secs(days_ahead * 86_400));
        for _ in 0..objects {
            receive(&keeper, next..next + 3).await;
            upload(&keeper).await;
            next += 3;
        }
    }
    assert_eq!(away.follow_site(&site(), Listing::Recent).await.unwrap(), Followed::default());
    assert_eq!(shared(&away), shared(&keeper));
}

#[tokio::test]
async fn an_object_that_was_on_its_way_while_a_slow_clock_was_corrected_is_found() {
    let hub = Hub::new().await;
    let (keeper, restarted) = (hub.node("keeper").await, hub.node("restarted").await);
    let slow = wire::clock::wall() - std::time::Duration::from_secs(200 * 86_400);
    let listed = archive::Listed { complete_us: slow.0, recent_us: slow.0 };
    restarted.archive().submit(VaultChange::Listed { site: site(), listed }).await.unwrap();
    restarted.follow_site(&site(), Listing::Recent).await.unwrap();

    receive(&keeper, 0..2).await;
    upload(&keeper).await;
    let name = hub.names("index/").await.remove(0);
    let plain = hub.keyring.open_object(&name, &fs::read(hub.path(&name)).unwrap()).unwrap();
    let late = hub.keyring.index_name(&site(), slow);
    hub.bucket().put(&late, hub.keyring.seal_object(&late, &plain).into()).await.unwrap();
    fs::remove_file(hub.path(&name)).unwrap();

    restarted.follow_site(&site(), Listing::Recent).await.unwrap();
    assert_eq!(shared(&restarted), shared(&keeper));
}

#[tokio::test]
async fn an_announced_object_is_an_orphan_only_if_a_listing_misses_its_predecessor() {
    let hub = Hub::new().await;
    let (keeper, new) = (hub.node("keeper").await, hub.node("new").await);
    for segments in [0..3, 3..6] {
        receive(&keeper, segments).await;
        upload(&keeper).await;
    }
    let names = hub.names("index/").await;
    new.follow_object(&site(), &names[1]).await.unwrap();
    assert_eq!((new.followed(&site()).waiting, new.orphans(&site())), (1, 0));
    fs::remove_file(hub.path(&names[0])).unwrap();
    new.follow_site(&site(), Listing::Recent).await.unwrap();
    assert_eq!(new.orphans(&site()), 1);
}

#[tokio::test]
async fn a_node_that_has_missed_an_announcement_catches_up_at_the_next() {
    let hub = Hub::new().await;
    let (keeper, other) = (hub.node("keeper").await, hub.node("other").await);
    other.follow_site(&site(), Listing::Recent).await.unwrap();
    for segments in [0..3, 3..6] {
        receive(&keeper, segments).await;
        upload(&keeper).await;
    }
    other.follow_object(&site(), &hub.names("index/").await[1]).await.unwrap();
    assert_eq!((other.followed(&site()), other.orphans(&site())), (Followed::default(), 0));
    assert_eq!(shared(&other), shared(&keeper));
}

/// A new node for each order of the store's four index objects.
async fn in_every_order(hub: &Hub) -> Vec<Store> {
    let (names, mut nodes) = (hub.names("index/").await, Vec::new());
    assert_eq!(names.len(), 4);
    for order in 0..24 {
        let (node, mut left, mut choice) = (hub.node(&format!("n{order}")).await, names.clone(), order);
        while !left.is_empty() {
            let (at, rest) = (choice % left.len(), choice / left.len());
            node.follow_object(&site(), &left.remove(at)).await.unwrap();
            choice = rest;
        }
        assert_eq!(node.followed(&site()), Followed::default(), "order {order}");
        nodes.push(node);
    }
    nodes
}

#[tokio::test]
async fn only_what_is_stored_or_older_than_the_store_may_be_acknowledged() {
    let hub = Hub::new().await;
    let node = hub.node_without_rules("a");
    receive(&node, 0..2).await;
    node.archive().submit(VaultChange::BeginStore).await.unwrap();
    receive(&node, 2..5).await;
    assert_eq!(node.archive().standby_room(100), 10, "a vault that is nearly full goes on receiving");
    assert_eq!((record(&node).durable(), record(&node).received()), ((0..2).into(), (2..5).into()));

    fs::rename(hub.path(MARKER), hub.path("elsewhere")).unwrap();
    assert!(node.upload_site(&site()).await.unwrap_err().to_string().contains("mounted"));
    assert!(!hub.path("packs").exists() && record(&node).stored().is_empty());
    fs::rename(hub.path("elsewhere"), hub.path(MARKER)).unwrap();
    upload(&node).await;
    assert_eq!((record(&node).durable(), record(&node).stored()), ((0..5).into(), (0..5).into()));
    assert_eq!(node.archive().store_totals().pending(), 0);
}

#[tokio::test]
async fn evicted_and_damaged_footage_is_read_from_the_store_at_any_node() {
    let hub = Hub::new().await;
    let (keeper, other) = (hub.node("a").await, hub.node("b").await);
    receive(&keeper, 0..4).await;
    upload(&keeper).await;
    receive(&keeper, 4..5).await;
    keeper.archive().submit(ArchiveChange::Damaged { ledger: ledger(1), seq: Seq(0) }).await.unwrap();
    keeper.archive().submit(VaultChange::Evict { ledger: ledger(1), seqs: (0..5).into() }).await.unwrap();
    assert_eq!(delete_files(&keeper).await, 3);
    assert_eq!((record(&keeper).local(), record(&keeper).present()), ((4..5).into(), (0..5).into()));
    assert_eq!(record(&keeper).local_bytes(), record(&keeper).pending_bytes());
    follow(&other).await;
    for (node, seq) in [(&keeper, 0), (&keeper, 3), (&other, 1)] {
        assert_eq!(read(node, seq).await.unwrap(), segment(&ledger(1), seq).0.concat());
    }
    fs::rename(hub.path(""), hub.dir.path().join("unmounted")).unwrap();
    assert!(matches!(read(&other, 3).await, Err(ArchiveError::Elsewhere(_))), "it isn't lost");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_task_of_the_runtime_that_reads_from_the_store_does_not_wait_for_itself() {
    let hub = Hub::new().await;
    let (keeper, other) = (hub.node("hub-1").await, hub.node("hub-2").await);
    receive(&keeper, 0..2).await;
    upload(&keeper).await;
    follow(&other).await;
    let (archive, (parts, wanted)) = (other.archive().clone(), segment(&ledger(1), 1));
    let read = tokio::spawn(async move { archive.reader(&ledger(1), &wanted)?.whole() });
    assert_eq!(read.await.unwrap().unwrap(), parts.concat());
}

#[tokio::test]
async fn index_objects_give_the_same_index_in_every_order() {
    let hub = Hub::new().await;
    let (first, second) = (hub.node("a").await, hub.node("b").await);
    for (node, seqs) in [(&first, 0..4), (&second, 0..5), (&first, 4..7)] {
        receive(node, seqs).await;
        upload(node).await;
    }
    let pack = first.archive().packs_of(&ledger(1), Seq(0)).unwrap().remove(0);
    let mut expiry = first.update_about(&ledger(1)).unwrap();
    (expiry.expired, expiry.deleted) = (pack.seqs().to_proto(), vec![pack.id]);
    first.publish(&site(), vec![expiry]).await.unwrap();
    assert_eq!(delete_files(&first).await, 3);
    follow(&first).await;
    follow(&second).await;
    assert_eq!(shared(&first), shared(&second));
    assert_eq!(record(&second).present(), [2..3, 4..7].into_iter().collect());

    for node in in_every_order(&hub).await {
        assert_eq!(shared(&node), shared(&first), "{}", node.0.me);
        assert_eq!(node.archive().store_totals().local(), 0);
    }
}

#[tokio::test]
async fn conflicting_entries_quarantine_the_ledger_at_every_node() {
    let hub = Hub::new().await;
    let nodes = [hub.node("a").await, hub.node("b").await, hub.node("c").await];
    receive(&nodes[0], 0..2).await;
    receive_entries(&nodes[1], 0, vec![entry(0), entry(2)]).await;
    upload(&nodes[0]).await;
    upload(&nodes[1]).await;
    for node in &nodes {
        assert_eq!(follow(node).await, Followed::default());
        assert!(record(node).quarantined.contains("different contents"));
    }
    assert_eq!(hub.names("index/").await.len(), 2);
}

#[tokio::test]
async fn a_lost_pack_is_uploaded_again_by_the_node_with_the_files() {
    let hub = Hub::new().await;
    let (keeper, other) = (hub.node("a").await, hub.node("b").await);
    receive(&keeper, 0..2).await;
    upload(&keeper).await;
    follow(&other).await;
    let (pack, mut suspects) =
        (archive::fixtures::packs(other.archive(), &ledger(1)).remove(0), other.suspects());
    let file = hub.path(&other.pack_name(&site(), pack.id));
    let mut object = fs::read(&file).unwrap();
    *object.last_mut().unwrap() ^= 1;
    fs::write(file, object).unwrap();
    assert!(read(&other, 0).await.is_ok());
    assert!(read(&other, 1).await.unwrap_err().to_string().contains("altered"));
    assert_eq!(suspects.try_recv().unwrap(), (ledger(1), pack.id));

    let mut loss = other.update_about(&ledger(1)).unwrap();
    loss.lost.push(PackLoss { pack: pack.id, ranges: RangeSet::from(1..2).to_proto(), checked_us: 1 });
    other.publish(&site(), vec![loss]).await.unwrap();
    assert_eq!(record(&other).damaged(), (1..2).into());
    follow(&keeper).await;
    assert_eq!(record(&keeper).received(), (1..2).into());
    upload(&keeper).await;
    follow(&other).await;
    assert_eq!(shared(&keeper), shared(&other));
    assert!(read(&other, 1).await.is_ok() && record(&other).damaged().is_empty());
}

#[tokio::test]
async fn later_index_objects_wait_until_a_damaged_one_is_restated() {
    let hub = Hub::new().await;
    let (keeper, new) = (hub.node("a").await, hub.node("b").await);
    for seqs in [0..2, 2..5] {
        receive(&keeper, seqs).await;
        upload(&keeper).await;
    }
    let lost = keeper.archive().index_objects(&site()).unwrap().remove(0);
    fs::write(hub.path(&lost.name), "altered").unwrap();
    assert_eq!(follow(&new).await, Followed { waiting: 1, unreadable: vec![lost.name.clone()] });
    keeper.restate(&site(), &lost).await.unwrap();
    assert_eq!(new.follow_site(&site(), Listing::Recent).await.unwrap(), Followed::default());
    assert_eq!(shared(&keeper), shared(&new));
    let applied: Vec<_> =
        keeper.archive().index_objects(&site()).unwrap().into_iter().map(|one| one.name).collect();
    assert_eq!(applied, hub.names("index/").await);
}

#[tokio::test]
async fn old_index_objects_are_read_as_soon_as_their_key_arrives() {
    let hub = Hub::new().await;
    let (keeper, new) = (hub.node("a").await, hub.node("b").await);
    let keys = [hub.keyring.keys(), &[HubKey::random()]].concat();
    let rotated = Keyring::new("test".into(), keys).unwrap();
    keeper.set_keyring(rotated.clone());
    receive(&keeper, 0..2).await;
    upload(&keeper).await;
    // A listing of what is new doesn't reach back to an object of yesterday.
    let name = hub.names("index/").await.remove(0);
    let plain = rotated.open_object(&name, &fs::read(hub.path(&name)).unwrap()).unwrap();
    let old = rotated.index_name(&site(), wire::clock::wall() - std::time::Duration::from_secs(86_400));
    hub.bucket().put(&old, rotated.seal_object(&old, &plain).into()).await.unwrap();
    fs::remove_file(hub.path(&name)).unwrap();

    assert_eq!(follow(&new).await.unreadable, [old]);
    new.set_keyring(rotated);
    assert_eq!(new.follow_site(&site(), Listing::Recent).await.unwrap(), Followed::default());
    assert_eq!(shared(&keeper), shared(&new));
}

#[tokio::test]
async fn a_long_history_of_entries_goes_before_old_footage_when_a_site_waits() {
    let hub = Hub::new().await;
    let node = hub.node_without_rules("a");
    receive(&node, 0..2).await;
    node.archive().submit(VaultChange::BeginStore).await.unwrap();
    let long_gap = proto::Gap { start_us: 1, end_us: 2, detail: "x".repeat(900_000), ..Default::default() };
    receive_entries(&node, 2, vec![Entry::new(UnixMicros(1), Kind::Gap(long_gap)); 6]).await;
    assert_eq!(node.upload_site(&site()).await.unwrap(), Uploaded::Part);
    assert!(record(&node).in_store.next > 2 && hub.names("packs/").await.is_empty());
    upload(&node).await;
}

#[tokio::test]
async fn a_damaged_file_never_reaches_the_store() {
    let hub = Hub::new().await;
    let node = hub.node("a").await;
    receive(&node, 0..2).await;
    fs::write(node.archive().segment_path(&ledger(1), SegmentNumber(0)).unwrap(), "rotten").unwrap();
    node.upload_site(&site()).await.unwrap();
    assert_eq!((record(&node).stored(), record(&node).damaged()), ((1..2).into(), (0..1).into()));
}
