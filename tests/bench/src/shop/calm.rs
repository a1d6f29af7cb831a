//! The time in which nothing fails and nobody asks for footage.

use std::ops::Range;
use std::time::Duration;

use anyhow::ensure;
use testbed::rig::eventually;
use wire::UnixMicros;
use wire::clock::wall;

use super::watch::{Sample, Shop};
use crate::findings::{Aim, Findings};
use crate::series::{Series, mean};
use crate::shop_cameras::{CAMERAS, Stream};

const NEWEST_PICTURE_S: Aim = Aim::AtMost(2.5);
const USEFUL_SHARE: Aim = Aim::AtLeast(0.85);
/// Caches still fill in a shorter time, so growth is judged only from this length on.
const FLAT_AFTER: Duration = Duration::from_secs(1800);
/// Half of one of the journal's files, which come and go whole.
const JOURNAL_GROWTH_MB: Aim = Aim::AtMost(32.0);
const MEMORY_GROWTH_MB: Aim = Aim::AtMost(16.0);
const PATIENCE: Duration = Duration::from_secs(30);

/// The calm time, and what the keeper had at its end.
pub(super) struct Calm {
    pub(super) period: Range<UnixMicros>,
    /// The bytes of all complete segments.
    stored_bytes: u64,
    /// The bytes that the keeper has received from the shop within the period.
    received_bytes: u64,
    /// What those segments cover, by camera and stream.
    recorded: Vec<(&'static str, Stream, Vec<Range<UnixMicros>>)>,
}

impl Calm {
    pub(super) fn play(shop: &mut Shop<'_>, length: Duration) -> anyhow::Result<Self> {
        let start = wall();
        let received_before = shop.keeper.received_bytes()?;
        shop.watch(length)?;
        let received_bytes = shop.keeper.received_bytes()?.saturating_sub(received_before);
        let mut calm = Self { period: start..wall(), stored_bytes: 0, received_bytes, recorded: Vec::new() };
        for index in 0..CAMERAS.len() {
            eventually("the keeper lists what it has", PATIENCE, || calm.note_stored(shop, index))?;
        }
        Ok(calm)
    }

    /// Notes the bytes and the timelines of a camera, unless a segment arrives between the two.
    fn note_stored(&mut self, shop: &Shop<'_>, index: usize) -> anyhow::Result<()> {
        let camera = CAMERAS[index];
        let bytes = shop.keeper.stored()?[index].bytes;
        let mut recorded = Vec::new();
        for stream in shop.streams {
            let spans = shop.keeper.spans(camera, *stream, &(shop.began..wall()), &["recorded"])?;
            recorded.push((camera, *stream, spans));
        }
        ensure!(shop.keeper.stored()?[index].bytes == bytes, "segments of {camera} keep arriving");
        self.stored_bytes += bytes;
        self.recorded.append(&mut recorded);
        Ok(())
    }

    pub(super) fn judge(&self, shop: &Shop<'_>, findings: &mut Findings) -> anyhow::Result<()> {
        let aim = shop.carries_every_camera().then_some(NEWEST_PICTURE_S);
        findings.state("newest_picture_s_p50", shop.newest_picture_s(&self.period, 0.5), None);
        findings.state("newest_picture_s_p99", shop.newest_picture_s(&self.period, 0.99), aim);
        let exportable = self.exportable_share(shop)?;
        findings.state("exportable_share_of_stored", exportable, None);
        let useful = self.stored_share(shop).map(|stored| stored * exportable);
        findings.state("useful_share", useful, Some(USEFUL_SHARE));
        self.judge_growth(shop, findings);
        Ok(())
    }

    /// The share of the line that became complete segments. What the line has beyond the cameras' rate doesn't count.
    fn stored_share(&self, shop: &Shop<'_>) -> Option<f64> {
        // Segments are large steps, so this takes a slope. Its clock advances by a second with each megabit that the line can carry.
        let megabits =
            |until| shop.line.megabits(&(self.period.start..until), |rate| rate.min(shop.all_mbit()));
        let mut series = Series::default();
        for (at, stored) in shop.looks.range(self.period.clone()) {
            series
                .push(Duration::from_secs_f64(megabits(*at)), stored.iter().map(|camera| camera.bytes).sum());
        }
        // Segments also become complete with pieces that had arrived before the period.
        let received = self.received_bytes as f64 / megabits(self.period.end);
        series.rate(Duration::ZERO).map(|bytes| bytes.min(received) * 8e-6)
    }

    /// The share of the stored bytes that exports return as pictures. Containers and second copies are the rest.
    fn exportable_share(&self, shop: &Shop<'_>) -> anyhow::Result<f64> {
        let mut bytes = 0;
        for (camera, stream, spans) in &self.recorded {
            bytes += shop.keeper.export(camera, *stream, spans)?.values().sum::<usize>();
        }
        Ok(bytes as f64 / self.stored_bytes.max(1) as f64)
    }

    /// Growth is the mean of the last third of the samples, less that of the third before.
    fn judge_growth(&self, shop: &Shop<'_>, findings: &mut Findings) {
        let samples = Vec::from_iter(shop.samples.iter().filter(|sample| self.period.contains(&sample.at)));
        let growth = |figure: &dyn Fn(&Sample) -> Option<f64>| {
            let values = Vec::from_iter(samples.iter().filter_map(|sample| figure(sample)));
            let mut thirds = values.rchunks((values.len() / 3).max(1)).map(mean);
            let last = thirds.next()?;
            Some(last - thirds.next()?)
        };
        let is_long = self.period.end.since(self.period.start) >= FLAT_AFTER;
        findings.state(
            "journal_mb_max",
            samples.iter().map(|sample| sample.journal_mb).reduce(f64::max),
            None,
        );
        let journal = growth(&|sample| Some(sample.journal_mb));
        findings.state("journal_growth_mb", journal, is_long.then_some(JOURNAL_GROWTH_MB));
        let memory = samples.iter().flat_map(|sample| sample.memory_mb.values().copied());
        findings.state("memory_mb_max", memory.reduce(f64::max), None);
        let daemons = shop.nodes.iter().chain([shop.recorder]);
        let growths =
            daemons.filter_map(|daemon| growth(&|sample| sample.memory_mb.get(&daemon.name).copied()));
        findings.state("memory_growth_mb", growths.reduce(f64::max), is_long.then_some(MEMORY_GROWTH_MB));
    }
}
