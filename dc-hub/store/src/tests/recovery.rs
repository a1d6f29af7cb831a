//! What makes recovery quick: compressed index objects, uploads side by side, and loading site by site.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use tokio::sync::{Barrier, watch};
use wire::SiteId;

use super::*;
use crate::{Backend, Listed, StoreError};

const PATIENCE: Duration = Duration::from_secs(60);

/// The hub's directory, at which a test can hold up requests.
struct Gate {
    bucket: Bucket,
    /// No pack is taken until so many are on their way.
    packs: Barrier,
    /// The folders from which index objects were asked for.
    asked: Arc<watch::Sender<Vec<String>>>,
    /// No index object is given until this is set.
    is_open: watch::Receiver<bool>,
}

#[async_trait]
impl Backend for Gate {
    async fn put(&self, name: &str, bytes: Bytes) -> Result<(), StoreError> {
        if name.starts_with(crate::PACKS) {
            self.packs.wait().await;
        }
        self.bucket.put(name, bytes).await
    }

    async fn get(&self, name: &str, _: Option<Range<u64>>) -> Result<Bytes, StoreError> {
        if let Some(folder) = name.strip_prefix(crate::INDEX).and_then(|rest| rest.split('/').next()) {
            self.asked.send_modify(|asked| asked.push(folder.to_owned()));
            self.is_open.clone().wait_for(|is_open| *is_open).await.unwrap();
        }
        self.bucket.get(name).await
    }

    async fn delete(&self, name: &str) -> Result<(), StoreError> {
        self.bucket.delete(name).await
    }

    async fn list(&self, prefix: &str, after: Option<&str>) -> Result<Vec<Listed>, StoreError> {
        self.bucket.list(prefix, after).await
    }

    async fn folders(&self, prefix: &str) -> Result<Vec<String>, StoreError> {
        self.bucket.folders(prefix).await
    }

    async fn any_object(&self) -> Result<Option<String>, StoreError> {
        self.bucket.any_object().await
    }
}

impl Gate {
    fn new(hub: &Hub) -> Self {
        Self {
            bucket: hub.bucket(),
            packs: Barrier::new(1),
            asked: Arc::default(),
            is_open: watch::channel(true).1,
        }
    }

    async fn node(self, hub: &Hub) -> Store {
        let archive = VaultArchive::open(&hub.dir.path().join("gated")).unwrap();
        archive.submit(VaultChange::BeginStore).await.unwrap();
        Store::new(Bucket::over("gate".into(), Box::new(self)), hub.keyring.clone(), archive, "gated".into())
    }
}

#[tokio::test]
async fn a_store_of_the_first_format_is_raised_and_a_new_node_reads_both_kinds_of_objects() {
    let hub = Hub::new().await;
    let keeper = hub.node("keeper").await;
    let marker =
        || serde_json::from_slice::<serde_json::Value>(&fs::read(hub.path(MARKER)).unwrap()).unwrap();
    let content = |name: &String| hub.keyring.open_object(name, &fs::read(hub.path(name)).unwrap()).unwrap();
    assert_eq!(marker()["format"], 2);
    receive(&keeper, 0..3).await;
    upload(&keeper).await;
    let first = hub.names("index/").await.remove(0);
    let plain = prost::Message::encode_to_vec(&crate::IndexObject::from_content(content(&first)).unwrap());
    fs::write(hub.path(&first), hub.keyring.seal_object(&first, &plain)).unwrap();
    fs::write(hub.path(MARKER), r#"{ "format": 1, "installation": "test" }"#).unwrap();

    receive(&keeper, 3..6).await;
    upload(&keeper).await;
    assert!(hub.bucket().raise_marker("another").await.is_err());
    assert_eq!(marker()["format"], 1);
    hub.bucket().raise_marker("test").await.unwrap();
    assert_eq!(marker(), serde_json::json!({ "format": 2, "installation": "test" }));

    let is_plain = |name| <crate::IndexObject as prost::Message>::decode(content(name).as_slice()).is_ok();
    let names = hub.names("index/").await;
    assert_eq!(Vec::from_iter(names.iter().map(is_plain)), [true, false]);
    let new = hub.node("new").await;
    assert_eq!(follow(&new).await, Followed::default());
    assert_eq!(shared(&new), shared(&keeper));
}

#[tokio::test]
async fn all_streams_of_a_site_are_uploaded_at_once() {
    const STREAMS: u8 = 24;
    let hub = Hub::new().await;
    let node = Gate { packs: Barrier::new(STREAMS.into()), ..Gate::new(&hub) }.node(&hub).await;
    let archive = node.archive();
    for ledger in (1..=STREAMS).map(ledger) {
        let (parts, segment) = segment(&ledger, 0);
        let open = ArchiveChange::Open { ledger: ledger.clone(), site: site(), opened: UnixMicros(0) };
        archive.submit(open).await.unwrap();
        let entries = vec![Entry::new(UnixMicros(1), Kind::Segment(segment))];
        let entries = VaultChange::Entries {
            site: site(),
            ledger: ledger.clone(),
            first: Seq(0),
            entries,
            receipts: vec![],
        };
        archive.submit(entries).await.unwrap();
        let file = archive.incoming_path(&ledger, SegmentNumber(0), 0).unwrap();
        fs::write(&file, parts.concat()).unwrap();
        archive.submit(ArchiveChange::Bytes { ledger, seq: Seq(0), file }).await.unwrap();
    }
    tokio::time::timeout(PATIENCE, upload(&node)).await.expect("some packs wait for others");
    assert_eq!(hub.names("packs/").await.len(), usize::from(STREAMS));
}

#[tokio::test]
async fn sites_that_call_together_are_loaded_one_after_the_other_and_a_new_site_does_not_wait() {
    const OBJECTS: usize = 6;
    let hub = Hub::new().await;
    let keeper = hub.node("keeper").await;
    let sites = ["shop-1", "shop-2", "shop-3"].map(|name| SiteId::new(name).unwrap());
    for site in sites.iter().cycle().take(sites.len() * OBJECTS) {
        keeper.publish(site, Vec::new()).await.unwrap();
    }
    let (opener, is_open) = watch::channel(false);
    let gate = Gate { is_open, ..Gate::new(&hub) };
    let mut asked = gate.asked.subscribe();
    let node = gate.node(&hub).await;
    let load_all =
        futures::future::try_join_all(sites.iter().map(|site| node.follow_site(site, Listing::Recent)));
    let meanwhile = async {
        asked.wait_for(|asked| asked.len() >= OBJECTS).await.unwrap();
        node.follow_site(&SiteId::new("new").unwrap(), Listing::Recent).await.unwrap();
        opener.send_replace(true);
    };
    let (loaded, ()) =
        tokio::time::timeout(PATIENCE, async { tokio::join!(load_all, meanwhile) }).await.unwrap();
    loaded.unwrap();
    let runs = Vec::from_iter(asked.borrow().chunk_by(|one, next| one == next).map(<[_]>::len));
    assert_eq!(runs, [OBJECTS; 3]);
}
