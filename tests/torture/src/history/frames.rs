//! Checks that what the report calls recorded has its frames, whoever has recorded it.

use std::collections::BTreeSet;

use anyhow::{Context, ensure};
use media::export::read_export_fragments;
use media::proof::verify_export;
use testbed::oracle;
use testbed::rig::Daemon;

use super::answers::{MARGIN, period_of};
use super::closed_periods::PARTNER;
use super::model::{Period, SECOND, Time};
use super::play::Player;
use super::stage::{FRAMES_PER_S, Lines};
use crate::ask::{self, list};

const FRAME: Time = SECOND / FRAMES_PER_S;
/// The report may be wrong by this share, and by a frame at each end of a recording.
const TOLERANCE: f64 = 0.01;

impl<N: Lines> Player<N> {
    /// Exports all footage of a range from where the timeline says that it is, and compares its frames with the report. What has
    /// expired is left to the rule about closed periods.
    pub(super) fn count_reported_frames(
        &self,
        node: usize,
        site: usize,
        range: Period,
    ) -> anyhow::Result<()> {
        let node = &self.stage.hubs[node];
        let recorder = &self.stage.sites[site].agent;
        let report = ask::json(node, &format!("/report?site={}&{}", recorder.name, range.query()))?;
        let reported_s = report["sites"][0]["recorded_s"].as_f64().context("the report lacks the site")?;
        let camera = self.stage.camera_path(site);
        let coverage = ask::json(node, &format!("{camera}/coverage?summary=1&{}", range.query()))?;
        let mut found = 0;
        let mut short = Vec::new();
        for span in list(&coverage["spans"]) {
            let (period, is_at_partner) = (period_of(span), span["source"] == "partner");
            let holder = match span["state"].as_str() {
                Some("recorded" | "tail") => node,
                Some("gap") if span["cause"] == "expired" => {
                    found += period.to - period.from;
                    continue;
                }
                Some("arriving" | "at_site") if is_at_partner => &self.stage.sites[PARTNER].agent,
                Some("arriving" | "at_site") => recorder,
                _ => continue,
            };
            let frames = exported_frames(holder, &camera, period)
                .with_context(|| format!("export {span} of {} at {}", recorder.name, holder.name))?;
            let filled = (frames + 2) * FRAME;
            found += filled.min(period.to - period.from);
            if filled < period.to - period.from {
                short.push(format!("{frames} frames in {span}"));
            }
        }
        let found_s = found as f64 / SECOND as f64;
        ensure!(
            found_s >= reported_s * (1.0 - TOLERANCE),
            "{} reports {reported_s} s of {} as recorded, and there are frames for {found_s} s: {}",
            node.name,
            recorder.name,
            short.join(", ")
        );
        Ok(())
    }
}

/// Counts the different frames of a period. An export may end early, so that can take several.
fn exported_frames(daemon: &Daemon, camera: &str, period: Period) -> anyhow::Result<i64> {
    let mut frames = BTreeSet::new();
    let mut left = Period { from: period.from + MARGIN, to: period.to - MARGIN };
    while left.to - left.from > FRAME {
        // Through the daemon's own client, since a site on a cable serves only HTTPS.
        let file = match daemon.download(&format!("{camera}/export.mp4?tail=1&{}", left.query())) {
            // Such a time has no frames, and counts against the tolerance like any other that lacks them.
            Err(error) if format!("{error:#}").contains("nothing in this range can be exported") => break,
            file => file?,
        };
        let end = verify_export(&file[..]).to_us;
        for fragment in read_export_fragments(&file.into())? {
            let fragment = fragment?;
            frames
                .extend(fragment.video.iter().map(|sample| oracle::frame_hash(fragment.codec, &sample.data)));
        }
        if end <= left.from {
            break;
        }
        left.from = end + MARGIN;
    }
    Ok(frames.len().try_into()?)
}
