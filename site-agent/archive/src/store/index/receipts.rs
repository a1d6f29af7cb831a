//! The rows of receipts. They are in `times`, where earlier releases pass over them.
//!
//! Certificates are most of a receipt, and few nodes sign. So each chain of them has one row, which is never removed.

use prost::Message;
use rocksdb::{Direction, IteratorMode};
use wire::{LedgerId, Seq, proto};

use super::keys::{entry_key, number};
use super::{Batch, Index, below};
use crate::store::{ArchiveError, Result, read_counts};

const RECEIPT: u8 = 2;
const CERTIFICATES: u8 = 3;

impl Index {
    pub(crate) fn receipt(&self, ledger: &LedgerId, seq: Seq) -> Result<Option<proto::Receipt>> {
        let row = self.get("times", &receipt_key(ledger, seq))?;
        row.map(|row| self.parse_receipt(ledger, seq, &row)).transpose()
    }

    /// The first `most` receipts of these entries.
    pub(crate) fn receipts(
        &self,
        ledger: &LedgerId,
        seqs: std::ops::Range<u64>,
        most: usize,
    ) -> Result<Vec<(Seq, proto::Receipt)>> {
        if seqs.is_empty() {
            return Ok(Vec::new());
        }
        let (start, end) = (receipt_key(ledger, Seq(seqs.start)), receipt_key(ledger, Seq(seqs.end)));
        let mode = IteratorMode::From(&start, Direction::Forward);
        let mut found = Vec::new();
        for row in self.db.iterator_cf_opt(self.family("times"), below(end), mode).take(most) {
            let (key, value) = row.map_err(|source| self.error(source))?;
            read_counts::row_read();
            let seq = Seq(number(&key[key.len().saturating_sub(8)..]));
            found.push((seq, self.parse_receipt(ledger, seq, &value)?));
        }
        Ok(found)
    }

    pub(crate) fn put_receipt(
        &self,
        batch: &mut Batch,
        (ledger, seq): (&LedgerId, Seq),
        mut receipt: proto::Receipt,
    ) -> Result<()> {
        let certificates =
            receipt.signature.as_mut().map(|signature| std::mem::take(&mut signature.certificates));
        let chain = proto::Signature { certificates: certificates.unwrap_or_default(), ..Default::default() };
        let chain = chain.encode_to_vec();
        let hash = blake3::hash(&chain);
        let chain_key = certificates_key(hash.as_bytes());
        if self.get("times", &chain_key)?.is_none() {
            batch.put("times", chain_key, chain);
        }
        batch.put(
            "times",
            receipt_key(ledger, seq),
            [hash.as_bytes().as_slice(), &receipt.encode_to_vec()].concat(),
        );
        Ok(())
    }

    fn parse_receipt(&self, ledger: &LedgerId, seq: Seq, row: &[u8]) -> Result<proto::Receipt> {
        let damaged = |what: String| ArchiveError::Damaged(format!("{ledger} receipt {seq}"), what);
        let (hash, receipt) = row.split_first_chunk().ok_or_else(|| damaged("it is too short".into()))?;
        let mut receipt = proto::Receipt::decode(receipt).map_err(|error| damaged(error.to_string()))?;
        let chain = self.get("times", &certificates_key(hash))?;
        let chain = chain.ok_or_else(|| damaged("its certificates are missing".into()))?;
        let chain = proto::Signature::decode(chain.as_slice()).map_err(|error| damaged(error.to_string()))?;
        if let Some(signature) = &mut receipt.signature {
            signature.certificates = chain.certificates;
        }
        Ok(receipt)
    }
}

impl Batch {
    pub(super) fn remove_receipt(&mut self, ledger: &LedgerId, seq: Seq) {
        self.delete("times", receipt_key(ledger, seq));
    }
}

fn receipt_key(ledger: &LedgerId, seq: Seq) -> Vec<u8> {
    [[RECEIPT].as_slice(), &entry_key(ledger, seq)].concat()
}

fn certificates_key(hash: &[u8; 32]) -> Vec<u8> {
    [[CERTIFICATES].as_slice(), hash].concat()
}
