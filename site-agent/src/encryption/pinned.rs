//! The recovery key that a site encrypts for, and those that it has used.

use serde::{Deserialize, Serialize};
use service::state_file::VersionedState;
use wire::footage_key::RecoveryFingerprint;

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Pinned {
    pub(super) fingerprint: RecoveryFingerprint,
    /// In the order of their first use. It is empty until the first change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    used: Vec<RecoveryFingerprint>,
}

impl VersionedState for Pinned {}

impl Pinned {
    pub(super) fn after(before: Option<&Self>, fingerprint: RecoveryFingerprint) -> Self {
        let mut used = before.map(|before| before.used.clone()).unwrap_or_default();
        if let Some(before) = before.filter(|before| before.fingerprint != fingerprint) {
            for one in [&before.fingerprint, &fingerprint] {
                if !used.contains(one) {
                    used.push(one.clone());
                }
            }
        }
        Self { fingerprint, used }
    }

    /// `named` is the hub's key. While a key is being replaced, a site may be ahead of its keeper, which is no fault of the site.
    pub(super) fn is_replaced_by(&self, named: &RecoveryFingerprint) -> bool {
        let mut older = self.used.iter().take_while(|one| **one != self.fingerprint);
        *named != self.fingerprint && !older.any(|one| one == named)
    }
}

#[cfg(test)]
mod tests {
    use wire::footage_key::HubSecret;

    use super::*;

    #[test]
    fn a_key_is_replaced_by_any_other_but_those_that_the_site_has_used_before_it() {
        let keys =
            ["11", "22", "33"].map(|digits| HubSecret::try_from(digits.repeat(32)).unwrap().fingerprint());
        let replaced_by = |pinned: &Pinned| keys.each_ref().map(|named| pinned.is_replaced_by(named));
        let stored_by_0_5_0 = format!(r#"{{"format": 1, "fingerprint": "{}"}}"#, keys[0]);
        let first: Pinned = service::state_file::parse(stored_by_0_5_0.as_bytes()).unwrap();
        assert!(Pinned::after(Some(&first), keys[0].clone()) == first);
        assert_eq!(replaced_by(&first), [false, true, true]);
        let second = Pinned::after(Some(&first), keys[1].clone());
        assert_eq!(replaced_by(&second), [false, false, true]);
        assert_eq!(replaced_by(&Pinned::after(Some(&second), keys[0].clone())), [false, true, true]);
    }
}
