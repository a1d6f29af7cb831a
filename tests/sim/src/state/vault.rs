//! The state of a vault: its disk, its index and its connections.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use wire::entry::Entry;
use wire::session::hub::HubSession;
use wire::{LedgerId, SegmentNumber, Seq, VaultId, proto};

use super::store::Store;
use crate::indices::{ConnIx, NodeIx, PlaceIx, SiteIx};
use crate::message::PartMessage;
use crate::model::disk::{Disk, Folder, Name, Sync};
use crate::model::log_file::LogFile;

/// Files being assembled.
pub const INCOMING: Folder = 0;
/// Files that the index refers to, or is about to.
pub const MEDIA: Folder = 1;

/// A change of the vault's index.
#[derive(Clone, Debug)]
pub enum VaultChange {
    /// Entries were received.
    Entries { conn: ConnIx, ledger: LedgerId, first: Seq, entries: Vec<Entry> },
    /// A segment's file is in place.
    Held { conn: ConnIx, ledger: LedgerId, number: SegmentNumber, seq: Seq },
}

impl VaultChange {
    /// The connection that caused the change.
    pub fn conn(&self) -> ConnIx {
        match self {
            Self::Entries { conn, .. } | Self::Held { conn, .. } => *conn,
        }
    }
}

/// A site's vault.
#[derive(Debug)]
pub struct Vault {
    pub site: SiteIx,
    pub node: NodeIx,
    /// Identifies the vault in acks.
    pub id: VaultId,
    pub generation: u64,
    pub disk: Disk,
    /// The durable contents of the index and the journal.
    pub store: Store,
    /// The index's write-ahead log.
    pub index: LogFile<VaultChange>,
    /// The segment journal.
    pub journal: LogFile<(ConnIx, PartMessage)>,
    /// Open connections.
    pub downlinks: BTreeMap<PlaceIx, Downlink>,
    /// Number of assemblies in progress, by place. New offers wait for them.
    pub completing: BTreeMap<PlaceIx, u32>,
    /// Counter for unique temporary file names.
    pub assembled: u32,
}

/// A segment whose file is being written and synced.
#[derive(Clone, Debug)]
pub struct Assembly {
    /// The connection to notify.
    pub conn: ConnIx,
    pub ledger: LedgerId,
    pub number: SegmentNumber,
    pub seq: Seq,
    /// Temporary name.
    pub from: Name,
    /// Final name.
    pub to: Name,
    /// The file's pending sync.
    pub sync: Sync,
}

/// The vault's end of a connection.
#[derive(Debug)]
pub struct Downlink {
    pub conn: ConnIx,
    /// The real session.
    pub session: HubSession,
    /// Parts that came before their ledger was known.
    pub early: VecDeque<PartMessage>,
    /// Offers waiting for the previous connection's assemblies to finish.
    pub offers: Vec<proto::Offer>,
}

impl Vault {
    pub fn new(site: SiteIx, node: NodeIx, id: VaultId) -> Self {
        Self {
            site,
            node,
            id,
            generation: 1,
            disk: Disk::default(),
            store: Store::default(),
            index: LogFile::default(),
            journal: LogFile::default(),
            downlinks: BTreeMap::new(),
            completing: BTreeMap::new(),
            assembled: 0,
        }
    }

    /// The parts of a stored segment.
    pub fn file(&self, ledger: &LedgerId, number: SegmentNumber) -> Option<&[Bytes]> {
        let known = self.store.rows.get(ledger)?.known;
        self.disk.read(Name { folder: MEDIA, file: (known, number.0) })
    }
}
