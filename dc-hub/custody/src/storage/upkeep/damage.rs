//! What a check has found, and what has become of it.

use std::hash::{DefaultHasher, Hash, Hasher};

use api::store::{FINDINGS_MAX, LackingFootage, StoreFinding, Verification};
use archive::{ArchiveReader, LedgerRecord};
use wire::{LedgerId, RangeSet, Seq, SiteId, UnixMicros};

/// Further damage is counted as lost, without a look at its repair.
const FOLLOWED_MAX: usize = 20_000;

#[derive(Clone, Debug)]
pub(super) struct Damage {
    pub(super) site: Option<SiteId>,
    pub(super) object: String,
    pub(super) detail: String,
    pub(super) fate: Fate,
}

#[derive(Clone, Debug)]
pub(super) enum Fate {
    Repaired,
    /// So many objects, for which nothing is being done.
    Lost(u64),
    /// A pack is repaired once these segments are in another.
    Awaited {
        ledger: LedgerId,
        seqs: RangeSet,
        is_new: bool,
    },
}

#[derive(Clone, Debug, Default)]
pub(super) struct Tally {
    pub(super) objects: u64,
    pub(super) read_objects: u64,
    pub(super) read_bytes: u64,
    pub(super) returned: u64,
    pub(super) unnamed: u64,
    damages: Vec<Damage>,
    unfollowed: u64,
    /// Beyond those that a verification can list. They must not take the places of what is still to be followed.
    unlisted_repairs: u64,
}

/// From where copies may still come, with the best hope last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Hope {
    None,
    /// The site has none, and the other nodes have only just been told.
    OtherNodes,
    SiteOrThisNode,
}

/// Which objects are read.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    /// From 0 to 1.
    pub(super) share: f64,
    pub(super) seed: u64,
}

impl Sample {
    pub(super) fn includes(self, name: &str) -> bool {
        let mut hasher = DefaultHasher::new();
        (self.seed, name).hash(&mut hasher);
        ((hasher.finish() >> 11) as f64) < self.share * (1_u64 << 53) as f64
    }
}

/// Those of the segments that should be in the store and aren't.
pub(super) fn lacking(record: &LedgerRecord, seqs: &RangeSet) -> RangeSet {
    seqs.difference(&record.stored()).difference(&record.expired())
}

impl Damage {
    fn lacking(&self, archive: &ArchiveReader) -> Option<(LedgerRecord, RangeSet)> {
        let Fate::Awaited { ledger, seqs, .. } = &self.fate else { return None };
        let record = archive.ledger(ledger)?;
        let lacking = lacking(&record, seqs);
        (!lacking.is_empty()).then_some((record, lacking))
    }

    fn lost_objects(&self, archive: &ArchiveReader) -> u64 {
        match self.fate {
            Fate::Lost(objects) => objects,
            _ => u64::from(self.lacking(archive).is_some()),
        }
    }

    fn hope(&self, archive: &ArchiveReader) -> Hope {
        match self.lacking(archive) {
            Some((record, lacking)) if !lacking.difference(&record.gone()).is_empty() => Hope::SiteOrThisNode,
            Some(_) if matches!(self.fate, Fate::Awaited { is_new: true, .. }) => Hope::OtherNodes,
            _ => Hope::None,
        }
    }

    fn finding(&self, archive: &ArchiveReader) -> StoreFinding {
        let outlook = match (self.hope(archive), self.lacking(archive)) {
            (Hope::SiteOrThisNode, _) => "; a copy may still arrive",
            (_, Some(_)) => "; no running node and no site has a copy",
            (_, None) => "",
        };
        StoreFinding {
            object: self.object.clone(),
            site: self.site.as_ref().map(SiteId::to_string),
            detail: format!("{}{outlook}", self.detail),
            is_repaired: self.lost_objects(archive) == 0,
            footage: self.lacking_footage(archive),
        }
    }

    fn lacking_footage(&self, archive: &ArchiveReader) -> Option<LackingFootage> {
        let (Fate::Awaited { ledger, .. }, (_, lacking)) = (&self.fate, self.lacking(archive)?) else {
            return None;
        };
        let segment = |seq: Option<u64>| archive.entry(ledger, Seq(seq?)).ok()??.segment().cloned();
        Some(LackingFootage {
            camera: ledger.stream.camera().to_owned(),
            stream: ledger.stream.to_string(),
            from_us: UnixMicros(segment(lacking.first())?.start_us),
            to_us: UnixMicros(segment(lacking.values().next_back())?.end_us),
            segments: lacking.len(),
        })
    }
}

impl Tally {
    pub(super) fn add(&mut self, damage: Damage) {
        match damage.fate {
            Fate::Repaired if self.damages.len() >= FINDINGS_MAX => self.unlisted_repairs += 1,
            _ if self.damages.len() < FOLLOWED_MAX => self.damages.push(damage),
            Fate::Lost(objects) => self.unfollowed += objects,
            _ => self.unfollowed += 1,
        }
    }

    /// Only its damage. `None` if some of that may be among what is only counted.
    pub(super) fn of_site(&self, site: &SiteId) -> Option<Self> {
        let damages = self.damages.iter().filter(|damage| damage.site.as_ref() == Some(site));
        (self.unfollowed == 0).then(|| Self { damages: damages.cloned().collect(), ..Self::default() })
    }

    pub(super) fn found(&self) -> u64 {
        let objects = |damage: &Damage| if let Fate::Lost(objects) = damage.fate { objects } else { 1 };
        self.unfollowed + self.unlisted_repairs + self.damages.iter().map(objects).sum::<u64>()
    }

    /// Leaves out packs that this node is about to upload again.
    pub(super) fn without_copy(&self, archive: &ArchiveReader) -> u64 {
        let has_copy = |damage: &&Damage| {
            damage
                .lacking(archive)
                .is_some_and(|(record, lacking)| lacking.difference(&record.present()).is_empty())
        };
        let others = self.damages.iter().filter(|damage| !has_copy(damage));
        self.unfollowed + others.map(|damage| damage.lost_objects(archive)).sum::<u64>()
    }

    pub(super) fn hope(&self, archive: &ArchiveReader) -> Hope {
        self.damages.iter().map(|damage| damage.hope(archive)).max().unwrap_or(Hope::None)
    }

    pub(super) fn show_counts(&self, shown: &mut Verification) {
        (shown.objects, shown.read_objects, shown.read_bytes) =
            (self.objects, self.read_objects, self.read_bytes);
        (shown.returned, shown.unnamed) = (self.returned, self.unnamed);
    }

    /// Only `found`, `repaired`, `lost` and `findings` are set.
    pub(super) fn outcome(&self, archive: &ArchiveReader) -> Verification {
        let mut damages: Vec<_> =
            self.damages.iter().map(|damage| (damage.lost_objects(archive), damage)).collect();
        let (found, lost) =
            (self.found(), self.unfollowed + damages.iter().map(|(lost, _)| lost).sum::<u64>());
        damages.sort_by_key(|(lost, _)| std::cmp::Reverse(*lost));
        let findings = damages.iter().take(FINDINGS_MAX).map(|(_, damage)| damage.finding(archive)).collect();
        Verification { found, repaired: found - lost, lost, findings, ..Verification::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_number_of_repairs_counts_as_no_loss() {
        let mut tally = Tally::default();
        for _ in 0..=FOLLOWED_MAX {
            tally.add(Damage {
                site: None,
                object: String::new(),
                detail: String::new(),
                fate: Fate::Repaired,
            });
        }
        assert_eq!((tally.found(), tally.unfollowed), (FOLLOWED_MAX as u64 + 1, 0));
    }

    #[test]
    fn a_sample_has_its_share_and_differs_from_day_to_day() {
        let chosen = |share, seed| -> Vec<u32> {
            (0..10_000).filter(|n| Sample { share, seed }.includes(&format!("packs/{n}"))).collect()
        };
        assert_eq!((chosen(0.0, 1).len(), chosen(1.0, 1).len()), (0, 10_000));
        assert!((850..1150).contains(&chosen(0.1, 1).len()));
        assert_ne!(chosen(0.1, 1), chosen(0.1, 2));
    }
}
