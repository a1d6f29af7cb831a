//! Takes a vault through a history, day by day. Retention and pruning run at the end of each.

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use archive::TombstoneDestination;
use archive::{layout, random_origin_id};
use retention::plan::{DeletionRules, Hold, RetentionPolicy, UnackedPolicy};
use retention::{self, Holds, OwedLedgers, PRUNING_MARGIN, PruningRules, RetentionSettings};
use serde::Serialize;
use testbed::rig::eventually;
use vault::Vault;
use wire::clock::{self, WallClockState};
use wire::{SiteId, TimeRange, UnixMicros};

use super::camera::{Camera, Hour};
use super::history::{DAY_HOURS, History, SITE};
use crate::reconcile::archives::JOURNAL_FILE_BYTES;

/// For retention's threads to let go of the archive.
const CLOSED: Duration = Duration::from_secs(30);

#[derive(Serialize)]
pub(super) struct AgedVault {
    days: u64,
    ledgers: u64,
    /// With a file.
    segments: u64,
    pruned_entries: u64,
    /// All files in its folder.
    pub(super) index_mb: f64,
    built_s: f64,
}

/// Replaces the wall clock of this process, by which the archive notes when something has arrived.
struct SimulatedClock;

impl SimulatedClock {
    fn set(&self, now: UnixMicros) {
        let booted = now - Duration::from_micros(clock::boot_us());
        clock::set_wall_clock_state(WallClockState::Wrong { booted }, Some(booted));
    }
}

impl Drop for SimulatedClock {
    fn drop(&mut self) {
        clock::set_wall_clock_state(WallClockState::Unchecked, None);
    }
}

pub(super) fn build(dir: &Path, history: History, prunes: bool) -> anyhow::Result<AgedVault> {
    let began = clock::now();
    live_through(dir, history, prunes)?;
    open(dir)?.archive().settle_index()?;
    let built_s = began.elapsed().as_secs_f64();
    service::clock::confirm(dir).context("confirm the real clock")?;
    let sizes = layout::list_files(&dir.join("index"))?.into_iter().map(|file| Ok(file.metadata()?.len()));
    let index_mb = sizes.sum::<anyhow::Result<u64>>()? as f64 / 1e6;
    let report = archive::verify::verify(dir, |_| {})?;
    ensure!(report.ok && report.orphans == 0, "the vault doesn't pass its verification: {report:?}");
    let (days, ledgers, segments) = (history.days, report.ledgers, report.segments);
    Ok(AgedVault { days, ledgers, segments, pruned_entries: report.pruned, index_mb, built_s })
}

fn live_through(dir: &Path, history: History, prunes: bool) -> anyhow::Result<()> {
    let (site, clock) = (SiteId::new(SITE)?, SimulatedClock);
    let camera =
        |(seed, id)| anyhow::Ok(Camera::new(history, site.clone(), format!("{id}/main").parse()?, seed));
    let mut cameras = (0..).zip(history.camera_ids()).map(camera).collect::<anyhow::Result<Vec<_>>>()?;
    let (rules, holds) = (rules(history, &site, prunes), Arc::new(Holds::default()));
    holds.set(rules.holds.clone());
    let mut vault = open(dir)?;
    for day in 0..history.days {
        let (archive, now) = (vault.archive(), history.day(day).end + Duration::from_secs(1));
        let writer = TombstoneDestination::Vault(vault.origin());
        clock.set(now);
        let mut changes = Vec::new();
        for number in day * DAY_HOURS..(day + 1) * DAY_HOURS {
            let (next_run, standby) = (random_origin_id(), random_origin_id());
            let hour = Hour { archive, salvage: writer, number, next_run, standby };
            for camera in &mut cameras {
                changes.extend(camera.record(&hour)?);
            }
        }
        for done in archive.submit_all_blocking(changes) {
            done.with_context(|| format!("write day {day}"))?;
        }
        let of_hub = rules.clone();
        let lookup = Arc::new(move || of_hub.clone());
        let settings = RetentionSettings { rules: lookup, holds: holds.clone(), ballast_bytes: 0, writer };
        retention::delete_due(archive, settings, wire::clock::TrustedTime::assumed(now))
            .with_context(|| format!("delete on day {day}"))?;
        retention::prune(archive, &rules, wire::clock::TrustedTime::assumed(now))
            .with_context(|| format!("prune on day {day}"))?;
        if history.hub_restarts_after(day) {
            drop(vault);
            vault = open(dir)?;
        }
    }
    Ok(())
}

/// Those of a hub of one node.
fn rules(history: History, site: &SiteId, prunes: bool) -> DeletionRules {
    let hold = Hold {
        site: site.clone(),
        cameras: BTreeSet::new(),
        time: TimeRange::new(history.held().start, history.held().end),
        until: UnixMicros::MAX,
        reason: "a lawsuit".to_owned(),
    };
    let pruning = PruningRules { margin: PRUNING_MARGIN, owed: OwedLedgers::WrittenFor(BTreeSet::new()) };
    DeletionRules {
        policy: RetentionPolicy { age_max: Some(history.keep()), bytes_max: None },
        unacked: UnackedPolicy::Vaulted,
        holds: vec![hold],
        pruning: prunes.then_some(pruning),
        ..DeletionRules::default()
    }
}

pub(super) fn open(dir: &Path) -> anyhow::Result<Vault> {
    eventually("the vault opens", CLOSED, || Ok(Vault::open(dir, JOURNAL_FILE_BYTES)?))
}

impl fmt::Display for AgedVault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { ledgers, segments, pruned_entries, built_s, .. } = self;
        write!(
            f,
            "after {built_s:.0} s: {ledgers} ledgers, {segments} segments, {pruned_entries} pruned entries"
        )
    }
}
