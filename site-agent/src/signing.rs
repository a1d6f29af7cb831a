//! Gives the archive the keys with which this machine signs: its certificate's, and the one that gateways pin.

use std::sync::Arc;

use archive::Archive;
use wire::gateway::RecorderKey;
use wire::signing::Signer;
use wire::text::format_error_chain;
use wire::transport::Identity;

use crate::config::SiteConfig;
use crate::gateway::key;
use crate::startup;

/// Before anything is recovered or recorded. `identity` is that of the connections to the hub, if there is one.
pub(crate) fn start(archive: &Archive, config: &SiteConfig, identity: Option<&Identity>) {
    if let Some(identity) = identity.cloned().or_else(|| load_identity(archive, config)) {
        let key = key::load_or_create(&config.archive.dir).map(|signing| Some(signing.key));
        set_signer(archive, &identity, key);
    }
}

/// The same for a short command. It creates no key, since the agent might be unable to read it.
pub fn start_for_command(archive: &Archive, config: &SiteConfig) {
    if let Some(identity) = load_identity(archive, config) {
        let key = key::load(&config.archive.dir).map(|signing| signing.map(|signing| signing.key));
        set_signer(archive, &identity, key);
    }
}

fn load_identity(archive: &Archive, config: &SiteConfig) -> Option<Identity> {
    if config.hub.is_none() && !config.identity.certificate.exists() {
        tracing::info!("this machine has no certificate, so its footage is unsigned");
        return None;
    }
    let identity = startup::site_identity(config).inspect_err(|error| {
        tracing::warn!(error, "can't load the certificate, so new footage is unsigned");
        archive.signer().note_missing_key(format!("can't load the certificate: {error}"));
    });
    identity.ok()
}

fn set_signer(archive: &Archive, identity: &Identity, key: anyhow::Result<Option<Arc<RecorderKey>>>) {
    let signer = Signer::new(identity);
    match key {
        Ok(Some(key)) => signer.set_recorder_key(key),
        Ok(None) => {}
        Err(error) => {
            let error = format_error_chain(&*error);
            tracing::error!(
                error,
                "can't load the recorder's own key, so new footage won't verify with --recorder-key"
            );
            signer.note_missing_key(format!("can't load the recorder's own key: {error}"));
        }
    }
    archive.set_signer(signer);
}
