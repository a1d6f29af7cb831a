//! Chooses the days that a summary skips, and what it has to say in their place.

use std::collections::{BTreeMap, BTreeSet};

use archive::{AppliedObject, AppliedSpan, AppliedSummary, LedgerRecord, PackId, Result, VaultArchive};
use wire::{LedgerId, RangeSet, SiteId};

use crate::objects::{IndexObject, day_of};

/// Objects may still arrive for the newest days.
const OPEN_DAYS: u32 = 2;
/// So many entries of a ledger that aren't pruned don't keep their day: the summary repeats them.
const REPEATED_ENTRIES_MAX: u64 = 32;

pub(super) struct Occasion<'a> {
    pub(super) site: &'a SiteId,
    /// This node's name.
    pub(super) me: &'a str,
    pub(super) today: u32,
    /// The store needs a summary even if it skips no further day.
    pub(super) is_wanted: bool,
}

type Records = BTreeMap<LedgerId, LedgerRecord>;

/// What some index objects say about a ledger.
#[derive(Default)]
struct Said {
    entries: RangeSet,
    packs: BTreeSet<PackId>,
    /// Among `packs`.
    deleted: BTreeSet<PackId>,
}

/// `None` if no new one is needed, or not yet possible.
pub(super) fn summary(archive: &VaultArchive, occasion: &Occasion<'_>) -> Result<Option<IndexObject>> {
    let site = occasion.site;
    let records = Records::from_iter(
        archive.map_site_ledgers(site, |ledger, record| Some((ledger.clone(), record.clone()))),
    );
    // What is pruned here goes into index objects first, since nodes look for summaries only once a day.
    let is_uploaded =
        |record: &LedgerRecord| record.pruned().iter().all(|seqs| seqs.end <= record.in_store.next);
    if !records.values().filter(|record| record.quarantined.is_empty()).all(is_uploaded) {
        return Ok(None);
    }
    let (objects, before) =
        (archive.index_objects(site)?, archive.applied_summary(site)?.unwrap_or_default());
    let mut days = BTreeMap::<u32, Vec<&AppliedObject>>::new();
    for object in &objects {
        days.entry(day_of(&object.name).unwrap_or(u32::MAX)).or_default().push(object);
    }
    let newest = days.keys().next_back().map_or(0, |day| occasion.today.min(*day));
    let mut skipped = BTreeSet::new();
    for (day, objects) in days.range(..(newest + 1).saturating_sub(OPEN_DAYS)) {
        if !is_needed(archive, &records, objects)? {
            skipped.insert(*day);
        }
    }
    days.retain(|day, _| !skipped.contains(day));
    let until_day = skipped.last().map_or(0, |day| day + 1).max(before.until_day);
    let kept_days: Vec<_> = days.range(..until_day).map(|(day, _)| *day).collect();
    let after = AppliedSummary { until_day, kept_days, ..before.clone() };
    if skipped.is_empty() && after == before && !occasion.is_wanted {
        return Ok(None);
    }

    let mut kept = said(days.into_values().flatten());
    let mut ledgers = Vec::new();
    for (ledger, record) in records.iter().filter(|(_, record)| record.in_store.next > 0) {
        let Said { entries, packs, deleted } = kept.remove(ledger).unwrap_or_default();
        let known = RangeSet::from(0..record.in_store.next);
        let needed = known.difference(&entries.difference(&record.pruned()));
        ledgers.extend(archive.updates_with((ledger, record), occasion.me, &needed)?);
        // It waits for the objects of the kept days, and so shows if one of them is missing.
        let mut last = archive.update_about((ledger, record), occasion.me)?;
        last.add_fate(record, &known);
        last.ended = record.in_store.ended;
        last.deleted = deleted_among(archive, ledger, &packs - &deleted)?;
        ledgers.push(last);
    }
    let (site, node) = (site.to_string(), occasion.me.to_owned());
    Ok(Some(IndexObject {
        site,
        node,
        ledgers,
        until_day,
        kept_days: after.kept_days,
        ..IndexObject::default()
    }))
}

/// Whether the objects of a day name a pack that exists, as that of held footage does, or many entries that do.
fn is_needed(archive: &VaultArchive, records: &Records, objects: &[&AppliedObject]) -> Result<bool> {
    for (ledger, Said { entries, packs, .. }) in said(objects.iter().copied()) {
        // Every new node has to see both versions of a quarantined ledger.
        let Some(record) = records.get(&ledger).filter(|record| record.quarantined.is_empty()) else {
            return Ok(true);
        };
        if entries.difference(&record.pruned()).len() > REPEATED_ENTRIES_MAX {
            return Ok(true);
        }
        for id in packs {
            if archive.pack(&ledger, id)?.is_some() {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

fn said<'a>(objects: impl Iterator<Item = &'a AppliedObject>) -> BTreeMap<LedgerId, Said> {
    let mut all = BTreeMap::<LedgerId, Said>::new();
    let named = |span: &'a AppliedSpan| Some((span.ledger_id()?, span));
    for (ledger, span) in objects.flat_map(|object| &object.spans).filter_map(named) {
        let said = all.entry(ledger).or_default();
        if !span.is_pruned {
            said.entries.insert(span.entries());
        }
        said.packs.extend(&span.packs);
        said.deleted.extend(span.deleted());
    }
    all
}

/// The object that says so may be of a skipped day.
fn deleted_among(archive: &VaultArchive, ledger: &LedgerId, packs: BTreeSet<PackId>) -> Result<Vec<PackId>> {
    let mut deleted = Vec::new();
    for id in packs {
        if archive.is_pack_deleted(ledger, id)? {
            deleted.push(id);
        }
    }
    Ok(deleted)
}
