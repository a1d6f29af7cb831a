//! Receives ledger entries that the hub has and the site is missing.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context, bail};
use api::status::RestoreProgress;
use archive::{ArchiveChange, ArchiveError, LedgerRecord, RestoredLedger};
use tokio::sync::Notify;
use wire::proto::{Fetch, Pruned, Recall, RecallScope, Recalled, RecalledKind};
use wire::session::recall::{digest, known_ledger_messages};
use wire::{LedgerId, OriginKind, RangeSet, Seq, UnixMicros, frame};

use crate::batch::{unpack, unpack_pruned};
use crate::context::priority;
use crate::restorer::Restorer;
use crate::settings::Restore;

/// What the hub has said about ledgers on this stream, with the seqs that it has or had.
type Descriptions = BTreeMap<LedgerId, (RestoredLedger, RangeSet)>;

/// Processes the hub's messages until the stream breaks. Notifies `news` after each.
pub(super) async fn follow(
    restorer: &Restorer,
    news: &Notify,
    received_all: &AtomicBool,
) -> anyhow::Result<Infallible> {
    let (mut send, receive) = restorer.shared.connection.open_bi().await.context("open stream")?;
    send.set_priority(priority::FETCH).context("set priority")?;
    let mut reader = frame::Reader::new(receive, frame::CONTROL_BYTES_MAX);
    let (scope, ledgers) = local_ledgers(restorer);
    let digest = digest(ledgers.iter().map(|(ledger, record)| (ledger, record.head())));
    let recall = Recall { scope: scope.into(), digest: Some(digest.to_proto()), ..Default::default() };
    let request = Fetch { recall: Some(recall), ..Default::default() };
    frame::write(&mut send, &request).await.context("send request")?;
    let first = reader.next::<Recalled>().await.context("read response")?.context("no response")?;
    if first.differs {
        let list: Vec<(LedgerId, Seq)> =
            ledgers.into_iter().map(|(ledger, record)| (ledger, record.next())).collect();
        for message in known_ledger_messages(&list) {
            frame::write(&mut send, &message).await.context("send list of ledgers")?;
        }
    }
    let status = &restorer.shared.source.status;
    let mut about = BTreeMap::new();
    let mut reported = RestoreProgress::default();
    loop {
        // Subscribed before reading the status, so that no change is missed.
        let changed = status.changed();
        let now = status.snapshot().restore;
        if now != reported {
            let recall = Recall { restoring: Some(now.clone().into()), ..Default::default() };
            frame::write(&mut send, &recall).await.context("report restore progress")?;
            reported = now;
            tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        }
        tokio::select! {
            () = changed => {}
            message = reader.next::<Recalled>() => {
                let Some(message) = message.context("receive entries")? else { bail!("the hub closed the stream") };
                let up_to_date = message.up_to_date;
                handle_recalled(restorer, &mut about, message).await?;
                received_all.fetch_or(up_to_date, Ordering::Relaxed);
                news.notify_one();
            }
        }
    }
}

/// The kind of ledgers to request, and the local ones of that kind.
fn local_ledgers(restorer: &Restorer) -> (RecallScope, Vec<(LedgerId, LedgerRecord)>) {
    // Without an index the local files can't be identified; the hub has the entries of most.
    let all = restorer.settings.restore == Restore::All || restorer.archive().is_index_lost();
    let (scope, own) = if all { (RecallScope::All, true) } else { (RecallScope::Standby, false) };
    let ledgers = restorer.archive().ledgers().into_iter();
    (scope, ledgers.filter(|(_, record)| record.restored || (own && record.ended)).collect())
}

async fn handle_recalled(
    restorer: &Restorer,
    about: &mut Descriptions,
    message: Recalled,
) -> anyhow::Result<()> {
    let site = &restorer.shared.source.site;
    for reported in &message.ledgers {
        let ledger = LedgerId::from_proto(reported.ledger.as_ref()).context("invalid ledger id")?;
        let what = RestoredLedger {
            site: site.clone(),
            opened: UnixMicros(reported.opened_us),
            by: reported.kind(),
        };
        let held = RangeSet::from_proto(&reported.held);
        if ledger.origin.kind() == OriginKind::Partner {
            note_at_hub(restorer, &ledger, &held).await?;
        }
        about.insert(ledger, (what, held));
    }
    if let Some(pruned) = &message.pruned {
        restore_pruned(restorer, about, pruned).await?;
    }
    let Some(reported) = message.entries else { return Ok(()) };
    let ledger = LedgerId::from_proto(reported.ledger.as_ref()).context("invalid ledger id")?;
    let entries = unpack(&reported).with_context(|| format!("entries of {ledger}"))?;
    let first = Seq(reported.first_seq);
    let (about, held) = description(restorer, about, &ledger)?;
    // The hub has the bytes of what it has written itself. Of the site's own ledgers and its partner's it may know entries without having the bytes;
    // these must not count as acknowledged.
    let all = RangeSet::from(first.0..first.0 + entries.len() as u64);
    let acked = if ledger.origin.kind() == OriginKind::Partner {
        let others = (first.0..).zip(&entries).filter(|(_, entry)| entry.segment().is_none());
        let others: RangeSet = others.map(|(seq, _)| seq..seq + 1).collect();
        all.intersection(&restorer.partner_copy(&ledger).at_hub).union(&others)
    } else if about.by == RecalledKind::Unspecified {
        all.intersection(&held)
    } else {
        all
    };
    store(restorer, ArchiveChange::Restored { ledger: ledger.clone(), about, first, entries, acked }).await?;
    restorer.shared.receipts.ask_for(ledger);
    Ok(())
}

fn description(
    restorer: &Restorer,
    about: &Descriptions,
    ledger: &LedgerId,
) -> anyhow::Result<(RestoredLedger, RangeSet)> {
    match (about.get(ledger), restorer.archive().ledger(ledger)) {
        (Some(reported), _) => Ok(reported.clone()),
        // The hub has described it in an earlier connection.
        (None, Some(record)) => Ok((RestoredLedger::of(&record)?, RangeSet::new())),
        (None, None) => bail!("received entries of the unknown ledger {ledger}"),
    }
}

async fn restore_pruned(restorer: &Restorer, about: &Descriptions, message: &Pruned) -> anyhow::Result<()> {
    let ledger = LedgerId::from_proto(message.ledger.as_ref()).context("invalid ledger id")?;
    let pruned = unpack_pruned(message).with_context(|| format!("entries of {ledger}"))?;
    let (about, _) = description(restorer, about, &ledger)?;
    let (site, first) = (about.site.clone(), pruned.first);
    let known = restorer.archive().ledger(&ledger).map_or(0, |record| record.next);
    // Only what is new here: of earlier entries this site may have the last footage.
    let seqs = RangeSet::from(pruned.first.0..pruned.next.0).difference(&RangeSet::from(0..known));
    let changes = [
        // Creates the ledger, and refuses one that is written here.
        ArchiveChange::Restored {
            ledger: ledger.clone(),
            about,
            first,
            entries: Vec::new(),
            acked: RangeSet::new(),
        },
        ArchiveChange::Pruned { site, ledger: ledger.clone(), pruned },
        ArchiveChange::Acked { ledger, seqs, all: false },
    ];
    for change in changes {
        if !store(restorer, change).await? {
            break;
        }
    }
    Ok(())
}

/// Returns `false` if the ledger can't be restored.
async fn store(restorer: &Restorer, change: ArchiveChange) -> anyhow::Result<bool> {
    match restorer.archive().submit(change).await {
        Ok(_) => Ok(true),
        Err(error) if error.affects_single_ledger() || matches!(error, ArchiveError::NotYours { .. }) => {
            tracing::error!(
                %error,
                "the hub's copy of a recording differs from this site's; not restoring it"
            );
            Ok(false)
        }
        // The current run's ledger. The hub assumed that the run has ended.
        Err(ArchiveError::WrittenHere(_)) => Ok(false),
        Err(error) => Err(error).context("add entries to the archive"),
    }
}

/// The hub has received these entries of a partner's ledger with their footage.
async fn note_at_hub(restorer: &Restorer, ledger: &LedgerId, held: &RangeSet) -> anyhow::Result<()> {
    let at_hub = restorer.partner_copy(ledger).at_hub.union(held);
    restorer.partner_copies.lock().entry(ledger.clone()).or_default().at_hub = at_hub;
    let Some(record) = restorer.archive().ledger(ledger).filter(|record| record.restored) else {
        return Ok(());
    };
    let seqs = held.intersection(&RangeSet::from(0..record.next)).difference(&record.acked());
    if !seqs.is_empty() {
        let change = ArchiveChange::Acked { ledger: ledger.clone(), seqs, all: false };
        restorer.archive().submit(change).await.context("note what the hub has of the partner's copy")?;
    }
    Ok(())
}
