//! `holdfast retention set --everywhere`: one change of the fleet that limits the sites' footage and the hub's alike.

use anyhow::Context;
use api::fleet::{
    ApplyFleet, ChangeSiteSettings, FleetDescription, FleetProfile, FleetSettings, SiteSettingsView,
};
use api::retention::RetentionLimit;
use ureq::http::Method;
use wire::SiteId;

use super::change::{ChangeArgs, Step};
use crate::client::clean;
use crate::commands::common::CommonArgs;
use crate::commands::requests::RequestArgs;

/// It has no labels and comes first, so it applies wherever nothing else is said.
const PROFILE: &str = FleetProfile::EVERYWHERE;

/// Without a `site`, it sets the default of all.
pub(in crate::commands) fn set_everywhere(
    site: Option<SiteId>,
    days: RetentionLimit,
    yes: bool,
    request: &RequestArgs,
) -> anyhow::Result<bool> {
    let common = CommonArgs { target: request.target.clone(), json: request.json };
    let (hub, change) = (common.open()?, ChangeArgs { dry_run: request.dry_run, yes, full: true, common });
    if let Some(site) = site {
        let path = format!("/sites/{site}/settings");
        let settings = limited(hub.fetch::<SiteSettingsView>(&path)?.value.typed.own, days)?;
        return change.carry_out(|hub, Step { dry_run, accept_deletion, .. }| {
            hub.call(
                Method::PUT,
                &path,
                Some(&ChangeSiteSettings { settings: settings.clone(), accept_deletion, dry_run }),
            )
        });
    }
    let mut fleet = hub.fetch::<FleetDescription>("/fleet")?.value.typed;
    match fleet.profiles.iter_mut().find(|profile| profile.name == PROFILE) {
        Some(profile) => {
            anyhow::ensure!(
                profile.labels.is_empty(),
                "the profile `{PROFILE}` is only for sites with certain labels: rename it first"
            );
            profile.settings = limited(profile.settings.clone(), days)?;
        }
        None => fleet.profiles.insert(
            0,
            FleetProfile {
                name: PROFILE.to_owned(),
                labels: Default::default(),
                settings: limited(FleetSettings::default(), days)?,
            },
        ),
    }
    let is_limited = |settings: &FleetSettings| {
        settings.hub_keep_days_max.is_some() || settings.site.footage.keep_days_max.is_some()
    };
    let sites = fleet
        .sites
        .iter()
        .filter(|site| site.ignore_profiles || is_limited(&site.settings))
        .map(|site| site.id.clone());
    let profiles = fleet.profiles.iter().filter(|one| one.name != PROFILE && is_limited(&one.settings));
    let exempt = Vec::from_iter(sites.chain(profiles.map(|one| format!("the profile {}", one.name))));
    if !exempt.is_empty() {
        eprintln!(
            "These have settings of their own, which win over the default: {}",
            clean(&exempt.join(", "))
        );
    }
    change.apply(ApplyFleet { fleet, ..ApplyFleet::default() })
}

fn limited(mut settings: FleetSettings, days: RetentionLimit) -> anyhow::Result<FleetSettings> {
    let RetentionLimit::AtMost(number) = days else { anyhow::bail!("--everywhere needs a number of days") };
    settings.site.footage.keep_days_max =
        Some(number.try_into().ok().context("--days is not a number of days")?);
    Ok(FleetSettings { hub_keep_days_max: Some(days), ..settings })
}
