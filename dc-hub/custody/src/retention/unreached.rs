//! Finds the limits on the age for which this node, a quota or a site has too little room.
//!
//! It goes by what was asked, also while that waits, so that nobody learns of a shortfall only days later.

use std::collections::BTreeMap;
use std::time::Duration;

use api::status::{AppliedRetention, RoomLimit, SiteLink, UnreachedRetention};
use archive::ArchiveReader;
use catalog::SiteHours;
use catalog::keep::SiteKeep;
use decide::control::ControlState;
use decide::control::retention::SiteRetention;
use decide::control::storage::NodeRetention;
use decide::{CameraId, SiteId};
use retention::plan::RetentionPolicy;
use sender::room::{self, Demand, Shortfall};

use super::HubRetention;
use super::at_sites::asked_retention;

impl HubRetention {
    /// `links` are those of the sites that this node keeps, and `capacity_bytes` is the room on its disks.
    pub fn unreached(
        &self,
        state: &ControlState,
        links: &BTreeMap<SiteId, SiteLink>,
        archive: &ArchiveReader,
        capacity_bytes: u64,
    ) -> Vec<UnreachedRetention> {
        let configured = self.configured(state);
        let mut rates = BTreeMap::<_, Vec<_>>::new();
        for (camera, rate) in room::camera_rates(archive, wire::clock::wall()) {
            rates.entry(camera.site).or_default().push((camera.id, rate));
        }
        let quota = self.config.now().limits.vault_bytes_per_site_max;
        let mut found = Vec::new();
        let mut all = Vec::new();
        for (site, link) in links {
            let at_hub = state.retention_rules().of_site(site, configured);
            let settings = state.fleet().site_settings(site).map(|(_, settings)| settings);
            let hours = settings.map(SiteHours::of).unwrap_or_default();
            let demands = Vec::from_iter(rates.remove(site).into_iter().flatten().map(|(camera, rate)| {
                let NodeRetention { age_max, age_min, bytes_max } = of_camera(&at_hub, site, Some(&camera));
                let fraction_of_week =
                    hours.written(Some(&camera)).map_or(1.0, |it| it.hours.fraction_of_week());
                Demand {
                    rate,
                    keep: RetentionPolicy { age_max, bytes_max },
                    spared_for: age_min,
                    fraction_of_week,
                }
            }));
            found.extend(quota.and_then(|quota| within(&demands, quota, RoomLimit::Quota, Some(site))));
            all.extend(demands);
            let at_site = asked_retention(site, &settings.map(SiteKeep::of).unwrap_or_default());
            found.extend(link.outlook.retention.iter().filter_map(|it| of_site(site, it, &at_site, &at_hub)));
        }
        // With a store the disks are a cache, which is meant to fill.
        let of_disks = within(&all, capacity_bytes, RoomLimit::Disks, None).filter(|_| !self.has_store());
        of_disks.into_iter().chain(found).collect()
    }
}

fn within(
    demands: &[Demand],
    capacity_bytes: u64,
    limited_by: RoomLimit,
    site: Option<&SiteId>,
) -> Option<UnreachedRetention> {
    let shortfall = Shortfall::of(&Vec::from_iter(demands), capacity_bytes)?;
    Some(UnreachedRetention {
        limited_by,
        site: site.map(SiteId::to_string),
        asked_s: shortfall.unreached(demands)?.as_secs(),
        room_s: shortfall.room.as_secs(),
    })
}

/// The longest limit of the site that its disks don't reach, and for which the hub doesn't keep the footage either.
fn of_site(
    site: &SiteId,
    applied: &AppliedRetention,
    at_site: &SiteRetention,
    at_hub: &SiteRetention,
) -> Option<UnreachedRetention> {
    let room = Duration::from_secs(applied.room_s?);
    let reported = applied.limits.iter().filter(|limit| limit.site == site.as_str());
    let named = at_site.cameras.keys().chain(at_hub.cameras.keys()).map(|camera| Some(camera.local()));
    let unreached = reported.map(|limit| limit.camera.as_deref()).chain(named).filter_map(|camera| {
        let asked = match applied.of(site.as_str(), camera).filter(|limit| limit.in_file) {
            Some(stated) => Duration::from_secs(stated.keep_s?),
            None => of_camera(at_site, site, camera).age_max?,
        };
        let kept = room.max(of_camera(at_hub, site, camera).age_max?);
        (asked > kept).then_some(asked)
    });
    Some(UnreachedRetention {
        limited_by: RoomLimit::SiteDisks,
        site: Some(site.to_string()),
        asked_s: unreached.max()?.as_secs(),
        room_s: room.as_secs(),
    })
}

/// `None` stands for the cameras without a rule of their own.
fn of_camera(all: &SiteRetention, site: &SiteId, camera: Option<&str>) -> NodeRetention {
    let id = camera.and_then(|camera| CameraId::new(format!("{site}/{camera}")).ok());
    id.map_or(all.other_cameras, |id| all.of(&id))
}

#[cfg(test)]
mod tests {
    use api::status::AppliedLimit;

    use super::*;

    const DAY_S: u64 = 86_400;

    #[test]
    fn a_small_disk_at_a_site_matters_only_if_the_hub_keeps_less_than_the_site_should() {
        let site = SiteId::new("shop-1").unwrap();
        let days = |days: Option<u64>| SiteRetention {
            cameras: BTreeMap::new(),
            other_cameras: NodeRetention {
                age_max: days.map(|days| Duration::from_secs(days * DAY_S)),
                age_min: Duration::ZERO,
                bytes_max: None,
            },
        };
        // The site applies 30 days, and has room for 5.
        let unreached = |in_file, asked_of_site, at_hub| {
            let limit =
                AppliedLimit { site: site.to_string(), camera: None, keep_s: Some(30 * DAY_S), in_file };
            let applied = AppliedRetention {
                limits: vec![limit],
                room_s: Some(5 * DAY_S),
                ..AppliedRetention::default()
            };
            of_site(&site, &applied, &days(asked_of_site), &days(at_hub)).map(|found| found.asked_s / DAY_S)
        };
        assert_eq!(unreached(false, Some(30), Some(30)), None);
        assert_eq!(unreached(false, Some(30), None), None);
        assert_eq!(unreached(false, Some(30), Some(7)), Some(30));
        assert_eq!(unreached(true, None, Some(7)), Some(30));
        assert_eq!(unreached(false, Some(7), Some(7)), None, "the shorter limit only waits");
    }
}
