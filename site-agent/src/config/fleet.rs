//! The section `[fleet]`, and what else decides how far the hub's settings reach into this site.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use catalog::settings::FootageSettings;
use recorder::settings::sections::CameraSection;
use retention::plan::RetentionPolicy;
use sender::around_events::EventRule;
use service::config::check::Validator;
use wire::{ReplicationMode, StreamId};

use super::schema::SiteFile;
use super::{defaults, events};

#[derive(Clone, Debug)]
pub struct FleetConfig {
    /// The hub's limits delete no younger footage.
    pub keep_days_min: f64,
    /// How long the agent has to run before a shorter retention from the hub applies.
    pub shorten_after: Duration,
    /// Whether the hub may loosen the `never` and `tier = "none"` that it has set.
    pub unlock: bool,
    /// How often the hub may restart the agent or a camera.
    pub restarts_per_hour: u64,
    pub stated: StatedKeys,
    /// The hub's limits that are in force, where the file has none.
    pub keep: RetentionPolicy,
    /// Takes the place of `keep`, by camera id. Also for cameras that were removed.
    pub camera_keep: BTreeMap<String, RetentionPolicy>,
    /// The shortest of the hub's limits on the age that aren't in force yet.
    pub waiting_keep: Option<Duration>,
    /// From the file's keys and the hub's, by camera id.
    pub event_rules: BTreeMap<String, EventRule>,
    /// For the streams that the hub's settings name: what the file once stated for them.
    pub own_modes: BTreeMap<StreamId, ReplicationMode>,
}

/// What the file or the environment states, for keys whose value doesn't show that.
#[derive(Clone, Debug)]
pub struct StatedKeys {
    pub time_zone: bool,
    pub windows: bool,
    /// Limits for all lines. Those of a single line leave room for the hub's.
    pub limits: bool,
    pub tier: bool,
    pub replicate: BTreeSet<StreamId>,
    /// By camera id.
    pub events: BTreeMap<String, FootageSettings>,
}

pub(super) fn fleet(file: &SiteFile, check: &mut Validator) -> FleetConfig {
    let section = file.fleet.unwrap_or_default();
    let floor =
        check.number("fleet.keep_days_min", section.keep_days_min, defaults::FLEET_KEEP_DAYS_MIN_RANGE);
    let shorten_after_s = check.integer(
        "fleet.shorten_after_s",
        section.shorten_after_s,
        defaults::SHORTEN_AFTER_S,
        defaults::SHORTEN_AFTER_S_RANGE,
    );
    let uplink = file.uplink.as_ref();
    let events = events::stated(file.camera.as_deref().unwrap_or_default(), check);
    FleetConfig {
        event_rules: events.iter().map(|(id, stated)| (id.clone(), events::event_rule(stated))).collect(),
        keep_days_min: floor.unwrap_or(defaults::FLEET_KEEP_DAYS_MIN),
        shorten_after: Duration::from_secs(shorten_after_s),
        unlock: check.flag(section.unlock, false),
        restarts_per_hour: check.integer(
            "fleet.restarts_per_hour",
            section.restarts_per_hour,
            defaults::RESTARTS_PER_HOUR,
            defaults::RESTARTS_PER_HOUR_RANGE,
        ),
        stated: StatedKeys {
            time_zone: file.site.as_ref().is_some_and(|site| site.time_zone.is_some()),
            windows: uplink.is_some_and(|uplink| uplink.window.is_some()),
            limits: uplink
                .and_then(|uplink| uplink.limit.as_ref())
                .is_some_and(|limits| limits.is_empty() || limits.iter().any(|limit| limit.path.is_none())),
            tier: file.standby.as_ref().is_some_and(|standby| standby.tier.is_some()),
            replicate: file.camera.iter().flatten().flat_map(streams_with_replicate).collect(),
            events,
        },
        keep: RetentionPolicy::default(),
        camera_keep: BTreeMap::new(),
        waiting_keep: None,
        own_modes: BTreeMap::new(),
    }
}

fn streams_with_replicate(camera: &CameraSection) -> impl Iterator<Item = StreamId> {
    let stated = camera.stream.iter().flatten().filter(|stream| stream.replicate.is_some());
    stated.filter_map(|stream| StreamId::new(&camera.id.as_ref()?.0, &stream.name.as_ref()?.0).ok())
}
