//! The cameras that `site-agent join` got from the hub, kept until the agent's first start.

use catalog::Catalog;
use provision::password;
use provision::settings::camera_host;
use serde::{Deserialize, Serialize};
use service::state_file::VersionedState;
use wire::SiteId;
use wire::seal::OpeningKey;

const KEY_CONTEXT: &str = "holdfast 2026-12 key for handing over camera passwords v1";

#[derive(Serialize, Deserialize)]
pub(crate) struct Handover {
    /// Of a key that is used only once: the agent's own key doesn't exist before the machine has joined.
    secret: [u8; 32],
    pub(crate) catalog: Catalog,
}

impl VersionedState for Handover {}

impl Handover {
    /// Beside the site's certificate, where the agent may delete it.
    pub(crate) const FILE: &str = "camera-handover";

    pub(crate) fn with_new_key() -> Self {
        Self {
            secret: blake3::derive_key(KEY_CONTEXT, &wire::clock::random_id()),
            catalog: Catalog::default(),
        }
    }

    pub(crate) fn sealing_key(&self) -> String {
        password::encode_sealing_key(OpeningKey::derive(&self.secret).sealing_key())
    }

    pub(super) fn sealed_to(mut self, key: &str, site: &SiteId) -> Catalog {
        let own = OpeningKey::derive(&self.secret);
        password::reseal(&mut self.catalog, key, site, |_, settings| {
            password::unseal(&own, site, &camera_host(settings), &settings.login.as_ref()?.password)
        });
        self.catalog
    }
}
