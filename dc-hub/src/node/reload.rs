//! Applies a reloaded configuration to the running node.

use std::path::{Path, PathBuf};

use anyhow::anyhow;
use cluster::config::{self, HubConfig, RunningConfig};
use service::reload::{self, KeysRequiringRestart};
use service::signals::Signals;
use service::startup::run_startup_checks;
use service::workers::Worker;
use vault::Vault;
use wire::transport::Identity;

use crate::node::startup;

/// The parts that a reload changes.
pub struct Reloader {
    pub config: RunningConfig,
    pub identity: Identity,
    pub vault: Vault,
}

impl Reloader {
    /// Reloads `file` at each signal. Never returns.
    pub async fn run(self, signal: Signals, file: PathBuf, worker: Worker) {
        let load = |file: &Path| run_startup_checks(file, config::load_hub(file), startup::check);
        reload::run(signal, file, load, move |config| self.apply(config), worker).await;
    }

    fn apply(&self, read: HubConfig) -> anyhow::Result<KeysRequiringRestart> {
        let running = self.config.now();
        if let (Some(store), Some(new)) = (&running.store, &read.store) {
            store.adopt_credentials(new);
        }
        let (config, needs_restart) = merge(&running, read);
        let identity = startup::node_identity(&config).map_err(|error| anyhow!(error))?;
        if self.identity.replace(&identity) {
            tracing::info!("loaded a new certificate or CA certificate");
        }
        self.vault.set_site_quota(config.limits.vault_bytes_per_site_max);
        self.config.replace(config);
        Ok(needs_restart)
    }
}

/// Returns the configuration to use from now on: `new`, but with the running values of keys that need a restart.
fn merge(running: &HubConfig, mut new: HubConfig) -> (HubConfig, KeysRequiringRestart) {
    if new.policy.domain == new.hub.name {
        new.policy.domain.clone_from(&running.policy.domain); // follows from hub.name
    }
    let differs_in_uplink = new.policy.uplink_bps != running.policy.uplink_bps;
    let mut restart = service::keep_running_values!(running, new, {
        "hub.name": hub.name,
        "hub.listen": hub.listen,
        "hub.network_threads": hub.threads,
        "control": control,
        "vault.dir": vault.dir,
        "vault.disk": vault.disks,
        "vault.scrub_days": vault.scrub,
        "store": store,
        "http.listen": http.listen,
        "http.certificate": http.tls,
        "http.trusted_proxies": http.trusted_proxies,
        "acme": acme,
        "rtsp": rtsp,
        "openid": openid,
        "audit.keep_days": audit_keep,
        "limits.sites_max": limits.sites_max,
        "limits.ledgers_per_site_max": limits.ledgers_per_site_max,
        "limits.tail_mb_per_site_max": limits.tail_bytes_per_site_max,
        "standby.streams_max": policy.streams_max,
        "standby.rate_mbit_max": policy.rate_bps_max,
        "standby.sites_at_once": policy.sites_at_once,
        "standby.sites_max": policy.sites_max,
        "standby.domain": policy.domain,
        "standby.uplink_mbit": policy.uplink_bps,
        "failback": policy.failback,
    });
    if !differs_in_uplink {
        restart.keep_running_value(
            "standby.uplink_mbit",
            &running.policy.is_uplink_stated,
            &mut new.policy.is_uplink_stated,
        );
    }
    new.policy.is_uplink_stated = running.policy.is_uplink_stated;
    new.store.clone_from(&running.store); // open buckets share its access key
    new.limits.memory_bytes = running.limits.memory_bytes; // follows from sites_max
    new.policy.streams_per_site_max = running.policy.streams_per_site_max; // follows from streams_max
    (new, restart)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    use cluster::config::defaults;

    use super::*;

    #[test]
    fn keys_that_need_a_restart_keep_their_values_and_all_others_apply() {
        let dir = tempfile::tempdir().unwrap();
        for file in [defaults::CA, defaults::HUB_CERTIFICATE, defaults::HUB_KEY, "openid-secret"] {
            fs::write(dir.path().join(file), "").unwrap();
            fs::set_permissions(dir.path().join(file), fs::Permissions::from_mode(0o600)).unwrap();
        }
        let load = |text: &str| {
            let file = dir.path().join("hub.toml");
            fs::write(&file, text).unwrap();
            config::load_hub_with_env(&file, std::iter::empty()).unwrap().0
        };
        let allow = "[[standby.allow]]\nsite = \"shop-1\"\ncameras = [\"10.7.1.0/24\"]\n";
        let (running, new) = (
            load(""),
            load(&format!(
                "[hub]\nname = \"hub-2\"\n[vault]\nkeep_days_max = 3\n[limits]\nsites_max = 9\n\
                 vault_gb_per_site_max = 9\n[http]\ntrusted_proxies = [\"10.0.0.1\"]\n\
                 [rtsp]\nlisten = \"127.0.0.1:8554\"\n[audit]\nkeep_days = 99\n[openid]\nissuer = \"https://id.example.com\"\n\
                 client_id = \"holdfast\"\nhub = \"https://hub.example.com\"\n{allow}"
            )),
        );
        let (config, restart) = merge(&running, new.clone());
        assert_eq!(
            restart.keys(),
            [
                "hub.name",
                "control",
                "http.trusted_proxies",
                "rtsp",
                "openid",
                "audit.keep_days",
                "limits.sites_max"
            ]
        );
        assert_eq!(config.hub.name, running.hub.name);
        let applied = |config: &HubConfig| {
            (config.vault.keep, config.limits.vault_bytes_per_site_max, config.standby.clone())
        };
        assert_eq!(applied(&config), applied(&new));
        assert_eq!(merge(&config, config.clone()).1, KeysRequiringRestart::default());
    }
}
