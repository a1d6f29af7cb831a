//! Finds the confirmations of a site's clock, which may be in any of its ledgers.

use std::collections::{BTreeMap, BTreeSet};

use wire::clock::setting;
use wire::proto::ClockSetting;
use wire::{LedgerId, SiteId, StreamId, UnixMicros};

use super::ArchiveReader;
use super::clock_notes::{ClockConfirmation, EARLIER_BOOTS_MAX};
use super::dating::{ConfirmedBoot, ConfirmedBoots, Dating, DoubtedFootage};
use super::records::LedgerRecord;

/// Dates many ledgers. It reads a site's confirmations once, and only if a ledger needs them.
pub struct Datings<'a> {
    archive: &'a ArchiveReader,
    by_site: BTreeMap<SiteId, ConfirmedBoots>,
    present: Option<ClockSetting>,
}

impl Datings<'_> {
    pub fn of(&mut self, ledger: &LedgerId, record: &LedgerRecord) -> Dating {
        let site = if record.stretches().is_empty() { None } else { record.site().ok() };
        let Some(site) = site else {
            return Dating::new(ledger.origin, record, &ConfirmedBoots::new(), self.present);
        };
        let archive = self.archive;
        let boots = self.by_site.entry(site).or_insert_with_key(|site| archive.confirmed_boots(site));
        Dating::new(ledger.origin, record, boots, self.present)
    }
}

impl ArchiveReader {
    pub fn datings(&self) -> Datings<'_> {
        Datings { archive: self, by_site: BTreeMap::new(), present: setting::present() }
    }

    /// All of a stream, whatever its times.
    pub fn doubted_footage(&self, stream: (&SiteId, &StreamId)) -> Vec<DoubtedFootage> {
        let records = self.map_stream_ledgers(stream, |ledger, record| {
            (!record.stretches().is_empty()).then(|| (ledger.clone(), record.clone()))
        });
        let mut datings = self.datings();
        records.iter().flat_map(|(ledger, record)| datings.of(ledger, record).doubted().to_vec()).collect()
    }

    /// What a site has to write now that the hub has confirmed `setting`. `None` if no footage waits for it.
    pub fn due_confirmation(
        &self,
        site: &SiteId,
        setting: ClockSetting,
        now: UnixMicros,
    ) -> Option<ClockConfirmation> {
        // Also of footage that is gone here, since the hub may have it.
        let of_ledgers = self.map_site_ledgers(site, |_, record| {
            let notes =
                record.clock.as_ref().filter(|notes| notes.boot.is_some() && !notes.stretches.is_empty())?;
            Some(Vec::from_iter(notes.stretches.iter().map(|stretch| stretch.setting.boot)))
        });
        let mut boots: BTreeSet<u64> = of_ledgers.into_iter().flatten().collect();
        let confirmed = self.confirmed_boots(site);
        boots.retain(|boot| !confirmed.contains_key(boot));
        if boots.is_empty() {
            return None;
        }
        boots.remove(&setting.boot);
        let checked_until = self.map_site_ledgers(site, |_, record| {
            let is_before = |boot: u64| boot != setting.boot && !boots.contains(&boot);
            let notes = record.clock.as_ref().filter(|notes| notes.boot.is_some_and(is_before))?;
            notes.checked_until_us.filter(|at| *at <= now.0)
        });
        Some(ClockConfirmation {
            at_us: now.0,
            boot: setting.boot,
            booted_us: setting.booted_us,
            earlier_boots: boots.into_iter().take(EARLIER_BOOTS_MAX).collect(),
            checked_until_us: checked_until.into_iter().max(),
        })
    }

    fn confirmed_boots(&self, site: &SiteId) -> ConfirmedBoots {
        first_for_each_boot(self.map_site_ledgers(site, |_, record| confirmation_in(record)))
    }
}

/// For an archive that isn't open. `records` are all that it has.
pub(super) fn dating_among(records: &BTreeMap<LedgerId, LedgerRecord>, ledger: &LedgerId) -> Dating {
    let Some(record) = records.get(ledger).filter(|record| !record.stretches().is_empty()) else {
        return Dating::default();
    };
    let of_site = records.values().filter(|other| other.site == record.site);
    let boots = first_for_each_boot(of_site.filter_map(confirmation_in).collect());
    Dating::new(ledger.origin, record, &boots, setting::present())
}

/// With the time at which this archive learned of it.
fn confirmation_in(record: &LedgerRecord) -> Option<(UnixMicros, ClockConfirmation)> {
    // A partner or a host has no say about the site's clock.
    let notes = record.clock.as_ref().filter(|_| !record.standby && !record.salvage)?;
    Some((UnixMicros(notes.confirmation_noted_us), notes.confirmation.clone()?))
}

fn first_for_each_boot(mut all: Vec<(UnixMicros, ClockConfirmation)>) -> ConfirmedBoots {
    all.sort_by_key(|(noted, confirmation)| (*noted, confirmation.at_us));
    let mut boots = ConfirmedBoots::new();
    for (noted, confirmation) in all {
        let ClockConfirmation { at_us, boot, booted_us, earlier_boots, checked_until_us } = confirmation;
        let earlier = earlier_boots.into_iter().map(|boot| (boot, None));
        for (boot, booted_us) in [(boot, Some(booted_us))].into_iter().chain(earlier) {
            boots.entry(boot).or_insert(ConfirmedBoot { booted_us, at_us, checked_until_us, noted });
        }
    }
    boots
}
