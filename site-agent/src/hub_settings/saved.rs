//! What a site remembers of the hub's settings. Pure.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use catalog::CAMERAS_MAX;
use catalog::settings::{Decimal, FootageSettings, SiteSettings, SiteTier};
use catalog::settings_check::{
    EVENT_MARGIN_S_MAX, KEEP_DAYS_RANGE, KEEP_GB_RANGE, RATE_MBIT_RANGE, STREAM_MBIT_RANGE,
    check_event_kinds, check_motion_masks, check_quirks, check_streams,
};
use provision::messages::SettingsOffer;
use recorder::settings::Stream;
use serde::{Deserialize, Serialize};
use service::state_file::VersionedState;
use wire::{ReplicationMode, StreamId};

use super::guard::Guard;
use crate::config::{FleetConfig, SiteConfig};

/// Later ones aren't remembered, so that nobody can push out the earlier ones.
const PRIVATE_DEVICES_MAX: usize = 4096;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Saved {
    /// `None` until the hub has sent settings.
    pub(super) revision: Option<u64>,
    pub(super) settings: SiteSettings,
    pub(super) guard: Guard,
    /// The agent's running time when this was saved.
    pub(super) ran: Duration,
    /// Streams whose stored replication policy is the hub's doing, not the file's.
    pub(super) set_by_hub: BTreeSet<StreamId>,
    /// Outlasts the cameras, so that a device can't be removed and added under another id.
    pub(super) private: BTreeSet<PrivateDevice>,
}

impl VersionedState for Saved {}

/// Where a stream came from whose footage must never leave the site.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct PrivateDevice {
    pub(crate) stream: StreamId,
    pub(crate) host: String,
}

impl PrivateDevice {
    pub(crate) fn of(stream: &Stream) -> Self {
        Self { stream: stream.id.clone(), host: stream.url.host_str().unwrap_or_default().to_owned() }
    }
}

impl Saved {
    /// Takes the place of a damaged file, which may have kept footage and passwords at the site.
    pub(super) fn cautious() -> Self {
        let footage =
            FootageSettings { replicate: Some(ReplicationMode::OnDemand), ..FootageSettings::default() };
        let settings = SiteSettings { footage, tier: Some(SiteTier::None), ..SiteSettings::default() };
        Self { settings, ..Self::default() }
    }

    pub(super) fn is_cautious(&self) -> bool {
        self.revision.is_none() && self.settings != SiteSettings::default()
    }

    /// An earlier revision comes from a node that lags, unless its log knows of ours: then the log was restored.
    pub(super) fn is_news(&self, offer: &SettingsOffer) -> bool {
        let Some(ours) = self.revision else { return true };
        let is_current =
            offer.revision >= ours || offer.known.as_ref().is_some_and(|known| known.revision == ours);
        is_current && (offer.revision, &offer.settings) != (ours, &self.settings)
    }

    /// Brings the guard up to date with the settings and the file.
    pub(super) fn settle(&mut self, fleet: &FleetConfig, now: Duration) {
        if self.revision.is_none() {
            return;
        }
        if fleet.unlock {
            self.guard.unlock();
            self.private.clear();
        }
        self.guard.is_tier_locked &= !fleet.stated.tier;
        self.guard.take(&self.usable(), now);
    }

    /// Notes what the hub's settings have done to the streams of `config`.
    pub(super) fn remember(&mut self, config: &SiteConfig, set_by_hub: BTreeSet<StreamId>) {
        self.set_by_hub.retain(|stream| !config.fleet.stated.replicate.contains(stream));
        for stream in config.cameras.iter().flat_map(|camera| &camera.streams) {
            let is_private = stream.replicate == ReplicationMode::Never && set_by_hub.contains(&stream.id);
            if is_private && self.private.len() < PRIVATE_DEVICES_MAX {
                self.private.insert(PrivateDevice::of(stream));
            }
        }
        self.set_by_hub.extend(set_by_hub);
    }

    /// The settings without those that are wrong.
    pub(super) fn usable(&self) -> SiteSettings {
        let (mut settings, mistakes) = (self.settings.clone(), self.settings.check());
        let is_wrong = |name: &str| mistakes.iter().any(|(key, _)| key.starts_with(name));
        let keep_within = |number: &mut Option<Decimal>, range: RangeInclusive<f64>| {
            *number = number.filter(|number| range.contains(&f64::from(*number)));
        };
        settings.time_zone.take_if(|_| is_wrong("time_zone"));
        settings.windows.take_if(|_| is_wrong("windows"));
        settings.limits.take_if(|_| is_wrong("limits"));
        keep_within(&mut settings.rate_mbit_max, RATE_MBIT_RANGE);
        settings.footage.streams = None;
        let cameras = std::mem::take(&mut settings.cameras).into_iter().take(CAMERAS_MAX);
        settings.cameras = cameras.filter(|(id, _)| wire::id::check_slug(id).is_ok()).collect();
        for footage in settings.cameras.values_mut().chain([&mut settings.footage]) {
            keep_within(&mut footage.keep_days_max, KEEP_DAYS_RANGE);
            keep_within(&mut footage.keep_gb_max, KEEP_GB_RANGE);
            keep_within(&mut footage.sub_rate_mbit, STREAM_MBIT_RANGE);
            footage.hours.take_if(|hours| input::hours::Hours::read(hours).is_err());
            footage.quirks.take_if(|quirks| check_quirks(quirks).is_err());
            footage.streams.take_if(|streams| check_streams(streams).is_err());
            footage.motion_masks.take_if(|masks| check_motion_masks(masks).is_err());
            footage.event_kinds.take_if(|kinds| check_event_kinds(kinds).is_err());
            for margin in [&mut footage.event_before_s, &mut footage.event_after_s] {
                margin.take_if(|seconds| *seconds > EVENT_MARGIN_S_MAX);
            }
        }
        settings
    }
}
