//! The state of a ledger in the index. Encoded as protobuf, so that later versions can add fields.

use std::fmt;

use wire::chain::ChainHead;
use wire::session::site::LedgerSummary;
use wire::{LedgerId, RangeSet, Seq, SiteId, UnixMicros, proto};

use super::clock_notes::{ClockNotes, Stretch};
use super::extent::ExtentBuilder;
use super::{ArchiveError, Result};

/// Who sends ledgers of a site to a vault: the site's own agent, or a host on which its standby ran.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LedgerSender {
    pub site: SiteId,
    /// The host's name in the control log. `None` for the site's own agent.
    pub host: Option<String>,
}

impl LedgerSender {
    /// The site's own agent.
    pub fn agent(site: &SiteId) -> Self {
        Self { site: site.clone(), host: None }
    }

    /// As stored in a ledger's record.
    pub fn host_name(&self) -> &str {
        self.host.as_deref().unwrap_or_default()
    }

    /// Does this sender send the ledger?
    pub fn owns(&self, record: &LedgerRecord) -> bool {
        record.site == self.site.as_str() && record.host == self.host_name() && !record.is_written_here()
    }
}

impl fmt::Display for LedgerSender {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.host {
            Some(host) => write!(f, "{host}, for {}", self.site),
            None => self.site.fmt(f),
        }
    }
}

/// The [host](LedgerRecord::host) of a ledger that the site has sent back, until its real host forwards it. No machine has
/// this name.
pub const UNKNOWN_HOST: &str = "(unknown)";

/// What another hub node has of a ledger, as it last said.
#[derive(Clone, PartialEq, prost::Message)]
pub struct FootageAtNode {
    #[prost(uint64, tag = "1")]
    pub node: u64,
    #[prost(message, repeated, tag = "2")]
    pub ranges: Vec<proto::Range>,
}

/// What the object store has of a ledger. All of it is empty at a site, and in a hub without a store.
#[derive(Clone, PartialEq, prost::Message)]
pub struct InStore {
    /// The entries before this seq are in index objects.
    #[prost(uint64, tag = "1")]
    pub next: u64,
    /// An index object says that the ledger has ended.
    #[prost(bool, tag = "2")]
    pub ended: bool,
    /// See [`LedgerRecord::stored`]. They are present.
    #[prost(message, repeated, tag = "3")]
    pub stored_ranges: Vec<proto::Range>,
    /// See [`LedgerRecord::received`].
    #[prost(message, repeated, tag = "4")]
    pub received_ranges: Vec<proto::Range>,
    /// See [`LedgerRecord::evicted`].
    #[prost(message, repeated, tag = "5")]
    pub evicted_ranges: Vec<proto::Range>,
    /// See [`LedgerRecord::expired`]. They are gone.
    #[prost(message, repeated, tag = "6")]
    pub expired_ranges: Vec<proto::Range>,
    /// What index objects call gone.
    #[prost(message, repeated, tag = "7")]
    pub gone_ranges: Vec<proto::Range>,
    #[prost(uint64, tag = "8")]
    pub stored_bytes: u64,
    #[prost(uint64, tag = "9")]
    pub evicted_bytes: u64,
}

/// Pruning begins no further range in a ledger that has this many, since its record is written with every change.
pub const PRUNED_RANGES_MAX: usize = 256;

/// The state of a ledger at some time. Once that is long enough ago, what was gone by then may be pruned.
#[derive(Clone, PartialEq, prost::Message)]
pub struct PruningMark {
    #[prost(int64, tag = "1")]
    pub at_us: i64,
    #[prost(uint64, tag = "2")]
    pub next: u64,
    #[prost(message, repeated, tag = "3")]
    pub gone_ranges: Vec<proto::Range>,
    /// See [`LedgerRecord::acked_end`].
    #[prost(uint64, tag = "4")]
    pub acked_end: u64,
}

/// The state of a ledger.
#[derive(Clone, PartialEq, prost::Message)]
pub struct LedgerRecord {
    #[prost(string, tag = "1")]
    pub site: String,
    /// The seq of the next entry.
    #[prost(uint64, tag = "2")]
    pub next: u64,
    /// The hash chain's head before that entry.
    #[prost(bytes = "vec", tag = "3")]
    pub head: Vec<u8>,
    /// No more entries will be written.
    #[prost(bool, tag = "4")]
    pub ended: bool,
    /// When its run began, by the recorder's latest clock setting.
    #[prost(int64, tag = "5")]
    pub opened_us: i64,
    /// The latest time in any entry since the clock was last adjusted.
    #[prost(int64, tag = "6")]
    pub last_us: i64,
    /// Entries that are durable here or in the object store, including their footage.
    #[prost(message, repeated, tag = "7")]
    pub present_ranges: Vec<proto::Range>,
    /// Entries whose footage isn't here and won't arrive: it was deleted here, or in a vault's case, at the
    /// site. Entries without footage between them are included, which keeps the number of ranges low.
    #[prost(message, repeated, tag = "8")]
    pub gone_ranges: Vec<proto::Range>,
    /// At a site: entries that the vault has acknowledged.
    #[prost(message, repeated, tag = "9")]
    pub acked_ranges: Vec<proto::Range>,
    /// The size of all segments that are present.
    #[prost(uint64, tag = "10")]
    pub bytes: u64,
    /// Written by a vault, for salvaged footage. It isn't a recorder's run.
    #[prost(bool, tag = "11")]
    pub salvage: bool,
    /// In a vault: written by a standby on this machine. Never set at a site.
    #[prost(bool, tag = "12")]
    pub standby: bool,
    /// Entries whose footage is damaged or missing, so that another copy is needed. They count as neither
    /// present nor gone.
    #[prost(message, repeated, tag = "13")]
    pub damaged_ranges: Vec<proto::Range>,
    /// At a site: written by the hub, and restored from there. Ended as far as this archive is concerned.
    #[prost(bool, tag = "14")]
    pub restored: bool,
    /// Entries whose footage is on a missing disk. They are also in `damaged_ranges`, so another copy is
    /// requested; but they aren't recorded as lost, since the disk may come back.
    #[prost(message, repeated, tag = "15")]
    pub away_ranges: Vec<proto::Range>,
    /// In a vault, for a standby's or salvage ledger: the host that has written and forwards it. Empty if
    /// it was written here.
    #[prost(string, tag = "20")]
    pub host: String,
    /// In a vault, for a ledger of the site's own recorder: footage that the site has sent to other nodes.
    #[prost(message, repeated, tag = "21")]
    pub at_other_nodes: Vec<FootageAtNode>,
    /// Why no more entries are accepted. Empty if they are.
    #[prost(string, tag = "30")]
    pub quarantined: String,
    /// When the ledger was created here, by this machine's clock.
    #[prost(int64, tag = "31")]
    pub begun_us: i64,
    /// The size of its entries.
    #[prost(uint64, tag = "32")]
    pub entry_bytes: u64,
    /// Entries before this seq have times from before a clock adjustment. 0 if there was none.
    #[prost(uint64, tag = "40")]
    pub clock_set_seq: u64,
    /// Absent unless it is recorded here for a hub, or has footage with an unchecked clock.
    #[prost(message, optional, boxed, tag = "55")]
    pub clock: Option<Box<ClockNotes>>,
    #[prost(message, required, tag = "50")]
    pub extents: ExtentBuilder,
    #[prost(message, required, tag = "60")]
    pub in_store: InStore,
    /// The typed events in the entries before this seq were indexed. Earlier releases drop it when they write the record.
    #[prost(uint64, tag = "70")]
    pub events_indexed: u64,
    /// Entries that have left the index, or never reached it because the sender had pruned them. They are gone.
    #[prost(message, repeated, tag = "80")]
    pub pruned_ranges: Vec<proto::Range>,
    /// One more than the highest number of a pruned segment.
    #[prost(uint64, tag = "81")]
    pub pruned_numbers_end: u64,
    #[prost(message, optional, tag = "82")]
    pub pruning_mark: Option<PruningMark>,
    /// At a site: the entries for whose receipts the hub hasn't answered yet.
    #[prost(message, optional, tag = "90")]
    pub awaiting_receipts: Option<proto::Range>,
}

impl LedgerRecord {
    /// A ledger without entries.
    pub fn new(site: &SiteId, genesis: ChainHead, opened: UnixMicros) -> Self {
        Self {
            site: site.as_str().to_owned(),
            head: genesis.0.to_vec(),
            opened_us: opened.0,
            last_us: opened.0,
            ..Self::default()
        }
    }

    pub fn site(&self) -> Result<SiteId> {
        SiteId::new(self.site.clone())
            .map_err(|error| ArchiveError::Damaged("a ledger".into(), error.to_string()))
    }

    /// Is it written by this vault? Then nobody else may write to it, not even its site.
    pub fn is_written_here(&self) -> bool {
        (self.salvage || self.standby) && !self.restored && self.host.is_empty()
    }

    /// Was it written by a standby on this machine?
    pub fn is_from_local_standby(&self) -> bool {
        self.standby && self.is_written_here()
    }

    /// Will more entries follow, or are some not acknowledged yet?
    pub fn has_pending_entries(&self) -> bool {
        !self.ended || !self.acked().union(&self.gone()).contains_all(0..self.next)
    }

    /// Is it written by the site's own recorder? The site only sends those.
    pub fn is_recorded_by_site(&self) -> bool {
        !self.salvage && !self.standby && !self.restored
    }

    /// Was it recorded by a standby, wherever it is now?
    pub fn is_recorded_by_standby(&self) -> bool {
        (self.standby || self.restored) && !self.salvage
    }

    pub fn writer(&self) -> proto::RecalledKind {
        match (self.salvage, self.is_recorded_by_site()) {
            (true, _) => proto::RecalledKind::Salvage,
            (false, false) => proto::RecalledKind::Standby,
            (false, true) => proto::RecalledKind::Unspecified,
        }
    }

    /// Entries that are not here, but on another hub node. Damage here isn't among them: the site replaces that.
    pub fn elsewhere(&self) -> RangeSet {
        if self.at_other_nodes.is_empty() {
            return RangeSet::new();
        }
        let all: RangeSet = self
            .at_other_nodes
            .iter()
            .flat_map(|at| &at.ranges)
            .map(|range| range.start..range.end)
            .collect();
        all.difference(&self.present()).difference(&self.damaged())
    }

    /// Entries that are here, and that neither the vault has acknowledged nor the object store has.
    pub fn unacked(&self) -> RangeSet {
        self.present()
            .difference(&self.acked())
            .difference(&RangeSet::from_proto(&self.in_store.stored_ranges))
    }

    /// Do extents describe all of its entries?
    pub fn has_extents(&self) -> bool {
        self.extents.next_seq == self.next
    }

    /// Who sends it to the vault, if it isn't written there.
    pub fn sender(&self) -> Result<LedgerSender> {
        let host = Some(self.host.clone()).filter(|host| !host.is_empty());
        Ok(LedgerSender { site: self.site()?, host })
    }

    /// Entries whose footage is neither here nor deleted, in a ledger that isn't written here. It can be
    /// fetched from the hub.
    pub fn missing(&self) -> RangeSet {
        let all = RangeSet::from(0..if self.ended { self.next } else { 0 });
        all.difference(&self.present()).difference(&self.gone()).difference(&self.damaged())
    }

    /// The seq of the next entry.
    pub fn next(&self) -> Seq {
        Seq(self.next)
    }

    /// The hash chain's head before the next entry. For a damaged record it is all zeros, which never
    /// matches.
    pub fn head(&self) -> ChainHead {
        ChainHead::from_bytes(&self.head).unwrap_or(ChainHead([0; 32]))
    }

    /// The boot in which this machine has recorded it. `None` if no hub measures its clock.
    pub(super) fn boot(&self) -> Option<u64> {
        self.clock.as_ref()?.boot
    }

    /// The stretches with an unchecked clock of which footage may be left, here or at another node.
    pub(super) fn stretches(&self) -> Vec<&Stretch> {
        let Some(notes) = self.clock.as_ref().filter(|notes| !notes.stretches.is_empty()) else {
            return Vec::new();
        };
        let gone = self.gone().difference(&self.elsewhere());
        notes.stretches.iter().filter(|one| !gone.contains_all(one.first_seq..one.next_seq)).collect()
    }

    /// When its run began.
    pub fn opened(&self) -> UnixMicros {
        UnixMicros(self.opened_us)
    }

    /// Entries that are durable here, including their footage.
    pub fn present(&self) -> RangeSet {
        RangeSet::from_proto(&self.present_ranges)
    }

    /// Entries whose footage isn't here and won't arrive.
    pub fn gone(&self) -> RangeSet {
        RangeSet::from_proto(&self.gone_ranges)
    }

    /// Entries of which only extents are left.
    pub fn pruned(&self) -> RangeSet {
        RangeSet::from_proto(&self.pruned_ranges)
    }

    pub fn is_pruned(&self, seq: Seq) -> bool {
        self.pruned_ranges.iter().any(|range| (range.start..range.end).contains(&seq.0))
    }

    pub fn is_wholly_pruned(&self) -> bool {
        matches!(self.pruned_ranges.as_slice(), [all] if all.start == 0 && all.end == self.next)
    }

    /// The vault has had all entries before this seq, if not their footage: it takes entries in order.
    pub fn acked_end(&self) -> u64 {
        let earlier = self.pruning_mark.as_ref().map_or(0, |mark| mark.acked_end);
        self.acked_ranges.last().map_or(0, |range| range.end).max(earlier)
    }

    /// None of these may have footage here or in the store.
    pub(super) fn mark_pruned(&mut self, seqs: std::ops::Range<u64>, numbers_end: u64) {
        let seqs = RangeSet::from(seqs);
        let InStore { stored_ranges, received_ranges, evicted_ranges, .. } = &mut self.in_store;
        for ranges in [stored_ranges, received_ranges, evicted_ranges] {
            *ranges = RangeSet::from_proto(ranges).difference(&seqs).to_proto();
        }
        self.mark_deleted(&seqs);
        self.pruned_ranges = self.pruned().union(&seqs).to_proto();
        self.pruned_numbers_end = self.pruned_numbers_end.max(numbers_end);
    }

    /// Entries whose footage is damaged, and needs another copy.
    pub fn damaged(&self) -> RangeSet {
        RangeSet::from_proto(&self.damaged_ranges)
    }

    /// The damaged entries that are on a missing disk.
    pub fn away(&self) -> RangeSet {
        RangeSet::from_proto(&self.away_ranges)
    }

    /// Entries that the vault has acknowledged.
    pub fn acked(&self) -> RangeSet {
        RangeSet::from_proto(&self.acked_ranges)
    }

    /// What a replication session needs to know about the ledger.
    pub fn summary(&self, ledger: LedgerId) -> LedgerSummary {
        LedgerSummary {
            ledger,
            next: self.next(),
            head: self.head(),
            ended: self.ended,
            gone: self.gone(),
            acked: self.acked(),
            opened: self.opened(),
        }
    }

    /// Marks an entry as durable.
    pub(super) fn mark_present(&mut self, seq: Seq) {
        let mut present = self.present();
        present.insert_one(seq.0);
        self.present_ranges = present.to_proto();
        if !self.gone_ranges.is_empty() {
            self.gone_ranges = self.gone().difference(&RangeSet::from(seq.0..seq.0 + 1)).to_proto();
        }
        self.undamage(&RangeSet::from(seq.0..seq.0 + 1));
    }

    /// Marks an entry as damaged.
    pub(super) fn mark_damaged(&mut self, seq: Seq) {
        let seqs = RangeSet::from(seq.0..seq.0 + 1);
        self.present_ranges = self.present().difference(&seqs).to_proto();
        self.damaged_ranges = self.damaged().union(&seqs).to_proto();
    }

    pub(super) fn undamage(&mut self, seqs: &RangeSet) {
        if !self.damaged_ranges.is_empty() {
            self.damaged_ranges = self.damaged().difference(seqs).to_proto();
            self.away_ranges = self.away().difference(seqs).to_proto();
        }
    }

    /// The disk of these entries is missing. Returns those that were present.
    pub(super) fn mark_disk_missing(&mut self, seqs: &RangeSet) -> RangeSet {
        let present = self.present();
        let gone = seqs.intersection(&present);
        self.present_ranges = present.difference(&gone).to_proto();
        self.damaged_ranges = self.damaged().union(&gone).to_proto();
        self.away_ranges = self.away().union(&gone).to_proto();
        gone
    }

    /// The disk is back: `whole` are intact, `not` are damaged. Returns the intact ones that were missing.
    pub(super) fn mark_disk_returned(&mut self, whole: &RangeSet, not: &RangeSet) -> RangeSet {
        let away = self.away();
        let back = whole.intersection(&away);
        self.present_ranges = self.present().union(&back).to_proto();
        self.damaged_ranges = self.damaged().difference(&back).to_proto();
        self.away_ranges = away.difference(&back).difference(not).to_proto();
        back
    }

    /// The other side has no footage of these entries. A copy here, even a damaged one, counts for more.
    pub(super) fn mark_absent(&mut self, seqs: &RangeSet) {
        self.gone_ranges =
            self.gone().union(&seqs.difference(&self.present()).difference(&self.damaged())).to_proto();
    }

    /// Marks entries as deleted.
    pub(super) fn mark_deleted(&mut self, seqs: &RangeSet) {
        self.present_ranges = self.present().difference(seqs).to_proto();
        self.gone_ranges = self.gone().union(seqs).to_proto();
        self.undamage(seqs);
    }
}
