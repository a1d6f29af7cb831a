//! Packs ledger entries into messages, in their original encoding and compressed if worthwhile.

use anyhow::{Context, bail};
use archive::{Archive, ArchiveChange, NextEntries, PrunedEntries};
use bytes::Bytes;
use prost::Message;
use wire::chain::ChainHead;
use wire::entry::{ENTRY_BYTES_MAX, Entry};
use wire::{LedgerId, Seq, frame, proto};

/// Compressing shorter batches saves nothing.
const COMPRESS_MIN_BYTES: usize = 4096;
/// Entries are small and repetitive; higher levels save little.
const COMPRESS_LEVEL: i32 = 3;
/// Limits the memory for decompressing a batch.
const BATCH_BYTES_MAX: usize = 8 * ENTRY_BYTES_MAX;

/// One message about consecutive entries.
#[derive(Debug)]
pub enum Batch {
    Entries(proto::Entries),
    /// The last one may reach beyond what was asked for.
    Pruned(proto::Pruned),
}

/// Packs entries into messages well below the frame limit. Blocks on disk access, and changes the archive if it contains
/// an old entry that is too long to send ([`ArchiveChange::ReplaceTooLong`]).
pub fn pack(archive: &Archive, ledger: &LedgerId, seqs: std::ops::Range<u64>) -> anyhow::Result<Vec<Batch>> {
    pack_with(archive, ledger, seqs, &|_| Ok(None))
}

/// Like [`pack`], with the receipts that are here. At a site there are only some if the hub has lost these entries.
pub fn pack_with_receipts(
    archive: &Archive,
    ledger: &LedgerId,
    seqs: std::ops::Range<u64>,
) -> anyhow::Result<Vec<Batch>> {
    pack_with(archive, ledger, seqs, &|seq| archive.receipt(ledger, seq))
}

type ReceiptOf<'a> = &'a dyn Fn(Seq) -> archive::Result<Option<proto::Receipt>>;

fn pack_with(
    archive: &Archive,
    ledger: &LedgerId,
    mut seqs: std::ops::Range<u64>,
    receipt_of: ReceiptOf<'_>,
) -> anyhow::Result<Vec<Batch>> {
    let mut batches = Vec::new();
    while !seqs.is_empty() {
        match read_next(archive, ledger, &seqs)? {
            NextEntries::Entries(entries) if entries.is_empty() => break,
            NextEntries::Entries(entries) => {
                batches.extend(
                    messages(ledger, seqs.start, &entries, receipt_of)?.into_iter().map(Batch::Entries),
                );
                seqs.start += entries.len() as u64;
            }
            NextEntries::Pruned(PrunedEntries { first, next, head, extents }) => {
                let (ledger, head) = (Some(ledger.to_proto()), head.to_bytes());
                batches.push(Batch::Pruned(proto::Pruned {
                    ledger,
                    first: first.0,
                    next: next.0,
                    head,
                    extents,
                }));
                seqs.start = next.0;
            }
        }
    }
    Ok(batches)
}

fn read_next(
    archive: &Archive,
    ledger: &LedgerId,
    seqs: &std::ops::Range<u64>,
) -> anyhow::Result<NextEntries> {
    let next = archive.next_entries(ledger, seqs.clone())?;
    if let NextEntries::Entries(stored) = &next
        && let Some((seq, _)) = (seqs.start..).zip(stored).find(|(_, entry)| entry.check_length().is_err())
    {
        let change = ArchiveChange::ReplaceTooLong { ledger: ledger.clone(), first: Seq(seq) };
        archive.submit_blocking(change).context("replace an entry that is too long")?;
        return Ok(archive.next_entries(ledger, seqs.clone())?);
    }
    Ok(next)
}

fn messages(
    ledger: &LedgerId,
    mut first: u64,
    stored: &[Entry],
    receipt_of: ReceiptOf<'_>,
) -> anyhow::Result<Vec<proto::Entries>> {
    let mut messages = Vec::new();
    let mut batch = proto::EntryBatch::default();
    let mut bytes = 0;
    for (seq, entry) in (first..).map(Seq).zip(stored) {
        let receipt = receipt_of(seq)?.unwrap_or_default();
        let more = entry.bytes().len() + receipt.encoded_len();
        if bytes + more > frame::CONTROL_BYTES_MAX / 2 && !batch.entries.is_empty() {
            let count = batch.entries.len() as u64;
            messages.push(message(ledger, first, std::mem::take(&mut batch))?);
            first += count;
            bytes = 0;
        }
        bytes += more;
        batch.receipts.push(receipt);
        batch.entries.push(entry.bytes().clone());
    }
    if !batch.entries.is_empty() {
        messages.push(message(ledger, first, batch)?);
    }
    Ok(messages)
}

/// Like [`pack_with_receipts`], with the time at which this archive learned of each entry.
pub fn pack_copies(
    archive: &Archive,
    ledger: &LedgerId,
    seqs: std::ops::Range<u64>,
) -> anyhow::Result<Vec<Batch>> {
    let mut batches = pack_with_receipts(archive, ledger, seqs)?;
    for batch in &mut batches {
        let Batch::Entries(message) = batch else { continue };
        let times =
            archive.arrival_times(ledger, message.first_seq..message.first_seq + u64::from(message.count))?;
        message.received_us = times.into_iter().map(|at| at.unwrap_or_default().0).collect();
    }
    Ok(batches)
}

fn message(ledger: &LedgerId, first: u64, mut batch: proto::EntryBatch) -> anyhow::Result<proto::Entries> {
    if batch.receipts.iter().all(|receipt| receipt.signature.is_none()) {
        batch.receipts.clear();
    }
    let count = u32::try_from(batch.entries.len()).context("count entries")?;
    let plain = batch.encode_to_vec();
    let batch_bytes = u32::try_from(plain.len()).context("measure entries")?;
    let (encoding, batch) = if plain.len() < COMPRESS_MIN_BYTES {
        (proto::Encoding::Plain, plain)
    } else {
        (proto::Encoding::Zstd, zstd::bulk::compress(&plain, COMPRESS_LEVEL).context("compress entries")?)
    };
    Ok(proto::Entries {
        ledger: Some(ledger.to_proto()),
        first_seq: first,
        count,
        encoding: encoding.into(),
        batch: Bytes::from(batch),
        batch_bytes,
        received_us: Vec::new(),
    })
}

/// Decompresses and decodes the entries of a message.
pub fn unpack(message: &proto::Entries) -> anyhow::Result<Vec<Entry>> {
    Ok(unpack_with_receipts(message)?.0)
}

/// A [`proto::EntryBatch`] whose receipts can be counted before they take up memory.
#[derive(Message)]
struct EncodedBatch {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    entries: Vec<Bytes>,
    #[prost(bytes = "bytes", repeated, tag = "2")]
    receipts: Vec<Bytes>,
}

/// The same with their receipts, which aren't checked: none, or one for each entry.
pub fn unpack_with_receipts(message: &proto::Entries) -> anyhow::Result<(Vec<Entry>, Vec<proto::Receipt>)> {
    let bytes = message.batch_bytes as usize;
    if bytes > BATCH_BYTES_MAX {
        bail!("entry batch has {bytes} bytes uncompressed; at most {BATCH_BYTES_MAX} are supported");
    }
    let batch = match message.encoding() {
        proto::Encoding::Plain => message.batch.clone(),
        proto::Encoding::Zstd => {
            Bytes::from(zstd::bulk::decompress(&message.batch, bytes).context("unpack batch")?)
        }
    };
    let EncodedBatch { entries, receipts } = EncodedBatch::decode(batch).context("decode batch")?;
    if entries.len() != message.count as usize {
        bail!("entry batch has {} entries instead of {}", entries.len(), message.count);
    }
    if !receipts.is_empty() && receipts.len() != entries.len() {
        bail!("entry batch has {} receipts for {} entries", receipts.len(), entries.len());
    }
    let entries: Result<Vec<_>, _> = entries.into_iter().map(Entry::decode).collect();
    let entries = entries.context("read entry")?;
    let receipts: Result<Vec<_>, _> = receipts.into_iter().map(proto::Receipt::decode).collect();
    Ok((entries, receipts.context("read receipt")?))
}

/// The archive checks the rest when it stores them.
pub fn unpack_pruned(message: &proto::Pruned) -> anyhow::Result<PrunedEntries> {
    let head = ChainHead::from_bytes(&message.head).context("a pruned range has no valid head")?;
    Ok(PrunedEntries {
        first: Seq(message.first),
        next: Seq(message.next),
        head,
        extents: message.extents.clone(),
    })
}

#[cfg(test)]
mod tests {
    use archive::fixtures::{check, gap, ledger, open_ledger, record, site, store_unchecked};
    use archive::{VaultArchive, VaultChange};
    use retention::plan::DeletionRules;
    use retention::{OwedLedgers, PruningRules, prune};
    use wire::UnixMicros;
    use wire::proto::entry::Kind;

    use super::*;

    /// Earlier versions stored camera messages of any length.
    fn metadata(bytes: usize) -> Kind {
        let body = vec![b'x'; bytes].into();
        let (kind, content_type) = ("onvif.metadata".to_owned(), "application/xml".to_owned());
        Kind::Event(proto::Event { at_us: 7, kind, content_type, body })
    }

    fn store(vault: &VaultArchive, ledger: &LedgerId, batches: &[Batch]) -> anyhow::Result<()> {
        for batch in batches {
            let (site, ledger) = (site(), ledger.clone());
            vault.submit_blocking(match batch {
                Batch::Entries(message) => VaultChange::Entries {
                    site,
                    ledger,
                    first: Seq(message.first_seq),
                    entries: unpack(message)?,
                    receipts: vec![],
                },
                Batch::Pruned(message) => {
                    ArchiveChange::Pruned { site, ledger, pruned: unpack_pruned(message)? }.into()
                }
            })?;
        }
        Ok(())
    }

    #[test]
    fn a_pruned_ledger_is_replicated_to_a_vault_that_has_any_part_of_it() {
        let dir = tempfile::tempdir().unwrap();
        let (archive, ledger) = (VaultArchive::open(&dir.path().join("site")).unwrap(), ledger(1));
        open_ledger(&archive, &ledger);
        for number in 0..7 {
            record(&archive, &ledger, number);
        }
        let vault_with = |known: u64| {
            let vault = VaultArchive::open(&dir.path().join(format!("vault-{known}"))).unwrap();
            open_ledger(&vault, &ledger);
            store(&vault, &ledger, &pack(&archive, &ledger, 0..known).unwrap()).unwrap();
            (known, vault)
        };
        let vaults = [0, 1, 2, 4, 6].map(vault_with);
        let (at, cause) = (UnixMicros(1), proto::GapCause::Expired);
        for seqs in [0..2, 3..6] {
            let (ledger, of) = (ledger.clone(), ledger.clone());
            archive
                .submit_blocking(ArchiveChange::Free { ledger, at, of, seqs: seqs.into(), cause })
                .unwrap();
        }
        archive.delete_freed_files(usize::MAX).unwrap();
        let pruning = Some(PruningRules { margin: std::time::Duration::ZERO, owed: OwedLedgers::None });
        prune(
            &archive,
            &DeletionRules { pruning, ..DeletionRules::default() },
            wire::clock::TrustedTime::assumed(wire::clock::wall()),
        )
        .unwrap();
        let ours = archive.ledger(&ledger).unwrap();
        assert_eq!(ours.pruned(), wire::RangeSet::from_iter([0..2, 3..6]));
        for (known, vault) in vaults {
            store(&vault, &ledger, &pack(&archive, &ledger, known..ours.next).unwrap()).unwrap();
            let theirs = vault.ledger(&ledger).unwrap();
            assert_eq!((theirs.next, theirs.head()), (ours.next, ours.head()), "from {known}");
            assert_eq!(theirs.pruned(), ours.pruned().difference(&(0..known).into()));
            assert!(vault.entry(&ledger, Seq(6)).unwrap().is_some());
        }
    }

    #[test]
    fn copies_carry_a_receipt_for_each_entry_and_other_batches_none() {
        let dir = tempfile::tempdir().unwrap();
        let (archive, ledger) = (VaultArchive::open(dir.path()).unwrap(), ledger(1));
        archive.set_signer(wire::signing::testing::Installation::new().node("hub-1").signer);
        open_ledger(&archive, &ledger);
        archive::fixtures::append(&archive, &ledger, metadata(1), None).unwrap();
        record(&archive, &ledger, 0);
        let only = |batches: Vec<Batch>| match <[Batch; 1]>::try_from(batches) {
            Ok([Batch::Entries(message)]) => message,
            other => panic!("{other:?}"),
        };
        let copies = only(pack_copies(&archive, &ledger, 0..2).unwrap());
        let (entries, receipts) = unpack_with_receipts(&copies).unwrap();
        assert_eq!(receipts, [proto::Receipt::default(), archive.receipt(&ledger, Seq(1)).unwrap().unwrap()]);
        assert_eq!(unpack(&copies).unwrap(), entries);
        assert_eq!(
            unpack_with_receipts(&only(pack(&archive, &ledger, 0..2).unwrap())).unwrap(),
            (entries.clone(), Vec::new())
        );

        let uneven = proto::EntryBatch { entries: vec![entries[1].bytes().clone()], receipts };
        assert!(unpack_with_receipts(&message(&ledger, 1, uneven).unwrap()).is_err());
    }

    #[test]
    fn a_ledger_with_oversized_entries_is_still_replicated() {
        let (dir, hub) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let archive = VaultArchive::open(dir.path()).unwrap();
        let ledger = ledger(1);
        open_ledger(&archive, &ledger);
        record(&archive, &ledger, 0);
        drop(archive);
        let kinds = [gap(1, 2), metadata(3 << 20), gap(2, 3), metadata(5 << 20), gap(3, 4)];
        store_unchecked(dir.path(), &ledger, kinds.map(|kind| Entry::new(UnixMicros(1), kind)));

        let archive = VaultArchive::open(dir.path()).unwrap();
        let next = archive.ledger(&ledger).unwrap().next;
        assert_eq!(next, 6);
        let messages = pack(&archive, &ledger, 0..next).unwrap();
        let vault = VaultArchive::open(hub.path()).unwrap();
        open_ledger(&vault, &ledger);
        store(&vault, &ledger, &messages).unwrap();
        let head = |archive: &VaultArchive| archive.ledger(&ledger).unwrap().head();
        assert_eq!(head(&vault), head(&archive), "both sides have the same chain");
        assert_eq!(archive.head_before(&ledger, Seq(next)).unwrap(), Some(head(&archive)));
        let kept: u64 = std::fs::read_dir(dir.path().join("discarded"))
            .unwrap()
            .map(|file| file.unwrap().metadata().unwrap().len())
            .sum();
        assert!(kept > 8 << 20, "nothing is lost: {kept}");
        drop(archive);
        let report = check(dir.path());
        assert!(report.ok, "{:?}", report.bad);
    }
}
