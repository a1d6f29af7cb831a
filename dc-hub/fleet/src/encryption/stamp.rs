//! Recognises a recorder that has kept its power since the hub has last admitted it. Pure.
//!
//! The log has only the pass of the boot that was confirmed. A recorder that is admitted in a later boot gets a stamp for its new
//! pass, which every full node can check. Being recognised gives a recorder neither keys nor footage.

use decide::control::encryption::Whereabouts;
use provision::messages::PassStamp;
use wire::SiteId;
use wire::footage_key::HubSecret;

/// A recorder, and the confirmation that its site has now.
pub(super) struct PassHolder<'a> {
    pub(super) site: &'a SiteId,
    pub(super) at: &'a Whereabouts,
    pub(super) confirmed: &'a Whereabouts,
}

impl PassHolder<'_> {
    /// The next confirmation makes it void.
    pub(super) fn stamp(&self, key: &HubSecret) -> PassStamp {
        let key =
            blake3::derive_key("holdfast 2027-01 stamp of a pass v1", String::from(key.clone()).as_bytes());
        let Self { site, at, confirmed } = self;
        let text = format!("{site} {} {} {}", at.pass, confirmed.address, confirmed.pass);
        blake3::keyed_hash(&key, text.as_bytes()).into()
    }

    pub(super) fn is_recognised(&self, shown: Option<PassStamp>, keys: &[HubSecret]) -> bool {
        // Hashes are compared in constant time.
        let is_valid = |shown: PassStamp| keys.iter().any(|key| blake3::Hash::from(self.stamp(key)) == shown);
        self.at.pass == self.confirmed.pass || shown.is_some_and(is_valid)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(address: &str, pass: &str) -> Whereabouts {
        Whereabouts {
            address: address.into(),
            by_proxy: false,
            is_shared: false,
            pass: pass.into(),
            certificate: wire::UnixMicros(1),
        }
    }

    #[test]
    fn a_stamp_holds_at_any_address_but_only_for_its_site_its_pass_and_its_confirmation() {
        let keys = ["11", "22"].map(|digits| HubSecret::try_from(digits.repeat(32)).unwrap());
        let site = SiteId::new("shop-1").unwrap();
        let rebooted = PassHolder { site: &site, at: &at("monday", "2"), confirmed: &at("monday", "1") };
        let stamp = Some(rebooted.stamp(&keys[1]));
        let moved = PassHolder { at: &at("tuesday", "2"), ..rebooted };
        assert!(moved.is_recognised(stamp, &keys));
        assert!(!moved.is_recognised(None, &keys) && !moved.is_recognised(stamp, &keys[..1]));
        assert!(PassHolder { at: &at("tuesday", "1"), ..moved }.is_recognised(None, &keys));
        for stranger in [
            PassHolder { at: &at("garage", "3"), ..moved },
            PassHolder { site: &SiteId::new("shop-2").unwrap(), ..moved },
            PassHolder { confirmed: &at("monday", "4"), ..moved },
        ] {
            assert!(!stranger.is_recognised(stamp, &keys));
        }
    }
}
