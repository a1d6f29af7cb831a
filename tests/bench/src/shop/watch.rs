//! Lets time pass in the running shop, and takes samples meanwhile.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use serde::Serialize;
use testbed::rig::Daemon;
use wire::UnixMicros;
use wire::clock::wall;

use super::hub::{Keeper, Stored, seconds};
use super::line::Line;
use super::till::Till;
use crate::cpu::memory_mb;
use crate::series::quantile;
use crate::shop_cameras::{CAMERAS, Stream};

/// The pause between two looks at the keeper. It doesn't divide a second, so that the looks meet every phase of a fragment.
const PAUSE: Duration = Duration::from_millis(370);
/// The pause while no figure depends on the looks, which cost the keeper CPU time.
const LONG_PAUSE: Duration = Duration::from_secs(3);
const SAMPLE_EVERY: Duration = Duration::from_secs(10);

/// The running shop and its hub.
pub(super) struct Shop<'a> {
    pub(super) nodes: &'a [Daemon],
    pub(super) keeper: Keeper<'a>,
    pub(super) recorder: &'a Daemon,
    /// The streams of each camera, the largest first.
    pub(super) streams: &'a [Stream],
    pub(super) line: Line,
    pub(super) till: Till,
    /// When the recorder was started.
    pub(super) began: UnixMicros,
    /// What the keeper had of each camera, by when it answered.
    pub(super) looks: BTreeMap<UnixMicros, [Stored; CAMERAS.len()]>,
    pub(super) looks_closely: bool,
    pub(super) samples: Vec<Sample>,
}

/// The state at one moment, and how the time since the sample before has gone.
#[derive(Serialize)]
pub(super) struct Sample {
    #[serde(skip)]
    pub(super) at: UnixMicros,
    #[serde(skip)]
    sent_bytes: u64,
    at_s: u64,
    line_mbit: f64,
    sent_mbit: f64,
    newest_picture_s_max: f64,
    till_ms_p95: f64,
    /// The files of all nodes' journals of unfinished segments.
    pub(super) journal_mb: f64,
    /// The resident memory of each running daemon, without its code.
    pub(super) memory_mb: BTreeMap<String, f64>,
}

impl Shop<'_> {
    /// What the smallest streams of all cameras need together, in Mbit/s.
    pub(super) fn smallest_mbit(&self) -> f64 {
        self.streams.last().map_or(0.0, of_all_cameras_mbit)
    }

    /// What all streams need together, in Mbit/s.
    pub(super) fn all_mbit(&self) -> f64 {
        self.streams.iter().map(of_all_cameras_mbit).sum()
    }

    /// Whether the line always has room for one stream of each camera. Some aims can't be met otherwise.
    pub(super) fn carries_every_camera(&self) -> bool {
        self.smallest_mbit() < self.line.lowest_mbit()
    }

    pub(super) fn watch(&mut self, length: Duration) -> anyhow::Result<()> {
        self.watch_until(length, || Ok(false)).map(drop)
    }

    /// Returns whether the condition came true within `limit`.
    pub(super) fn watch_until(
        &mut self,
        limit: Duration,
        mut holds: impl FnMut() -> anyhow::Result<bool>,
    ) -> anyhow::Result<bool> {
        let end = wall() + limit;
        while wall() < end {
            if holds()? {
                return Ok(true);
            }
            self.line.advance()?;
            let is_overdue =
                self.looks.last_key_value().is_none_or(|(at, _)| wall().since(*at) >= LONG_PAUSE);
            if self.looks_closely || is_overdue {
                let stored = self.keeper.stored()?;
                self.looks.insert(wall(), stored);
            }
            self.sample_if_due()?;
            std::thread::sleep(PAUSE);
        }
        Ok(false)
    }

    /// A quantile of the age of each camera's newest picture at the keeper, for the camera that is worst off.
    pub(super) fn newest_picture_s(&self, period: &Range<UnixMicros>, share: f64) -> f64 {
        let of_camera = |camera: usize| {
            let looks = self.looks.range(period.clone());
            let ages =
                looks.map(|(at, stored)| at.since(stored[camera].newest.unwrap_or(self.began)).as_secs_f64());
            quantile(&mut Vec::from_iter(ages), share)
        };
        (0..CAMERAS.len()).map(of_camera).fold(0.0, f64::max)
    }

    fn sample_if_due(&mut self) -> anyhow::Result<()> {
        let before = self.samples.last();
        let period = before.map_or(self.began, |sample| sample.at)..wall();
        if period.end.since(period.start) < SAMPLE_EVERY {
            return Ok(());
        }
        let sent_bytes = self.line.modem.sent_bytes()?;
        let running = self.nodes.iter().chain([self.recorder]).filter(|daemon| daemon.is_running());
        let memory =
            running.map(|daemon| Ok((daemon.name.clone(), memory_mb(daemon.process_id()?, "Anonymous:")?)));
        let sample = Sample {
            at: period.end,
            sent_bytes,
            at_s: period.end.since(self.began).as_secs(),
            line_mbit: self.line.megabits(&period, |rate| rate) / seconds(&period),
            sent_mbit: (sent_bytes - before.map_or(0, |sample| sample.sent_bytes)) as f64 * 8e-6
                / seconds(&period),
            newest_picture_s_max: self.newest_picture_s(&period, 1.0),
            till_ms_p95: self.till.added_ms_p95(&period),
            journal_mb: self.nodes.iter().map(journal_mb).sum::<anyhow::Result<f64>>()?,
            memory_mb: memory.collect::<anyhow::Result<_>>()?,
        };
        eprintln!(
            "{:5} s: sent {:4.1} of {:4.1} Mbit/s, newest picture up to {:4.1} s, till {:3.0} ms, journal {:3.0} MB, memory {}",
            sample.at_s,
            sample.sent_mbit,
            sample.line_mbit,
            sample.newest_picture_s_max,
            sample.till_ms_p95,
            sample.journal_mb,
            Vec::from_iter(sample.memory_mb.iter().map(|(name, mb)| format!("{name} {mb:.0} MB"))).join(", "),
        );
        self.samples.push(sample);
        Ok(())
    }
}

fn of_all_cameras_mbit(stream: &Stream) -> f64 {
    f64::from(stream.kbit) * CAMERAS.len() as f64 / 1e3
}

fn journal_mb(node: &Daemon) -> anyhow::Result<f64> {
    // A file may be deleted meanwhile.
    let files = std::fs::read_dir(node.store.join("tails"))?.filter_map(|file| file.ok()?.metadata().ok());
    Ok(files.map(|file| file.len()).sum::<u64>() as f64 / 1e6)
}
