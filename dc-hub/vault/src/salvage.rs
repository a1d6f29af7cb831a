//! Saves unfinished segments that their recorder doesn't complete, because it is lost or stolen, or its disk has failed.
//!
//! Every run of a site's recorder has its own origin. Once a site has sent all its entries under a new
//! origin, an unfinished segment of an earlier run that no entry mentions will never be completed. The vault
//! then enters what there is of it into a ledger of its own. The same is done if the site had to delete a
//! segment before the rest of it arrived, or could write only its beginning, or no entry at all.
//!
//! A salvage that turns out to be needless is only a second copy: the recorder can still send its segment whole.

mod header;
mod limit;
mod pieces;
mod stalls;

use archive::TombstoneDestination;
use archive::{ArchiveChange, ArchiveError, LedgerSender, StoredSegment};
use service::failpoint;
use wire::proto::entry::Kind;
use wire::{LedgerId, OriginId, OriginKind, RangeSet, SegmentNumber, Seq, proto};

use crate::journal::JournaledSegment;
use crate::vault::{Vault, VaultError};
pub use limit::{STALLED_AFTER, UnfinishedLimit};
use pieces::piece;
pub use stalls::Stalls;

/// The last segment of a ledger is usually among so many entries.
const LAST_ENTRIES_READ: u64 = 16;

/// Saves unfinished segments of earlier runs. Call it once the sender, running as `current`, has sent all its
/// entries. Returns the number of saved segments.
pub async fn salvage_unfinished_segments(
    vault: &Vault,
    by: &LedgerSender,
    current: OriginId,
) -> Result<usize, VaultError> {
    let mut entered = 0;
    for tail in vault.unfinished_segments_of(by).collect::<Vec<_>>() {
        let fate = match is_gone(vault, &tail) {
            true => TailFate::Enter { from: 0 },
            false if is_over(vault, by, current, &tail) || is_overtaken(vault, &tail) => {
                find_fate(vault, by, &tail).await?
            }
            false => TailFate::Keep,
        };
        match fate.carry_out(vault, &tail).await {
            Ok(done) => entered += usize::from(done),
            Err(error) if error.is_out_of_space() => return Err(error),
            // A failure must not block the site's session.
            Err(error) => {
                tracing::error!(
                    ledger = %tail.ledger, segment = %tail.segment, %error,
                    "can't recover an unfinished segment; trying again later",
                );
            }
        }
    }
    Ok(entered)
}

/// A sender that is connected.
#[derive(Clone, Copy)]
pub struct ConnectedSender<'a> {
    pub by: &'a LedgerSender,
    /// Its present run.
    pub current: OriginId,
    /// Whether all entries that it has offered have arrived. Until then, one may claim a segment of an earlier run.
    pub has_sent_entries: bool,
}

/// Saves an unfinished segment that has stopped growing although its sender is connected, unless an entry promises the rest
/// and there is a chance of room for that.
///
/// Returns whether parts may have left the journal. The sender must then be told, since it counts them as delivered. No entry
/// of the sender may be stored meanwhile.
pub async fn salvage_stalled_segment(
    vault: &Vault,
    sender: ConnectedSender<'_>,
    tail: &JournaledSegment,
) -> bool {
    let ConnectedSender { by, current, has_sent_entries } = sender;
    let salvage = async {
        let fate = if is_gone(vault, tail) || vault.is_cut_short(tail) || vault.is_clogged() {
            TailFate::Enter { from: 0 }
        } else if !is_over(vault, by, current, tail) {
            if has_no_entry(vault, &tail.ledger, tail.segment) {
                TailFate::Enter { from: 0 }
            } else {
                TailFate::Keep
            }
        } else if has_sent_entries {
            find_fate(vault, by, tail).await?
        } else {
            TailFate::Keep
        };
        fate.carry_out(vault, tail).await?;
        Ok::<_, VaultError>(matches!(fate, TailFate::Enter { .. }))
    };
    salvage.await.unwrap_or_else(|error| {
        warn_of_failure(tail, &error);
        has_lost_parts(vault, tail)
    })
}

/// Saves an unfinished segment that [`UnfinishedLimit`] evicts. The result and the caller's duties are those of
/// [`salvage_stalled_segment`].
pub async fn salvage_evicted_segment(vault: &Vault, tail: &JournaledSegment) -> bool {
    if let Err(error) = enter(vault, tail, 0).await {
        warn_of_failure(tail, &error);
    }
    has_lost_parts(vault, tail)
}

fn has_lost_parts(vault: &Vault, tail: &JournaledSegment) -> bool {
    !tail.parts.difference(&vault.journal().parts(&tail.ledger, tail.segment)).is_empty()
}

fn warn_of_failure(tail: &JournaledSegment, error: &VaultError) {
    tracing::warn!(
        ledger = %tail.ledger, segment = %tail.segment, %error,
        "can't recover an unfinished segment; trying again later",
    );
}

/// Saves an unfinished segment whose sender is gone, or has moved to another node.
pub async fn salvage_abandoned_segment(vault: &Vault, tail: &JournaledSegment) -> Result<(), VaultError> {
    enter(vault, tail, 0).await.map(drop)
}

fn has_no_entry(vault: &Vault, ledger: &LedgerId, number: SegmentNumber) -> bool {
    matches!(vault.archive().seq_of(ledger, number), Ok(None))
}

/// Whether its run has ended. The sender runs as `current`.
fn is_over(vault: &Vault, by: &LedgerSender, current: OriginId, tail: &JournaledSegment) -> bool {
    match by.host {
        None if tail.ledger.origin.kind() == OriginKind::Recorder => tail.ledger.origin != current,
        // Standbys, partners and cards have their own origins, and the sender tells which of them have ended.
        _ => vault.archive().ledger(&tail.ledger).is_some_and(|record| record.ended),
    }
}

/// Whether its run has entered a later segment without it, as happens when the recorder's disk was full.
fn is_overtaken(vault: &Vault, tail: &JournaledSegment) -> bool {
    let archive = vault.archive();
    // Nearly every tail is the newest footage of its ledger, and costs no reading.
    let Some(record) = archive.ledger(&tail.ledger).filter(|record| record.last_us > tail.end.0) else {
        return false;
    };
    let is_later =
        |(newest, _): (Vec<StoredSegment>, bool)| newest.iter().any(|one| one.number > tail.segment);
    has_no_entry(vault, &tail.ledger, tail.segment)
        && archive
            .newest_segments(&tail.ledger, &(0..record.next).into(), LAST_ENTRIES_READ)
            .is_ok_and(is_later)
}

/// What to do with an unfinished segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TailFate {
    /// The rest of it will still arrive.
    Keep,
    /// A complete segment contains all of it.
    Forget,
    /// The parts from here on exist nowhere else.
    Enter { from: u32 },
}

impl TailFate {
    /// Returns whether footage was entered.
    async fn carry_out(self, vault: &Vault, tail: &JournaledSegment) -> Result<bool, VaultError> {
        match self {
            Self::Keep => Ok(false),
            Self::Forget => {
                vault.journal().forget(&tail.ledger, tail.segment);
                Ok(false)
            }
            Self::Enter { from } => {
                failpoint::reached("salvage/chosen");
                enter(vault, tail, from).await
            }
        }
    }
}

/// Whether the site has deleted the segment, so that the rest will not arrive.
fn is_gone(vault: &Vault, tail: &JournaledSegment) -> bool {
    let archive = vault.archive();
    let seq = archive.seq_of(&tail.ledger, tail.segment).ok().flatten();
    // A node that has it may be sending it.
    let lost = archive.ledger(&tail.ledger).map(|record| record.gone().difference(&record.elsewhere()));
    seq.zip(lost).is_some_and(|(seq, lost)| lost.contains(seq.0))
}

/// It reads a segment, which may be in the object store.
async fn find_fate(
    vault: &Vault,
    by: &LedgerSender,
    tail: &JournaledSegment,
) -> Result<TailFate, VaultError> {
    let (by, tail) = (by.clone(), tail.clone());
    vault.blocking(move |vault| Ok(fate(vault, &by, &tail))).await
}

/// Entries may mention this segment by its own name, or as recovered by a later run of the same sender.
fn fate(vault: &Vault, by: &LedgerSender, tail: &JournaledSegment) -> TailFate {
    let archive = vault.archive();
    if !has_no_entry(vault, &tail.ledger, tail.segment) {
        // Nothing more is accepted from a quarantined ledger.
        let is_all = vault.is_quarantined(&tail.ledger) || vault.is_cut_short(tail);
        return if is_all { TailFate::Enter { from: 0 } } else { TailFate::Keep };
    }
    let name = (tail.ledger.clone(), tail.segment);
    let later = archive.map_site_ledgers(&by.site, |ledger, record| {
        let is_later = ledger.stream == tail.ledger.stream && by.owns(record) && *ledger != tail.ledger;
        is_later.then(|| (ledger.clone(), record.clone()))
    });
    for (ledger, record) in later {
        for (seq, segment) in recovered(vault, &ledger, record.next) {
            if vault.name_before_recovery(&ledger, &segment).as_ref() != Some(&name)
                || record.gone().contains(seq)
            {
                continue;
            }
            if !record.present().contains(seq) {
                return TailFate::Keep;
            }
            // It may contain more than what the site found after its crash.
            return match vault.first_missing_from_segment(&ledger, &segment, &name) {
                Some(missing) => TailFate::Enter { from: tail.keyframe_before(missing) },
                None => TailFate::Forget,
            };
        }
    }
    TailFate::Enter { from: 0 }
}

/// The segments that a run recovered. They are its first entries.
fn recovered(vault: &Vault, ledger: &LedgerId, next: u64) -> Vec<(u64, proto::Segment)> {
    (0..next)
        .map_while(|seq| Some((seq, vault.archive().entry(ledger, Seq(seq)).ok().flatten()?)))
        .map_while(|(seq, entry)| Some((seq, entry.segment().cloned()?)))
        .take_while(|(_, segment)| segment.recovered_from.is_some())
        .collect()
}

/// Enters an unfinished segment into the archive: one segment for each run of readable parts. Returns `false`
/// if there is none.
async fn enter(vault: &Vault, tail: &JournaledSegment, from: u32) -> Result<bool, VaultError> {
    // A lost index has forgotten that the segment is complete. Its file is entered instead.
    if vault.archive().is_index_lost()
        && vault.archive().has_forgotten_file(&tail.site, &tail.ledger, tail.segment)
    {
        return Ok(false);
    }
    // The footage keeps its mark as a card's or a partner's.
    let origin = vault.origin().with_kind(tail.ledger.origin.kind());
    let (archive, of) = (vault.archive().clone(), tail.clone());
    let open = move || {
        TombstoneDestination::Vault(origin).ledger(&archive, &of.site, &of.ledger.stream, wire::clock::wall())
    };
    let ledger = tokio::task::spawn_blocking(open).await.map_err(|_| ArchiveError::Closed)??;
    // The sessions of a site and of its standby share this ledger, and must not give two segments one number.
    let _alone = vault.lock_segment(&ledger, SegmentNumber(u64::MAX)).await;
    let (mut from, mut pieces) = (from.max(1), 0);
    loop {
        // The vault is the only writer of this ledger, so segment numbers and entry numbers are the same.
        let number = SegmentNumber(vault.archive().ledger(&ledger).map_or(0, |record| record.next));
        let (shared, wanted) = (vault.clone(), tail.clone());
        let into = ledger.clone();
        let put_together = tokio::task::spawn_blocking(move || piece(&shared, &wanted, from, &into, number));
        let Some(piece) = put_together.await.map_err(|_| ArchiveError::Closed)?? else { break };
        failpoint::reached("salvage/assembled");
        let salvage = proto::Salvage {
            continues: Some(original_name(vault, tail)),
            segment: Some(piece.segment),
            parts_end: piece.left.unwrap_or(0),
        };
        let (ledger, at) = (ledger.clone(), wire::clock::wall());
        let change =
            ArchiveChange::Append { ledger, at, kind: Kind::Salvage(salvage), file: Some(piece.file) };
        vault.archive().submit(change).await?;
        failpoint::reached("salvage/recorded");
        pieces += 1;
        match piece.left {
            Some(left) => {
                vault.journal().forget_before(&tail.ledger, tail.segment, left);
                from = left;
            }
            None => break,
        }
    }
    forget_entered(vault, tail);
    failpoint::reached("salvage/completed");
    match pieces {
        0 => {
            tracing::warn!(
                ledger = %tail.ledger, segment = %tail.segment,
                "discarded an unfinished segment that contains no readable video"
            );
        }
        _ => {
            tracing::info!(
                ledger = %tail.ledger, segment = %tail.segment, pieces,
                "recovered the received part of a segment that its recorder never finished"
            )
        }
    }
    Ok(pieces > 0)
}

/// Keeps the parts that have arrived since `tail` was listed.
fn forget_entered(vault: &Vault, tail: &JournaledSegment) {
    let (journal, end) =
        (vault.journal(), tail.fragments.last().map_or(0, |last| last.part.saturating_add(1)));
    let later = RangeSet::from(u64::from(end)..u64::from(u32::MAX));
    match journal.parts(&tail.ledger, tail.segment).intersection(&later).is_empty() {
        true => journal.forget(&tail.ledger, tail.segment),
        false => journal.forget_before(&tail.ledger, tail.segment, end.max(1)),
    }
}

/// Returns the name that the segment's fragments contain, against which exports check them. The parts of a segment that was
/// recovered after a crash arrive under another.
fn original_name(vault: &Vault, tail: &JournaledSegment) -> proto::SegmentName {
    let archive = vault.archive();
    let seq = archive.seq_of(&tail.ledger, tail.segment).ok().flatten();
    let entry = seq.and_then(|seq| archive.entry(&tail.ledger, seq).ok()?);
    let before = entry.and_then(|entry| vault.own_name_before_recovery(&tail.ledger, entry.segment()?));
    let (ledger, number) = before.unwrap_or_else(|| (tail.ledger.clone(), tail.segment));
    proto::SegmentName {
        origin: bytes::Bytes::copy_from_slice(&ledger.origin.0),
        stream: ledger.stream.as_str().to_owned(),
        number: number.0,
    }
}

#[cfg(test)]
mod connected_tests;
#[cfg(test)]
mod tests;
