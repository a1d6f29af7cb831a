//! Which device is known as each camera, and which other one has answered in its place.

use std::io;

use api::status::OtherDevice;
use serde::{Deserialize, Serialize};
use url::Url;
use wire::StreamId;

use super::{CameraMemory, key};

/// Stands for the serial number of a device that names none.
pub(crate) const NO_SERIAL: &str = "none";

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct KnownDevice {
    /// Of the first device that has named one at this host, or the last that somebody has accepted.
    pub(super) serial: String,
    /// Of the device that has answered last, if that was another.
    other: Option<String>,
    host: String,
}

impl KnownDevice {
    fn last(&self) -> &str {
        self.other.as_deref().unwrap_or(&self.serial)
    }
}

#[derive(Debug, thiserror::Error)]
pub enum AcceptError {
    #[error("no other device has answered at its address")]
    NothingNew,
    #[error("the device at its address has another serial number: {0}")]
    Other(String),
    #[error("the site can't save the serial number: {0}")]
    Save(#[from] io::Error),
}

/// Whoever enters another host chooses the device, so it starts afresh there.
pub(super) fn camera_key(stream: &StreamId, url: &Url) -> String {
    key(&["device", stream.camera(), &url.host_str().unwrap_or_default().to_ascii_lowercase()])
}

/// A firmware update may change how the manufacturer is capitalised.
pub(crate) fn is_same_serial(one: &str, other: &str) -> bool {
    one.eq_ignore_ascii_case(other)
}

/// People may leave out the manufacturer.
fn is_meant(serial: &str, typed: &str) -> bool {
    let endings = serial.match_indices(' ').map(|(at, _)| &serial[at + 1..]);
    endings.chain([serial]).any(|ending| is_same_serial(ending, typed))
}

impl CameraMemory {
    /// The first serial number becomes the camera's. Another waits for [`Self::accept_device`].
    pub(crate) fn note_device(&self, stream: &StreamId, url: &Url, found: &str) {
        let key = camera_key(stream, url);
        self.update(|learnt| {
            if let Some(known) = learnt.devices.get_mut(&key) {
                let other = (!is_same_serial(&known.serial, found)).then(|| found.to_owned());
                return std::mem::replace(&mut known.other, other) != known.other;
            }
            if found != NO_SERIAL {
                let host = url.host_str().unwrap_or_default().to_owned();
                learnt.devices.insert(key, KnownDevice { serial: found.to_owned(), other: None, host });
            }
            found != NO_SERIAL
        });
    }

    /// The serial number of the device that has answered last at the camera's address.
    pub fn last_device(&self, stream: &StreamId, url: &Url) -> Option<String> {
        self.0.learnt.borrow().devices.get(&camera_key(stream, url)).map(|known| known.last().to_owned())
    }

    /// `None` unless the device that has answered last was another than the camera.
    pub fn other_device(&self, stream: &StreamId, url: &Url) -> Option<OtherDevice> {
        let learnt = self.0.learnt.borrow();
        let known = learnt.devices.get(&camera_key(stream, url))?;
        let found = known.other.clone()?;
        let has_it =
            |place: &&KnownDevice| place.host != known.host && is_same_serial(place.last(), &known.serial);
        let moved_to = learnt.devices.values().find(has_it).map(|place| place.host.clone());
        Some(OtherDevice { expected: known.serial.clone(), found, moved_to })
    }

    /// Makes the device that has answered in the camera's place the camera. Blocks until that is on disk.
    pub fn accept_device(&self, stream: &StreamId, url: &Url, typed: &str) -> Result<(), AcceptError> {
        let key = camera_key(stream, url);
        let file = self.0.file.lock();
        let mut learnt = self.0.learnt.borrow().clone();
        let known = learnt.devices.remove(&key).ok_or(AcceptError::NothingNew)?;
        let serial = match known.other {
            Some(other) if is_meant(&other, typed) => other,
            Some(other) => return Err(AcceptError::Other(other)),
            None if is_meant(&known.serial, typed) => return Ok(()),
            None => return Err(AcceptError::NothingNew),
        };
        let accepted = (serial != NO_SERIAL).then_some(KnownDevice { serial, other: None, host: known.host });
        learnt.devices.extend(accepted.clone().map(|device| (key.clone(), device)));
        file.as_ref().map_or(Ok(()), |file| file.save(&learnt))?;
        self.0.learnt.send_modify(|learnt| {
            learnt.devices.remove(&key);
            learnt.devices.extend(accepted.map(|device| (key, device)));
        });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn camera(id: &str, host: &str) -> (StreamId, Url) {
        (StreamId::new(id, "main").unwrap(), format!("rtsp://{host}/1").parse().unwrap())
    }

    #[test]
    fn another_device_is_remembered_over_a_restart_until_it_is_accepted() {
        let dir = tempfile::tempdir().unwrap();
        let open = || CameraMemory::open(dir.path().join("memory"));
        let (id, url) = camera("till", "10.0.0.5");
        let found = || open().other_device(&id, &url).map(|other| other.found);
        for serial in [NO_SERIAL, "Acme A1", "ACME A1"] {
            open().note_device(&id, &url, serial);
            assert_eq!(found(), None, "{serial}");
        }
        assert!(matches!(open().accept_device(&id, &url, "B2"), Err(AcceptError::NothingNew)));
        open().note_device(&id, &url, "Acme B2");
        assert_eq!(found().as_deref(), Some("Acme B2"));
        for typed in ["", "2", "A1"] {
            assert!(matches!(open().accept_device(&id, &url, typed), Err(AcceptError::Other(_))), "{typed}");
        }
        for _ in 0..2 {
            open().accept_device(&id, &url, "b2").unwrap();
        }
        assert_eq!((found(), open().facts(&id, &url).serial.as_deref()), (None, Some("Acme B2")));
        open().note_device(&id, &url, NO_SERIAL);
        assert_eq!(found().as_deref(), Some(NO_SERIAL));
        open().note_device(&id, &url, "Acme B2");
        assert_eq!(found(), None, "the camera is back");
    }

    #[test]
    fn two_cameras_that_swap_addresses_are_found_at_each_others() {
        let memory = CameraMemory::default();
        let (till, door) = (camera("till", "10.0.0.5"), camera("door", "10.0.0.6"));
        let moved_to = |(id, url): &(StreamId, Url)| memory.other_device(id, url).unwrap().moved_to;
        for ((id, url), serial) in [(&till, "A1"), (&door, "B2"), (&till, "B2")] {
            memory.note_device(id, url, serial);
        }
        assert_eq!(moved_to(&till), None);
        memory.note_device(&door.0, &door.1, "A1");
        assert_eq!([moved_to(&till), moved_to(&door)], [Some("10.0.0.6".into()), Some("10.0.0.5".into())]);
    }
}
