//! What a replication session sends: a site's ledgers that were written by this machine, as the site's own recorder or as its
//! standby, or the copies that a hub node has of them.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use archive::live::{LivePart, LiveSegments};
use archive::{Archive, ArchiveEvent, LedgerRecord};
use tokio_util::sync::CancellationToken;
use wire::entry::Entry;
use wire::session::site::LedgerSummary;
use wire::{LedgerId, OriginKind, RangeSet, ReplicationMode, Seq, SiteId};

use super::UplinkStatus;
use crate::replication::ReplicationRulesWatch;

/// A session is closed after this time with nothing to send.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// How often to check whether there is something to send.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Which recorder of the site has written the ledgers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecorderKind {
    /// The site's own recorder.
    Own,
    /// A standby on this machine.
    Standby,
    /// This machine as the site's partner. The hub takes one session of a host for a site, so this one also sends what
    /// [`Self::Standby`] would.
    Partner,
    /// On a hub node that doesn't keep the site: all but a standby on this machine.
    Others {
        /// Whether the footage of the site's own recorder is sent, or only its entries.
        everything: bool,
    },
}

impl RecorderKind {
    fn wrote(self, record: &LedgerRecord) -> bool {
        match self {
            Self::Own => record.is_recorded_by_site(),
            Self::Standby | Self::Partner => record.is_from_local_standby(),
            Self::Others { .. } => !record.is_from_local_standby() && record.next > 0,
        }
    }

    /// Whether a session of this kind has anything to do for the ledger. With `only_pending`: whether it has more to do than to
    /// compare it.
    pub fn concerns(self, record: &LedgerRecord, only_pending: bool) -> bool {
        let is_pending = || match self {
            Self::Own | Self::Standby | Self::Partner => record.has_pending_entries(),
            Self::Others { .. } => !self.withholds(record) && !record.unacked().is_empty(),
        };
        let is_in_store = record.in_store.ended && !record.has_unstored();
        self.wrote(record) && !is_in_store && (!only_pending || is_pending())
    }

    fn withholds(self, record: &LedgerRecord) -> bool {
        self == Self::Others { everything: false } && record.is_recorded_by_site()
    }

    pub(crate) fn is_copies(self) -> bool {
        matches!(self, Self::Others { .. })
    }
}

/// A ledger that isn't written here, of which nothing but `offered` can be sent.
fn summary_of_copy(ledger: &LedgerId, record: &LedgerRecord, offered: &RangeSet) -> LedgerSummary {
    LedgerSummary {
        gone: RangeSet::from(0..record.next).difference(offered),
        ..record.summary(ledger.clone())
    }
}

#[derive(Clone)]
pub struct ReplicationSource {
    pub site: SiteId,
    pub recorder: RecorderKind,
    pub archive: Archive,
    /// The parts that are being recorded.
    pub live: Arc<LiveSegments>,
    pub replication: Arc<ReplicationRulesWatch>,
    pub status: Arc<UplinkStatus>,
}

impl ReplicationSource {
    /// Reads on another thread, so that a disk that hangs stops no heartbeat.
    pub(crate) async fn entry(&self, ledger: &LedgerId, seq: Seq) -> anyhow::Result<Option<Entry>> {
        let (archive, ledger) = (self.archive.read_only(), ledger.clone());
        Ok(tokio::task::spawn_blocking(move || archive.entry(&ledger, seq)).await??)
    }

    /// Whether the ledger is sent. Ledgers of other sites' recorders and those restored from the hub are not.
    pub fn sends(&self, ledger: &LedgerId, record: &LedgerRecord) -> bool {
        // A standby's session doesn't know which streams must stay at the site.
        let is_for_partner =
            self.recorder == RecorderKind::Standby && ledger.origin.kind() == OriginKind::Partner;
        self.recorder.wrote(record) && record.site == self.site.as_str() && !is_for_partner
    }

    /// Whether the ledger is this machine's copy of its partner's footage.
    pub(crate) fn is_partner_copy(&self, ledger: &LedgerId) -> bool {
        self.recorder == RecorderKind::Partner && ledger.origin.kind() == OriginKind::Partner
    }

    /// The site's policy for a ledger. It doesn't apply to what this machine has recorded as a standby.
    pub(crate) fn mode(&self, ledger: &LedgerId) -> ReplicationMode {
        match self.recorder == RecorderKind::Own || self.is_partner_copy(ledger) {
            true => self.replication.rules().policies.replicate(&ledger.stream),
            false => ReplicationMode::Live,
        }
    }

    /// The state of all ledgers to send.
    pub fn ledger_summaries(&self) -> Vec<LedgerSummary> {
        self.archive.map_site_ledgers(&self.site, |ledger, record| self.summary(ledger, record))
    }

    fn summary(&self, ledger: &LedgerId, record: &LedgerRecord) -> Option<LedgerSummary> {
        self.sends(ledger, record).then(|| match self.recorder {
            RecorderKind::Own | RecorderKind::Standby | RecorderKind::Partner => {
                record.summary(ledger.clone())
            }
            kind if kind.withholds(record) => summary_of_copy(ledger, record, &RangeSet::new()),
            RecorderKind::Others { .. } => summary_of_copy(ledger, record, &record.present()),
        })
    }

    /// Ledgers with footage that the site has restored from the hub, for a hub that may have lost it since.
    pub(crate) fn restored_summaries(&self) -> Vec<LedgerSummary> {
        self.archive.map_site_ledgers(&self.site, |ledger, record| {
            (record.restored && record.bytes > 0).then(|| summary_of_copy(ledger, record, &record.present()))
        })
    }

    /// Says in an offer who wrote the ledgers that aren't written by this kind of recorder here.
    pub(crate) fn name_writers(&self, offer: &mut wire::proto::Offer) -> Result<(), wire::NameError> {
        for (ledger, state) in wire::session::hub::ledgers_in_offer(offer)?.iter().zip(&mut offer.ledgers) {
            let is_copy = |record: &LedgerRecord| record.restored || self.recorder.is_copies();
            if let Some(record) = self.archive.ledger(ledger).filter(is_copy) {
                (state.writer, state.host) = (record.writer().into(), record.host);
            }
        }
        Ok(())
    }

    /// Whether some entries are not acknowledged, or a ledger is still being written.
    pub fn has_pending(&self) -> bool {
        let pending = |ledger: &LedgerId, record: &LedgerRecord| {
            (self.sends(ledger, record) && self.recorder.concerns(record, true)).then_some(())
        };
        !self.archive.map_site_ledgers(&self.site, pending).is_empty()
    }

    /// Waits until [`Self::has_pending`].
    pub async fn wait_for_pending(&self) {
        let mut events = self.archive.events();
        while !self.has_pending() {
            // A new run starts by opening a ledger. If events were missed, check again.
            while matches!(events.recv().await, Ok(event) if !matches!(event, ArchiveEvent::Opened(_))) {}
        }
    }

    /// Cancels the session when there was nothing to send for a while.
    pub(crate) async fn cancel_when_idle(&self, session: &CancellationToken) -> Infallible {
        let mut since = wire::clock::now();
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            if !self.status.snapshot().connected || self.has_pending() {
                since = wire::clock::now();
            } else if since.elapsed() >= IDLE_TIMEOUT {
                session.cancel();
                std::future::pending::<()>().await;
            }
        }
    }

    pub(crate) fn ledger_summary(&self, ledger: &LedgerId) -> Option<LedgerSummary> {
        // `Opened` doesn't say who wrote a ledger: a copy waits for the next session.
        self.summary(ledger, &self.archive.ledger(ledger).filter(|_| !self.recorder.is_copies())?)
    }

    pub(crate) fn sends_part(&self, part: &LivePart) -> bool {
        part.site == self.site && self.sends_live(&part.ledger)
    }

    /// Footage from a camera's card is old, and only sent as backlog.
    pub(crate) fn sends_live(&self, ledger: &LedgerId) -> bool {
        ledger.origin.kind() != OriginKind::Card
            && self.archive.map_ledger(ledger, |record| self.sends(ledger, record)) == Some(true)
    }
}
