//! The site's own recorder, whose footage the test copies to the vault.

use archive::{Archive, ArchiveChange, VaultChange, layout};
use recorder::recording::virtual_server::VirtualServer;
use site_agent::config::load_site;
use tempfile::TempDir;
use url::Url;
use vault::Vault;
use wire::{OriginId, SegmentNumber, Seq};

pub(crate) struct Recorder {
    _dir: TempDir,
    archive: Archive,
    server: VirtualServer,
}

impl Recorder {
    pub(crate) async fn start(camera: &Url) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("site.toml");
        let text = format!(
            "[site]\nid = \"shop-1\"\n[archive]\ndir = \"archive\"\nsegment_s = 2\nfragment_ms = 500\n[[camera]]\n\
             id = \"one\"\n[[camera.stream]]\nname = \"main\"\nurl = \"{camera}\"\n"
        );
        std::fs::write(&file, text).unwrap();
        let (config, _) = load_site(&file).unwrap();
        let archive = Archive::open(&config.archive.dir).unwrap();
        let server = VirtualServer::start(
            config.recorder(archive.clone(), Default::default(), Default::default()),
            &config.cameras,
        )
        .await
        .unwrap();
        Self { _dir: dir, archive, server }
    }

    /// Stops the recorder and copies all its footage to the vault.
    pub(crate) async fn stop_into(self, vault: &Vault) -> OriginId {
        let origin = self.server.origin();
        self.server.stop().await;
        for (ledger, record) in self.archive.ledgers() {
            let (site, opened) = (record.site().unwrap(), record.opened());
            let to = vault.archive();
            to.submit(ArchiveChange::Open { ledger: ledger.clone(), site: site.clone(), opened })
                .await
                .unwrap();
            let entries = self.archive.entries(&ledger, 0..record.next).unwrap();
            let segments: Vec<_> = (0..)
                .map(Seq)
                .zip(&entries)
                .filter_map(|(seq, entry)| Some((seq, SegmentNumber(entry.segment()?.number))))
                .collect();
            let change = VaultChange::Entries {
                site,
                ledger: ledger.clone(),
                first: Seq(0),
                entries,
                receipts: vec![],
            };
            to.submit(change).await.unwrap();
            for (seq, number) in segments {
                let file = layout::incoming_path(to.dir(), &ledger, number);
                std::fs::copy(self.archive.segment_path(&ledger, number).unwrap(), &file).unwrap();
                to.submit(ArchiveChange::Bytes { ledger: ledger.clone(), seq, file }).await.unwrap();
            }
            to.submit(ArchiveChange::End { ledger }).await.unwrap();
        }
        origin
    }
}
