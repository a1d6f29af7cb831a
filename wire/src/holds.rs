//! Holds (footage that must be kept) as the hub sends them to a site and the site confirms them.
//!
//! A site confirms *which* holds it applies, not only that it received a message: the digest covers all
//! their fields, and the revision of the hub's control log that they are from.

use bytes::Bytes;

use crate::proto::{Hold, Holds};

/// The highest number of holds for a site.
pub const HOLDS_MAX: usize = 32;
/// The highest number of cameras in a hold. A hold for more cameras applies to the whole site.
pub const HOLD_CAMERAS_MAX: usize = 16;
pub const HOLD_REASON_BYTES_MAX: usize = 200;
/// Holds with ids from here on keep the footage of requests for approval. No list shows them, since they would tell the
/// people of a shop what is being looked into. No index of a control log gets this high, and JavaScript can still count here.
pub const REQUEST_HOLD_IDS_FROM: u64 = 1 << 52;

/// Domain separation: no other use of BLAKE3 produces the same hashes.
const CONTEXT: &str = "holdfast 2026-11 holds v1";
const DIGEST_BYTES: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Digest(pub [u8; DIGEST_BYTES]);

impl Digest {
    /// Identifies a set of holds.
    pub fn of(holds: &Holds) -> Self {
        let mut hasher = blake3::Hasher::new_derive_key(CONTEXT);
        for number in [holds.generation, holds.salt, holds.revision, holds.holds.len() as u64] {
            hasher.update(&number.to_be_bytes());
        }
        for hold in &holds.holds {
            add(&mut hasher, hold);
        }
        let hash = hasher.finalize();
        let mut digest = [0; DIGEST_BYTES];
        digest.copy_from_slice(&hash.as_bytes()[..DIGEST_BYTES]);
        Self(digest)
    }

    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self)
    }

    pub fn to_bytes(self) -> Bytes {
        Bytes::copy_from_slice(&self.0)
    }
}

fn add(hasher: &mut blake3::Hasher, hold: &Hold) {
    for number in [hold.from_us, hold.to_us, hold.until_us] {
        hasher.update(&number.to_be_bytes());
    }
    hasher.update(&hold.id.to_be_bytes());
    hasher.update(&(hold.cameras.len() as u64).to_be_bytes());
    for text in hold.cameras.iter().chain([&hold.reason]) {
        hasher.update(&(text.len() as u64).to_be_bytes());
        hasher.update(text.as_bytes());
    }
}

/// The version of a message about holds. Higher is newer.
pub fn version(holds: &Holds) -> (u64, u64, u64) {
    (holds.generation, holds.salt, holds.revision)
}

/// Rejects holds that exceed the limits.
pub fn check_limits(holds: &Holds) -> Result<(), String> {
    if holds.holds.len() > HOLDS_MAX {
        return Err(format!("the hub sent {} holds; at most {HOLDS_MAX} are accepted", holds.holds.len()));
    }
    let too_large =
        |hold: &&Hold| hold.cameras.len() > HOLD_CAMERAS_MAX || hold.reason.len() > HOLD_REASON_BYTES_MAX;
    match holds.holds.iter().find(too_large) {
        Some(hold) => Err(format!("hold {} names too many cameras, or has too long a reason", hold.id)),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn holds() -> Holds {
        let hold = Hold {
            id: 7,
            cameras: vec!["till-1".to_owned(), "door".to_owned()],
            from_us: 1,
            to_us: 2,
            until_us: 3,
            reason: "a theft".to_owned(),
        };
        Holds { generation: 1, salt: 2, revision: 7, holds: vec![hold] }
    }

    #[test]
    fn the_digest_covers_every_enforced_field() {
        let digest = Digest::of(&holds());
        let other = |spoil: &dyn Fn(&mut Holds)| {
            let mut other = holds();
            spoil(&mut other);
            assert_ne!(Digest::of(&other), digest, "{other:?}");
        };
        other(&|holds| holds.generation += 1);
        other(&|holds| holds.salt += 1);
        other(&|holds| holds.revision += 1);
        other(&|holds| holds.holds.clear());
        other(&|holds| holds.holds[0].id += 1);
        other(&|holds| holds.holds[0].from_us += 1);
        other(&|holds| holds.holds[0].to_us += 1);
        other(&|holds| holds.holds[0].until_us += 1);
        other(&|holds| holds.holds[0].reason.push('s'));
        other(&|holds| drop(holds.holds[0].cameras.pop()));
        other(&|holds| holds.holds[0].cameras = vec!["till-1door".to_owned()]);
        assert_eq!(Digest::from_bytes(&digest.to_bytes()), Some(digest));
        assert_eq!(Digest::from_bytes(b""), None);
    }

    #[test]
    fn holds_over_the_limits_are_refused() {
        assert_eq!(check_limits(&holds()), Ok(()));
        let many = Holds { holds: vec![holds().holds.remove(0); HOLDS_MAX + 1], ..holds() };
        assert!(check_limits(&many).is_err());
        let mut long = holds();
        long.holds[0].reason = "x".repeat(HOLD_REASON_BYTES_MAX + 1);
        assert!(check_limits(&long).is_err());
    }
}
