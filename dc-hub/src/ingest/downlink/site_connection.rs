//! State shared by the tasks of one connection.

use std::sync::Arc;

use archive::LedgerSender;
use cluster::load::TurnQueue;
use tokio::sync::{Notify, mpsc};
use vault::salvage::UnfinishedLimit;
use wire::session::disk_contents::DiskContents;
use wire::session::hub::Peer;
use wire::{LedgerId, OriginId, SegmentNumber, SiteId};

use super::Downlink;
use super::ledgers::Ledgers;
use super::memory::{SenderMemory, Window};

/// A part is durable: in the journal, or in its committed segment.
#[derive(Debug)]
pub(super) struct StoredPart {
    pub(super) ledger: LedgerId,
    pub(super) segment: SegmentNumber,
    pub(super) part: u32,
}

/// Shared by the tasks of a session.
pub(super) struct SiteConnection {
    pub(super) downlink: Downlink,
    pub(super) site: SiteId,
    /// The sender: the site's own agent, or a host that was its standby.
    pub(super) sender: LedgerSender,
    /// The hub node that sends its copies, if that is what the session is for. It owns none of the ledgers.
    pub(super) copies_of: Option<String>,
    /// Decides whether acknowledgements wait for the object store.
    pub(super) kind: Peer,
    /// What the site's own agent had when it connected, if it has said so.
    pub(super) disk: Option<DiskContents>,
    pub(super) origin: OriginId,
    pub(super) connection: quinn::Connection,
    /// Ledgers the site has offered.
    pub(super) ledgers: Ledgers,
    pub(super) stored: mpsc::Sender<StoredPart>,
    /// For parts on their way to the disk.
    pub(super) memory: Arc<SenderMemory>,
    pub(super) window: Window,
    /// Its parts that wait while this node is short of time.
    pub(super) turns: TurnQueue,
    pub(super) large_part_waits: Notify,
    /// How many keys the hub had when it first couldn't open a part.
    pub(super) keys_when_dropped: tokio::sync::SetOnce<usize>,
}

impl SiteConnection {
    pub(super) fn unfinished_limit(&self) -> UnfinishedLimit {
        UnfinishedLimit(self.downlink.limits.tail_bytes_per_site_max)
    }

    /// Whether the sender is another site's machine, and not this site's partner. It may still be connected after its pair has
    /// ended: a site names it among its hosts until it has learned of that, or for a `[[host]]` section.
    pub(super) fn is_host_without_pair(&self) -> bool {
        let Some(host) = self.sender.host.as_ref().filter(|_| self.kind != Peer::Node) else { return false };
        self.downlink
            .intake
            .site_authority
            .partner_of(&self.site)
            .is_none_or(|partner| partner.as_str() != host)
    }
}
