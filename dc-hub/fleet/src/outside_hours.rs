//! Compares a site's footage with the hours that the hub has for it, whatever the site has made of them.

use api::status::FootageOutsideHours;
use archive::ArchiveReader;
use catalog::SiteHours;
use catalog::settings::ExceptionReason;
use decide::control::ControlState;
use decide::control::fleet::FleetRecord;
use recorder::outside_hours::{self, HoursSince};
use recorder::settings::Schedule;
use wire::{SiteId, UnixMicros};

/// `own_zone` is the site's time zone, which counts if the hub states none.
///
/// Finds nothing while the hours wait or the site refuses them, since each of those is a problem already.
pub fn find(
    state: &ControlState,
    archive: &ArchiveReader,
    site: &SiteId,
    own_zone: Option<&str>,
    now: UnixMicros,
) -> archive::Result<Option<FootageOutsideHours>> {
    let fleet = state.fleet();
    let hours = fleet.site_settings(site).map(|(_, settings)| SiteHours::of(settings)).unwrap_or_default();
    let Some(zone) = hours.zone.as_deref().or(own_zone).filter(|_| !hours.is_unstated()) else {
        return Ok(None);
    };
    let exceptions = fleet.report(site).into_iter().flat_map(|report| &report.exceptions);
    let (in_file, unapplied): (Vec<_>, Vec<_>) = exceptions
        .filter(|one| one.key.ends_with("hours") || one.key == "time_zone")
        .partition(|one| one.reason == ExceptionReason::InFile);
    if state.do_hours_wait(site) || !unapplied.is_empty() {
        return Ok(None);
    }
    let earlier = earlier_hours(fleet, site);
    let known_since = fleet.history().front().map_or(now, |oldest| oldest.at);
    let hours_of = |camera: &str| {
        let schedule = Schedule::in_zone(hours.of_camera(Some(camera)), zone)?;
        Some(HoursSince { schedule, since: narrowed_at(&earlier, &hours, camera).unwrap_or(known_since) })
    };
    let why = Vec::from_iter(in_file.iter().map(|one| one.message.as_str())).join("; ");
    Ok(outside_hours::find(archive, site, hours_of, now)?.map(|found| FootageOutsideHours { why, ..found }))
}

/// The hours that revisions have replaced, and when. The oldest come first.
fn earlier_hours(fleet: &FleetRecord, site: &SiteId) -> Vec<(UnixMicros, SiteHours)> {
    let replaced = fleet.history().iter().filter_map(|revision| {
        let before = revision.sites.get(site).filter(|before| !before.is_plan_kept)?;
        let hours = before.plan.as_ref().map(|plan| SiteHours::of(&plan.resolved.site));
        Some((revision.at, hours.unwrap_or_default()))
    });
    replaced.collect()
}

/// When the camera last lost a time that `present` excludes.
fn narrowed_at(earlier: &[(UnixMicros, SiteHours)], present: &SiteHours, camera: &str) -> Option<UnixMicros> {
    earlier.iter().rev().find(|(_, hours)| hours.records_more_of(Some(camera), present)).map(|(at, _)| *at)
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn hours_count_from_the_change_that_has_last_taken_a_time_away() {
        let hours = |zone: &str, text: &str| {
            SiteHours::of(&from_value(json!({ "time_zone": zone, "footage": { "hours": text } })).unwrap())
        };
        let earlier = [
            (UnixMicros(1), SiteHours::default()),
            (UnixMicros(2), hours("UTC", "Mon-Tue")),
            (UnixMicros(3), hours("UTC", "Mon")),
        ];
        let since = |zone, text| narrowed_at(&earlier, &hours(zone, text), "till").map(|at| at.0);
        assert_eq!(since("UTC", "Mon-Fri"), Some(1));
        assert_eq!(since("UTC", "Mon"), Some(2));
        assert_eq!(since("UTC", "Tue"), Some(3));
        assert_eq!(since("Asia/Tokyo", "Mon-Fri"), Some(3));
    }
}
