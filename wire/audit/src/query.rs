//! Finds records in all logs of a daemon, newest first.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use crate::actions;
use crate::chain::{BrokenChain, ChainPosition, split};
use crate::files::{LogFile, paths};
use crate::record::{OPEN_VIEW_MAX, Outcome, Record};

/// A search stops after this much text, and continues with the next page.
const BYTES_MAX: usize = 64 << 20;

/// Search criteria. `None` matches everything.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    pub from: Option<UnixMicros>,
    pub to: Option<UnixMicros>,
    pub who: Option<String>,
    pub site: Option<String>,
    /// An operation. Some also stand for the other ways of doing the same.
    pub action: Option<String>,
    pub outcome: Option<Outcome>,
    /// Leaves out the still pictures that were shown, but not those that were refused.
    pub without_stills: bool,
    pub camera: Option<String>,
    /// Only records of delivered footage that overlaps with this range, and of each view only the latest.
    pub footage: Option<(UnixMicros, UnixMicros)>,
    /// Only records of these sites.
    pub within: Option<BTreeSet<String>>,
}

/// Where a page ends: the last record that was looked at.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Cursor {
    at: UnixMicros,
    log: String,
    line: u64,
}

/// A record, and where it is.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MatchedRecord {
    /// The log of the daemon that wrote it.
    pub log: String,
    /// Its number in that log.
    pub number: u64,
    #[serde(flatten)]
    pub record: Record,
}

/// A part of the records that were found.
#[derive(Clone, Debug, Default)]
pub struct Page {
    /// The newest first.
    pub records: Vec<MatchedRecord>,
    /// Where the next page begins, if there may be one.
    pub next: Option<Cursor>,
    /// Records that were changed, or that follow one that was removed: log and number.
    pub broken: Vec<(String, u64)>,
}

impl Filter {
    fn matches(&self, record: &Record) -> bool {
        let is = |wanted: &Option<String>, found: Option<&str>| {
            wanted.as_deref().is_none_or(|wanted| found == Some(wanted))
        };
        self.from.is_none_or(|from| record.at_us >= from)
            && self.to.is_none_or(|to| record.at_us < to)
            && is(&self.who, Some(&record.who))
            && is(&self.site, record.site.as_deref())
            && self.action.as_deref().is_none_or(|action| actions::matches(action, record))
            && !(self.without_stills && actions::is_shown_still(record))
            && self.outcome.is_none_or(|outcome| record.outcome == outcome)
            && self
                .within
                .as_ref()
                .is_none_or(|sites| record.site.as_ref().is_some_and(|site| sites.contains(site)))
            && self.matches_footage(record)
    }

    fn matches_footage(&self, record: &Record) -> bool {
        let is_camera = |camera: &String| self.camera.as_ref().is_none_or(|wanted| wanted == camera);
        let overlaps = |(start, end): (UnixMicros, UnixMicros)| {
            let end = if record.open { end + OPEN_VIEW_MAX } else { end };
            self.footage.is_none_or(|(from, to)| start < to && from <= end)
        };
        match record.footage_us.filter(|_| !actions::is_dry_run(record)) {
            None => self.footage.is_none() && (self.camera.is_none() || self.camera == record.camera),
            // Earlier releases don't name the cameras of a ZIP file.
            Some(range) if record.parts.is_empty() => {
                record.camera.as_ref().is_none_or(is_camera) && overlaps(range)
            }
            Some(_) => record.parts.iter().any(|(camera, range)| is_camera(camera) && overlaps(*range)),
        }
    }
}

impl Cursor {
    /// As text for a URL.
    pub fn encode(&self) -> String {
        format!("{}.{}.{}", self.at.0, self.line, self.log)
    }

    pub fn decode(text: &str) -> Option<Self> {
        let mut parts = text.splitn(3, '.');
        let (at, line, log) = (parts.next()?, parts.next()?, parts.next()?);
        Some(Self { at: UnixMicros(at.parse().ok()?), line: line.parse().ok()?, log: log.to_owned() })
    }

    fn of(found: &MatchedRecord) -> Self {
        Self { at: found.record.at_us, log: found.log.clone(), line: found.number }
    }
}

/// Searches the logs in these folders.
pub(crate) fn search(
    logs: &[(String, PathBuf)],
    filter: &Filter,
    before: Option<&Cursor>,
    limit: usize,
) -> io::Result<Page> {
    let mut page = Page::default();
    // Older records of other logs belong to the next page.
    let mut horizon: Option<Cursor> = None;
    for (name, dir) in logs {
        let budget = BYTES_MAX / logs.len().max(1);
        let stopped = search_log((name, dir), filter, before, (limit, budget), &mut page)?;
        horizon = horizon.max(stopped);
    }
    page.records.sort_by_key(|found| std::cmp::Reverse(Cursor::of(found)));
    if let Some(horizon) = &horizon {
        page.records.retain(|found| Cursor::of(found) >= *horizon);
    }
    if page.records.len() > limit {
        page.records.truncate(limit);
        horizon = page.records.last().map(Cursor::of);
    }
    page.next = horizon;
    Ok(page)
}

/// Adds records of one log. Returns where it stopped before the log's end.
fn search_log(
    (name, dir): (&str, &Path),
    filter: &Filter,
    before: Option<&Cursor>,
    (limit, bytes_max): (usize, usize),
    page: &mut Page,
) -> io::Result<Option<Cursor>> {
    let (mut bytes, mut count) = (0, 0);
    let (mut newer_start, mut views) = (None, BTreeSet::new());
    for path in paths(dir)?.into_iter().rev() {
        let Some(file) = LogFile::read(&path)? else { continue };
        let continued_at = newer_start.replace(file.start);
        let is_later =
            filter.to.is_some_and(|to| file.began >= to) || before.is_some_and(|at| file.began > at.at);
        if is_later {
            continue;
        }
        bytes += file.text.len();
        let mut last = None;
        let (records, end) = records(name, &file, &mut page.broken);
        // A file between them was deleted, or this one was cut short.
        if let Some(start) = continued_at.filter(|start| *start != end) {
            page.broken.push((name.to_owned(), start.lines));
        }
        for (number, record) in records.into_iter().rev() {
            let reporter = || record.reported.as_ref().map(|reported| reported.by.clone());
            let is_outdated = filter
                .footage
                .and(record.view)
                .is_some_and(|view| !views.insert((view, record.who.clone(), reporter())));
            let found = MatchedRecord { log: name.to_owned(), number, record };
            let at = Cursor::of(&found);
            if before.is_some_and(|before| at >= *before) {
                continue;
            }
            if filter.from.is_some_and(|from| found.record.at_us < from) {
                return Ok(None);
            }
            if !is_outdated && filter.matches(&found.record) {
                page.records.push(found);
                count += 1;
            }
            if count == limit {
                return Ok(Some(at));
            }
            last = Some(at);
        }
        if bytes >= bytes_max && file.start.lines > 0 {
            return Ok(last.or_else(|| before.cloned()));
        }
    }
    Ok(None)
}

/// The records of a file with their numbers, and where it ends. Notes where the chain is broken.
fn records(
    log: &str,
    file: &LogFile,
    broken: &mut Vec<(String, u64)>,
) -> (Vec<(u64, Record)>, ChainPosition) {
    let (mut position, mut records) = (file.start, Vec::new());
    for line in file.text.split_inclusive('\n') {
        let Some(line) = line.strip_suffix('\n') else { break }; // being written
        let number = position.lines;
        let text = match position.accept(line) {
            Ok(text) => Some(text),
            Err(BrokenChain { line: number }) => {
                broken.push((log.to_owned(), number));
                let parts = split(line);
                position =
                    ChainPosition { lines: number + 1, hash: parts.map_or(position.hash, |(hash, _)| hash) };
                parts.map(|(_, text)| text)
            }
        };
        if let Some(record) = text.and_then(|text| serde_json::from_str(text).ok()) {
            records.push((number, record));
        }
    }
    (records, position)
}
