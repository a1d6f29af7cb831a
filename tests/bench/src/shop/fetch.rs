//! Somebody fetches ten seconds of a main stream.

use std::ops::Range;
use std::time::Duration;

use anyhow::Context;
use api::fetches::FetchProgress;
use serde_json::json;
use wire::UnixMicros;
use wire::clock::wall;

use super::hub::{SITE, seconds, share};
use super::watch::Shop;
use crate::findings::{Aim, Findings};
use crate::shop_cameras::{CAMERAS, MAIN};

const LENGTH: Duration = Duration::from_secs(10);
/// How long ago the footage began. The site has finished its segments by then.
const AGE: Duration = Duration::from_secs(25);
const TIMEOUT: Duration = Duration::from_secs(60);
/// Pictures are dated by their arrival, so those this close to an end of the footage may lie beyond it.
const EDGE: Duration = Duration::from_secs(1);

/// A fetch that is done or was given up.
pub(super) struct Fetch {
    /// The time for which it was awaited.
    pub(super) period: Range<UnixMicros>,
    is_done: bool,
    /// The size of the segments that the hub lacked. Ten seconds usually touch two.
    lacking_bytes: u64,
    /// The share of its frames that could be exported right afterwards.
    exported_share: f64,
}

impl Fetch {
    /// Fetches from the camera of which the hub has least.
    pub(super) fn play(shop: &mut Shop<'_>) -> anyhow::Result<Self> {
        let keeper = shop.keeper;
        let from = wall() - AGE;
        let footage = from..from + LENGTH;
        let mut at_hub = Vec::new();
        for camera in CAMERAS.into_iter().rev() {
            let spans = keeper.spans(camera, MAIN, &footage, &["recorded", "tail"])?;
            at_hub.push((camera, spans.iter().map(|span| span.end.since(span.start)).sum::<Duration>()));
        }
        let (camera, _) =
            at_hub.into_iter().min_by_key(|(_, length)| *length).context("a shop has cameras")?;
        let asked = wall();
        let request = json!({ "stream": MAIN.name, "from_us": footage.start, "to_us": footage.end });
        let begun = keeper.0.post(&format!("/sites/{SITE}/cameras/{camera}/fetch"), &request)?;
        let begun: FetchProgress = serde_json::from_value(begun)?;
        let progress = format!("/fetches/{}", begun.fetch.id);
        let is_done =
            begun.fetch.done || shop.watch_until(TIMEOUT, || Ok(keeper.0.get(&progress)?["done"] == true))?;
        let period = asked..wall();
        let pictures = keeper.pictures(camera, &[MAIN], &footage)?;
        let exported_share = share(&pictures, &(footage.start + EDGE..footage.end - EDGE));
        Ok(Self { period, is_done, lacking_bytes: begun.left.bytes, exported_share })
    }

    /// It may take twice the time that ten seconds need on what the smallest streams leave of the line.
    pub(super) fn judge(&self, shop: &Shop<'_>, findings: &mut Findings) {
        let took_s = seconds(&self.period);
        let free_mbit =
            shop.line.megabits(&self.period, |rate| (rate - shop.smallest_mbit()).max(0.0)) / took_s;
        let allowed_s = |megabits: f64| (free_mbit > 0.0).then(|| 2.0 * megabits / free_mbit);
        let allowed = allowed_s(LENGTH.as_secs_f64() * f64::from(MAIN.kbit) / 1e3);
        findings.state("fetch_s", self.is_done.then_some(took_s), allowed.map(Aim::AtMost));
        findings.state("fetch_allowed_s", allowed, None);
        findings.state("fetch_segments_mb", self.lacking_bytes as f64 / 1e6, None);
        findings.state("fetch_segments_allowed_s", allowed_s(self.lacking_bytes as f64 * 8e-6), None);
        findings.state(
            "fetch_exported_share",
            self.exported_share,
            self.is_done.then_some(Aim::AtLeast(1.0)),
        );
        findings.state("fetch_newest_picture_s_max", shop.newest_picture_s(&self.period, 1.0), None);
    }
}
