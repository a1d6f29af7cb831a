//! Camera passwords: sealed for their site, or with the fleet's key while the site has none.

use api::cameras::CameraPassword;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use catalog::{CameraSettings, SealedPassword};
use decide::SiteId;
use decide::control::fleet::{Fingerprint, FleetKey, HELD_PASSWORD_MARK};
use provision::settings::camera_host;
use wire::seal::OpeningKey;

pub(super) struct Keyring {
    opening: OpeningKey,
    fingerprints: [u8; 32],
    /// Begins what this key has sealed, so that a password of a lost key is recognized without an attempt to open it.
    mark: String,
}

impl Keyring {
    pub(super) fn new(key: FleetKey) -> Self {
        let opening = OpeningKey::derive(&key.0);
        let id = BASE64.encode(&opening.derive_secret("holdfast fleet key id")[..9]);
        let fingerprints = opening.derive_secret("holdfast fleet fingerprints");
        Self { opening, fingerprints, mark: format!("{HELD_PASSWORD_MARK}{id}:") }
    }

    /// The result opens only for this site and the camera's present host.
    pub(super) fn hold(
        &self,
        site: &SiteId,
        camera: &CameraSettings,
        password: &CameraPassword,
    ) -> Option<SealedPassword> {
        let sealed = self.opening.sealing_key().seal_bytes(&purpose(site, camera), password.0.as_bytes());
        Some(SealedPassword(format!("{}{}", self.mark, BASE64.encode(sealed.ok()?))))
    }

    /// `None` unless [`Self::hold`] has sealed the camera's password with this key.
    pub(super) fn open(&self, site: &SiteId, camera: &CameraSettings) -> Option<CameraPassword> {
        let sealed = BASE64.decode(camera.login.as_ref()?.password.0.strip_prefix(&self.mark)?).ok()?;
        String::from_utf8(self.opening.open_bytes(&purpose(site, camera), &sealed)?).ok().map(CameraPassword)
    }

    /// Whether the camera's password was held under a key that is gone.
    pub(super) fn has_lost(&self, camera: &CameraSettings) -> bool {
        let sealed = camera.login.as_ref().map_or("", |login| &login.password.0);
        sealed.starts_with(HELD_PASSWORD_MARK) && !sealed.starts_with(&self.mark)
    }

    /// Since no two sealed values are alike, it doesn't show that two cameras share a password, and it stops matching when
    /// the password is changed in another way.
    pub(super) fn fingerprint(&self, sealed: &SealedPassword, password: &CameraPassword) -> Fingerprint {
        let hash = blake3::keyed_hash(&self.fingerprints, format!("{}\n{}", sealed.0, password.0).as_bytes());
        Fingerprint(BASE64.encode(&hash.as_bytes()[..18]))
    }
}

fn purpose(site: &SiteId, camera: &CameraSettings) -> String {
    format!("camera password\n{site}\n{}", camera_host(camera))
}
