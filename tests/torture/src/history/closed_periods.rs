//! Checks that the report on a period which is over stays as it was, whatever expires, moves or closes since.

use anyhow::{Context, ensure};
use rand::seq::IndexedRandom;
use serde_json::Value;

use super::answers::Answer;
use super::model::{ClosedPeriod, Period, Rule, SECOND, Time};
use super::plan::Machine;
use super::play::{Player, now};
use super::stage::Lines;
use crate::ask::{self, list};

const LENGTH: Time = 10 * SECOND;
/// A period is closed no sooner after its end, so that its last segment is finished.
const CLOSED_AFTER: Time = 6 * SECOND;
/// Recordings that meet may each claim the time of a frame.
const TOLERANCE_S: f64 = 0.5;
/// The causes that say that footage was recorded, and is lost.
const LOSSES: [&str; 3] = ["disk_lost", "lost_before_replication", "corrupt"];
/// The site that stands by for the first one, in a layout with a pair.
pub(super) const PARTNER: usize = 1;

/// What the report says of one site and period, in seconds.
#[derive(Debug)]
struct Figures {
    recorded: f64,
    lost: f64,
    unknown: f64,
    /// Whether all of the period counts.
    is_whole: bool,
}

impl<N: Lines> Player<N> {
    /// Asks for all sites, since one that has closed must stay among them.
    fn figures(&self, node: usize, site: usize, period: Period) -> anyhow::Result<Figures> {
        let report = ask::json(&self.stage.hubs[node], &format!("/report?{}", period.query()))?;
        let row = list(&report["sites"]).iter().find(|row| row["site"] == *self.stage.sites[site].name);
        let row = row.unwrap_or(&Value::Null);
        let seconds = |value: &Value| value.as_f64().unwrap_or(0.0);
        let losses =
            list(&row["causes"]).iter().filter(|total| LOSSES.iter().any(|cause| total["cause"] == *cause));
        let counted: f64 =
            ["recorded_s", "missing_s", "unknown_s"].map(|key| seconds(&row[key])).iter().sum();
        Ok(Figures {
            recorded: seconds(&row["recorded_s"]),
            lost: losses.map(|total| seconds(&total["missing_s"])).sum(),
            unknown: seconds(&row["unknown_s"]),
            is_whole: counted > (LENGTH / SECOND) as f64 - TOLERANCE_S,
        })
    }

    /// Notes the figures of the latest period, once the node knows all of it.
    pub(super) fn close_period(&mut self, node: usize, site: usize) {
        let to = now() - CLOSED_AFTER;
        let period = Period { from: to - LENGTH, to };
        if period.from < self.sites[site].closed.last().map_or(self.began, |last| last.period.to) {
            return;
        }
        let figures = self.figures(node, site, period).ok();
        if let Some(figures) = figures.filter(|figures| figures.is_whole && figures.unknown == 0.0) {
            self.sites[site].closed.push(ClosedPeriod { period, recorded_s: figures.recorded });
            self.count("closed_periods");
        }
    }

    /// Fails unless the node still counts all of the period, and calls what was recorded of it recorded, lost or not known.
    pub(super) fn compare_closed(
        &self,
        node: usize,
        site: usize,
        closed: ClosedPeriod,
    ) -> anyhow::Result<()> {
        let found = self.figures(node, site, closed.period).context("ask for the report")?;
        // Where a partner loses its copy, the site's own gap shows again.
        let has_lost_partner = self.stage.layout.pair_and_gateway
            && site != PARTNER
            && (self.sites[PARTNER].is_gone
                || self.sites[site].is_gone
                || self.past.troubles.contains_key(&Machine::Site(PARTNER)));
        let is_kept = found.recorded + found.lost + found.unknown > closed.recorded_s - TOLERANCE_S;
        ensure!(
            found.is_whole && (is_kept || has_lost_partner),
            "{} reports {found:?} of {}, after {closed:?}",
            self.stage.hubs[node].name,
            self.stage.sites[site].name
        );
        Ok(())
    }

    /// Asks for one of the site's closed periods. A node that reports a problem may be behind.
    pub(super) fn closed_period(&mut self, node: usize, site: usize) -> Answer {
        let Some(&closed) = self.sites[site].closed.choose(&mut self.chance) else { return Answer::Right };
        let was_well =
            self.stage.faults.is_empty() && self.past.is_calm_since(now() - LENGTH) && self.is_well(node);
        match self.compare_closed(node, site, closed) {
            Ok(()) => Answer::Right,
            Err(error) if was_well && self.is_well(node) => {
                Answer::Wrong(Rule::PastChanged, format!("{error:#}"))
            }
            Err(error) => Answer::Unknown(format!("{error:#}")),
        }
    }
}
