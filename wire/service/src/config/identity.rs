//! The section `[identity]` with certificate, key and authority, which is the same at sites and hubs.

use std::path::PathBuf;

use serde::Deserialize;

use super::check::Validator;
use super::values::Text;

/// The default of `identity.ca`.
pub const CA: &str = "ca.pem";

/// The certificate files of a daemon. [`wire::transport::Identity`] loads them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdentityFiles {
    /// The authority's certificate, used to verify others.
    pub ca: PathBuf,
    /// This daemon's certificate.
    pub certificate: PathBuf,
    pub key: PathBuf,
}

/// The section as it is in the file.
#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [identity]", default)]
pub struct IdentitySection {
    ca: Option<Text>,
    certificate: Option<Text>,
    key: Option<Text>,
}

/// The default file names.
pub struct IdentityDefaults {
    pub certificate: &'static str,
    pub key: &'static str,
}

impl IdentitySection {
    /// Resolves the paths. With `needed`, the files must be readable.
    pub fn check(self, defaults: &IdentityDefaults, needed: bool, check: &mut Validator) -> IdentityFiles {
        let identity = IdentityFiles {
            ca: check.path("identity.ca", self.ca, CA),
            certificate: check.path("identity.certificate", self.certificate, defaults.certificate),
            key: check.path("identity.key", self.key, defaults.key),
        };
        if needed {
            let files = [
                ("identity.ca", &identity.ca),
                ("identity.certificate", &identity.certificate),
                ("identity.key", &identity.key),
            ];
            for (key, file) in files {
                check.require_readable(
                    key,
                    file,
                    "`holdfast init` creates it; copy it there, readable by this user",
                );
            }
        }
        check.warn_unless_private("identity.key", &identity.key);
        identity
    }
}
