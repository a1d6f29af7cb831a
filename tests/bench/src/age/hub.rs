//! A real hub of one node on a vault that was built beforehand. It has no age limit, so that it changes nothing between rounds.

use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use api::footage::Coverage;
use ops::client::Client;
use serde::Serialize;
use testbed::rig::{Daemon, eventually};
use wire::UnixMicros;

use super::history::{DAY_HOURS, HOUR_S, History, SITE};
use crate::cpu::memory_mb;
use crate::latency::Latency;
use crate::loopback::{Installation, LoopbackPlan};

const PATIENCE: Duration = Duration::from_secs(120);
const DAY_S: f64 = (DAY_HOURS * HOUR_S) as f64;

pub(super) struct Hub {
    history: History,
    daemon: Daemon,
}

#[derive(Clone, Copy, Serialize)]
pub(super) struct HubFigures {
    /// Until it accepts sites.
    pub(super) start_ms: f64,
    /// After the requests, without program code and other mapped files.
    pub(super) memory_mb: f64,
    /// The last day of all cameras, as a timeline shows it.
    pub(super) coverage_ms: f64,
    /// The last day of one camera, segment by segment.
    pub(super) spans_ms: f64,
}

impl HubFigures {
    pub(super) fn median(rounds: &[Self]) -> Self {
        let of = |figure: fn(&Self) -> f64| {
            let mut all: Vec<_> = rounds.iter().map(figure).collect();
            all.sort_by(f64::total_cmp);
            all[all.len() / 2]
        };
        Self {
            start_ms: of(|round| round.start_ms),
            memory_mb: of(|round| round.memory_mb),
            coverage_ms: of(|round| round.coverage_ms),
            spans_ms: of(|round| round.spans_ms),
        }
    }
}

impl Hub {
    pub(super) fn install(dir: &Path, history: History) -> anyhow::Result<Self> {
        Ok(Self { history, daemon: Installation::make(&LoopbackPlan::new(dir, 0))?.hub })
    }

    pub(super) fn vault_dir(&self) -> &Path {
        &self.daemon.store
    }

    /// The first start, which founds the control log. Fails unless the hub tells the history rightly, also where it is pruned.
    pub(super) fn check(&self) -> anyhow::Result<()> {
        self.daemon.start()?;
        let (client, history) = (self.client()?, self.history);
        let held_s = history.held().end.since(history.held().start).as_secs_f64();
        for camera in history.camera_ids() {
            let of_day = |day| {
                let found = client.get(&spans_path(&camera, history.day(day)))?;
                anyhow::Ok(serde_json::from_value::<Coverage>(found)?)
            };
            let last = of_day(history.days - 1)?;
            let is_right = (last.recorded_s + history.segment_s as f64 - DAY_S).abs() < 1.0;
            ensure!(is_right, "{} s of the last day are recorded", last.recorded_s);
            for day in 0..history.days - history.keep_days {
                let Coverage { recorded_s, gaps_s, unexplained_s, spans, .. } = of_day(day)?;
                let kept_s = if history.day(day).contains(&history.held().start) { held_s } else { 0.0 };
                let is_right =
                    (recorded_s - kept_s).abs() + (gaps_s + kept_s - DAY_S).abs() + unexplained_s < 1.0;
                ensure!(
                    is_right,
                    "day {day} of {camera} should have expired, apart from {kept_s} s: {spans:?}"
                );
            }
        }
        self.daemon.stop().map(drop)
    }

    pub(super) fn measure(&self) -> anyhow::Result<HubFigures> {
        let began = wire::clock::now();
        self.daemon.start()?;
        let start_ms = began.elapsed().as_secs_f64() * 1000.0;
        let (client, day) = (self.client()?, self.history.day(self.history.days - 1));
        let cameras: Vec<_> = self.history.camera_ids().map(|id| format!("{SITE}/{id}")).collect();
        let first = self.history.camera_ids().next().context("there is no camera")?;
        let time = |path: String| Latency::of(|| client.get(&path).map(drop)).map(|latency| latency.p50_ms);
        let coverage_ms =
            time(format!("/coverage?cameras={}&from={}&to={}", cameras.join(","), day.start.0, day.end.0))?;
        let spans_ms = time(spans_path(&first, day))?;
        let memory_mb = memory_mb(self.daemon.process_id()?, "Anonymous:")?;
        self.daemon.stop()?;
        Ok(HubFigures { start_ms, memory_mb, coverage_ms, spans_ms })
    }

    /// Once retention has looked at the vault, so that its memory counts.
    fn client(&self) -> anyhow::Result<Client> {
        let client = self.daemon.client()?;
        eventually("retention has made a step", PATIENCE, || {
            let status = client.get("/status")?;
            ensure!(status["vault"]["retention"]["free_bytes"].as_u64() > Some(0), "{status}");
            Ok(())
        })?;
        Ok(client)
    }
}

fn spans_path(camera: &str, time: Range<UnixMicros>) -> String {
    format!("/sites/{SITE}/cameras/{camera}/coverage?from={}&to={}", time.start.0, time.end.0)
}
