//! Goes round the ledgers, and prunes what [`super::prunable`] allows in small steps.
//!
//! The index doesn't say when footage went. So a ledger gets a *mark* with what is gone at that moment. When the mark is older
//! than the margin, that is pruned, and the ledger gets a new mark.

use std::ops::Range;

use wire::clock::TrustedTime;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::proto::{self, GapCause};
use wire::{LedgerId, SegmentNumber, Seq, TimeRange, UnixMicros};

use super::plan::{CameraKey, DeletionRules};
use super::prunable::{Candidates, EntryFacts, PruningRules, Verdict, is_due};
use archive::extent::ExtentKind;
use archive::{Archive, ArchiveChange, LedgerRecord, Prunable, Result, span_of};

/// Read in one step, and pruned in one commit.
const ENTRIES_PER_STEP: usize = 1024;
/// The writer declines a step if the ledger changes in the same commit.
const ATTEMPTS_MAX: u32 = 8;

/// Does at once what retention does in the background, as if it were `now`. Returns the number of entries that it has pruned.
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

pub(crate) struct PruningContext<'a> {
    pub(crate) archive: &'a Archive,
    /// With the holds.
    pub(crate) rules: &'a DeletionRules,
    pub(crate) pruning: &'a PruningRules,
    pub(crate) now: TrustedTime,
}

#[derive(Default)]
pub(crate) struct PruningSweep {
    left: Vec<Position>,
    pruned: u64,
}

struct Position {
    ledger: LedgerId,
    from: u64,
    declined: u32,
}

impl PruningSweep {
    /// Makes one commit at most. Returns false at the end of a round. A ledger that fails waits for its next mark.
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

    /// Returns false if nothing is left of the ledger.
    fn advance(&mut self, context: &PruningContext<'_>, position: &mut Position) -> Result<bool> {
        let (archive, ledger) = (context.archive, &position.ledger);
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
        let (seqs, numbers): (_, Vec<_>) = (prunable.seqs(), prunable.numbers().collect());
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
        (position.from, position.declined) = (next, 0);
        Ok(true)
    }
}

struct FactsReader<'a> {
    context: &'a PruningContext<'a>,
    ledger: &'a LedgerId,
    camera: CameraKey,
    /// Once it was needed.
    deleted_until: Option<UnixMicros>,
}

impl FactsReader<'_> {
    /// The first consecutive entries that may go, and where to go on.
    fn collect(&mut self, candidates: &Candidates, range: Range<u64>) -> Result<(Prunable, u64)> {
        let (archive, ledger) = (self.context.archive, self.ledger);
        let (mut prunable, mut next, mut read) = (Prunable::new(), range.end, 0);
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

    /// Is this time beyond the camera's age limit, or before footage that retention has deleted here?
    fn has_expired(&mut self, end: UnixMicros) -> Result<bool> {
        let PruningContext { archive, rules, pruning, now } = *self.context;
        let now = now.get();
        if rules.longest_age(&self.camera).is_some_and(|age| end <= now - age - pruning.margin) {
            return Ok(true);
        }
        if self.deleted_until.is_none() {
            let (stream, mut until) = (&self.ledger.stream, UnixMicros::MIN);
            for (_, extent) in archive.extents((&self.camera.site, stream), TimeRange::new(end, now))? {
                let Some(ExtentKind::Deletion(deleted)) = &extent.kind else { continue };
                // A site deletes what came back from the hub first, however new it is. And what a site has deleted, a
                // vault may keep for much longer.
                let of =
                    LedgerId::from_proto(deleted.ledger.as_ref()).ok().and_then(|of| archive.ledger(&of));
                let is_gone_here = of.is_some_and(|of| !of.restored && is_gone(&of, &deleted.seqs));
                if is_gone_here && deleted.cause() == GapCause::Expired && extent.end() <= now {
                    until = until.max(extent.end());
                }
            }
            self.deleted_until = Some(until);
        }
        Ok(self.deleted_until.is_some_and(|until| end <= until - pruning.margin))
    }
}

/// Is no footage of these entries left, here or at another node?
fn is_gone(record: &LedgerRecord, seqs: &[proto::Range]) -> bool {
    let gone = record.gone().difference(&record.elsewhere());
    // Of a stream that stays at its site, a vault holds the entries between the segments. A range ends with a segment.
    let has_no_footage =
        record.bytes == 0 && record.damaged_ranges.is_empty() && record.at_other_nodes.is_empty();
    let first = |seqs: &proto::Range| if has_no_footage { seqs.end.saturating_sub(1) } else { seqs.start };
    seqs.iter().all(|seqs| gone.contains_all(first(seqs)..seqs.end))
}
