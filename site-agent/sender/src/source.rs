//! What a replication session sends: a site's ledgers that were written by this machine, as the site's own recorder or as its
//! standby.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use archive::live::{LivePart, LiveSegments};
use archive::{Archive, ArchiveEvent, LedgerRecord};
use tokio_util::sync::CancellationToken;
use wire::session::site::LedgerSummary;
use wire::{LedgerId, SiteId};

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
    /// Whether the ledger is sent. Ledgers of other sites' recorders and those restored from the hub are not.
    pub fn sends(&self, record: &LedgerRecord) -> bool {
        let by = match self.recorder {
            RecorderKind::Own => record.is_recorded_by_site(),
            RecorderKind::Standby => record.is_from_local_standby(),
        };
        by && record.site == self.site.as_str()
    }

    /// The state of all ledgers to send.
    pub fn ledger_summaries(&self) -> Vec<LedgerSummary> {
        let ledgers = self.archive.ledgers().into_iter();
        ledgers
            .filter(|(_, record)| self.sends(record))
            .map(|(ledger, record)| record.summary(ledger))
            .collect()
    }

    /// Whether some entries are not acknowledged, or a ledger is still being written.
    pub fn has_pending(&self) -> bool {
        self.archive.any_ledger(|record| self.sends(record) && record.has_pending_entries())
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
        let record = self.archive.ledger(ledger).filter(|record| self.sends(record))?;
        Some(record.summary(ledger.clone()))
    }

    pub(crate) fn sends_part(&self, part: &LivePart) -> bool {
        part.site == self.site && self.archive.ledger(&part.ledger).is_some_and(|record| self.sends(&record))
    }
}
