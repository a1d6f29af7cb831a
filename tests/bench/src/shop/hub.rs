//! Asks the shop's keeper what it has.

use std::collections::BTreeMap;
use std::ops::Range;

use anyhow::Context;
use serde_json::{Value, json};
use testbed::rig::Daemon;
use wire::UnixMicros;

use crate::shop_cameras::{CAMERAS, FRAMES_PER_S, Stream};
use crate::shop_footage::{MISDATED_MAX, Pictures, StreamAt, periods_with};

pub(super) const SITE: &str = "shop";

/// The node that keeps the shop's footage.
#[derive(Clone, Copy)]
pub(super) struct Keeper<'a>(pub(super) &'a Daemon);

/// What the keeper's metrics say of a camera, in all its streams.
#[derive(Clone, Copy)]
pub(super) struct Stored {
    pub(super) newest: Option<UnixMicros>,
    /// The bytes of complete segments.
    pub(super) bytes: u64,
}

impl Keeper<'_> {
    pub(super) fn stored(self) -> anyhow::Result<[Stored; CAMERAS.len()]> {
        let metrics = self.0.metrics()?;
        let lines =
            metrics.lines().filter_map(|line| line.strip_prefix("holdfast_camera_")?.rsplit_once(' '));
        let values = BTreeMap::from_iter(lines);
        Ok(CAMERAS.map(|camera| {
            let value = |name: &str| {
                values
                    .get(format!("{name}{{site=\"{SITE}\",camera=\"{camera}\"}}").as_str())?
                    .parse::<f64>()
                    .ok()
            };
            Stored {
                newest: value("newest_held_timestamp_seconds")
                    .map(|seconds| UnixMicros((seconds * 1e6) as i64)),
                bytes: value("held_bytes").unwrap_or(0.0) as u64,
            }
        }))
    }

    /// The bytes of all kinds that it has received from the shop.
    pub(super) fn received_bytes(self) -> anyhow::Result<u64> {
        let metrics = self.0.metrics()?;
        let name = format!("holdfast_site_received_bytes_total{{site=\"{SITE}\"}} ");
        let value = metrics.lines().find_map(|line| line.strip_prefix(&name));
        Ok(value.context("the keeper has received nothing from the shop")?.parse()?)
    }

    /// The parts of a period that have one of these states in a stream's timeline.
    pub(super) fn spans(
        self,
        camera: &str,
        stream: Stream,
        period: &Range<UnixMicros>,
        states: &[&str],
    ) -> anyhow::Result<Vec<Range<UnixMicros>>> {
        let spans = self.0.ask(|client| StreamAt { site: SITE, camera, stream }.timeline(&client, period))?;
        Ok(periods_with(&spans, states))
    }

    /// Exports recorded spans of a stream, and reads the pictures in the files.
    pub(super) fn export(
        self,
        camera: &str,
        stream: Stream,
        spans: &[Range<UnixMicros>],
    ) -> anyhow::Result<Pictures> {
        self.0.ask(|client| StreamAt { site: SITE, camera, stream }.export(&client, spans))
    }

    /// The pictures of a period, and some around it, that can be exported from any of these streams.
    pub(super) fn pictures(
        self,
        camera: &str,
        streams: &[Stream],
        period: &Range<UnixMicros>,
    ) -> anyhow::Result<Pictures> {
        let wider = period.start - MISDATED_MAX..period.end + MISDATED_MAX;
        let mut pictures = Pictures::new();
        for stream in streams {
            let spans = self.spans(camera, *stream, &wider, &["recorded"])?;
            pictures.append(&mut self.export(camera, *stream, &spans)?);
        }
        Ok(pictures)
    }

    /// Prints and returns the status's problems, and what it says of the line and of each camera's protection.
    pub(super) fn status(self) -> anyhow::Result<Value> {
        let status = self.0.get("/status")?;
        let problems = status["problems"].as_array().context("a status has problems")?;
        let problems = Vec::from_iter(
            problems.iter().map(|one| json!({ "kind": one["kind"], "message": one["message"] })),
        );
        let protection = self.0.get(&format!("/sites/{SITE}/why"))?["protection"].take();
        eprintln!("  the status has {} problems, and calls the cameras {protection}", problems.len());
        problems.iter().for_each(|problem| eprintln!("    {}: {}", problem["kind"], problem["message"]));
        let line = &status["lines"][SITE];
        eprintln!("  it says of the line: {line}");
        Ok(json!({ "line": line, "problems": problems, "protection": protection }))
    }
}

pub(super) fn seconds(period: &Range<UnixMicros>) -> f64 {
    period.end.since(period.start).as_secs_f64()
}

/// The share that `pictures` has of those that a camera took in a period of whole seconds.
pub(super) fn share(pictures: &Pictures, period: &Range<UnixMicros>) -> f64 {
    pictures.range(period.clone()).count() as f64 / (seconds(period) * FRAMES_PER_S as f64)
}
