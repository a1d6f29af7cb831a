//! Settings of one stream of a camera.

mod identity;
mod memory;
pub mod quirks;

use std::time::Duration;

use service::config::Secret;
use url::Url;
use wire::{ReplicationMode, StreamId};

pub(crate) use identity::NO_SERIAL;
pub use identity::{DeviceIdentity, DeviceMacs, Likeness};
pub use memory::{AcceptError, CameraMemory, ConfirmError, MemoryChanges, StreamFacts};
pub use quirks::Quirks;

/// Host and port of an RTSP URL.
pub fn address_of(url: &Url) -> (&str, u16) {
    (url.host_str().unwrap_or_default(), url.port().unwrap_or(if uses_tls(url) { 322 } else { 554 }))
}

pub fn uses_tls(url: &Url) -> bool {
    url.scheme() == "rtsps"
}

#[derive(Clone, Debug, PartialEq)]
pub struct Stream {
    /// Camera and name of the stream.
    pub id: StreamId,
    /// An RTSP URL without credentials.
    pub url: Url,
    /// Approximate, in bits per second.
    pub rate_bps: u64,
    /// Whether somebody has stated `rate_bps`. Otherwise it is a guess.
    pub is_rate_stated: bool,
    /// Whether and when the stream is sent to the hub.
    pub replicate: ReplicationMode,
    pub credentials: Option<Credentials>,
    /// The least timeout of each step until the stream plays. It grows for a device that needs longer.
    pub connect_timeout: Duration,
    pub quirks: Quirks,
    pub knowledge: Knowledge,
}

/// Where the [`StreamFacts`] of a stream come from.
#[derive(Clone, Debug, PartialEq)]
pub enum Knowledge {
    /// This machine finds them out.
    Own(CameraMemory),
    /// From the site's recorder. A hub node pins no certificate itself, since its way to the camera is the less safe one.
    Told(StreamFacts),
}

impl Default for Knowledge {
    fn default() -> Self {
        Self::Own(CameraMemory::default())
    }
}

/// A URL's only path segment is taken for a token from this length on.
const TOKEN_CHARS_MIN: usize = 16;

impl Stream {
    /// Returns what gives access to the camera: its password as it is and as in a URL, and a token in its URL's path.
    pub fn secrets(&self) -> Vec<String> {
        let password = self.credentials.iter().map(|login| login.password.reveal());
        let in_url = |text| {
            percent_encoding::utf8_percent_encode(text, percent_encoding::NON_ALPHANUMERIC).to_string()
        };
        let spellings = password.flat_map(|text| [text.to_owned(), in_url(text)]);
        let path = self.url.path().trim_matches('/');
        let is_token = path.len() >= TOKEN_CHARS_MIN && !path.contains(['/', '.']);
        spellings.chain(is_token.then(|| path.to_owned())).filter(|secret| !secret.is_empty()).collect()
    }

    /// Whether URL, login and quirks are equal, so that results for one stream are valid for the other.
    pub fn has_same_access(&self, other: &Self) -> bool {
        (&self.url, &self.credentials, &self.quirks, &self.knowledge)
            == (&other.url, &other.credentials, &other.quirks, &other.knowledge)
    }

    pub fn facts(&self) -> StreamFacts {
        match &self.knowledge {
            Knowledge::Own(memory) => memory.facts(&self.id, &self.url),
            Knowledge::Told(facts) => facts.clone(),
        }
    }

    /// The device that has answered last at its address, if this machine remembers one.
    pub fn last_device(&self) -> Option<DeviceIdentity> {
        self.memory()?.last_device(&self.id, &self.url)
    }

    /// The timeout of each step: the configured one, unless the device is known to need longer.
    pub fn known_timeout(&self) -> Duration {
        self.facts().timeout.map_or(self.connect_timeout, |needed| needed.max(self.connect_timeout))
    }

    /// What a standby has to reserve: the measured rate, unless a higher one is stated.
    pub fn planned_rate_bps(&self) -> u64 {
        let stated_bps = if self.is_rate_stated { self.rate_bps } else { 0 };
        self.facts().rate_bps.map_or(self.rate_bps, |measured_bps| measured_bps.max(stated_bps))
    }

    pub(crate) fn memory(&self) -> Option<&CameraMemory> {
        if let Knowledge::Own(memory) = &self.knowledge { Some(memory) } else { None }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Credentials {
    pub username: String,
    pub password: Secret,
}
