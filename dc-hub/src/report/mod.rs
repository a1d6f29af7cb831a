//! The report on how well each site was recorded. It is made from the footage and the drills of all nodes, so it is the same at
//! each, and can be made for any period that the hub still has.
//!
//! | module | holds |
//! |---|---|
//! | `tally` | a site's figures from its timelines (pure) |
//! | `takeovers` | takeovers from the standbys' footage (pure) |
//! | `http` | the HTTP API |
//! | `schedule` | which report is due (pure) |
//! | `letter` | the report as a mail (pure) |
//! | `mail` | sends it once a day |

pub(crate) mod http;
mod letter;
pub(crate) mod mail;
mod schedule;
mod takeovers;
mod tally;

use std::collections::BTreeSet;

use access::{Caller, Right};
use api::footage::Period;
use api::report::{RecordingReport, ReportedSite};
use cluster::cameras::site_names;
use serve::{ApiError, FootageSurvey, SurveyedSite};
use takeover::drills::{DrillService, DrillsOfPeriod};
use wire::{SiteId, StreamId, TimeRange};

use crate::overview::HubView;

/// Limits the work for one report: 31 days of 2,400 cameras are within it.
const CAMERA_HOURS_MAX: u64 = 2_000_000;

#[derive(Clone)]
pub(crate) struct Reporter {
    pub(crate) hub: HubView,
    pub(crate) drills: DrillService,
    pub(crate) retention: custody::retention::HubRetention,
}

struct Scope<'a> {
    caller: &'a Caller,
    only: Option<&'a SiteId>,
    /// It doesn't end in the future.
    range: TimeRange,
}

impl Reporter {
    async fn report(&self, survey: &FootageSurvey, scope: Scope<'_>) -> Result<RecordingReport, ApiError> {
        let Scope { caller, only, range } = scope;
        let is_wanted = |site: &SiteId| only.is_none_or(|only| only == site) && caller.may(Right::View, site);
        let (mut sites, mut revoked) = (survey.streams().await?, Vec::new());
        sites.retain(|site, _| is_wanted(site));
        for (id, site) in self.drills.log().state().sites().iter().filter(|(id, _)| is_wanted(id)) {
            if site.revoked {
                sites.remove(id);
                revoked.extend(site.removed.is_none().then(|| id.clone()));
            } else {
                sites.entry(id.clone()).or_default();
            }
        }
        if let Some(site) = only.filter(|_| sites.is_empty() && revoked.is_empty()) {
            return Err(ApiError::not_found(format!("no site {site} that you may see is in service")));
        }
        let cameras =
            |streams: &Vec<StreamId>| BTreeSet::from_iter(streams.iter().map(StreamId::camera)).len();
        check_amount(sites.values().map(cameras).sum(), range)?;

        let DrillsOfPeriod { sites: drills, is_incomplete } =
            self.drills.of_period(sites.keys().cloned().collect(), range).await;
        let (hub, state, now) = (self.hub.clone(), self.drills.log().state(), wire::clock::wall());
        let examine = move |surveyed: SurveyedSite<'_>| {
            let site = surveyed.site;
            let drills = Vec::from_iter(drills.get(site).into_iter().flat_map(|drills| drills.values()));
            let link = hub.link(site);
            let mut labels = state.accounts().labels(site).into_iter().flatten();
            ReportedSite {
                name: labels.find(|(label, _)| label.to_string() == "name").map(|(_, name)| name.clone()),
                camera_names: site_names(&state, site, link.as_ref()).cameras,
                storage_days: link.and_then(|link| link.outlook.storage_days),
                ..tally::site(&surveyed, &drills, tally::Times { range, now })
            }
        };
        let sites = survey.examine(sites.into_iter().collect(), range, examine).await?;
        let range = Period::new(range.start, range.end);
        let mut kept_longer = self.retention.kept_longer(&self.drills.log().state(), &self.hub.links());
        kept_longer.retain(|one| SiteId::new(&one.site).is_ok_and(|site| is_wanted(&site)));
        Ok(RecordingReport { range, kept_longer, sites, revoked, drills_incomplete: is_incomplete }
            .worst_first())
    }
}

fn check_amount(cameras: usize, range: TimeRange) -> Result<(), ApiError> {
    let hours = CAMERA_HOURS_MAX / (cameras as u64).max(1);
    if range.end.since(range.start).as_secs() <= hours * 3600 {
        return Ok(());
    }
    let detail = format!(
        "a report of {cameras} cameras covers at most {hours} hours; request a shorter period, or a single `site`"
    );
    Err(ApiError::invalid("from", detail))
}
