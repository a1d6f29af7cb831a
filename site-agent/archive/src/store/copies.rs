//! Ledgers that reach a vault from somebody other than their writer, and what other hub nodes have of them.

use std::ops::Range;

use wire::proto::RecalledKind;
use wire::{LedgerId, RangeSet, Seq, SiteId, UnixMicros};

use super::change::CopiedLedger;
use super::change_group::ChangeGroup;
use super::records::{FootageAtNode, UNKNOWN_HOST};
use super::{ArchiveError, ArchiveEvent, ArchiveReader, Result};

impl ArchiveReader {
    /// When this archive learned of each of these entries, up to the first that was pruned.
    pub fn arrival_times(&self, ledger: &LedgerId, seqs: Range<u64>) -> Result<Vec<Option<UnixMicros>>> {
        let site = self.ledger(ledger).ok_or_else(|| ArchiveError::UnknownLedger(ledger.clone()))?.site()?;
        let entries = (seqs.start..).map(Seq).zip(self.entries(ledger, seqs)?);
        entries.map(|(seq, entry)| self.inner.index.received(&site, (ledger, seq), &entry)).collect()
    }
}

impl ChangeGroup<'_> {
    pub(super) fn open_copy(&mut self, ledger: LedgerId, about: &CopiedLedger) -> Result<()> {
        if about.writer != RecalledKind::Unspecified {
            self.adopt_returned(&ledger, &about.site, &about.host);
        }
        match self.record(&ledger) {
            Some(known) if known.site == about.site.as_str() => {}
            Some(known) => return Err(ArchiveError::NotYours { ledger, owner: known.site()? }),
            None => {
                let mut record = self.begin(&about.site, &ledger, about.opened);
                record.standby = about.writer == RecalledKind::Standby;
                record.salvage = about.writer == RecalledKind::Salvage;
                if !record.is_recorded_by_site() {
                    // Without a host it would count as written here.
                    record.host = if about.host.is_empty() { UNKNOWN_HOST } else { &about.host }.to_owned();
                }
                self.changed.insert(ledger, record);
            }
        }
        Ok(())
    }

    /// Gives a ledger that the site has sent back to its real host, which may have more of it and may still be writing it.
    pub(super) fn adopt_returned(&mut self, ledger: &LedgerId, site: &SiteId, host: &str) {
        let is_named = !host.is_empty() && host != UNKNOWN_HOST;
        let returned = self.record(ledger).filter(|record| record.host == UNKNOWN_HOST);
        if let Some(mut record) = returned.filter(|record| is_named && record.site == site.as_str()) {
            (record.host, record.ended, record.gone_ranges) =
                (host.to_owned(), false, record.pruned_ranges.clone());
            self.changed.insert(ledger.clone(), record);
        }
    }

    pub(super) fn note_other_node(
        &mut self,
        ledger: LedgerId,
        node: u64,
        present: &RangeSet,
        deleted: &RangeSet,
    ) -> Result<()> {
        let mut record = self.require_record(&ledger)?;
        record.at_other_nodes.retain(|at| at.node != node);
        if !present.is_empty() {
            record.at_other_nodes.push(FootageAtNode { node, ranges: present.to_proto() });
        }
        record.mark_absent(deleted);
        self.save(ledger, record)
    }

    pub(super) fn backdate_arrival(
        &mut self,
        ledger: LedgerId,
        first: Seq,
        times: &[Option<UnixMicros>],
    ) -> Result<()> {
        let (site, index) = (self.require_record(&ledger)?.site()?, &self.inner.index);
        // Pruning in the same commit has left nothing to backdate.
        let pruned = self.require_record(&ledger)?.pruned();
        index.walk(&ledger, first.0..first.0.saturating_add(times.len() as u64), |seq, _, entry| {
            let theirs = times[(seq.0 - first.0) as usize].filter(|_| !pruned.contains(seq.0));
            let ours = index.received(&site, (&ledger, seq), &entry)?;
            if let Some(earlier) = theirs.filter(|theirs| ours.is_some_and(|ours| *theirs < ours)) {
                self.batch.put_time(&site, (&ledger, seq), &entry, earlier);
            }
            Ok(())
        })?;
        self.announce(ArchiveEvent::Forwarded(ledger))
    }
}

#[cfg(test)]
mod tests {
    use wire::TimeRange;

    use std::collections::BTreeSet;

    use wire::entry::Entry;
    use wire::proto::entry::Kind;

    use super::super::fixtures::{ledger, segment, site};
    use super::super::{LedgerSender, VaultArchive, VaultChange};
    use super::*;

    /// A vault with the entries of three segments, but not their footage.
    fn vault(writer: RecalledKind) -> (VaultArchive, tempfile::TempDir) {
        let dir = tempfile::tempdir().unwrap();
        let archive = VaultArchive::open(dir.path()).unwrap();
        let about = CopiedLedger { site: site(), opened: UnixMicros(0), writer, host: String::new() };
        archive.submit_blocking(VaultChange::OpenCopy { ledger: ledger(1), about }).unwrap();
        let entry = |number| Entry::new(UnixMicros(1), Kind::Segment(segment(&ledger(1), number).1));
        let entries = (0..3).map(entry).collect();
        let change = VaultChange::Entries {
            site: site(),
            ledger: ledger(1),
            first: Seq(0),
            entries,
            receipts: vec![],
        };
        archive.submit_blocking(change).unwrap();
        (archive, dir)
    }

    #[test]
    fn a_ledger_is_settled_only_while_other_nodes_have_what_is_missing() {
        let (archive, _dir) = vault(RecalledKind::Unspecified);
        let settled_after = |node, present: Range<u64>, deleted: Range<u64>| {
            let (present, deleted) = (present.into(), deleted.into());
            archive
                .submit_blocking(VaultChange::AtOtherNode { ledger: ledger(1), node, present, deleted })
                .unwrap();
            archive.settled_digest(&LedgerSender::agent(&site()), &BTreeSet::new()).count == 1
        };
        assert!(!settled_after(1, 0..2, 0..0));
        assert!(settled_after(2, 2..3, 0..0));
        assert!(settled_after(1, 0..0, 0..2), "it has expired there");
        assert!(!settled_after(2, 0..0, 0..0), "that node is lost");
    }

    #[test]
    fn the_earliest_arrival_at_any_node_counts() {
        let (archive, _dir) = vault(RecalledKind::Unspecified);
        let here = archive.arrival_times(&ledger(1), 0..3).unwrap();
        let times = vec![Some(UnixMicros(5)), None, Some(UnixMicros::MAX)];
        archive
            .submit_blocking(VaultChange::ReceivedEarlier { ledger: ledger(1), first: Seq(0), times })
            .unwrap();
        let stored = archive
            .query(&site(), &ledger(1).stream, TimeRange::new(UnixMicros(0), UnixMicros(60_000_000)))
            .unwrap();
        let received: Vec<_> = stored.iter().map(|one| one.received).collect();
        assert_eq!(received, [Some(UnixMicros(5)), here[1], here[2]]);
    }

    #[test]
    fn a_ledger_that_the_site_sent_back_goes_to_the_first_host_that_forwards_it() {
        let (archive, _dir) = vault(RecalledKind::Standby);
        assert!(!archive.ledger(&ledger(1)).unwrap().is_written_here());
        let forward = |host: &str| {
            let by = LedgerSender { site: site(), host: Some(host.to_owned()) };
            archive.submit_blocking(VaultChange::OpenHosted { ledger: ledger(1), by, opened: UnixMicros(0) })
        };
        forward("hub-3").unwrap();
        assert!(matches!(forward("hub-2"), Err(ArchiveError::NotTheirs(_))));
    }
}
