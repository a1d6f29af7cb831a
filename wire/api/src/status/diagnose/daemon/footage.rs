//! Problems with footage that isn't kept for as long as was asked, or that exists although it shouldn't.

use std::time::Duration;

use wire::UnixMicros;

use crate::status::archive::{FootageOutsideHours, RoomLimit, UnreachedRetention};
use crate::status::human;
use crate::status::problem::{Problem, ProblemKind as Kind};

const DAY_S: u64 = 86_400;

/// `noun` is what the machine calls its archive.
pub(super) fn unreached(noun: &str, retention: &UnreachedRetention) -> Problem {
    let site = retention.site.as_deref().unwrap_or_default();
    let (place, why) = match retention.limited_by {
        RoomLimit::Disks => (format!("the {noun}"), "its disks are too small for its cameras' bit rates"),
        RoomLimit::Quota => (
            format!("the quota of site {site}"),
            "limits.vault_gb_per_site_max is too small for its cameras' bit rates",
        ),
        RoomLimit::SiteDisks => (
            format!("site {site}"),
            "its disks are too small, and the hub doesn't keep its footage for so long",
        ),
    };
    let what = format!(
        "{place} has room for {} of footage, but {} are asked",
        days(retention.room_s),
        days(retention.asked_s)
    );
    Problem { site: retention.site.clone(), ..Problem::new(Kind::RetentionNotReached, &place, what, why) }
}

fn days(seconds: u64) -> String {
    match (seconds as f64 / DAY_S as f64 * 10.0).round() / 10.0 {
        days if days > 1.0 => format!("{days} days"),
        _ => human::duration(Duration::from_secs(seconds)),
    }
}

pub(super) fn outside_hours(found: &FootageOutsideHours, now: UnixMicros) -> Problem {
    let FootageOutsideHours { site, cameras, hours, .. } = found;
    let what = format!(
        "site {site} has footage of {} from outside the hours",
        human::count(found.camera_count, "camera")
    );
    let others = if found.camera_count > cameras.len() { " and others" } else { "" };
    let mut reason = format!(
        "{}{others}, recorded by {} until {} ago, although the hours are {hours}",
        cameras.join(", "),
        found.recorded_by.join(" and "),
        human::duration(now.since(found.to_us)),
    );
    if !found.why.is_empty() {
        reason += &format!("; {}", found.why);
    }
    Problem::about(Kind::RecordedOutsideHours, site, what, &reason).since(found.from_us)
}

#[cfg(test)]
mod tests {
    use super::super::vault;
    use super::*;
    use crate::status::archive::{Storage, VaultStatus};

    #[test]
    fn a_lack_of_room_is_one_problem_at_each_stage() {
        let mut status = VaultStatus::default();
        let short = |limited_by, site: Option<&str>| UnreachedRetention {
            limited_by,
            site: site.map(str::to_owned),
            asked_s: 30 * DAY_S,
            room_s: 5 * DAY_S,
        };
        status.archive.retention.unreached =
            vec![short(RoomLimit::Disks, None), short(RoomLimit::Quota, Some("shop-1"))];
        let summaries = |status: &VaultStatus| {
            Vec::from_iter(vault(status, UnixMicros(1)).into_iter().map(|one| one.summary))
        };
        assert_eq!(
            summaries(&status),
            [
                "the vault has room for 5 days of footage, but 30 days are asked",
                "the quota of site shop-1 has room for 5 days of footage, but 30 days are asked"
            ]
        );
        status.archive.storage =
            Some(Storage { recording_bps: 1, capacity_days: 5.0, days_left: Some(0.25) });
        status.over_quota.insert("shop-1".to_owned(), String::new());
        assert_eq!(
            summaries(&status),
            ["the vault will be full in 6 h", "new footage of site shop-1 is not stored"]
        );
    }
}
