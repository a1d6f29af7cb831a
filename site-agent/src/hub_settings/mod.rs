//! The settings that the hub has for this site: saved, guarded, and put under those of `site.toml`.
//! See `docs/design/site-settings.md`.

mod events;
mod exceptions;
mod guard;
mod hours;
mod layer;
mod retention;
mod saved;
mod streams;
#[cfg(test)]
mod tests;

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use catalog::Catalog;
use catalog::settings::SettingsReport;
use catalog::settings_check::EXCEPTIONS_MAX;
use parking_lot::Mutex;
use provision::messages::SettingsOffer;
use provision::succession::RecentCameras;
use service::state_file::StateFile;
use tokio::sync::watch;
use wire::{StreamId, UnixMicros, clock};

use crate::config::{FleetConfig, SiteConfig};
use guard::GUARDED_CAMERAS_MAX;
use retention::RunningTime;
pub(crate) use saved::PrivateDevice;
use saved::Saved;

/// In the archive's directory.
const FILE: &str = "hub-settings";
/// A crash adds at most this much to the wait of a shorter retention.
const SAVE_INTERVAL: Duration = Duration::from_secs(60);
/// A due time is corrected only if it is further off, since each change of the report goes into the hub's log.
const DUE_TOLERANCE: Duration = Duration::from_secs(60);

/// The caller makes one change at a time.
pub struct HubSettings {
    file: StateFile<Saved>,
    /// Never locked while the disk is waited for.
    saved: Mutex<Saved>,
    started: Instant,
    ran_before: Duration,
    /// When the running time would have been zero. Only for showing due times.
    epoch: Mutex<UnixMicros>,
    /// How many shorter limits were due at the last [`Self::apply`].
    due: AtomicUsize,
    report: watch::Sender<Option<SettingsReport>>,
}

/// As much of it as the hub keeps.
pub(crate) fn for_hub(mut report: SettingsReport) -> SettingsReport {
    report.exceptions.truncate(EXCEPTIONS_MAX);
    report
}

fn count_due(saved: &Saved, fleet: &FleetConfig, now: Duration) -> usize {
    saved.guard.waiting().filter(|since| now.saturating_sub(*since) >= fleet.shorten_after).count()
}

impl HubSettings {
    pub fn load(archive: &Path) -> Self {
        let file = StateFile::new(archive.join(FILE));
        let was_there = file.path().exists();
        let lost = "footage is sent only on request until the hub has sent this site's settings again";
        let saved =
            file.load_or_set_aside(lost).or_else(|| was_there.then(Saved::cautious)).unwrap_or_default();
        let settings = Self {
            file,
            started: clock::now(),
            ran_before: saved.ran,
            epoch: Mutex::new(clock::wall() - saved.ran),
            saved: Mutex::new(saved.clone()),
            due: AtomicUsize::new(0),
            report: watch::Sender::default(),
        };
        if saved.is_cautious() {
            settings.keep(saved);
        }
        settings
    }

    /// `config` with the saved settings. Changes nothing.
    pub(crate) fn preview(&self, config: &SiteConfig) -> SiteConfig {
        let (mut config, saved) = (config.clone(), self.saved.lock().clone());
        layer::layer(&saved, &mut config, RunningTime { now: self.ran(), epoch: *self.epoch.lock() });
        config
    }

    /// Saves new settings, and the shorter limits that the offer permits, for the next [`Self::apply`]. Returns whether there
    /// were any. Blocks.
    pub(crate) fn take(
        &self,
        offer: &SettingsOffer,
        fleet: &FleetConfig,
        cameras: &Catalog,
    ) -> io::Result<bool> {
        let (mut saved, offer) = (self.saved.lock().clone(), offer.as_asked());
        let report = self.report.borrow().clone().map(for_hub);
        let permit =
            report.and_then(|report| offer.permit(&report)).filter(|_| self.due.load(Ordering::Relaxed) > 0);
        if !saved.is_news(&offer) && permit.is_none() {
            return Ok(false);
        }
        if let Some(inherited) = offer.inherited.as_ref().filter(|_| saved.revision.is_none()) {
            let inherited = Saved { settings: inherited.clone(), ..Saved::default() };
            saved.guard.take(&inherited.usable(), self.ran());
        }
        (saved.revision, saved.settings, saved.ran) =
            (Some(offer.revision), offer.settings.clone(), self.ran());
        saved.settle(fleet, saved.ran);
        // The hub may know of cameras that this machine doesn't, such as those of the machine that it replaces.
        if !offer.may_hours_wait() {
            saved.guard.apply_harmless_hours(&RecentCameras::of(cameras, clock::wall()));
        }
        if let Some(permit) = permit {
            saved.guard.advance(saved.ran, fleet.shorten_after, permit);
        }
        if saved.guard.cameras.len() > GUARDED_CAMERAS_MAX {
            let why =
                format!("more than {GUARDED_CAMERAS_MAX} cameras would have limits or locks of their own");
            return Err(io::Error::other(why));
        }
        self.file.save(&saved)?;
        *self.saved.lock() = saved;
        tracing::info!(revision = offer.revision, "saved new settings from the hub");
        Ok(true)
    }

    /// Gives their hours to the cameras that the catalog's latest revision adds or moves, for the next [`Self::apply`]. Blocks.
    pub(crate) fn follow_cameras(&self, cameras: &Catalog) {
        let Some(latest) = cameras.history.back().filter(|latest| latest.rejection.is_none()) else { return };
        let added = latest.change.edits.iter().filter(|edit| edit.before.is_none());
        let added = Vec::from_iter(added.map(|edit| edit.camera.as_str()));
        let before = self.saved.lock().clone();
        let mut saved = before.clone();
        saved.guard.follow_cameras(&added, &RecentCameras::of(cameras, clock::wall()));
        if saved != before {
            self.keep(saved);
        }
    }

    /// Adds the hub's settings to `config`, which has only the file's. Returns what to [`Self::publish`] once it is in force. Blocks.
    pub(crate) fn apply(&self, config: &mut SiteConfig) -> Option<SettingsReport> {
        let (before, now) = (self.saved.lock().clone(), self.ran());
        if before == Saved::default() {
            return None;
        }
        let mut saved = before.clone();
        saved.settle(&config.fleet, now);
        self.due.store(count_due(&saved, &config.fleet, now), Ordering::Relaxed);
        let layered = layer::layer(&saved, config, RunningTime { now, epoch: self.epoch(now) });
        saved.remember(config, layered.set_by_hub);
        let report = SettingsReport { revision: saved.revision.unwrap_or(0), exceptions: layered.exceptions };
        if saved != before {
            self.keep(saved);
        }
        Some(report)
    }

    pub(crate) fn publish(&self, report: Option<SettingsReport>) {
        self.report.send_replace(report);
    }

    /// `None` until the hub has sent settings.
    pub(crate) fn reports(&self) -> watch::Receiver<Option<SettingsReport>> {
        self.report.subscribe()
    }

    pub(crate) fn is_waiting(&self) -> bool {
        self.saved.lock().guard.waiting().next().is_some()
    }

    /// Saves from time to time how long a shorter retention has waited. Returns whether to [`Self::apply`] again. Blocks.
    pub(crate) fn count_time(&self, fleet: &FleetConfig) -> bool {
        let (saved, now, epoch) = (self.saved.lock().clone(), self.ran(), *self.epoch.lock());
        if saved.guard.waiting().next().is_none() {
            return false;
        }
        let has_become_due = count_due(&saved, fleet, now) != self.due.load(Ordering::Relaxed);
        if now.saturating_sub(saved.ran) >= SAVE_INTERVAL {
            self.keep(saved);
        }
        has_become_due || self.epoch(now) != epoch
    }

    /// Those that the settings name, whether or not their cameras exist.
    pub(crate) fn named_streams(&self) -> Vec<StreamId> {
        let settings = self.saved.lock().usable();
        let named = settings.cameras.iter().flat_map(|(camera, keys)| {
            keys.streams.iter().flatten().filter_map(move |stream| StreamId::new(camera, &stream.name).ok())
        });
        named.collect()
    }

    pub(crate) fn is_set_by_hub(&self, stream: &StreamId) -> bool {
        self.saved.lock().set_by_hub.contains(stream)
    }

    /// Whether the hub has set `never` for a camera's first stream, and for its second if it has one.
    pub(crate) fn is_locked(&self, camera: &str, has_sub: bool) -> bool {
        let guard = *self.saved.lock().guard.of(camera);
        guard.is_main_locked && (guard.is_sub_locked || !has_sub)
    }

    /// The devices for which the hub has set `never`.
    pub(crate) fn private_devices(&self) -> Vec<PrivateDevice> {
        self.saved.lock().private.iter().cloned().collect()
    }

    fn ran(&self) -> Duration {
        self.ran_before + clock::now().duration_since(self.started)
    }

    fn epoch(&self, ran: Duration) -> UnixMicros {
        let (mut epoch, exact) = (self.epoch.lock(), clock::wall() - ran);
        if exact.since(*epoch).max(epoch.since(exact)) > DUE_TOLERANCE {
            *epoch = exact;
        }
        *epoch
    }

    /// A full disk is no reason to stop: after a restart, a shorter retention only waits longer.
    fn keep(&self, mut saved: Saved) {
        saved.ran = self.ran();
        if let Err(error) = self.file.save(&saved) {
            tracing::warn!(%error, file = %self.file.path().display(), "can't save the state of the hub's settings");
        }
        *self.saved.lock() = saved;
    }
}
