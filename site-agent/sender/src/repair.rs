//! Repairs damaged segments with the hub's copies, one after another. Segments that the hub doesn't have either are marked as
//! lost.

use std::time::{Duration, Instant};

use anyhow::Context;
use archive::record_as_lost;
use archive::{ArchiveChange, ArchiveEvent, SegmentEntry};
use service::failpoint;
use tokio::sync::broadcast::{self, error::RecvError};
use tokio::task::spawn_blocking;

use super::fetch::{self, FetchReason, FetchResponse, RateLimiter};
use super::restore::bytes::decide_restore;
use super::restore::plan::RestoreDecision;
use crate::restorer::Restorer;

/// Retry interval.
const RETRY_AFTER: Duration = Duration::from_secs(60);
/// Retry interval for segments on a disk that is unavailable; there may be very many.
const RETRY_UNAVAILABLE_AFTER: Duration = Duration::from_secs(3600);

/// Repairs existing and new damage while the connection lasts.
pub(crate) async fn run(restorer: Restorer) -> anyhow::Result<()> {
    restorer.shared.heartbeats_open.wait().await;
    let mut events = restorer.archive().events();
    let mut away_at: Option<Instant> = None;
    let mut waits_for = String::new();
    loop {
        let with_away = away_at.is_none_or(|at| at.elapsed() >= RETRY_UNAVAILABLE_AFTER);
        if with_away {
            away_at = Some(wire::clock::now());
        }
        let mut after = None;
        while let Some(placed) = next_damaged(&restorer, after).await? {
            if !with_away && restorer.archive().is_on_missing_disk(&placed) {
                after = Some((placed.ledger, placed.seq));
                continue;
            }
            match repair(&restorer, &placed).await {
                Ok(RepairOutcome::Done) => {}
                Ok(RepairOutcome::NeedsApproval(why)) => {
                    if waits_for != why {
                        tracing::warn!("can't repair damaged segments yet: the hub requires {why}");
                        waits_for = why;
                    }
                    break;
                }
                Err(error) => {
                    let (ledger, seq) = (&placed.ledger, placed.seq);
                    tracing::warn!(%ledger, %seq, error = wire::text::format_error_chain(&*error), "can't repair a damaged segment; trying again later");
                }
            }
            after = Some((placed.ledger, placed.seq));
        }
        tokio::select! {
            found = until_damaged(&mut events) => if found? {
                away_at = None;
            },
            () = tokio::time::sleep(RETRY_AFTER) => {}
        }
    }
}

async fn next_damaged(
    restorer: &Restorer,
    after: Option<(wire::LedgerId, wire::Seq)>,
) -> anyhow::Result<Option<SegmentEntry>> {
    let archive = restorer.archive().clone();
    let damaged = spawn_blocking(move || archive.damaged(after.as_ref(), 1));
    Ok(damaged.await.context("list damaged segments")?.context("list damaged segments")?.pop())
}

/// Whether to continue with the next segment.
enum RepairOutcome {
    /// This one is repaired, lost, or postponed.
    Done,
    /// The hub provides no more without an approval.
    NeedsApproval(String),
}

async fn repair(restorer: &Restorer, placed: &SegmentEntry) -> anyhow::Result<RepairOutcome> {
    let archive = restorer.archive();
    let SegmentEntry { ledger, seq, .. } = placed;
    let away = archive.is_on_missing_disk(placed);
    let (reader, asked) = (archive.clone(), placed.clone());
    let look = move || (reader.is_temporarily_unavailable(&asked), reader.disks().admit(asked.segment.bytes));
    let (waits, has_room) = spawn_blocking(look).await.context("look at the disks")?;
    // The hub only provides footage of the site's own recorder. What this machine has recorded as a standby for another site is in
    // the hub's archive, or nowhere.
    if archive.ledger(ledger).is_some_and(|record| record.is_from_local_standby()) {
        if !waits {
            mark_lost(restorer, placed).await?;
        }
        return Ok(RepairOutcome::Done);
    }
    let mut limiter = RateLimiter::new(if away { restorer.settings.rate_max } else { None });
    if away {
        // Footage of an unavailable disk must not displace new recordings, and isn't fetched if retention would delete it immediately.
        match decide_restore(restorer, placed).await? {
            RestoreDecision::Fetch => {}
            RestoreDecision::Unwanted if !waits => {
                mark_lost(restorer, placed).await?;
                return Ok(RepairOutcome::Done);
            }
            RestoreDecision::Unwanted | RestoreDecision::Later(_) => return Ok(RepairOutcome::Done),
        }
    }
    anyhow::ensure!(has_room, "the disks are full");
    match fetch::fetch(&restorer.shared.connection, archive, (placed, FetchReason::Repair), &mut limiter)
        .await?
    {
        FetchResponse::Received(file) => {
            failpoint::reached("repair/fetched");
            let change = ArchiveChange::Bytes { ledger: ledger.clone(), seq: *seq, file };
            archive.submit(change).await.context("replace the damaged file")?;
            failpoint::reached("repair/taken-in");
            tracing::info!(%ledger, %seq, "repaired a damaged segment with the hub's copy");
        }
        // The disk may become available again.
        FetchResponse::NotHeld if waits => {}
        FetchResponse::NotHeld => mark_lost(restorer, placed).await?,
        FetchResponse::NeedsApproval(why) => return Ok(RepairOutcome::NeedsApproval(why)),
        FetchResponse::Unavailable(why) => anyhow::bail!("the hub can't provide it now: {why}"),
    }
    Ok(RepairOutcome::Done)
}

/// Marks a segment as lost, because nobody has it or retention would delete it.
async fn mark_lost(restorer: &Restorer, placed: &SegmentEntry) -> anyhow::Result<()> {
    let (archive, writer, placed) = (restorer.archive().clone(), restorer.settings.writer, placed.clone());
    let given_up = spawn_blocking(move || {
        let cause = archive.cause_of_loss(&placed);
        record_as_lost(&archive, writer, &placed, cause)
    });
    given_up.await.context("mark segment as lost")?.context("mark segment as lost")
}

/// Waits until damage is found or a disk becomes unavailable. Returns `true` in the latter case, or if events were missed.
async fn until_damaged(events: &mut broadcast::Receiver<ArchiveEvent>) -> anyhow::Result<bool> {
    loop {
        match events.recv().await {
            Ok(ArchiveEvent::Damaged { .. }) => return Ok(false),
            Ok(ArchiveEvent::DiskChanged { back: false }) | Err(RecvError::Lagged(_)) => return Ok(true),
            // Its unsent segments were skipped, and only a new session lists all.
            Ok(ArchiveEvent::DiskChanged { back: true }) => {
                anyhow::bail!("a disk is available again; reconnecting to send what it contains")
            }
            Ok(_) => {}
            Err(RecvError::Closed) => anyhow::bail!("the archive is closed"),
        }
    }
}
