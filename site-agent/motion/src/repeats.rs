//! Notices a camera that sends no new picture.
//!
//! A frozen picture still changes a little between one keyframe and the next, but in the same way each time. A sensor
//! that works has noise, so even a codec that sends nothing for a still scene has a new picture at each keyframe.

use crate::picture::{Masked, Picture};
use crate::state::FINGERPRINTS_MAX;

/// Less, outside the masks, is a picture in which noise may be cut off.
const CONTRAST_MIN: u8 = 32;

pub(crate) struct Repeats {
    /// The one that was seen last comes last.
    fingerprints: Vec<u64>,
}

impl Repeats {
    pub(crate) fn new(fingerprints: Vec<u64>) -> Self {
        Self { fingerprints }
    }

    pub(crate) fn fingerprints(&self) -> &[u64] {
        &self.fingerprints
    }

    pub(crate) fn is_repeated(&mut self, picture: &Picture, masked: &Masked) -> bool {
        let (mut darkest, mut brightest) = (u8::MAX, 0);
        // FNV-1a, which is the same on every machine and in every release.
        let mut fingerprint = 0xcbf2_9ce4_8422_2325_u64;
        for (_, &grey) in picture.iter().enumerate().filter(|(pixel, _)| !masked.has(*pixel)) {
            fingerprint = (fingerprint ^ u64::from(grey)).wrapping_mul(0x100_0000_01b3);
            (darkest, brightest) = (darkest.min(grey), brightest.max(grey));
        }
        let place = self.fingerprints.iter().position(|known| *known == fingerprint);
        if place.is_some() || self.fingerprints.len() == FINGERPRINTS_MAX {
            self.fingerprints.remove(place.unwrap_or(0));
        }
        self.fingerprints.push(fingerprint);
        place.is_some() && brightest.saturating_sub(darkest) >= CONTRAST_MIN
    }
}
