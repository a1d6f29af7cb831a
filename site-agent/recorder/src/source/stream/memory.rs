//! What a recorder has learnt about its cameras and keeps over a restart. Standbys are told it.

mod devices;
mod planned_rate;

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use tokio::sync::watch;
use url::Url;
use wire::StreamId;
use wire::camera_tls::Fingerprint;

use super::address_of;
use super::identity::DeviceIdentity;
pub use devices::AcceptError;
use devices::{KnownDevice, camera_key};
use planned_rate::PlannedRate;

/// Clones share it. All are equal, since what is learnt is no change of the configuration.
#[derive(Clone, Default)]
pub struct CameraMemory(Arc<Shared>);

#[derive(Default)]
struct Shared {
    /// Locked while it is written.
    file: Mutex<Option<StateFile<Learnt>>>,
    learnt: watch::Sender<Learnt>,
}

/// Keys are hashes, since some URLs contain a password.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Learnt {
    /// By camera, host and port.
    certificates: BTreeMap<String, Pin>,
    /// By stream and URL.
    streams: BTreeMap<String, StreamHabits>,
    /// By camera and host.
    #[serde(default)]
    devices: BTreeMap<String, KnownDevice>,
}

impl VersionedState for Learnt {}

#[derive(Clone, Serialize, Deserialize)]
struct Pin {
    fingerprint: Fingerprint,
    #[serde(skip)]
    unconfirmed: Option<Fingerprint>,
}

#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
struct StreamHabits {
    udp_only: bool,
    rate: Option<PlannedRate>,
    /// The timeout that the device needs, if the configured one is too short for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    timeout_s: Option<u64>,
}

/// What a standby needs to know of a stream, besides its settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamFacts {
    /// The device that is known as the camera.
    pub device: Option<DeviceIdentity>,
    pub certificate: Option<Fingerprint>,
    /// The camera refuses to send within the RTSP connection.
    pub udp_only: bool,
    pub rate_bps: Option<u64>,
    /// How long to wait for each step, if the device has needed longer than is configured.
    pub timeout: Option<Duration>,
}

#[derive(Debug, thiserror::Error)]
pub enum ConfirmError {
    #[error("it shows no certificate that waits for confirmation")]
    NothingNew,
    #[error("it shows another certificate: {0}")]
    Other(Fingerprint),
    #[error("the site can't save the certificate: {0}")]
    Save(#[from] io::Error),
}

fn key(parts: &[&str]) -> String {
    blake3::hash(parts.join(" ").as_bytes()).to_hex()[..32].to_owned()
}

fn device_key(stream: &StreamId, url: &Url) -> String {
    let (host, port) = address_of(url);
    key(&[stream.camera(), &host.to_ascii_lowercase(), &port.to_string()])
}

fn stream_key(stream: &StreamId, url: &Url) -> String {
    key(&[stream.as_str(), url.as_str()])
}

impl CameraMemory {
    pub fn open(file: PathBuf) -> Self {
        let file = StateFile::new(file);
        let learnt = file.load_or_set_aside("the certificates that cameras show next will be pinned");
        Self(Arc::new(Shared {
            file: Mutex::new(Some(file)),
            learnt: watch::Sender::new(learnt.unwrap_or_default()),
        }))
    }

    /// For a program beside the agent: it never writes the file.
    pub fn read(file: PathBuf) -> Self {
        let learnt = StateFile::new(file).load().ok().flatten().unwrap_or_default();
        Self(Arc::new(Shared { file: Mutex::default(), learnt: watch::Sender::new(learnt) }))
    }

    pub fn facts(&self, stream: &StreamId, url: &Url) -> StreamFacts {
        let learnt = self.0.learnt.borrow();
        let habits = learnt.streams.get(&stream_key(stream, url)).copied().unwrap_or_default();
        StreamFacts {
            certificate: learnt.certificates.get(&device_key(stream, url)).map(|pin| pin.fingerprint),
            udp_only: habits.udp_only,
            device: learnt.devices.get(&camera_key(stream, url)).map(KnownDevice::expected),
            rate_bps: habits.rate.map(|rate| rate.bps),
            timeout: habits.timeout_s.map(Duration::from_secs),
        }
    }

    pub fn changes(&self) -> MemoryChanges {
        MemoryChanges(self.0.learnt.subscribe())
    }

    /// Whether the certificate is the pinned one. The first is pinned; another waits for [`Self::confirm`].
    pub(crate) fn accepts(&self, stream: &StreamId, url: &Url, shown: Fingerprint) -> bool {
        let mut is_pinned = false;
        self.update(|learnt| {
            let count = learnt.certificates.len();
            let pin = learnt.certificates.entry(device_key(stream, url));
            let pin = pin.or_insert(Pin { fingerprint: shown, unconfirmed: None });
            is_pinned = pin.fingerprint == shown;
            pin.unconfirmed = (!is_pinned).then_some(shown);
            let is_first = learnt.certificates.len() > count;
            if is_first {
                tracing::info!(camera = stream.camera(), fingerprint = %shown, "pinned the camera's certificate");
            }
            is_first
        });
        is_pinned
    }

    /// Pins the certificate that the camera has shown in place of the pinned one. Blocks until that is on disk.
    pub fn confirm(&self, stream: &StreamId, url: &Url, confirmed: Fingerprint) -> Result<(), ConfirmError> {
        let key = device_key(stream, url);
        let file = self.0.file.lock();
        let mut learnt = self.0.learnt.borrow().clone();
        match learnt.certificates.get(&key).ok_or(ConfirmError::NothingNew)? {
            Pin { fingerprint, .. } if *fingerprint == confirmed => return Ok(()),
            Pin { unconfirmed: None, .. } => return Err(ConfirmError::NothingNew),
            Pin { unconfirmed: Some(shown), .. } if *shown != confirmed => {
                return Err(ConfirmError::Other(*shown));
            }
            Pin { .. } => {}
        }
        let pin = Pin { fingerprint: confirmed, unconfirmed: None };
        learnt.certificates.insert(key.clone(), pin.clone());
        file.as_ref().map_or(Ok(()), |file| file.save(&learnt))?;
        self.0.learnt.send_modify(|learnt| learnt.certificates.extend([(key, pin)]));
        Ok(())
    }

    pub(crate) fn note_transport(&self, stream: &StreamId, url: &Url, udp_only: bool) {
        self.update_habits(stream, url, |habits| habits.udp_only = udp_only);
    }

    pub(crate) fn note_timeout(&self, stream: &StreamId, url: &Url, needed: Duration) {
        self.update_habits(stream, url, |habits| {
            habits.timeout_s = habits.timeout_s.max(Some(needed.as_secs()))
        });
    }

    pub(crate) fn note_rate(&self, stream: &StreamId, url: &Url, bps: u64) {
        let now = wire::clock::wall();
        self.update(|learnt| {
            let rate = &mut learnt.streams.entry(stream_key(stream, url)).or_default().rate;
            let after = PlannedRate::after(*rate, bps, now);
            rate.replace(after).is_none_or(|before| after.is_worth_saving(before))
        });
    }

    /// Forgets all other streams, so that a camera that is removed and added again starts afresh.
    pub fn retain<'a>(&self, streams: impl Iterator<Item = (&'a StreamId, &'a Url)>) {
        let kept: std::collections::BTreeSet<_> = streams
            .flat_map(|(stream, url)| {
                [device_key(stream, url), stream_key(stream, url), camera_key(stream, url)]
            })
            .collect();
        self.update(|Learnt { certificates, streams, devices }| {
            let count = certificates.len() + streams.len() + devices.len();
            devices.retain(|key, _| kept.contains(key));
            certificates.retain(|key, _| kept.contains(key));
            streams.retain(|key, _| kept.contains(key));
            certificates.len() + streams.len() + devices.len() < count
        });
    }

    fn update_habits(&self, stream: &StreamId, url: &Url, change: impl FnOnce(&mut StreamHabits)) {
        self.update(|learnt| {
            let habits = learnt.streams.entry(stream_key(stream, url)).or_default();
            let before = *habits;
            change(habits);
            *habits != before
        });
    }

    /// `change` returns whether the file has to be written. Recording doesn't wait for that.
    fn update(&self, change: impl FnOnce(&mut Learnt) -> bool) {
        if !self.0.learnt.send_if_modified(change) {
            return;
        }
        let shared = self.0.clone();
        let save = move || {
            let file = shared.file.lock();
            let learnt = shared.learnt.borrow().clone();
            if let Some(Err(error)) = file.as_ref().map(|file| file.save(&learnt)) {
                tracing::warn!(%error, "can't save the cameras' certificates and rates");
            }
        };
        match tokio::runtime::Handle::try_current() {
            Ok(runtime) => drop(runtime.spawn_blocking(save)),
            Err(_) => save(),
        }
    }
}

pub struct MemoryChanges(watch::Receiver<Learnt>);

impl MemoryChanges {
    /// Waits until [`CameraMemory::facts`] may have changed since the last call.
    pub async fn next(&mut self) {
        if self.0.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

impl PartialEq for CameraMemory {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl std::fmt::Debug for CameraMemory {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("CameraMemory")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pin_outlives_a_restart_and_changes_only_when_it_is_confirmed() {
        let dir = tempfile::tempdir().unwrap();
        let open = || CameraMemory::open(dir.path().join("memory"));
        let [first, second, third] = [b"1", b"2", b"3"].map(|certificate| Fingerprint::of(certificate));
        let (main, sub) = ("door/main".parse().unwrap(), "door/sub".parse().unwrap());
        let [url, sub_url] = ["rtsps://cam/1", "rtsps://CAM:322/2"].map(|url| Url::parse(url).unwrap());
        assert!(open().accepts(&main, &url, first));
        let memory = open();
        assert!(matches!(memory.confirm(&main, &url, second), Err(ConfirmError::NothingNew)));
        assert!(!memory.accepts(&sub, &sub_url, second));
        assert!(
            matches!(memory.confirm(&main, &url, third), Err(ConfirmError::Other(shown)) if shown == second)
        );
        memory.confirm(&main, &url, second).unwrap();
        assert!(open().accepts(&main, &url, second) && !open().accepts(&main, &url, first));
        memory.retain(std::iter::empty());
        assert!(open().accepts(&main, &url, third));
    }
}
