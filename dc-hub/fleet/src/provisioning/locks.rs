//! Which `never` and `tier = "none"` a site's machine has locked, for the machine that replaces it. Pure.

use catalog::settings::{ExceptionReason, FootageSettings, SettingsReport, SiteSettings, SiteTier};
use decide::control::fleet::FleetRecord;
use wire::{ReplicationMode, SiteId};

/// `None` if the present settings cause all its locks anyway.
pub(super) fn inherited_locks(fleet: &FleetRecord, site: &SiteId) -> Option<SiteSettings> {
    let (report, (revision, present)) = (fleet.report(site)?, fleet.site_settings(site)?);
    // They may have been loosened since the machine last reported. A revision of settings is the time of their change.
    let since =
        fleet.history().iter().filter(|one| u64::try_from(one.at.0).is_ok_and(|at| at > report.revision));
    let replaced = since.filter_map(|one| one.sites.get(site)?.plan.as_ref()).next();
    let reported = replaced.filter(|_| report.revision != revision && report.revision > 0);
    let locks = locks(reported.map_or(present, |plan| &plan.resolved.site), report);
    (locks != self::locks(present, &SettingsReport::default())).then_some(locks)
}

pub(super) fn has_never(settings: &SiteSettings) -> bool {
    let mut all = settings.cameras.values().chain([&settings.footage]);
    all.any(|footage| [footage.replicate, footage.replicate_sub].contains(&Some(ReplicationMode::Never)))
}

/// What `settings` lock, and what `report` says is locked in spite of them.
fn locks(settings: &SiteSettings, report: &SettingsReport) -> SiteSettings {
    // Other modes exempt a camera from the site's lock. Every release understands `live`.
    let plain = |mode| if mode == ReplicationMode::Never { mode } else { ReplicationMode::Live };
    // The lock of an added stream passes to all streams of its camera but the first.
    let of_added = |footage: &FootageSettings| {
        let mut modes = footage.streams.iter().flatten().filter_map(|stream| stream.replicate);
        modes.find(|mode| *mode == ReplicationMode::Never)
    };
    let modes = |footage: &FootageSettings| FootageSettings {
        replicate: footage.replicate.map(plain),
        replicate_sub: of_added(footage).or(footage.replicate_sub.map(plain)),
        ..FootageSettings::default()
    };
    let mut locks = SiteSettings {
        footage: modes(&settings.footage),
        cameras: settings.cameras.iter().map(|(id, footage)| (id.clone(), modes(footage))).collect(),
        tier: settings.tier.filter(|tier| *tier == SiteTier::None),
        ..SiteSettings::default()
    };
    for locked in report.exceptions.iter().filter(|one| one.reason == ExceptionReason::Locked) {
        let (footage, key) = match locked.key.strip_prefix("cameras.").and_then(|rest| rest.split_once('.')) {
            Some((camera, key)) => (locks.cameras.entry(camera.to_owned()).or_default(), key),
            None => (&mut locks.footage, locked.key.as_str()),
        };
        match key {
            "replicate" => footage.replicate = Some(ReplicationMode::Never),
            "replicate_sub" => footage.replicate_sub = Some(ReplicationMode::Never),
            "tier" => locks.tier = Some(SiteTier::None),
            _ => {}
        }
    }
    locks
}
