//! A store that is replaced, or goes back.

use std::time::Duration;

use wire::TimeRange;

use super::*;
use crate::StoreError;

/// Empties the store as `holdfast store replace` does, and returns the new keyring.
async fn replace(hub: &Hub) -> Keyring {
    fs::rename(hub.path(""), hub.dir.path().join("old")).unwrap();
    fs::create_dir(hub.path("")).unwrap();
    hub.bucket().write_marker_of("test", 1).await.unwrap();
    let keys = [hub.keyring.keys(), &[HubKey::random()]].concat();
    Keyring::new("test".into(), keys).unwrap().replaced(1, wire::clock::wall())
}

#[tokio::test]
async fn a_replaced_store_is_refilled_with_held_footage_first_and_a_new_node_finds_only_that() {
    let hub = Hub::new().await;
    let keeper = hub.node("keeper").await;
    receive(&keeper, 0..8).await;
    upload(&keeper).await;
    keeper.archive().submit(VaultChange::Evict { ledger: ledger(1), seqs: (0..1).into() }).await.unwrap();
    let keyring = replace(&hub).await;
    keeper.set_keyring(keyring.clone());
    let held = segment(&ledger(1), 3).1;
    let middle = UnixMicros(held.start_us.midpoint(held.end_us));
    let time = TimeRange::new(middle, middle + Duration::from_micros(1));
    keeper.withdraw(&site(), move |_| vec![time]).await.unwrap();
    let without_footage: RangeSet = [2..3, 5..6].into_iter().collect();
    assert_eq!(
        (record(&keeper).durable(), record(&keeper).damaged()),
        (without_footage.clone(), (0..1).into())
    );

    let lost = keeper.archive().index_objects(&site()).unwrap().remove(0);
    keeper.restate(&site(), &lost).await.unwrap();
    assert_eq!(keeper.upload_site(&site()).await.unwrap(), Uploaded::Part);
    assert_eq!(record(&keeper).stored().difference(&without_footage), (3..4).into());
    upload(&keeper).await;
    let new = hub.node("new").await;
    new.set_keyring(keyring);
    assert_eq!(follow(&new).await, Followed::default());
    assert_eq!(record(&new).stored(), (1..8).into());
    assert!(read(&new, 7).await.is_ok());
}

#[tokio::test]
async fn the_old_store_takes_nothing_more_and_its_index_objects_promise_nothing() {
    let hub = Hub::new().await;
    let (keeper, late) = (hub.node("keeper").await, hub.node("late").await);
    receive(&keeper, 0..2).await;
    upload(&keeper).await;
    let name = hub.names("index/").await.remove(0);
    let keyring = replace(&hub).await;
    assert!(keeper.check_marker().await.is_ok(), "a node that is behind the log may use the new store");
    fs::remove_dir_all(hub.path("")).unwrap();
    fs::rename(hub.dir.path().join("old"), hub.path("")).unwrap();
    late.set_keyring(keyring);
    late.follow_object(&site(), &name).await.unwrap();
    assert_eq!((record(&late).next, record(&late).stored()), (2, RangeSet::new()));
    receive(&late, 0..2).await;
    assert!(matches!(late.upload_site(&site()).await, Err(StoreError::GivenUp { .. })));
}

#[tokio::test]
async fn a_missing_pack_is_noticed_at_the_second_look_even_after_later_uploads() {
    let hub = Hub::new().await;
    let node = hub.node("keeper").await;
    let look = async || node.look_again_after(Duration::ZERO).await.unwrap();
    receive(&node, 0..2).await;
    upload(&node).await;
    assert_eq!([look().await, look().await], [None, None]);
    let pack = hub.names("packs/").await.remove(0);
    fs::remove_file(hub.path(&pack)).unwrap();
    receive(&node, 2..5).await;
    upload(&node).await;
    assert_eq!([look().await, look().await, look().await], [None, Some(pack.clone()), None]);

    let other = hub.node("other").await;
    follow(&other).await;
    other.watch_newest(&site()).await.unwrap();
    other.look_again_after(Duration::ZERO).await.unwrap();
    assert_eq!(other.look_again_after(Duration::ZERO).await.unwrap(), Some(pack));
}
