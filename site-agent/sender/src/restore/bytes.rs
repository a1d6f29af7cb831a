//! Fetches the bytes of restored ledger entries, starting with the latest runs.

use std::convert::Infallible;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Context;
use api::status::RestoreProgress;
use archive::record_as_lost;
use archive::{ArchiveChange, ArchiveReader, SegmentEntry};
use retention::plan::CameraKey;
use timeline::coverage::SEAM_OVERLAP;
use tokio::sync::Notify;
use tokio::task::spawn_blocking;
use wire::proto::GapCause;
use wire::{LedgerId, OriginKind, RangeSet, SegmentNumber, Seq, TimeRange, UnixMicros};

use super::plan::{BACKLOG, OPEN_SEGMENT, RestoreDecision, RestoreInputs, decide};
use crate::fetch::{self, FetchReason, FetchResponse, RateLimiter};
use crate::restorer::Restorer;
use crate::settings::Restore;

/// Retry interval: until then, disk space may have been freed, or the backlog sent.
const RETRY_INTERVAL: std::time::Duration = std::time::Duration::from_secs(10);
/// Number of segments that are processed at once.
const BATCH_SEGMENTS: usize = 256;

/// Restores missing segments, whenever `news` is notified and at regular intervals.
pub(super) async fn fetch_all(restorer: &Restorer, news: &Notify, received_all: &AtomicBool) -> Infallible {
    let mut limiter = RateLimiter::new(restorer.settings.rate_max);
    loop {
        // The next round starts soon, even after an error, which is shown in the status.
        let done = match restorer.archive().is_index_lost() {
            true => rebuild_index(restorer, &mut limiter, received_all.load(Ordering::Relaxed)).await,
            // An entry that is still to come may say that a segment has expired.
            false if !received_all.load(Ordering::Relaxed) => count_missing(restorer).await,
            false => restore_missing(restorer, &mut limiter).await.map(drop),
        };
        if let Err(error) = done {
            tracing::warn!(
                error = wire::text::format_error_chain(&*error),
                "can't restore footage from the hub; trying again later"
            );
            update_status(restorer, |state| state.waits_for = wire::text::format_error_chain(&*error));
        }
        let _ = tokio::time::timeout(RETRY_INTERVAL, news.notified()).await;
    }
}

/// Rebuilds a lost index. Nothing is fetched before all local files are indexed: until then, footage that exists looks
/// missing.
async fn rebuild_index(
    restorer: &Restorer,
    limiter: &mut RateLimiter,
    received_all: bool,
) -> anyhow::Result<()> {
    adopt_existing_files(restorer).await?;
    if !received_all {
        return count_missing(restorer).await;
    }
    let (archive, site) = (restorer.archive().clone(), restorer.shared.source.site.clone());
    let indexing = spawn_blocking(move || archive.recover_unindexed_files(&site, false));
    let entered = indexing.await.context("index files")?.context("index files without an entry")?;
    // The files just indexed are backlog. Only a rebuild asks the hub for the site's own segments, so it must outlast that.
    if restore_missing(restorer, limiter).await? == RoundOutcome::WaitsForBacklog {
        return Ok(());
    }
    let archive = restorer.archive().clone();
    let finishing = spawn_blocking(move || archive.finish_index_rebuild(entered));
    finishing.await.context("finish the index")?.context("finish the index")
}

#[derive(PartialEq, Eq)]
enum RoundOutcome {
    Done,
    /// Segments that the site itself has recorded were postponed until its backlog is sent.
    WaitsForBacklog,
}

/// Processes all missing segments once.
async fn restore_missing(restorer: &Restorer, limiter: &mut RateLimiter) -> anyhow::Result<RoundOutcome> {
    let mut round = RoundOutcome::Done;
    let mut waits_for = String::new();
    // An approval is requested only once per round.
    let mut approval: Option<String> = None;
    count_missing(restorer).await?;
    'ledgers: for (ledger, _) in restorer.archive().missing() {
        if ledger.origin.kind() == OriginKind::Partner {
            if let Some(why) = restore_from_partner(restorer, &ledger, limiter).await? {
                why.clone_into(&mut waits_for);
            }
            continue;
        }
        // Footage of earlier runs is restored only if the configuration and the hub permit it. If the index is lost, all segments are
        // processed: most files still exist, and for the others the hub says whether it has them.
        let own = restorer.archive().ledger(&ledger).is_some_and(|record| record.is_recorded_by_site());
        let configured = !own || restorer.settings.restore == Restore::All;
        if !configured {
            waits_for = "`archive.restore = \"all\"` in the site's configuration".to_owned();
        }
        let all = restorer.archive().is_index_lost();
        let mut from = Seq(0);
        while all || (configured && !(own && approval.is_some())) {
            let batch = missing_batch(restorer, &ledger, from).await?;
            let Some(last) = batch.last() else { break };
            from = Seq(last.seq.0 + 1);
            let mut unwanted = RangeSet::new();
            let mut later = None;
            for placed in batch {
                if adopt_existing_file(restorer, &placed).await? {
                    continue;
                }
                if has_expired(restorer, &placed).await? {
                    unwanted.insert_one(placed.seq.0);
                    continue;
                }
                match decide_restore(restorer, &placed).await? {
                    RestoreDecision::Unwanted => unwanted.insert_one(placed.seq.0),
                    RestoreDecision::Fetch => {
                        let needed = fetch_segment(restorer, placed, limiter).await?.filter(|_| configured);
                        approval = needed.or(approval);
                        if approval.is_some() && own && !all {
                            break;
                        }
                    }
                    RestoreDecision::Later(why) => {
                        later = Some(why);
                        break;
                    }
                }
            }
            if !unwanted.is_empty() {
                let change = ArchiveChange::Unwanted { ledger: ledger.clone(), seqs: unwanted };
                restorer.archive().submit(change).await.context("skip segments that aren't needed")?;
                count_missing(restorer).await?;
            }
            if let Some(why) = later {
                why.clone_into(&mut waits_for);
                if own && why == BACKLOG {
                    round = RoundOutcome::WaitsForBacklog;
                }
                continue 'ledgers;
            }
        }
    }
    if let Some(approval) = &approval
        && restorer.shared.source.status.snapshot().restore.waits_for != *approval
    {
        tracing::warn!("can't restore all footage from the hub yet: the hub requires {approval}");
    }
    update_status(restorer, |state| state.waits_for = approval.unwrap_or(waits_for));
    count_missing(restorer).await.map(|()| round)
}

/// Gives up the segments of a partner's copy that the site has itself, and fetches the others once the hub has them. Returns
/// what one of those waits for.
async fn restore_from_partner(
    restorer: &Restorer,
    ledger: &LedgerId,
    limiter: &mut RateLimiter,
) -> anyhow::Result<Option<&'static str>> {
    let (archive, copy) = (restorer.archive(), restorer.partner_copy(ledger));
    let missing = archive.ledger(ledger).map(|record| record.missing()).unwrap_or_default();
    let open = missing.intersection(&copy.at_hub.union(&RangeSet::from(copy.compared_until..u64::MAX)));
    let (mut unwanted, mut waits_for, mut compared_until) = (RangeSet::new(), None, copy.compared_until);
    for seq in open.values().map(Seq) {
        let entry = restorer.shared.source.entry(ledger, seq).await?;
        let Some(segment) = entry.and_then(|entry| entry.segment().cloned()) else {
            continue;
        };
        let placed = SegmentEntry { ledger: ledger.clone(), seq, segment };
        let is_at_hub = copy.at_hub.contains(seq.0);
        if !adopt_existing_file(restorer, &placed).await? {
            match decide_restore(restorer, &placed).await? {
                RestoreDecision::Unwanted => unwanted.insert_one(seq.0),
                RestoreDecision::Later(why) if is_at_hub || why == OPEN_SEGMENT => {
                    waits_for = is_at_hub.then_some(why);
                    break;
                }
                RestoreDecision::Fetch if is_at_hub => drop(fetch_segment(restorer, placed, limiter).await?),
                RestoreDecision::Fetch | RestoreDecision::Later(_) => {}
            }
        }
        compared_until = compared_until.max(seq.0 + 1);
    }
    if !unwanted.is_empty() {
        let change = ArchiveChange::Unwanted { ledger: ledger.clone(), seqs: unwanted };
        archive.submit(change).await.context("skip segments that aren't needed")?;
    }
    restorer.partner_copies.lock().entry(ledger.clone()).or_default().compared_until = compared_until;
    Ok(waits_for)
}

async fn missing_batch(
    restorer: &Restorer,
    ledger: &LedgerId,
    from: Seq,
) -> anyhow::Result<Vec<SegmentEntry>> {
    let (archive, ledger) = (restorer.archive().clone(), ledger.clone());
    let batch = spawn_blocking(move || archive.missing_in(&ledger, from, BATCH_SEGMENTS));
    Ok(batch.await.context("list missing segments")??)
}

async fn adopt_existing_files(restorer: &Restorer) -> anyhow::Result<()> {
    count_missing(restorer).await?;
    for (ledger, _) in restorer.archive().missing() {
        let mut from = Seq(0);
        loop {
            let batch = missing_batch(restorer, &ledger, from).await?;
            let Some(last) = batch.last() else { break };
            from = Seq(last.seq.0 + 1);
            for placed in &batch {
                adopt_existing_file(restorer, placed).await?;
            }
        }
    }
    Ok(())
}

/// Uses the file if it still exists in the archive, because only the index was lost.
async fn adopt_existing_file(restorer: &Restorer, placed: &SegmentEntry) -> anyhow::Result<bool> {
    let (archive, wanted) = (restorer.archive().clone(), placed.clone());
    let found = spawn_blocking(move || archive.find_existing_file(&wanted));
    let Some(file) = found.await.context("look for the file")?? else { return Ok(false) };
    let change = ArchiveChange::Bytes { ledger: placed.ledger.clone(), seq: placed.seq, file };
    restorer.archive().submit(change).await.context("add the file to the index")?;
    Ok(true)
}

/// Ledgers are restored in any order, and a tombstone that arrives before its segment leaves that one missing.
async fn has_expired(restorer: &Restorer, placed: &SegmentEntry) -> anyhow::Result<bool> {
    let (archive, site, placed) =
        (restorer.archive().clone(), restorer.shared.source.site.clone(), placed.clone());
    let causes = spawn_blocking(move || archive.deletion_causes(&site, &placed));
    Ok(causes.await.context("look for a tombstone")??.contains(&GapCause::Expired))
}

pub(crate) async fn decide_restore(
    restorer: &Restorer,
    placed: &SegmentEntry,
) -> anyhow::Result<RestoreDecision> {
    let source = &restorer.shared.source;
    let backlog = restorer.shared.session.lock().has_backlog();
    let (archive, rules) = (source.archive.clone(), restorer.settings.rules.clone());
    let (site, placed) = (source.site.clone(), placed.clone());
    let settles_after = 3 * restorer.settings.segment;
    let facts = move || -> anyhow::Result<RestoreInputs> {
        // Two recorders see a frame at different times, so the partner's segment beside a gap may have frames of it.
        let is_partner = placed.ledger.origin.kind() == OriginKind::Partner;
        let seam = if is_partner { SEAM_OVERLAP } else { std::time::Duration::ZERO };
        let start = UnixMicros(placed.segment.start_us) - seam;
        let number = SegmentNumber(placed.segment.number);
        let end = archive.needed_until(&placed.ledger, number, UnixMicros(placed.segment.end_us))? + seam;
        // Footage from a card replaces no live recording, and one part of a partner's copy no other.
        let replaces = |other: &LedgerId| {
            other.origin.kind() == OriginKind::Recorder || placed.ledger.origin.kind() == OriginKind::Card
        };
        let camera = CameraKey::of(&site, &placed.ledger);
        let around = archive.query(&site, &placed.ledger.stream, TimeRange::new(start, end))?;
        Ok(RestoreInputs {
            now: wire::clock::wall(),
            start,
            end,
            bytes: placed.segment.bytes,
            present: around
                .iter()
                .filter(|one| one.present && one.entry.segment().is_some() && replaces(&one.ledger))
                .map(|one| one.time())
                .collect(),
            keep: rules.of(&camera),
            camera_bytes: camera_bytes(&archive, &placed.ledger),
            free: archive.disks().max_free_bytes().context("determine free disk space")?,
            free_high: rules.marks.map_or(0, |marks| marks.high),
            backlog,
            settles_after,
        })
    };
    Ok(match decide(&spawn_blocking(facts).await.context("check a missing segment")??) {
        RestoreDecision::Fetch if source.replication.is_used_up(restorer.shared.path) => {
            RestoreDecision::Later("a line whose budget isn't used up")
        }
        decision => decision,
    })
}

fn camera_bytes(archive: &ArchiveReader, ledger: &LedgerId) -> u64 {
    let same = |other: &LedgerId| other.stream.camera() == ledger.stream.camera();
    archive.map_ledgers(|other, record| same(other).then_some(record.bytes)).into_iter().sum()
}

/// Fetches a segment. Returns what must be done first if the hub requires an approval.
async fn fetch_segment(
    restorer: &Restorer,
    placed: SegmentEntry,
    limiter: &mut RateLimiter,
) -> anyhow::Result<Option<String>> {
    let archive = restorer.archive();
    let SegmentEntry { ledger, seq, segment } = &placed;
    match fetch::fetch(&restorer.shared.connection, archive, (&placed, FetchReason::Restore), limiter).await?
    {
        FetchResponse::Received(file) => {
            let change = ArchiveChange::Bytes { ledger: ledger.clone(), seq: *seq, file };
            archive.submit(change).await.context("add the segment to the archive")?;
            // The hub may have got it after it last listed what it has.
            let received = restorer.shared.source.status.received();
            let awaits_store = received.get(ledger).is_some_and(|seqs| seqs.contains(seq.0));
            if !awaits_store && !archive.acked(ledger).contains(seq.0) {
                let (ledger, seqs) = (ledger.clone(), RangeSet::from(seq.0..seq.0 + 1));
                let acked = ArchiveChange::Acked { ledger, seqs, all: false };
                archive.submit(acked).await.context("note that the hub has the segment")?;
            }
            tracing::info!(%ledger, %seq, "restored a segment from the hub");
            update_status(restorer, |state| {
                state.segments = state.segments.saturating_sub(1);
                state.bytes = state.bytes.saturating_sub(segment.bytes);
                state.restored_segments += 1;
                state.restored_bytes += segment.bytes;
                state.waits_for.clear();
            });
        }
        FetchResponse::NotHeld => {
            // For entries that the hub has written, it reports itself that the bytes are lost.
            let record = archive.ledger(ledger).filter(|record| !record.restored);
            if record.is_some() {
                let (archive, writer) = (archive.clone(), restorer.settings.writer);
                let given_up = spawn_blocking(move || {
                    record_as_lost(&archive, writer, &placed, GapCause::LostBeforeReplication)
                });
                given_up.await.context("mark segment as lost")?.context("mark segment as lost")?;
            }
        }
        FetchResponse::NeedsApproval(why) => return Ok(Some(why)),
        FetchResponse::Unavailable(why) => anyhow::bail!("the hub can't provide it now: {why}"),
    }
    Ok(None)
}

/// Updates the number and size of missing segments in the status.
async fn count_missing(restorer: &Restorer) -> anyhow::Result<()> {
    let counted = restorer.clone();
    let lacking = spawn_blocking(move || {
        let archive = counted.archive();
        let mut ledgers = archive.missing();
        for (ledger, count) in
            ledgers.iter_mut().filter(|(ledger, _)| ledger.origin.kind() == OriginKind::Partner)
        {
            let at_hub = counted.partner_copy(ledger).at_hub;
            *count = archive.ledger(ledger).map_or(0, |record| record.missing().intersection(&at_hub).len());
        }
        let segments = ledgers.iter().map(|(_, segments)| segments).sum();
        let Some((first, _)) = ledgers.first() else { return anyhow::Ok((0, 0)) };
        let some = archive.missing_in(first, Seq(0), BATCH_SEGMENTS)?;
        let bytes: u64 = some.iter().map(|placed| placed.segment.bytes).sum();
        Ok((segments, bytes * segments / (some.len() as u64).max(1)))
    });
    let (segments, bytes) = lacking.await.context("count missing segments")??;
    update_status(restorer, |state| (state.segments, state.bytes) = (segments, bytes));
    Ok(())
}

/// Changes the status, without notifying others if nothing has changed.
fn update_status(restorer: &Restorer, change: impl FnOnce(&mut RestoreProgress)) {
    let mut now = restorer.shared.source.status.snapshot().restore;
    let before = now.clone();
    change(&mut now);
    if now != before {
        restorer.shared.source.status.update(|state| state.restore = now);
    }
}
