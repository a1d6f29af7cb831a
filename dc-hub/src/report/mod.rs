//! The report on how well each site was recorded. It is made from the indexes and the drills of all nodes, so it is the same at
//! each. An index keeps the extents of footage that has expired, so any past period can be reported.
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

use access::{Caller, Right};
use api::footage::Period;
use api::report::{RecordingReport, ReportedSite};
use cluster::cameras::site_names;
use custody::keepers::Oldest;
use serve::{ApiError, FootageSurvey, SurveyedSite};
use takeover::drills::{DrillService, DrillsOfPeriod};
use wire::{SiteId, TimeRange};

use crate::overview::HubView;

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
        let state = self.drills.log().state();
        let mut sites = survey.streams().await?;
        for id in state.sites().keys() {
            sites.entry(id.clone()).or_default();
        }
        sites.retain(|site, _| is_wanted(site));
        if let Some(site) = only.filter(|_| sites.is_empty()) {
            return Err(ApiError::not_found(format!("there is no site {site} that you may see")));
        }
        let oldest = match self.hub.keepers() {
            Some(keepers) => keepers.oldest_of_all().await,
            None => Oldest::default(),
        };
        let DrillsOfPeriod { sites: drills, is_incomplete } =
            self.drills.of_period(sites.keys().cloned().collect(), range).await;
        let is_asked_for = only.is_some();
        let listed_max = if is_asked_for { tally::LISTED_OF_ONE_MAX } else { tally::LISTED_MAX };
        let hub = self.hub.clone();
        let now = wire::clock::wall();
        let examine = move |surveyed: SurveyedSite<'_>| {
            let site = surveyed.site;
            let known = state.site(site);
            let drills = Vec::from_iter(drills.get(site).into_iter().flat_map(|drills| drills.values()));
            let link = hub.link(site);
            let mut labels = state.accounts().labels(site).into_iter().flatten();
            let at_site = link.as_ref().and_then(|link| link.outlook.retention.as_ref()?.oldest_us);
            let at_site = at_site.filter(|_| known.is_some_and(|known| known.has_recorder()));
            let reported = ReportedSite {
                oldest_us: at_site.into_iter().chain(oldest.since.get(site).copied()).min(),
                name: labels.find(|(label, _)| label.to_string() == "name").map(|(_, name)| name.clone()),
                camera_names: site_names(&state, site, link.as_ref()).cameras,
                storage_days: link.and_then(|link| link.outlook.storage_days),
                ..tally::site(&surveyed, &drills, tally::Times { range, now }, listed_max)
            };
            let has_closed = reported.cameras == 0 && known.is_some_and(|known| known.removed.is_some());
            let is_later = oldest.entries_since.get(site).is_some_and(|since| *since >= range.end);
            let out_of_service = has_closed || (reported.cameras == 0 && is_later);
            // Otherwise every shop that has ever closed would stay in the daily report.
            (is_asked_for || !has_closed).then_some(ReportedSite { out_of_service, ..reported })
        };
        let sites = survey.examine(sites.into_iter().collect(), examine).await?;
        let sites = Vec::from_iter(sites.into_iter().flatten());
        let state = self.drills.log().state();
        let is_revoked =
            |id: &SiteId| state.site(id).is_some_and(|site| site.revoked && site.removed.is_none());
        let mut revoked = Vec::from_iter(sites.iter().map(|site| site.site.clone()).filter(is_revoked));
        revoked.sort();
        let range = Period::new(range.start, range.end);
        let mut kept_longer = self.retention.kept_longer(&state, &self.hub.links());
        kept_longer.retain(|one| SiteId::new(&one.site).is_ok_and(|site| is_wanted(&site)));
        Ok(RecordingReport { range, kept_longer, sites, revoked, drills_incomplete: is_incomplete }
            .worst_first())
    }
}
