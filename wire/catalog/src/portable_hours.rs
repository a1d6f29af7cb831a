//! Brings the hours of recording in a site's settings into the spelling in which they are stored.

use input::hours::WrittenHours;

use crate::settings::{FootageSettings, SiteSettings};

impl SiteSettings {
    /// Returns the settings with their hours as [`WrittenHours::portable`] spells them. Stored hours are compared as text, so in
    /// another spelling an unchanged fleet file would show changes.
    #[must_use]
    pub fn with_portable_hours(&self) -> Self {
        let cameras = self.cameras.iter().map(|(id, camera)| (id.clone(), respelt(camera)));
        Self { footage: respelt(&self.footage), cameras: cameras.collect(), ..self.clone() }
    }
}

fn respelt(footage: &FootageSettings) -> FootageSettings {
    let written = footage.hours.as_deref().and_then(|text| WrittenHours::read(text).ok());
    let hours = written.map(|written| written.portable).or_else(|| footage.hours.clone());
    FootageSettings { hours, ..footage.clone() }
}
