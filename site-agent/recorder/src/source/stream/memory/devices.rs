//! Which device is known as each camera, and which other one has answered in its place.

use std::io;

use api::status::OtherDevice;
use serde::{Deserialize, Serialize};
use url::Url;
use wire::StreamId;
use wire::gateway::MacAddress;

use super::{CameraMemory, key};
use crate::source::stream::identity::{DeviceIdentity, DeviceMacs, NO_SERIAL, is_same_serial};

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct KnownDevice {
    /// The serial number of the first device that has named one at this host, or of the last that somebody has accepted.
    serial: String,
    #[serde(default)]
    macs: DeviceMacs,
    /// The serial number of the device that has answered last, if that was another device.
    other: Option<String>,
    #[serde(default)]
    other_macs: DeviceMacs,
    host: String,
}

impl KnownDevice {
    fn new(DeviceIdentity { serial, macs }: DeviceIdentity, host: String) -> Self {
        Self { serial, macs, other: None, other_macs: DeviceMacs::default(), host }
    }

    pub(super) fn expected(&self) -> DeviceIdentity {
        DeviceIdentity { serial: self.serial.clone(), macs: self.macs }
    }

    fn other(&self) -> Option<DeviceIdentity> {
        Some(DeviceIdentity { serial: self.other.clone()?, macs: self.other_macs })
    }

    fn last(&self) -> DeviceIdentity {
        self.other().unwrap_or_else(|| self.expected())
    }

    fn note(&mut self, found: &DeviceIdentity) {
        if found.differs_from(&self.expected()) {
            self.other = Some(found.serial.clone());
            self.other_macs = found.macs;
        } else {
            self.other = None;
            self.other_macs = DeviceMacs::default();
            self.macs = self.macs.or(found.macs);
        }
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

/// People may leave out the manufacturer, or name the device by a MAC address.
fn is_meant(device: &DeviceIdentity, typed: &str) -> bool {
    let DeviceIdentity { serial, macs } = device;
    let endings = serial.match_indices(' ').map(|(at, _)| &serial[at + 1..]);
    endings.chain([serial.as_str()]).any(|ending| is_same_serial(ending, typed))
        || MacAddress::parse(typed).is_some_and(|mac| [macs.seen, macs.stated].contains(&Some(mac)))
}

impl CameraMemory {
    /// The first device with a serial number becomes the camera. Another waits for [`Self::accept_device`].
    pub fn note_device(&self, stream: &StreamId, url: &Url, found: &DeviceIdentity) {
        let key = camera_key(stream, url);
        self.update(|learnt| {
            if let Some(known) = learnt.devices.get_mut(&key) {
                let before = known.clone();
                known.note(found);
                return *known != before;
            }
            let has_serial = found.serial != NO_SERIAL;
            if has_serial {
                let host = url.host_str().unwrap_or_default().to_owned();
                learnt.devices.insert(key, KnownDevice::new(found.clone(), host));
            }
            has_serial
        });
    }

    /// The device that has answered last at the camera's address.
    pub fn last_device(&self, stream: &StreamId, url: &Url) -> Option<DeviceIdentity> {
        self.0.learnt.borrow().devices.get(&camera_key(stream, url)).map(KnownDevice::last)
    }

    /// `None` unless the device that has answered last was another than the camera.
    pub fn other_device(&self, stream: &StreamId, url: &Url) -> Option<OtherDevice> {
        let learnt = self.0.learnt.borrow();
        let known = learnt.devices.get(&camera_key(stream, url))?;
        let found = known.other()?;
        let expected = known.expected();
        let has_it = |place: &&KnownDevice| place.host != known.host && !place.last().differs_from(&expected);
        Some(OtherDevice {
            expected: expected.name_beside(&found),
            found: found.name_beside(&expected),
            moved_to: learnt.devices.values().find(has_it).map(|place| place.host.clone()),
        })
    }

    /// Makes the device that has answered in the camera's place the camera. Blocks until that is on disk.
    pub fn accept_device(&self, stream: &StreamId, url: &Url, typed: &str) -> Result<(), AcceptError> {
        let key = camera_key(stream, url);
        let file = self.0.file.lock();
        let mut learnt = self.0.learnt.borrow().clone();
        let known = learnt.devices.remove(&key).ok_or(AcceptError::NothingNew)?;
        let device = match known.other() {
            Some(other) if is_meant(&other, typed) => other,
            Some(other) => return Err(AcceptError::Other(other.name_beside(&known.expected()))),
            None if is_meant(&known.expected(), typed) => return Ok(()),
            None => return Err(AcceptError::NothingNew),
        };
        let accepted = (device.serial != NO_SERIAL).then(|| KnownDevice::new(device, known.host));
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
    use crate::source::stream::identity::tests::unit;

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
            open().note_device(&id, &url, &unit(serial, 0, 0));
            assert_eq!(found(), None, "{serial}");
        }
        assert!(matches!(open().accept_device(&id, &url, "B2"), Err(AcceptError::NothingNew)));
        open().note_device(&id, &url, &unit("Acme B2", 0, 0));
        assert_eq!(found().as_deref(), Some("Acme B2"));
        for typed in ["", "2", "A1"] {
            assert!(matches!(open().accept_device(&id, &url, typed), Err(AcceptError::Other(_))), "{typed}");
        }
        for _ in 0..2 {
            open().accept_device(&id, &url, "b2").unwrap();
        }
        assert_eq!((found(), open().facts(&id, &url).device), (None, Some(unit("Acme B2", 0, 0))));
        open().note_device(&id, &url, &unit(NO_SERIAL, 0, 0));
        assert_eq!(found().as_deref(), Some(NO_SERIAL));
        open().note_device(&id, &url, &unit("Acme B2", 0, 0));
        assert_eq!(found(), None, "the camera is back");
    }

    #[test]
    fn two_cameras_that_swap_addresses_are_found_at_each_others() {
        let memory = CameraMemory::default();
        let (till, door) = (camera("till", "10.0.0.5"), camera("door", "10.0.0.6"));
        let moved_to = |(id, url): &(StreamId, Url)| memory.other_device(id, url).unwrap().moved_to;
        for ((id, url), serial) in [(&till, "A1"), (&door, "B2"), (&till, "B2")] {
            memory.note_device(id, url, &unit(serial, 0, 0));
        }
        assert_eq!(moved_to(&till), None);
        memory.note_device(&door.0, &door.1, &unit("A1", 0, 0));
        assert_eq!([moved_to(&till), moved_to(&door)], [Some("10.0.0.6".into()), Some("10.0.0.5".into())]);
    }

    #[test]
    fn units_with_one_serial_number_that_swap_addresses_are_told_apart() {
        let memory = CameraMemory::default();
        let cameras = [camera("till", "10.0.0.5"), camera("door", "10.0.0.6"), camera("yard", "10.0.0.7")];
        // An earlier release has noted no MAC addresses.
        for macs in [[0, 0, 0], [1, 2, 3], [3, 2, 1]] {
            for ((id, url), mac) in cameras.iter().zip(macs) {
                assert_eq!(memory.other_device(id, url), None);
                memory.note_device(id, url, &unit("Acme A1", mac, 0));
            }
        }
        let [till, door, _] = &cameras;
        let other = memory.other_device(&till.0, &till.1).unwrap();
        assert_eq!(other.found, "Acme A1 with the MAC address 02:00:00:00:00:03");
        assert_eq!(other.moved_to.as_deref(), Some("10.0.0.7"));
        assert_eq!(memory.other_device(&door.0, &door.1), None);
        assert!(memory.accept_device(&till.0, &till.1, "02:00:00:00:00:02").is_err());
        memory.accept_device(&till.0, &till.1, "02:00:00:00:00:03").unwrap();
        assert_eq!(memory.other_device(&till.0, &till.1), None);
    }
}
