//! What a session moves between an archive and a vault.

use anyhow::ensure;
use archive::fixtures::site;
use archive::{Archive, ArchiveChange, LedgerSender, RestoredLedger, SegmentEntry, VaultArchive};
use vault::Vault;
use vault::salvage::salvage_unfinished_segments;
use wire::{LedgerId, OriginId, SegmentNumber, Seq, proto};

pub(super) struct Upload<'a> {
    pub(super) from: &'a Archive,
    pub(super) by: LedgerSender,
    /// The sender's present run.
    pub(super) current: OriginId,
    /// Without it, the entries run ahead of their footage.
    pub(super) with_footage: bool,
}

impl Upload<'_> {
    pub(super) async fn to(&self, vault: &Vault) -> anyhow::Result<()> {
        for (ledger, record) in self.from.ledgers().into_iter().filter(|(_, record)| !record.restored) {
            let state =
                proto::LedgerState { opened_us: record.opened_us, ended: record.ended, ..Default::default() };
            vault.claim(&self.by, &ledger, &state).await?;
            let first = vault.archive().ledger(&ledger).map_or(0, |known| known.next);
            if first < record.next {
                let entries = self.from.entries(&ledger, first..record.next)?;
                vault.store_entries(&site(), &ledger, Seq(first), entries).await?;
            }
            for placed in lacking(self.from, vault.archive(), &ledger)?.iter().filter(|_| self.with_footage) {
                let data = self.from.reader(&ledger, &placed.segment)?.whole()?;
                ensure!(
                    vault.store_segment(placed, data.to_vec()).await?,
                    "a segment differs from its entry"
                );
                // This makes the journal forget the parts that came live.
                vault.assemble_segment(&ledger, SegmentNumber(placed.segment.number), placed.seq).await;
            }
        }
        salvage_unfinished_segments(vault, &self.by, self.current).await?;
        Ok(())
    }
}

/// Gives a site what the hub has of standbys, salvage and earlier machines.
pub(super) fn restore(from: &Archive, to: &Archive) -> anyhow::Result<()> {
    for (ledger, record) in from.ledgers() {
        let first = to.ledger(&ledger).map_or(0, |known| known.next);
        if first < record.next {
            to.submit_blocking(ArchiveChange::Restored {
                ledger: ledger.clone(),
                about: RestoredLedger { site: site(), opened: record.opened(), by: record.writer() },
                first: Seq(first),
                entries: from.entries(&ledger, first..record.next)?,
                acked: record.present(),
            })?;
        }
        for SegmentEntry { ledger, seq, segment } in lacking(from, to, &ledger)? {
            let file = to.incoming_path(&ledger, SegmentNumber(segment.number), segment.bytes)?;
            std::fs::write(&file, from.reader(&ledger, &segment)?.whole()?)?;
            to.submit_blocking(ArchiveChange::Bytes { ledger, seq, file })?;
        }
    }
    Ok(())
}

pub(super) fn fetch_receipts(from: &VaultArchive, to: &Archive) -> anyhow::Result<()> {
    let ask = |(ledger, _)| Some(from.receipts_from(&ledger, to.wanted_receipts(&ledger)?, 128));
    let answers = to.ledgers().into_iter().filter_map(ask).collect::<Result<_, _>>()?;
    Ok(to.take_receipts(answers)?)
}

/// The segments that `from` has, and that `to` knows of and neither has nor has deleted.
fn lacking(from: &Archive, to: &Archive, ledger: &LedgerId) -> anyhow::Result<Vec<SegmentEntry>> {
    let Some((ours, theirs)) = from.ledger(ledger).zip(to.ledger(ledger)) else { return Ok(Vec::new()) };
    let seqs = ours.present().difference(&theirs.present()).difference(&theirs.gone());
    let mut found = Vec::new();
    for seq in seqs.values().map(Seq) {
        let segment = to.entry(ledger, seq)?.and_then(|entry| entry.segment().cloned());
        found.extend(segment.map(|segment| SegmentEntry { ledger: ledger.clone(), seq, segment }));
    }
    Ok(found)
}
