//! Ground truth, hidden from the simulated nodes: committed entries, acks and ledger ownership.

use std::collections::BTreeMap;

use bytes::Bytes;
use wire::{LedgerId, RangeSet, Seq, VaultId, proto};

use crate::indices::SiteIx;

/// The true state of one ledger.
#[derive(Clone, Debug)]
pub struct LedgerTruth {
    pub ledger: LedgerId,
    pub site: SiteIx,
    /// Entries as first encoded, once committed anywhere.
    pub entries: Vec<Option<Bytes>>,
    /// The seqs that each vault has acked.
    pub acked: BTreeMap<VaultId, RangeSet>,
    /// Whether the writer's disk was restored from a snapshot, losing unreplicated entries.
    pub rolled_back: bool,
}

#[derive(Debug, Default)]
pub struct Oracle {
    pub ledgers: Vec<LedgerTruth>,
    numbers: BTreeMap<LedgerId, u32>,
}

impl Oracle {
    /// Returns a ledger's number, registering it to `site` if it is new.
    pub fn ledger(&mut self, id: &LedgerId, site: SiteIx) -> u32 {
        if let Some(number) = self.numbers.get(id) {
            return *number;
        }
        let number = u32::try_from(self.ledgers.len()).unwrap_or(u32::MAX);
        self.numbers.insert(id.clone(), number);
        self.ledgers.push(LedgerTruth {
            ledger: id.clone(),
            site,
            entries: Vec::new(),
            acked: BTreeMap::new(),
            rolled_back: false,
        });
        number
    }

    pub fn id_of(&self, number: u32) -> LedgerId {
        self.ledgers[number as usize].ledger.clone()
    }

    pub fn truth(&self, id: &LedgerId) -> Option<&LedgerTruth> {
        self.numbers.get(id).map(|number| &self.ledgers[*number as usize])
    }

    /// Records a commit by the ledger's writer. Fails if the seq already has different bytes.
    pub fn committed(&mut self, number: u32, seq: Seq, entry: &Bytes) -> Result<(), String> {
        let truth = &mut self.ledgers[number as usize];
        let index = usize::try_from(seq.0).unwrap_or(usize::MAX);
        if truth.entries.len() <= index {
            truth.entries.resize(index + 1, None);
        }
        match &truth.entries[index] {
            Some(known) if known != entry => {
                Err(format!("{}: seq {seq} was committed twice, with different bytes", truth.ledger))
            }
            _ => {
                truth.entries[index] = Some(entry.clone());
                Ok(())
            }
        }
    }

    /// Checks that an entry stored in a vault belongs to `site` and matches what was committed.
    pub fn arrived(&self, id: &LedgerId, site: SiteIx, seq: Seq, entry: &Bytes) -> Result<(), String> {
        let Some(truth) = self.truth(id) else { return Err(format!("{id}: unknown ledger")) };
        if truth.site != site {
            return Err(format!("{id} belongs to {} but arrived in {site}'s vault", truth.site));
        }
        let known = truth.entries.get(usize::try_from(seq.0).unwrap_or(usize::MAX)).and_then(Option::as_ref);
        match known {
            Some(known) if known == entry => Ok(()),
            Some(_) => Err(format!("{id}: seq {seq} differs from the committed entry")),
            None => Err(format!("{id}: seq {seq} arrived but was never committed")),
        }
    }

    /// Records an ack.
    pub fn acked(&mut self, vault: VaultId, ack: &proto::Ack) {
        let Ok(id) = LedgerId::from_proto(ack.ledger.as_ref()) else { return };
        let Some(number) = self.numbers.get(&id) else { return };
        let acked = self.ledgers[*number as usize].acked.entry(vault).or_default();
        for range in RangeSet::from_proto(&ack.seqs).iter() {
            acked.insert(range);
        }
    }
}
