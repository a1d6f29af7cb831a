//! Times the report on a year of many reference shops, at a real hub of one node.
//!
//! The vault gets the entries directly, with one segment for each day and stream. That leaves the same extents as real segments
//! do, and a report reads nothing else. Each day's footage is deleted by the site, and that of the sub streams by the hub too.

use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use api::report::RecordingReport;
use archive::ledger_ending::STOPPED;
use archive::{ArchiveChange, CopiedLedger, Prunable, VaultArchive, VaultChange, random_origin_id};
use bytes::Bytes;
use serde::Serialize;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::proto::{self, GapCause, RecalledKind};
use wire::{LedgerId, OriginId, RangeSet, Seq, SiteId, StreamId, UnixMicros};

use super::aging::open;
use crate::latency::Latency;
use crate::loopback::{Installation, LoopbackPlan};

const DAYS: u32 = 365;
const DAY: Duration = Duration::from_secs(86_400);
const CAMERAS: u32 = 8;
/// A site's recorder is restarted after this many days.
const RUN_DAYS: u32 = 30;
/// Each camera is down for a minute after this many days.
const OUTAGE_DAYS: u32 = 7;
const OUTAGE: Duration = Duration::from_secs(60);
/// The first report has this many times fewer sites than the second.
const GROWTH: u32 = 4;

#[derive(Serialize)]
pub(super) struct YearFigures {
    pub(super) sites: u32,
    pub(super) ms: f64,
    /// The time for each site, as a multiple of that among a quarter of the sites.
    pub(super) growth: f64,
}

/// The entries of one ledger.
struct Ledger {
    id: LedgerId,
    opened: UnixMicros,
    entries: Vec<Entry>,
}

impl Ledger {
    fn new(origin: OriginId, stream: &StreamId, opened: UnixMicros) -> Self {
        Self { id: LedgerId { origin, stream: stream.clone() }, opened, entries: Vec::new() }
    }

    fn next(&self) -> u64 {
        self.entries.len() as u64
    }
}

fn outage_on(day: u32, camera: u32) -> Duration {
    if day % OUTAGE_DAYS == camera % OUTAGE_DAYS { OUTAGE } else { Duration::ZERO }
}

/// Returns one run of a stream, and the ledger in which the hub has deleted its copy.
fn run_of(
    origins: [OriginId; 2],
    stream: &StreamId,
    camera: u32,
    days: Range<u32>,
    began: UnixMicros,
) -> [Ledger; 2] {
    let [mut own, mut of_hub] = origins.map(|origin| Ledger::new(origin, stream, began + DAY * days.start));
    let mut deletions = Vec::new();
    for day in days.clone() {
        let first = own.next();
        let midnight = began + DAY * day;
        let start = midnight + outage_on(day, camera);
        let end = midnight + DAY;
        if start > midnight {
            let gap = proto::Gap {
                start_us: midnight.0,
                end_us: start.0,
                cause: GapCause::CameraDown.into(),
                ..Default::default()
            };
            own.entries.push(Entry::new(start, Kind::Gap(gap)));
        }
        let hash = Bytes::from_static(&[0; 32]);
        let fragment = proto::Fragment {
            bytes: 16,
            key: true,
            start_us: start.0,
            video_frames: 1,
            frames_hash: hash.clone(),
            hash: hash.clone(),
            ..Default::default()
        };
        let segment = proto::Segment {
            number: (day - days.start).into(),
            start_us: start.0,
            end_us: end.0,
            bytes: 32,
            hash: hash.clone(),
            header_bytes: 16,
            header_hash: hash,
            fragments: vec![fragment],
            ..Default::default()
        };
        own.entries.push(Entry::new(end, Kind::Segment(segment)));
        let tombstone = proto::Tombstone {
            ledger: Some(own.id.to_proto()),
            seqs: RangeSet::from(first..own.next()).to_proto(),
            cause: GapCause::Expired.into(),
            start_us: start.0,
            end_us: end.0,
        };
        deletions.push(tombstone);
    }
    let end = began + DAY * days.end;
    let deletions = Vec::from_iter(deletions.into_iter().map(|gone| Entry::new(end, Kind::Tombstone(gone))));
    of_hub.entries.extend(deletions.iter().filter(|_| stream.stream() == "sub").cloned());
    own.entries.extend(deletions);
    let stopped = proto::Event { at_us: end.0, kind: STOPPED.to_owned(), ..Default::default() };
    own.entries.push(Entry::new(end, Kind::Event(stopped)));
    [own, of_hub]
}

fn submit(archive: &VaultArchive, changes: Vec<VaultChange>) -> anyhow::Result<()> {
    Ok(archive.submit_all_blocking(changes).into_iter().try_for_each(|done| done.map(drop))?)
}

/// Writes a year of a site, and prunes it.
fn write_site(archive: &VaultArchive, site: &SiteId, began: UnixMicros) -> anyhow::Result<()> {
    let mut changes = Vec::new();
    let mut written = Vec::new();
    for first in (0..DAYS).step_by(RUN_DAYS as usize) {
        let origins = [random_origin_id(), random_origin_id()];
        for (camera, name) in (0..CAMERAS).flat_map(|camera| [(camera, "main"), (camera, "sub")]) {
            let stream = format!("cam-{camera}/{name}").parse()?;
            let ledgers = run_of(origins, &stream, camera, first..DAYS.min(first + RUN_DAYS), began);
            for (ledger, writer) in
                ledgers.into_iter().zip([RecalledKind::Unspecified, RecalledKind::Salvage])
            {
                if ledger.entries.is_empty() {
                    continue;
                }
                written.push((ledger.id.clone(), ledger.next()));
                let Ledger { id, opened, entries } = ledger;
                let about = CopiedLedger { site: site.clone(), opened, writer, host: String::new() };
                changes.push(VaultChange::OpenCopy { ledger: id.clone(), about });
                changes.push(VaultChange::Entries {
                    site: site.clone(),
                    ledger: id.clone(),
                    first: Seq(0),
                    entries,
                    receipts: Vec::new(),
                });
                changes.push(ArchiveChange::End { ledger: id }.into());
            }
        }
    }
    submit(archive, changes).context("write entries")?;
    let mut changes = Vec::new();
    for (ledger, next) in &written {
        let mut prunable = Prunable::default();
        archive.walk_entries(ledger, 0..*next, |seq, head, entry| {
            prunable.push(seq, head, &entry);
            Ok(true)
        })?;
        changes.push(ArchiveChange::Prune { ledger: ledger.clone(), prunable }.into());
    }
    submit(archive, changes).context("prune")?;
    ensure!(
        written.iter().all(|(ledger, _)| archive.is_pruned(ledger, Seq(0))),
        "a ledger of {site} isn't pruned"
    );
    Ok(())
}

/// Fails unless the report has every site with exactly its outages.
fn check(report: &RecordingReport, sites: u32) -> anyhow::Result<()> {
    let outages = (0..DAYS).flat_map(|day| (0..CAMERAS).map(move |camera| outage_on(day, camera)));
    let missing: Duration = outages.sum();
    let recorded = DAY * DAYS * CAMERAS - missing;
    ensure!(report.sites.len() == sites as usize, "the report has {} sites", report.sites.len());
    for site in &report.sites {
        let is_right = site.recorded_s == recorded.as_secs_f64() && site.missing_s == missing.as_secs_f64();
        ensure!(is_right, "the report is wrong: {site:?}");
    }
    Ok(())
}

pub(super) fn measure(dir: &Path, sites: u32) -> anyhow::Result<YearFigures> {
    let hub = Installation::make(&LoopbackPlan::new(dir, 0))?.hub;
    let end = wire::clock::wall() - DAY;
    let began = end - DAY * DAYS;
    let add_and_time = |new: Range<u32>| {
        eprintln!("writing a year of {} sites with {CAMERAS} cameras each", new.len());
        let vault = open(&hub.store)?;
        for number in new.clone() {
            write_site(vault.archive(), &SiteId::new(format!("shop-{number}"))?, began)?;
        }
        vault.archive().settle_index()?;
        drop(vault);
        hub.start()?;
        let client = hub.client()?;
        let path = format!("/report?from={}&to={}", began.0, end.0);
        check(&serde_json::from_value(client.get(&path)?)?, new.end)?;
        let latency = Latency::of(|| client.get(&path).map(drop))?;
        hub.stop()?;
        anyhow::Ok(latency.p50_ms)
    };
    let fewer = sites.div_ceil(GROWTH);
    let of_fewer = add_and_time(0..fewer)?;
    let ms = add_and_time(fewer..sites)?;
    Ok(YearFigures { sites, ms, growth: ms / f64::from(sites) / (of_fewer / f64::from(fewer)) })
}
