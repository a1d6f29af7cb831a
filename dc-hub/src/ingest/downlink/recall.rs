//! Tells a site what the hub has that the site may lack: footage of standbys, salvaged segments and, on
//! request, footage of its earlier runs. [`RecallSender`] decides what to send when.
//!
//! The site then fetches the segments itself ([`super::fetch`]).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use archive::{Archive, ArchiveEvent, LedgerRecord};
use sender::batch::{Batch, pack};
use wire::proto::{Recall, RecallScope, Recalled, RecalledLedger};
use wire::range::MESSAGE_RANGES_MAX;
use wire::session::recall::{RecallBatch, RecallSender, digest};
use wire::session::settled::LedgerSetDigest;
use wire::{LedgerId, OriginId, OriginKind, RangeSet, Seq, SiteId, frame};

use super::fetch::RecallRequest;
use super::site_connection::SiteConnection;
use super::site_events::MissedEvents;

/// Timeout for the site's list of what it has.
const LIST: Duration = Duration::from_secs(60);

/// How often a site is told what has arrived of its partner's copy.
const ARRIVALS_INTERVAL: Duration = Duration::from_secs(2);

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
    let mut events = peer.downlink.events.subscribe(&peer.site);
    let mut recall_sender = RecallSender::default();
    let ledgers = view.ledgers();
    let mut has_partner = ledgers.iter().any(|(ledger, _)| is_partners(ledger));
    let (mut arrivals, mut ticks) = (PartnerArrivals::default(), tokio::time::interval(ARRIVALS_INTERVAL));
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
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
            has_partner |= is_partners(&step.ledger);
            let ledger = step.ledger.clone();
            let next = tell(&view, &mut send, step).await?;
            recall_sender.skip_to(&ledger, next);
        }
        frame::write(&mut send, &Recalled { up_to_date: true, ..Default::default() })
            .await
            .context("answer")?;
        loop {
            tokio::select! {
                event = events.recv() => match event.context("the vault is closed")? {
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
                    Err(MissedEvents) => {
                        let ledgers = view.ledgers();
                        ledgers.into_iter().for_each(|(ledger, record)| recall_sender.set_ledger_length(ledger, record.next()));
                        break;
                    }
                },
                _ = ticks.tick(), if has_partner => arrivals.tell(&view, &mut send).await?,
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

/// Returns how far the site knows the ledger now.
async fn tell(view: &RecallView<'_>, send: &mut quinn::SendStream, step: RecallBatch) -> anyhow::Result<Seq> {
    let mut next = step.seqs.end;
    let Some(record) = view.ledger(&step.ledger) else { return Ok(Seq(next)) };
    // A site applies the latest description to the entries that follow, so a long list of ranges can be told step by step.
    let is_long = record.present_ranges.len() + record.gone_ranges.len() + record.elsewhere().range_count()
        > MESSAGE_RANGES_MAX;
    if step.new || is_long {
        let mut held = match is_partners(&step.ledger) {
            true => RangeSet::new(), // `PartnerArrivals` tells that
            false => record.durable().union(&record.gone()).union(&record.elsewhere()),
        };
        if is_long {
            held = RangeSet::from(step.seqs.clone()).intersection(&held);
        }
        describe(send, &step.ledger, &record, held.to_proto()).await?;
    }
    let (archive, ledger) = (view.archive.clone(), step.ledger);
    let packed = tokio::task::spawn_blocking(move || pack(&archive, &ledger, step.seqs));
    for batch in packed.await.context("read entries")?? {
        let message = match batch {
            Batch::Entries(entries) => Recalled { entries: Some(entries), ..Default::default() },
            Batch::Pruned(pruned) => {
                next = next.max(pruned.next);
                Recalled { pruned: Some(pruned), ..Default::default() }
            }
        };
        frame::write(send, &message).await.context("tell entries")?;
    }
    Ok(Seq(next))
}

async fn describe(
    send: &mut quinn::SendStream,
    ledger: &LedgerId,
    record: &LedgerRecord,
    held: Vec<wire::proto::Range>,
) -> anyhow::Result<()> {
    let ledgers = vec![RecalledLedger {
        ledger: Some(ledger.to_proto()),
        opened_us: record.opened_us,
        kind: record.writer().into(),
        held,
    }];
    frame::write(send, &Recalled { ledgers, ..Default::default() }).await.context("tell of a ledger")
}

fn is_partners(ledger: &LedgerId) -> bool {
    ledger.origin.kind() == OriginKind::Partner
}

/// For each ledger of a partner: its size here, and its entries that are here, when the site was last told.
#[derive(Default)]
struct PartnerArrivals(BTreeMap<LedgerId, (u64, RangeSet)>);

impl PartnerArrivals {
    async fn tell(&mut self, view: &RecallView<'_>, send: &mut quinn::SendStream) -> anyhow::Result<()> {
        let changed = view.archive.map_site_ledgers(view.site, |ledger, record| {
            let is_news = || record.bytes != self.0.get(ledger).map_or(0, |(bytes, _)| *bytes);
            (is_partners(ledger) && is_news() && view.shows(ledger, record))
                .then(|| (ledger.clone(), record.clone()))
        });
        for (ledger, record) in changed {
            let (_, told) =
                self.0.insert(ledger.clone(), (record.bytes, record.present())).unwrap_or_default();
            for held in record.present().difference(&told).to_proto().chunks(MESSAGE_RANGES_MAX) {
                describe(send, &ledger, &record, held.to_vec()).await?;
            }
        }
        Ok(())
    }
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
