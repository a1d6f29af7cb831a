//! Settings for sites and hub nodes from before typed events, which refuse members and values that they don't know.

use wire::ReplicationMode;

use crate::settings::{FootageSettings, SiteSettings};

impl SiteSettings {
    pub fn uses_events(&self) -> bool {
        self.cameras.values().chain([&self.footage]).any(|footage| *footage != without_events(footage))
    }

    /// Such a site has no detector, so `events` is `live` there.
    #[must_use]
    pub fn without_events(&self) -> Self {
        let cameras = self.cameras.iter().map(|(id, camera)| (id.clone(), without_events(camera)));
        Self { footage: without_events(&self.footage), cameras: cameras.collect(), ..self.clone() }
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
