//! The rows of [pieces](crate::store::pruned_piece), and the removal of the rows that they replace.

use prost::Message;
use rocksdb::{ReadOptions, WaitForCompactOptions};
use wire::{LedgerId, Seq, SiteId, TimeRange};

use super::keys::{entry_key, ledger_key, number_key};
use super::{Batch, Index, time_key};
use crate::store::pruned_piece::{Piece, PieceEnding, PrunableEntry};
use crate::store::records::LedgerRecord;
use crate::store::{ArchiveError, Result, read_counts};

/// Prefix in `meta`, followed by the key of the piece's last entry.
const PIECE: &[u8] = b"pruned/";

impl Index {
    /// The piece that stands for this entry, if it was pruned.
    pub(crate) fn piece(&self, ledger: &LedgerId, seq: Seq) -> Result<Option<Piece>> {
        Ok(self.piece_from::<Piece>(ledger, seq)?.filter(|piece| piece.seqs().contains(&seq.0)))
    }

    /// Like [`Self::piece`], without decoding the extents.
    pub(crate) fn piece_ending(&self, ledger: &LedgerId, seq: Seq) -> Result<Option<PieceEnding>> {
        Ok(self
            .piece_from::<PieceEnding>(ledger, seq)?
            .filter(|piece| (piece.first..piece.next).contains(&seq.0)))
    }

    /// The first piece that ends after this entry.
    fn piece_from<P: Message + Default>(&self, ledger: &LedgerId, seq: Seq) -> Result<Option<P>> {
        let mut options = ReadOptions::default();
        options.set_iterate_upper_bound(piece_key(ledger, u64::MAX));
        let mut rows = self.db.raw_iterator_cf_opt(self.family("meta"), options);
        rows.seek(piece_key(ledger, seq.0));
        rows.status().map_err(|source| self.error(source))?;
        read_counts::row_read();
        let damaged = |error: prost::DecodeError| {
            ArchiveError::Damaged(format!("{ledger} pruned entry {seq}"), error.to_string())
        };
        rows.value().map(P::decode).transpose().map_err(damaged)
    }

    /// As last committed. The copy in memory follows a moment later.
    pub(crate) fn ledger(&self, ledger: &LedgerId) -> Result<Option<LedgerRecord>> {
        let row = self.get("ledgers", &ledger_key(ledger))?;
        let damaged =
            |error: prost::DecodeError| ArchiveError::Damaged(ledger.to_string(), error.to_string());
        row.map(|row| LedgerRecord::decode(&*row).map_err(damaged)).transpose()
    }

    /// Writes the rows in memory to tables, and waits for the compactions that RocksDB then begins by itself.
    pub(crate) fn settle(&self) -> Result<()> {
        let mut options = WaitForCompactOptions::default();
        options.set_flush(true);
        self.db.wait_for_compact(&options).map_err(|source| self.error(source))
    }
}

impl Batch {
    /// With the rows of its extents.
    pub(crate) fn put_piece(&mut self, site: &SiteId, ledger: &LedgerId, piece: &Piece) {
        self.put("meta", piece_key(ledger, piece.next - 1), piece.encode_to_vec());
        piece.extents.iter().for_each(|extent| self.put_extent(site, ledger, extent));
    }

    /// For a piece that a longer one replaces. Its extents keep their keys in that one.
    pub(crate) fn remove_piece(&mut self, ledger: &LedgerId, piece: &Piece) {
        self.delete("meta", piece_key(ledger, piece.next - 1));
    }

    pub(in crate::store) fn remove_entry(
        &mut self,
        (site, ledger): (&SiteId, &LedgerId),
        entry: &PrunableEntry,
    ) {
        let seq = Seq(entry.piece.first);
        self.delete("entries", entry_key(ledger, seq));
        if let Some(number) = entry.number {
            self.delete("numbers", number_key(ledger, number));
        }
        if let Some(TimeRange { start, end }) = entry.span {
            self.delete("times", time_key(site, (ledger, seq), start, end));
            self.remove_receipt(ledger, seq);
        }
    }
}

fn piece_key(ledger: &LedgerId, last: u64) -> Vec<u8> {
    [PIECE, &entry_key(ledger, Seq(last))].concat()
}
