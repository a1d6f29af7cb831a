//! Packs ledger entries into messages, in their original encoding and compressed if worthwhile.

use anyhow::{Context, bail};
use archive::Archive;
use bytes::Bytes;
use prost::Message;
use wire::entry::{ENTRY_BYTES_MAX, Entry};
use wire::{LedgerId, Seq, frame, proto};

/// Compressing shorter batches saves nothing.
const COMPRESS_MIN_BYTES: usize = 4096;
/// Entries are small and repetitive; higher levels save little.
const COMPRESS_LEVEL: i32 = 3;
/// Limits the memory for decompressing a batch.
const BATCH_BYTES_MAX: usize = 8 * ENTRY_BYTES_MAX;

/// Packs entries into messages well below the frame limit. Blocks on disk access, and changes the archive if it contains
/// an old entry that is too long to send ([`Archive::replace_oversized_entries`]).
pub fn pack(
    archive: &Archive,
    ledger: &LedgerId,
    seqs: std::ops::Range<u64>,
) -> anyhow::Result<Vec<proto::Entries>> {
    let mut stored = archive.entries(ledger, seqs.clone())?;
    if let Some((seq, _)) = (seqs.start..).zip(&stored).find(|(_, entry)| entry.check_length().is_err()) {
        archive.replace_oversized_entries(ledger, Seq(seq)).context("replace an entry that is too long")?;
        stored = archive.entries(ledger, seqs.clone())?;
    }
    let mut messages = Vec::new();
    let mut first = seqs.start;
    let mut batch = proto::EntryBatch::default();
    let mut bytes = 0;
    for entry in stored {
        if bytes + entry.bytes().len() > frame::CONTROL_BYTES_MAX / 2 && !batch.entries.is_empty() {
            let count = batch.entries.len() as u64;
            messages.push(message(ledger, first, std::mem::take(&mut batch))?);
            first += count;
            bytes = 0;
        }
        bytes += entry.bytes().len();
        batch.entries.push(entry.bytes().clone());
    }
    if !batch.entries.is_empty() {
        messages.push(message(ledger, first, batch)?);
    }
    Ok(messages)
}

/// Like [`pack`], with the time at which this archive learned of each entry.
pub(crate) fn pack_with_arrival_times(
    archive: &Archive,
    ledger: &LedgerId,
    seqs: std::ops::Range<u64>,
) -> anyhow::Result<Vec<proto::Entries>> {
    let mut messages = pack(archive, ledger, seqs)?;
    for message in &mut messages {
        let times =
            archive.arrival_times(ledger, message.first_seq..message.first_seq + u64::from(message.count))?;
        message.received_us = times.into_iter().map(|at| at.unwrap_or_default().0).collect();
    }
    Ok(messages)
}

fn message(ledger: &LedgerId, first: u64, batch: proto::EntryBatch) -> anyhow::Result<proto::Entries> {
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
    let batch = proto::EntryBatch::decode(batch).context("decode batch")?;
    if batch.entries.len() != message.count as usize {
        bail!("entry batch has {} entries instead of {}", batch.entries.len(), message.count);
    }
    batch.entries.into_iter().map(|bytes| Entry::decode(bytes).context("read entry")).collect()
}

#[cfg(test)]
mod tests {
    use archive::ArchiveChange;
    use archive::fixtures::{check, gap, ledger, open_ledger, record, site, store_unchecked};
    use wire::UnixMicros;
    use wire::proto::entry::Kind;

    use super::*;

    /// Earlier versions stored camera messages of any length.
    fn metadata(bytes: usize) -> Kind {
        let body = vec![b'x'; bytes].into();
        let (kind, content_type) = ("onvif.metadata".to_owned(), "application/xml".to_owned());
        Kind::Event(proto::Event { at_us: 7, kind, content_type, body })
    }

    #[test]
    fn a_ledger_with_oversized_entries_is_still_replicated() {
        let (dir, hub) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let archive = Archive::open(dir.path()).unwrap();
        let ledger = ledger(1);
        open_ledger(&archive, &ledger);
        record(&archive, &ledger, 0);
        drop(archive);
        let kinds = [gap(1, 2), metadata(3 << 20), gap(2, 3), metadata(5 << 20), gap(3, 4)];
        store_unchecked(dir.path(), &ledger, kinds.map(|kind| Entry::new(UnixMicros(1), kind)));

        let archive = Archive::open(dir.path()).unwrap();
        let next = archive.ledger(&ledger).unwrap().next;
        assert_eq!(next, 6);
        let messages = pack(&archive, &ledger, 0..next).unwrap();
        let vault = Archive::open(hub.path()).unwrap();
        open_ledger(&vault, &ledger);
        for message in messages {
            let (first, entries) = (Seq(message.first_seq), unpack(&message).unwrap());
            vault
                .submit_blocking(ArchiveChange::Entries {
                    site: site(),
                    ledger: ledger.clone(),
                    first,
                    entries,
                })
                .unwrap();
        }
        let head = |archive: &Archive| archive.ledger(&ledger).unwrap().head();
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
