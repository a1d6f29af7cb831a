//! Goes round the ledgers, and prunes what [`super::prunable`] allows in small steps.
//!
//! The index doesn't say when footage went. So a ledger gets a *mark* with what is gone at that moment. When the mark is older
//! than the margin, that is pruned, and the ledger gets a new mark.

use std::ops::Range;

use archive::extent::ExtentKind;
use archive::{Archive, ArchiveChange, LedgerRecord, Prunable, Result, span_of};
use wire::clock::TrustedTime;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::proto::{self, GapCause};
use wire::{LedgerId, SegmentNumber, Seq, TimeRange, UnixMicros};

use super::plan::{CameraKey, DeletionRules};
use super::prunable::{Candidates, EntryFacts, PruningRules, Verdict, is_due};

/// The most entries that are read in one step, and pruned in one commit.
const ENTRIES_PER_STEP: usize = 1024;
/// How often a step is tried. The archive's writer declines it if the ledger changes in the same commit.
const ATTEMPTS_MAX: u32 = 8;

/// Prunes at once what retention would prune in the background if it were `now`. Returns the number of pruned entries.
///
/// Unless the margin is zero, footage counts as gone since the first call that found it so. `rules.holds` are respected.
pub fn prune(archive: &Archive, rules: &DeletionRules, now: TrustedTime) -> Result<u64> {
    let Some(pruning) = &rules.pruning else { return Ok(0) };
    let context = PruningContext { archive, rules, pruning, now };
    let mut sweep = PruningSweep::default();
    // Without a margin, the second round prunes by the marks of the first.
    for _ in 0..2 {
        while sweep.step(&context)? {}
    }
    Ok(sweep.pruned)
}

/// The inputs of a step of pruning.
pub(crate) struct PruningContext<'a> {
    pub(crate) archive: &'a Archive,
    /// The rules for deletion, including the current holds.
    pub(crate) rules: &'a DeletionRules,
    pub(crate) pruning: &'a PruningRules,
    pub(crate) now: TrustedTime,
}

/// The progress of a round of pruning through the ledgers that are due.
#[derive(Default)]
pub(crate) struct PruningSweep {
    /// The ledgers that this round has yet to finish.
    left: Vec<Position>,
    /// The number of entries that were pruned in all rounds.
    pruned: u64,
}

/// How far a ledger has been pruned in this round.
struct Position {
    ledger: LedgerId,
    /// The seq at which the next step begins.
    from: u64,
    /// How often in a row the writer has declined that step.
    declined: u32,
}

impl PruningSweep {
    /// Prunes some entries of one ledger, in one commit at most. Returns false at the end of a round. A ledger that fails waits for
    /// its next mark.
    pub(crate) fn step(&mut self, context: &PruningContext<'_>) -> Result<bool> {
        let PruningContext { archive, pruning, now, .. } = *context;
        if self.left.is_empty() {
            self.left = archive.map_ledgers(|ledger, record| {
                is_due(record, pruning, now).then(|| Position {
                    ledger: ledger.clone(),
                    from: 0,
                    declined: 0,
                })
            });
        }
        let Some(mut position) = self.left.pop() else { return Ok(false) };
        let has_more = self.advance(context, &mut position);
        if matches!(has_more, Ok(true)) {
            self.left.push(position);
        } else if archive.ledger(&position.ledger).is_some() {
            archive
                .submit_blocking(ArchiveChange::MarkForPruning { ledger: position.ledger, at: now.get() })?;
        }
        has_more.map(|_| !self.left.is_empty())
    }

    /// Prunes the next entries of a ledger. Returns false if this round has nothing more to do for that ledger.
    fn advance(&mut self, context: &PruningContext<'_>, position: &mut Position) -> Result<bool> {
        let archive = context.archive;
        let ledger = &position.ledger;
        let Some(record) = archive.ledger(ledger) else { return Ok(false) };
        let site = record.site()?;
        if archive.has_store() && !archive.may_prune_stored(&site)? {
            return Ok(false);
        }
        let candidates = Candidates::of(&record, context.pruning, context.now, archive.has_store());
        let Some(range) = candidates.next_range(position.from) else { return Ok(false) };
        let camera = CameraKey::of(&site, ledger);
        let mut reader = FactsReader { context, ledger, camera, deleted_until: None };
        let (prunable, next) = reader.collect(&candidates, range)?;
        let seqs = prunable.seqs();
        let numbers: Vec<_> = prunable.numbers().collect();
        if !seqs.is_empty() {
            archive.submit_blocking(ArchiveChange::Prune { ledger: ledger.clone(), prunable })?;
            if !archive.is_pruned(ledger, Seq(seqs.start)) {
                position.declined += 1;
                return Ok(position.declined < ATTEMPTS_MAX);
            }
            service::failpoint::reached("prune/committed");
            self.pruned += seqs.end - seqs.start;
            archive.remove_passed_folders(ledger, &numbers)?;
        }
        position.from = next;
        position.declined = 0;
        Ok(true)
    }
}

/// Reads the entries of one ledger, and finds their [`EntryFacts`].
struct FactsReader<'a> {
    context: &'a PruningContext<'a>,
    ledger: &'a LedgerId,
    camera: CameraKey,
    /// The end of the latest footage of the stream that retention has deleted here. It is `None` until it is first needed.
    deleted_until: Option<UnixMicros>,
}

impl FactsReader<'_> {
    /// Returns the first consecutive entries in `range` that may be pruned, and the seq at which to go on.
    fn collect(&mut self, candidates: &Candidates, range: Range<u64>) -> Result<(Prunable, u64)> {
        let archive = self.context.archive;
        let ledger = self.ledger;
        let mut prunable = Prunable::default();
        let mut next = range.end;
        let mut read = 0;
        archive.walk_entries(ledger, range, |seq, head, entry| {
            let so_far = prunable.seqs();
            let follows = !so_far.is_empty();
            // A missing entry is for `verify` to find.
            if read == ENTRIES_PER_STEP || prunable.is_full() || follows && so_far.end != seq.0 {
                next = seq.0;
                return Ok(false);
            }
            read += 1;
            match candidates.judge(seq.0, self.facts(seq, &entry)?, follows) {
                Verdict::Goes => prunable.push(seq, head, &entry),
                Verdict::Stays if !follows => {}
                Verdict::Stays => {
                    next = seq.0 + 1;
                    return Ok(false);
                }
                Verdict::StaysWithFollowing => {
                    next = candidates.next_gone(seq.0);
                    return Ok(false);
                }
            }
            Ok(true)
        })?;
        Ok((prunable, next))
    }

    fn facts(&mut self, seq: Seq, entry: &Entry) -> Result<EntryFacts> {
        let PruningContext { archive, rules, now, .. } = *self.context;
        let time = span_of(entry).unwrap_or(TimeRange::new(entry.at(), entry.at()));
        let under_hold = rules.keeps(Some(now), &self.camera, time);
        if let Some(segment) = entry.segment() {
            let awaits_deletion = archive.awaits_deletion(self.ledger, seq, SegmentNumber(segment.number))?;
            return Ok(EntryFacts::Segment { under_hold, awaits_deletion });
        }
        if matches!(entry.kind(), Some(Kind::Tombstone(_))) {
            return Ok(EntryFacts::Tombstone);
        }
        Ok(match archive.is_event_indexed(&self.camera.site, self.ledger, entry)? {
            Some(is_indexed) => EntryFacts::TypedEvent { under_hold, is_indexed },
            None => EntryFacts::Other { under_hold, has_expired: self.has_expired(time.end)? },
        })
    }

    /// Returns whether `end` is beyond the camera's age limit, or before footage that retention has deleted here, in either case by
    /// at least the margin.
    fn has_expired(&mut self, end: UnixMicros) -> Result<bool> {
        let PruningContext { archive, rules, pruning, now } = *self.context;
        let now = now.get();
        if rules.longest_age(&self.camera).is_some_and(|age| end <= now - age - pruning.margin) {
            return Ok(true);
        }
        if self.deleted_until.is_none() {
            let stream = &self.ledger.stream;
            let mut until = UnixMicros::MIN;
            for (_, extent) in archive.extents((&self.camera.site, stream), TimeRange::new(end, now))? {
                let Some(ExtentKind::Deletion(deleted)) = &extent.kind else { continue };
                // A site deletes what came back from the hub first, however new it is. And what a site has deleted, a
                // vault may keep for much longer.
                let record =
                    LedgerId::from_proto(deleted.ledger.as_ref()).ok().and_then(|of| archive.ledger(&of));
                let is_gone_here =
                    record.is_some_and(|record| !record.restored && is_gone(&record, &deleted.seqs));
                if is_gone_here && deleted.cause() == GapCause::Expired && extent.end() <= now {
                    until = until.max(extent.end());
                }
            }
            self.deleted_until = Some(until);
        }
        Ok(self.deleted_until.is_some_and(|until| end <= until - pruning.margin))
    }
}

/// Returns whether no footage of these entries is left, here or at another node.
fn is_gone(record: &LedgerRecord, seqs: &[proto::Range]) -> bool {
    let gone = record.gone().difference(&record.elsewhere());
    // If a stream stays at its site, the entries between its segments are still present in a vault. So only the last entry of
    // each range is checked then, which is a segment.
    let has_no_footage =
        record.bytes == 0 && record.damaged_ranges.is_empty() && record.at_other_nodes.is_empty();
    let first = |seqs: &proto::Range| if has_no_footage { seqs.end.saturating_sub(1) } else { seqs.start };
    seqs.iter().all(|seqs| gone.contains_all(first(seqs)..seqs.end))
}
