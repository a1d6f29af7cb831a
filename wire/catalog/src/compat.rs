//! Settings for sites and hub nodes of earlier releases, which refuse members and values that they don't know.

use input::hours::WrittenHours;
use wire::ReplicationMode;

use crate::settings::{FootageSettings, SiteSettings};

impl SiteSettings {
    /// Whether a release from before typed events can't read them.
    pub fn uses_events(&self) -> bool {
        self.cameras.values().chain([&self.footage]).any(|footage| *footage != without_events(footage))
    }

    /// Such a site has no detector, so `events` is `live` there.
    #[must_use]
    pub fn without_events(&self) -> Self {
        self.with_each_footage(without_events)
    }

    /// The keys in use that release 4acab18f can't read.
    pub fn tuning_keys(&self) -> Vec<&'static str> {
        let any = |is_stated: fn(&FootageSettings) -> bool| {
            self.cameras.values().chain([&self.footage]).any(is_stated)
        };
        let keys = [
            ("motion_sensitivity", any(|footage| footage.motion_sensitivity.is_some())),
            ("metadata", any(|footage| footage.metadata.is_some())),
            ("card", any(|footage| footage.card.is_some())),
            ("sub_rate_mbit", any(|footage| footage.sub_rate_mbit.is_some())),
            ("quirks", any(|footage| footage.quirks.is_some())),
            ("streams", any(|footage| footage.streams.is_some())),
        ];
        keys.into_iter().filter_map(|(key, is_stated)| is_stated.then_some(key)).collect()
    }

    #[must_use]
    pub fn without_tuning(&self) -> Self {
        self.with_each_footage(|footage| FootageSettings {
            motion_sensitivity: None,
            metadata: None,
            card: None,
            sub_rate_mbit: None,
            quirks: None,
            streams: None,
            ..footage.clone()
        })
    }

    /// For release d11159c3, which records always.
    #[must_use]
    pub fn without_hours(&self) -> Self {
        self.with_each_footage(|footage| FootageSettings { hours: None, ..footage.clone() })
    }

    /// Returns the settings with their hours in a spelling that release 0.5.0 reads. Only such a one may be stored, since that
    /// release's nodes compare hours when they apply the control log, and its sites refuse what they can't read.
    #[must_use]
    pub fn with_portable_hours(&self) -> Self {
        self.with_each_footage(|footage| {
            let written = footage.hours.as_deref().and_then(|text| WrittenHours::read(text).ok());
            let hours = written.map(|written| written.portable).or_else(|| footage.hours.clone());
            FootageSettings { hours, ..footage.clone() }
        })
    }

    fn with_each_footage(&self, change: fn(&FootageSettings) -> FootageSettings) -> Self {
        let cameras = self.cameras.iter().map(|(id, camera)| (id.clone(), change(camera)));
        Self { footage: change(&self.footage), cameras: cameras.collect(), ..self.clone() }
    }
}

fn without_events(footage: &FootageSettings) -> FootageSettings {
    let known = |mode| if mode == ReplicationMode::Events { ReplicationMode::Live } else { mode };
    FootageSettings {
        keep_days_max: footage.keep_days_max,
        keep_gb_max: footage.keep_gb_max,
        replicate: footage.replicate.map(known),
        replicate_sub: footage.replicate_sub.map(known),
        ..FootageSettings::default()
    }
}
