//! Regularly compares the site's footage with its settings: whether the disks hold its retention, and whether it keeps to its hours.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::status::{FootageOutsideHours, RoomLimit, UnreachedRetention};
use archive::ArchiveReader;
use catalog::settings::{ExceptionReason, SettingException};
use parking_lot::Mutex;
use recorder::outside_hours::{self, HoursSince};
use recorder::settings::Schedule;
use retention::RetentionStatus;
use retention::plan::RetentionPolicy;
use sender::room::{self, Demand, Shortfall};
use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use service::workers::{Worker, Workers};
use wire::{UnixMicros, clock};

use crate::cameras::CameraService;
use crate::config::{RunningConfig, SiteConfig};

const INTERVAL: Duration = Duration::from_secs(5);
/// The checks take a fiftieth of the time at most.
const PAUSE_FACTOR: u32 = 50;
/// In the archive's folder.
const HOURS_FILE: &str = "hours-since.json";

/// Clones share the findings.
#[derive(Clone)]
pub struct FootageChecks {
    config: RunningConfig,
    archive: ArchiveReader,
    cameras: CameraService,
    retention: Arc<RetentionStatus>,
    outside_hours: Arc<Mutex<Option<FootageOutsideHours>>>,
}

/// Since when each camera has had its hours, so that earlier footage isn't judged by them.
#[derive(Default, PartialEq, Serialize, Deserialize)]
struct SavedHours {
    cameras: BTreeMap<String, SavedCameraHours>,
}

#[derive(PartialEq, Serialize, Deserialize)]
struct SavedCameraHours {
    hours: String,
    since_us: UnixMicros,
}

impl VersionedState for SavedHours {}

impl FootageChecks {
    /// What is found about the room goes into `retention`.
    pub(crate) fn start(
        config: &RunningConfig,
        archive: ArchiveReader,
        cameras: &CameraService,
        retention: &Arc<RetentionStatus>,
        workers: &Workers,
    ) -> Self {
        let checks = Self {
            config: config.clone(),
            archive,
            cameras: cameras.clone(),
            retention: retention.clone(),
            outside_hours: Arc::default(),
        };
        workers
            .keep_running("checks of footage", checks.clone(), |checks, worker| Box::pin(checks.run(worker)));
        checks
    }

    pub(crate) fn outside_hours(&self) -> Vec<FootageOutsideHours> {
        Vec::from_iter(self.outside_hours.lock().clone())
    }

    async fn run(&self, worker: &Worker) {
        loop {
            let checks = self.clone();
            let began = clock::now();
            let check = move || {
                let config = checks.config.now();
                checks.check_room(&config);
                checks.check_hours(&config)
            };
            if let Err(error) =
                tokio::task::spawn_blocking(check).await.map_err(anyhow::Error::from).flatten()
            {
                worker.retry(error);
            }
            worker.rest(INTERVAL.max(clock::since(began) * PAUSE_FACTOR)).await;
        }
    }

    /// A small disk is no problem for footage that the hub keeps. Whether it does so for long enough is for the hub to say.
    fn check_room(&self, config: &SiteConfig) {
        let rules = config.retention();
        let exceptions = self.cameras.settings_report().map(|report| report.exceptions).unwrap_or_default();
        let mut demands = Vec::new();
        for (key, rate) in room::camera_rates(&self.archive, clock::wall()) {
            let Some(camera) = config.cameras.iter().find(|camera| camera.id == key.id) else { continue };
            let applied = rules.of(&key);
            let stated = config.stated_keep(&key.id).age_max;
            let age_max = stated.or_else(|| asked_by_hub(applied.age_max, config, &exceptions));
            demands.push(Demand {
                rate,
                keep: RetentionPolicy { age_max, ..applied },
                spared_for: Duration::ZERO,
                fraction_of_week: camera.schedule.as_ref().map_or(1.0, Schedule::fraction_of_week),
            });
        }
        let held_bytes = self.retention.snapshot().kept_bytes.unwrap_or(0);
        let capacity = room::capacity_bytes(&self.archive, config.archive.marks.low, held_bytes);
        let shortfall = Shortfall::of(&Vec::from_iter(&demands), capacity)
            .filter(|shortfall| shortfall.unreached(&demands).is_some());
        let is_only_here = |demand: &&Demand| {
            !rules.acked_by_hub
                || demand.rate.streams.iter().any(|stream| rules.withheld.replicate(stream).stays_at_site())
        };
        let unreached = shortfall.and_then(|shortfall| {
            Some(UnreachedRetention {
                limited_by: RoomLimit::Disks,
                site: None,
                asked_s: shortfall.unreached(demands.iter().filter(is_only_here))?.as_secs(),
                room_s: shortfall.room.as_secs(),
            })
        });
        self.retention.set_room(shortfall.map(|one| one.room.as_secs()), Vec::from_iter(unreached));
    }

    /// Waits for a confirmed clock, by which it can then date what was recorded without one.
    fn check_hours(&self, config: &SiteConfig) -> anyhow::Result<()> {
        let Some(now) = Schedule::confirmed_time() else { return Ok(()) };
        let file = StateFile::<SavedHours>::new(self.archive.dir().join(HOURS_FILE));
        let before =
            file.load_or_set_aside("earlier footage isn't compared with the hours").unwrap_or_default();
        let mut saved = SavedHours::default();
        let mut cameras = BTreeMap::new();
        for camera in &config.cameras {
            let Some(schedule) = camera.schedule.clone() else { continue };
            let hours = schedule.describe();
            let same = before.cameras.get(&camera.id).filter(|earlier| earlier.hours == hours);
            let since = same.map_or(now, |earlier| earlier.since_us.min(now));
            saved.cameras.insert(camera.id.clone(), SavedCameraHours { hours, since_us: since });
            cameras.insert(camera.id.as_str(), HoursSince { schedule, since });
        }
        let found = outside_hours::find(&self.archive, &config.site.id, |id| cameras.get(id).cloned(), now)?;
        *self.outside_hours.lock() = found;
        if saved != before {
            file.save(&saved)?;
        }
        Ok(())
    }
}

/// The limit on the age that the hub wants for a camera to which `applied` applies, or less. Neither a wait nor the site's floor
/// makes more days wanted.
fn asked_by_hub(
    applied: Option<Duration>,
    config: &SiteConfig,
    exceptions: &[SettingException],
) -> Option<Duration> {
    let is_reported =
        |reason| exceptions.iter().any(|one| one.reason == reason && one.key.ends_with("keep_days_max"));
    let floor = Duration::from_secs_f64(config.fleet.keep_days_min * 86_400.0);
    let waiting =
        config.fleet.waiting_keep.filter(|_| applied.is_some() || config.fleet.camera_keep.is_empty());
    let age = applied.into_iter().chain(waiting).min()?;
    (age > floor || !is_reported(ExceptionReason::BelowFloor)).then_some(age)
}
