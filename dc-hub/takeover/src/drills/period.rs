//! The drills of each site in a period.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use api::report::ReportedDrill;
use decide::SiteId;
use wire::{TimeRange, UnixMicros};

use super::DrillService;
use super::gather::{Wanted, WantedDrills};
use super::requests::new_id;

/// A drill's id has the time of the request, by another clock than its begin.
const ID_TOLERANCE: Duration = Duration::from_secs(300);
const DRILLS_PER_QUESTION: usize = 50;
const QUESTIONS_MAX: usize = 200;

pub struct PastDrill {
    pub shown: ReportedDrill,
    /// As planned, if there is no report.
    pub ended: UnixMicros,
}

#[derive(Default)]
pub struct DrillsOfPeriod {
    /// By site and id.
    pub sites: BTreeMap<SiteId, BTreeMap<String, PastDrill>>,
    /// Some reports weren't read. The last drill of each site and kind is known without them.
    pub is_incomplete: bool,
}

impl DrillService {
    /// Those that began in the period.
    pub async fn of_period(&self, sites: BTreeSet<SiteId>, range: TimeRange) -> DrillsOfPeriod {
        let mut found = DrillsOfPeriod::default();
        let mut add = |site: &SiteId, drill: PastDrill| {
            if range.contains(drill.shown.begun_us) && sites.contains(site) {
                found.sites.entry(site.clone()).or_default().insert(drill.shown.id.clone(), drill);
            }
        };
        for (name, site) in self.log().state().sites() {
            for last in site.last_drills.values() {
                let Some(order) = &last.order else { continue };
                let shown = ReportedDrill { id: order.id.clone(), begun_us: last.begun, ok: last.passed };
                add(name, PastDrill { shown, ended: last.begun + order.length });
            }
        }
        let earliest = new_id(range.start - ID_TOLERANCE, 0);
        let (mut before, mut is_unasked) = (Some(new_id(range.end + ID_TOLERANCE, 0)), false);
        for _ in 0..QUESTIONS_MAX {
            let drills = WantedDrills::Latest { before: before.clone(), count: DRILLS_PER_QUESTION };
            let Ok(gathered) = self.gather(Wanted { drills, sites: Some(sites.clone()) }).await else {
                break;
            };
            for report in gathered.reports.into_values().flatten() {
                let begun_us = report.course.begun_us;
                let ended = report.course.ended_us.unwrap_or(begun_us + Duration::from_secs(report.length_s));
                let shown = ReportedDrill { id: report.id, begun_us, ok: Some(report.ok) };
                add(&report.site, PastDrill { shown, ended });
            }
            is_unasked |= gathered.unasked.is_some();
            before = gathered.complete_from.filter(|id| *id > earliest);
            if before.is_none() {
                break;
            }
        }
        DrillsOfPeriod { is_incomplete: is_unasked || before.is_some(), ..found }
    }
}
