//! Where the pictures of a run come from.
//!
//! The kind is part of the origin, which every ledger, fragment and proof names. So no copy, rebuild or export can lose
//! it, and nobody can change it without breaking the chain.

use crate::OriginId;

const MARK_BYTES: usize = 6;
const CARD_MARK: [u8; MARK_BYTES] = [0xca, 0x4d, 0x5e, 0x37, 0x9b, 0x01];
const PARTNER_MARK: [u8; MARK_BYTES] = [0xca, 0x4d, 0x5e, 0x37, 0x9b, 0x02];

/// In the order in which recordings of the same time are preferred.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum OriginKind {
    /// Live, by the site's recorder or a standby.
    #[default]
    Recorder,
    /// Live, by the other machine of a pair.
    Partner,
    /// Fetched afterwards from the camera's memory card.
    Card,
}

impl OriginId {
    pub fn kind(self) -> OriginKind {
        match self.0.first_chunk() {
            Some(&CARD_MARK) => OriginKind::Card,
            Some(&PARTNER_MARK) => OriginKind::Partner,
            _ => OriginKind::Recorder,
        }
    }

    /// Marks a random origin. 80 random bits remain.
    #[must_use]
    pub fn with_kind(mut self, kind: OriginKind) -> Self {
        match kind {
            OriginKind::Recorder => {}
            OriginKind::Partner => self.0[..MARK_BYTES].copy_from_slice(&PARTNER_MARK),
            OriginKind::Card => self.0[..MARK_BYTES].copy_from_slice(&CARD_MARK),
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_marks_are_stored_and_never_change() {
        let origin = OriginId([7; 16]);
        assert_eq!(origin.kind(), OriginKind::Recorder);
        for (kind, text) in [
            (OriginKind::Card, "ca4d5e379b0107070707070707070707"),
            (OriginKind::Partner, "ca4d5e379b0207070707070707070707"),
        ] {
            assert_eq!(origin.with_kind(kind).to_string(), text);
            assert_eq!(text.parse::<OriginId>().unwrap().kind(), kind);
        }
    }
}
