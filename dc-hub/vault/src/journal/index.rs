//! The position of each part, in memory. Rebuilt from the files at every start.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use wire::{LedgerId, RangeSet, SegmentNumber, SiteId, UnixMicros};

use super::file::{HEAD_BYTES, PayloadLocation};
use super::{JournaledFragment, JournaledSegment, NewJournalPart};

/// The least size to count for a part, since small parts use memory in this index.
const PART_COST_MIN: u64 = 4096;

pub(super) type Key = (LedgerId, SegmentNumber);

/// A stored part.
#[derive(Clone, Copy, Debug)]
pub(super) struct PartLocation {
    pub(super) file: u64,
    pub(super) place: PayloadLocation,
    pub(super) start: UnixMicros,
    pub(super) end: UnixMicros,
    pub(super) key: bool,
}

/// The records of a file that are in use.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct FileContent {
    records: u64,
    /// With their heads.
    pub(super) needed_bytes: u64,
    /// Also of the records that were forgotten since the file was written or replayed.
    taken_bytes: u64,
}

impl FileContent {
    fn add(&mut self, place: PayloadLocation) {
        self.records += 1;
        self.taken_bytes += HEAD_BYTES as u64 + u64::from(place.length);
        self.needed_bytes += HEAD_BYTES as u64 + u64::from(place.length);
    }

    fn remove(&mut self, place: PayloadLocation) {
        self.records -= 1;
        self.needed_bytes -= HEAD_BYTES as u64 + u64::from(place.length);
    }
}

/// A part that was copied to another file.
pub(super) struct MovedPart {
    pub(super) key: Key,
    pub(super) part: u32,
    pub(super) place: PayloadLocation,
}

#[derive(Debug)]
struct Entry {
    site: SiteId,
    parts: BTreeMap<u32, PartLocation>,
    start: UnixMicros,
    end: UnixMicros,
}

#[derive(Debug, Default)]
pub(super) struct Index {
    tails: BTreeMap<Key, Entry>,
    by_site: BTreeMap<SiteId, BTreeSet<Key>>,
    used: BTreeMap<u64, FileContent>,
    bytes: BTreeMap<SiteId, u64>,
    /// The file being written, which must not be deleted.
    current: u64,
}

impl Index {
    pub(super) fn insert(&mut self, part: &NewJournalPart, file: u64, place: PayloadLocation) {
        let key = (part.ledger.clone(), part.segment);
        let entry = self.tails.entry(key).or_insert_with_key(|key| {
            self.by_site.entry(part.site.clone()).or_default().insert(key.clone());
            Entry { site: part.site.clone(), parts: BTreeMap::new(), start: part.start, end: part.end }
        });
        entry.start = entry.start.min(part.start);
        entry.end = entry.end.max(part.end);
        if entry.parts.contains_key(&part.part) {
            return; // the first is as good
        }
        let kept = PartLocation { file, place, start: part.start, end: part.end, key: part.key };
        entry.parts.insert(part.part, kept);
        self.used.entry(file).or_default().add(place);
        *self.bytes.entry(part.site.clone()).or_default() += cost(place.length);
    }

    /// Forgets a segment; returns files that are now unused.
    pub(super) fn remove(&mut self, key: &Key) -> Vec<u64> {
        let Some(entry) = self.tails.remove(key) else { return Vec::new() };
        if let Some(keys) = self.by_site.get_mut(&entry.site) {
            keys.remove(key);
        }
        entry.parts.values().filter_map(|kept| self.release(&entry.site, kept)).collect()
    }

    /// Forgets some of a segment's parts; returns files that are now unused.
    pub(super) fn remove_parts(&mut self, key: &Key, parts: Range<u32>) -> Vec<u64> {
        let Some(entry) = self.tails.get_mut(key) else { return Vec::new() };
        let removed: Vec<_> = entry.parts.extract_if(parts, |_, _| true).map(|(_, kept)| kept).collect();
        let site = entry.site.clone();
        if entry.parts.is_empty() {
            self.remove(key);
        }
        removed.iter().filter_map(|kept| self.release(&site, kept)).collect()
    }

    fn release(&mut self, site: &SiteId, kept: &PartLocation) -> Option<u64> {
        if let Some(bytes) = self.bytes.get_mut(site) {
            *bytes = bytes.saturating_sub(cost(kept.place.length));
        }
        let content = self.used.get_mut(&kept.file)?;
        content.remove(kept.place);
        let unused = content.records == 0 && kept.file != self.current;
        unused.then(|| {
            self.used.remove(&kept.file);
            kept.file
        })
    }

    /// Begins a new file. Returns the old one if nothing in it is needed.
    pub(super) fn begin_file(&mut self, number: u64) -> Option<u64> {
        let old = std::mem::replace(&mut self.current, number);
        (old != 0 && self.is_unused(old)).then(|| {
            self.used.remove(&old);
            old
        })
    }

    pub(super) fn is_unused(&self, file: u64) -> bool {
        self.content(file).records == 0
    }

    pub(super) fn content(&self, file: u64) -> FileContent {
        self.used.get(&file).copied().unwrap_or_default()
    }

    pub(super) fn closed_files(&self) -> Vec<(u64, FileContent)> {
        self.used
            .iter()
            .map(|(file, content)| (*file, *content))
            .filter(|(file, _)| *file != self.current)
            .collect()
    }

    pub(super) fn parts_in(&self, file: u64) -> Vec<(SiteId, Key, u32, PartLocation)> {
        let mut found = Vec::new();
        for (key, entry) in &self.tails {
            let here = entry.parts.iter().filter(|(_, kept)| kept.file == file);
            found.extend(here.map(|(part, kept)| (entry.site.clone(), key.clone(), *part, *kept)));
        }
        found
    }

    /// Leaves out the parts that were forgotten meanwhile. Returns files that are now unused.
    pub(super) fn relocate(&mut self, old: u64, new: u64, moved: Vec<MovedPart>) -> Vec<u64> {
        for MovedPart { key, part, place } in moved {
            let Some(entry) = self.tails.get_mut(&key) else { continue };
            let Some(kept) = entry.parts.get_mut(&part).filter(|kept| kept.file == old) else { continue };
            self.used.entry(old).or_default().remove(kept.place);
            self.used.entry(new).or_default().add(place);
            let bytes = self.bytes.entry(entry.site.clone()).or_default();
            *bytes = (*bytes + cost(place.length)).saturating_sub(cost(kept.place.length));
            (kept.file, kept.place) = (new, place);
        }
        // If all its parts were forgotten meanwhile, the old file is deleted already.
        let emptied =
            self.used.extract_if(old..=old, |_, content| content.records == 0).map(|(file, _)| file).next();
        emptied.into_iter().chain(self.is_unused(new).then_some(new)).collect()
    }

    pub(super) fn parts(&self, key: &Key) -> RangeSet {
        self.tails.get(key).map(parts).unwrap_or_default()
    }

    pub(super) fn part(&self, key: &Key, part: u32) -> Option<PartLocation> {
        self.tails.get(key)?.parts.get(&part).copied()
    }

    /// The site that owns this unfinished segment.
    pub(super) fn site(&self, key: &Key) -> Option<SiteId> {
        self.tails.get(key).map(|entry| entry.site.clone())
    }

    pub(super) fn segment(&self, key: &Key) -> Option<JournaledSegment> {
        self.tails.get_key_value(key).map(tail)
    }

    pub(super) fn of_ledger(&self, ledger: &LedgerId) -> Vec<JournaledSegment> {
        let range = (ledger.clone(), SegmentNumber(0))..=(ledger.clone(), SegmentNumber(u64::MAX));
        self.tails.range(range).map(tail).collect()
    }

    pub(super) fn of_site(&self, site: &SiteId, wanted: impl Fn(&LedgerId) -> bool) -> Vec<JournaledSegment> {
        let keys = self.by_site.get(site).into_iter().flatten().filter(|key| wanted(&key.0));
        keys.filter_map(|key| self.tails.get_key_value(key)).map(tail).collect()
    }

    pub(super) fn all(&self) -> Vec<JournaledSegment> {
        self.tails.iter().map(tail).collect()
    }

    pub(super) fn contains(&self, key: &Key) -> bool {
        self.tails.contains_key(key)
    }

    pub(super) fn len(&self) -> usize {
        self.tails.len()
    }

    /// Bytes of one unfinished segment.
    pub(super) fn bytes_of(&self, key: &Key) -> u64 {
        let parts = self.tails.get(key).into_iter().flat_map(|entry| entry.parts.values());
        parts.map(|kept| u64::from(kept.place.length)).sum()
    }

    pub(super) fn file_bytes(&self) -> u64 {
        let files = self.used.values().filter(|content| content.records > 0);
        files.map(|content| content.taken_bytes).sum()
    }

    pub(super) fn site_bytes(&self, site: &SiteId) -> u64 {
        self.bytes.get(site).copied().unwrap_or(0)
    }
}

/// The size to count for a part. Small parts cost memory here rather than disk space.
fn cost(length: u32) -> u64 {
    u64::from(length).max(PART_COST_MIN)
}

fn parts(entry: &Entry) -> RangeSet {
    entry.parts.keys().map(|part| u64::from(*part)..u64::from(*part) + 1).collect()
}

fn tail(((ledger, segment), entry): (&Key, &Entry)) -> JournaledSegment {
    JournaledSegment {
        site: entry.site.clone(),
        ledger: ledger.clone(),
        segment: *segment,
        parts: parts(entry),
        start: entry.start,
        end: entry.end,
        fragments: entry.parts.iter().map(fragment).collect(),
    }
}

fn fragment((&part, kept): (&u32, &PartLocation)) -> JournaledFragment {
    let &PartLocation { start, end, key, .. } = kept;
    JournaledFragment { part, start, end, key }
}
