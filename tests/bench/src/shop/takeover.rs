//! The recorder dies, and a standby records the cameras over the line.

use std::ops::Range;
use std::time::Duration;

use anyhow::Context;
use serde_json::json;
use wire::UnixMicros;

use super::hub::{SITE, seconds, share};
use super::watch::Shop;
use crate::findings::{Aim, Findings};
use crate::series::mean;
use crate::shop_cameras::CAMERAS;
use crate::shop_footage::MISDATED_MAX;

/// The length of the first part of a takeover, and of the later one.
const PART: Duration = Duration::from_secs(40);
const FIRST_SHARE: Aim = Aim::AtLeast(0.95);
const LATER_SHARE: Aim = Aim::AtLeast(0.99);
const REPORT_ERROR: Aim = Aim::AtMost(0.01);
/// What isn't in a complete segment at the keeper after this long counts as lost.
const COMPLETE_WITHIN: Duration = Duration::from_secs(40);

/// A takeover whose footage has reached the keeper.
pub(super) struct Takeover {
    /// It begins with the recorder's death.
    pub(super) period: Range<UnixMicros>,
}

impl Takeover {
    pub(super) fn play(shop: &mut Shop<'_>) -> anyhow::Result<Self> {
        let killed = shop.recorder.kill()?;
        let period = killed..killed + 2 * PART;
        shop.watch(2 * PART + MISDATED_MAX)?;
        let keeper = shop.keeper;
        let later = killed + PART..period.end + MISDATED_MAX / 2;
        let mut unfinished =
            Vec::from_iter(shop.streams.iter().flat_map(|stream| CAMERAS.map(|camera| (camera, *stream))));
        shop.watch_until(COMPLETE_WITHIN, || {
            while let Some(&(camera, stream)) = unfinished.last()
                && keeper.spans(camera, stream, &later, &["tail", "arriving"])?.is_empty()
            {
                unfinished.pop();
            }
            Ok(unfinished.is_empty())
        })?;
        Ok(Self { period })
    }

    /// Counts each camera's frames in any stream, and compares their sum with the report.
    pub(super) fn judge(&self, shop: &Shop<'_>, findings: &mut Findings) -> anyhow::Result<()> {
        let Range { start, end } = self.period;
        let answer = shop.keeper.0.get(&format!("/report?site={SITE}&from={}&to={}", start.0, end.0))?;
        let pictures = CAMERAS.iter().map(|camera| shop.keeper.pictures(camera, shop.streams, &self.period));
        let pictures = pictures.collect::<anyhow::Result<Vec<_>>>()?;
        let shares =
            |period: Range<UnixMicros>| Vec::from_iter(pictures.iter().map(|found| share(found, &period)));
        for (key, shares, aim) in [
            ("takeover_first_share", shares(start..start + PART), FIRST_SHARE),
            ("takeover_later_share", shares(start + PART..end), LATER_SHARE),
        ] {
            findings.state(
                key,
                shares.iter().copied().reduce(f64::min),
                shop.carries_every_camera().then_some(aim),
            );
            eprintln!("    by camera: {shares:.3?}");
            findings.summarize(&format!("{key}_by_camera"), json!(shares));
        }
        let report = &answer["sites"][0];
        findings.summarize("report", report.clone());
        let recorded_s = report["recorded_s"].as_f64().context("the report lacks the shop")?;
        // This is what other streams have of the main streams' holes.
        let instead_s = report["recorded_instead_s"].as_f64().context("the report lacks other streams")?;
        let all_s = seconds(&self.period) * CAMERAS.len() as f64;
        let exported = mean(&shares(start..end));
        let reported = (recorded_s + instead_s) / all_s;
        findings.state("takeover_exported_share", exported, None);
        findings.state("report_recorded_share", reported, None);
        findings.state("report_error", (reported - exported).abs(), Some(REPORT_ERROR));
        Ok(())
    }
}
