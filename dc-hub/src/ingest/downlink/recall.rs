//! Tells a site what the hub has that the site may lack: footage of standbys, salvaged segments and, on
//! request, footage of its earlier runs. [`RecallSender`] decides what to send when.
//!
//! The site then fetches the segments itself ([`super::fetch`]).

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use archive::{Archive, ArchiveEvent, LedgerRecord};
use sender::batch::pack;
use tokio::sync::broadcast::error::RecvError;
use wire::proto::{Recall, RecallScope, Recalled, RecalledLedger};
use wire::session::recall::{RecallBatch, RecallSender, digest};
use wire::session::settled::LedgerSetDigest;
use wire::{LedgerId, OriginId, SiteId, frame};

use super::fetch::RecallRequest;
use super::site_connection::SiteConnection;

/// Timeout for the site's list of what it has.
const LIST: Duration = Duration::from_secs(60);

/// Answers until the stream ends. An error only affects this stream.
pub(super) async fn answer(peer: Arc<SiteConnection>, asked: RecallRequest) {
    if let Err(error) = try_answer(&peer, asked).await {
        tracing::debug!(site = %peer.site, error = wire::text::format_error_chain(&*error), "can't tell a site what the hub has");
    }
}

async fn try_answer(
    peer: &SiteConnection,
    RecallRequest { recall, mut send, mut reader }: RecallRequest,
) -> anyhow::Result<()> {
    let scope = recall.scope();
    let view =
        RecallView { archive: peer.downlink.vault.archive(), site: &peer.site, run: peer.origin, scope };
    // Subscribe before anything is sent, so that no change is missed.
    let mut events = view.archive.events();
    let mut recall_sender = RecallSender::default();
    let ledgers = view.ledgers();
    let ours = digest(ledgers.iter().map(|(ledger, record)| (ledger, record.head())));
    ledgers.into_iter().for_each(|(ledger, record)| recall_sender.set_ledger_length(ledger, record.next()));
    let differs = recall.digest.as_ref().and_then(LedgerSetDigest::from_proto) != Some(ours);
    frame::write(&mut send, &Recalled { differs, ..Default::default() }).await.context("answer")?;
    if differs {
        let listed = async {
            while let Some(recall) = reader.next::<Recall>().await.context("read the site's list")? {
                recall_sender.handle_inventory(&recall).context("invalid list")?;
                if recall.last {
                    break;
                }
            }
            anyhow::Ok(())
        };
        tokio::time::timeout(LIST, listed).await.context("timeout while waiting for the site's list")??;
    } else {
        recall_sender.mark_site_up_to_date();
    }
    loop {
        while let Some(step) = recall_sender.next_step() {
            tell(&view, &mut send, step).await?;
        }
        frame::write(&mut send, &Recalled { up_to_date: true, ..Default::default() })
            .await
            .context("answer")?;
        // Changes are collected, since most are about other sites.
        loop {
            tokio::select! {
                event = events.recv() => match event {
                    Ok(
                        ArchiveEvent::Appended { ledger, .. }
                        | ArchiveEvent::Forwarded(ledger)
                        | ArchiveEvent::Stored { ledger, .. },
                    ) => {
                        if let Some(record) = view.ledger(&ledger) {
                            recall_sender.set_ledger_length(ledger, record.next());
                            break;
                        }
                    }
                    Ok(_) => {}
                    Err(RecvError::Lagged(_)) => {
                        let ledgers = view.ledgers();
                        ledgers.into_iter().for_each(|(ledger, record)| recall_sender.set_ledger_length(ledger, record.next()));
                        break;
                    }
                    Err(RecvError::Closed) => return Ok(()),
                },
                said = reader.next::<Recall>() => match said.context("read the site's request")? {
                    Some(Recall { restoring: Some(restoring), .. }) => {
                        peer.downlink.sites.set_restore_progress(&peer.site, restoring.into());
                    }
                    Some(_) => {}
                    None => return Ok(()),
                },
            }
        }
    }
}

async fn tell(view: &RecallView<'_>, send: &mut quinn::SendStream, step: RecallBatch) -> anyhow::Result<()> {
    let Some(record) = view.ledger(&step.ledger) else { return Ok(()) };
    if step.new {
        let ledgers = vec![RecalledLedger {
            ledger: Some(step.ledger.to_proto()),
            opened_us: record.opened_us,
            kind: record.writer().into(),
            held: record.durable().union(&record.gone()).union(&record.elsewhere()).to_proto(),
        }];
        frame::write(send, &Recalled { ledgers, ..Default::default() }).await.context("tell of a ledger")?;
    }
    let (archive, ledger) = (view.archive.clone(), step.ledger);
    let packed = tokio::task::spawn_blocking(move || pack(&archive, &ledger, step.seqs));
    for entries in packed.await.context("read entries")?? {
        let message = Recalled { entries: Some(entries), ..Default::default() };
        frame::write(send, &message).await.context("tell entries")?;
    }
    Ok(())
}

/// The part of the archive that a site may see.
struct RecallView<'a> {
    archive: &'a Archive,
    site: &'a SiteId,
    /// The site's present run. All others have ended.
    run: OriginId,
    scope: RecallScope,
}

impl RecallView<'_> {
    fn ledgers(&self) -> Vec<(LedgerId, LedgerRecord)> {
        self.archive.map_site_ledgers(self.site, |ledger, record| {
            self.shows(ledger, record).then(|| (ledger.clone(), record.clone()))
        })
    }

    fn ledger(&self, ledger: &LedgerId) -> Option<LedgerRecord> {
        let record = self.archive.is_of_site(ledger, self.site).then(|| self.archive.ledger(ledger))?;
        record.filter(|record| self.shows(ledger, record))
    }

    fn shows(&self, ledger: &LedgerId, record: &LedgerRecord) -> bool {
        record.site == self.site.as_str()
            && match self.scope {
                RecallScope::Unspecified => false,
                RecallScope::Standby => !record.is_recorded_by_site(),
                RecallScope::All => !record.is_recorded_by_site() || ledger.origin != self.run,
            }
    }
}
