//! What tells one device from another. Pure.
//!
//! Another serial number always means another device. An equal one proves little, since all units of some models have the same.

use serde::{Deserialize, Serialize};
use wire::gateway::MacAddress;

/// Stands for the serial number of a device that names none.
pub(crate) const NO_SERIAL: &str = "none";

/// A device's serial number and MAC addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeviceIdentity {
    /// The manufacturer and the serial number.
    pub serial: String,
    pub macs: DeviceMacs,
}

/// The MAC addresses of a device, as far as they are known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeviceMacs {
    /// The one from which its packets come. It is known only within its own network, and may be that of a repeater.
    pub seen: Option<MacAddress>,
    /// The one that it names over ONVIF.
    pub stated: Option<MacAddress>,
}

/// The outcome of comparing two identities.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Likeness {
    /// Serial numbers and MAC addresses are equal.
    Same,
    /// The serial numbers are equal, and nothing else proves anything.
    SameSerial,
    Different,
}

impl DeviceMacs {
    /// Adds those that only `other` has.
    #[must_use]
    pub(crate) fn or(self, other: Self) -> Self {
        Self { seen: self.seen.or(other.seen), stated: self.stated.or(other.stated) }
    }

    /// `None` if they prove nothing.
    fn are_equal(self, other: Self) -> Option<bool> {
        let seen = self.seen.zip(other.seen).map(|(one, other)| one == other);
        let stated = self.stated.zip(other.stated).map(|(one, other)| one == other);
        // A firmware may state one address for all units. If it has been seen too, it is real, and the other is a repeater's.
        let is_confirmed = [self.seen, other.seen].contains(&self.stated);
        match (stated, seen) {
            (Some(true), Some(false)) => Some(is_confirmed),
            (Some(true), None) => is_confirmed.then_some(true),
            _ => stated.or(seen),
        }
    }
}

impl DeviceIdentity {
    /// Makes the identity of a device of which only the serial number is known.
    pub fn of_serial(serial: &str) -> Self {
        Self { serial: serial.to_owned(), macs: DeviceMacs::default() }
    }

    pub fn compare(&self, other: &Self) -> Likeness {
        match self.macs.are_equal(other.macs) {
            _ if !is_same_serial(&self.serial, &other.serial) => Likeness::Different,
            Some(false) => Likeness::Different,
            Some(true) => Likeness::Same,
            None => Likeness::SameSerial,
        }
    }

    pub fn differs_from(&self, other: &Self) -> bool {
        self.compare(other) == Likeness::Different
    }

    /// Names the device for people. Its last word tells it from `other`.
    pub(crate) fn name_beside(&self, other: &Self) -> String {
        let is_stated_other = other.macs.stated.is_some() && self.macs.stated != other.macs.stated;
        let mac = self.macs.stated.filter(|_| is_stated_other).or(self.macs.seen);
        match mac.filter(|_| is_same_serial(&self.serial, &other.serial)) {
            Some(mac) => format!("{:.150} with the MAC address {mac}", self.serial),
            None => self.serial.clone(),
        }
    }
}

/// A firmware update may change how the manufacturer is capitalised.
pub(super) fn is_same_serial(one: &str, other: &str) -> bool {
    one.eq_ignore_ascii_case(other)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// An address of 0 isn't known.
    pub(in crate::source::stream) fn unit(serial: &str, seen: u8, stated: u8) -> DeviceIdentity {
        let mac = |last: u8| (last > 0).then_some(MacAddress([2, 0, 0, 0, 0, last]));
        DeviceIdentity {
            serial: serial.to_owned(),
            macs: DeviceMacs { seen: mac(seen), stated: mac(stated) },
        }
    }

    #[test]
    fn an_equal_serial_number_needs_an_equal_mac_address() {
        use Likeness::{Different, Same, SameSerial};
        for (one, other, expected) in [
            (unit("A1", 1, 1), unit("B2", 1, 1), Different),
            (unit("A1", 1, 0), unit("a1", 0, 2), SameSerial),
            (unit("A1", 1, 0), unit("A1", 2, 0), Different),
            (unit("A1", 1, 1), unit("A1", 0, 1), Same),
            (unit("A1", 1, 7), unit("A1", 0, 7), SameSerial),
            (unit("A1", 9, 1), unit("A1", 9, 2), Different),
            (unit("A1", 1, 1), unit("A1", 9, 1), Same),
            (unit("A1", 1, 7), unit("A1", 2, 7), Different),
        ] {
            assert_eq!([one.compare(&other), other.compare(&one)], [expected; 2], "{one:?}, {other:?}");
            assert!(expected != Different || one.name_beside(&other) != other.name_beside(&one));
        }
    }
}
