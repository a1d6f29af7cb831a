//! The section `[encryption]`.

use serde::Deserialize;
use service::config::check::Validator;
use service::config::values::Text;
use wire::footage_key::RecoveryFingerprint;

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [encryption]", default)]
pub(super) struct EncryptionSection {
    recovery_fingerprint: Option<Text>,
}

impl EncryptionSection {
    pub(super) fn check(self, check: &mut Validator) -> Option<RecoveryFingerprint> {
        let text = self.recovery_fingerprint.filter(|text| !text.0.is_empty())?;
        check.parsed("encryption.recovery_fingerprint", &text.0, str::parse)
    }
}
