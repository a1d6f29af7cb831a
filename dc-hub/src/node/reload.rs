//! Applies a reloaded configuration to the running node.

use std::path::{Path, PathBuf};

use anyhow::anyhow;
use service::reload::{self, KeysRequiringRestart};
use service::signals::Signals;
use service::startup::run_startup_checks;
use service::workers::Worker;
use vault::Vault;
use wire::transport::Identity;

use crate::config::{self, HubConfig, RunningConfig};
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
            store.adopt_access_key(new);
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
    let mut restart = KeysRequiringRestart::default();
    if new.policy.domain == new.hub.name {
        new.policy.domain.clone_from(&running.policy.domain); // follows from hub.name
    }
    restart.keep_running_value("hub.name", &running.hub.name, &mut new.hub.name);
    restart.keep_running_value("hub.listen", &running.hub.listen, &mut new.hub.listen);
    restart.keep_running_value("hub.congestion", &running.hub.congestion, &mut new.hub.congestion);
    restart.keep_running_value("control", &running.control, &mut new.control);
    let (before, vault) = (&running.vault, &mut new.vault);
    restart.keep_running_value("vault.dir", &before.dir, &mut vault.dir);
    restart.keep_running_value("vault.disk", &before.disks, &mut vault.disks);
    restart.keep_running_value("vault.scrub_days", &before.scrub, &mut vault.scrub);
    restart.keep_running_value("vault.ballast_mb", &before.ballast_bytes, &mut vault.ballast_bytes);
    restart.keep_running_value("vault.journal_mb", &before.journal_file_bytes, &mut vault.journal_file_bytes);
    restart.keep_running_value("store", &running.store, &mut new.store);
    new.store.clone_from(&running.store); // open buckets share its access key
    restart.keep_running_value("http.listen", &running.http.listen, &mut new.http.listen);
    restart.keep_running_value("http.certificate", &running.http.tls, &mut new.http.tls);
    restart.keep_running_value(
        "http.trusted_proxies",
        &running.http.trusted_proxies,
        &mut new.http.trusted_proxies,
    );
    restart.keep_running_value("rtsp", &running.rtsp, &mut new.rtsp);
    restart.keep_running_value("openid", &running.openid, &mut new.openid);
    restart.keep_running_value("audit.keep_days", &running.audit_keep, &mut new.audit_keep);
    restart.keep_running_value("limits.sites_max", &running.limits.sites_max, &mut new.limits.sites_max);
    let (before, limits) = (&running.limits, &mut new.limits);
    restart.keep_running_value(
        "limits.ledgers_per_site_max",
        &before.ledgers_per_site_max,
        &mut limits.ledgers_per_site_max,
    );
    restart.keep_running_value(
        "limits.tail_mb_per_site_max",
        &before.tail_bytes_per_site_max,
        &mut limits.tail_bytes_per_site_max,
    );
    new.limits.memory_bytes = running.limits.memory_bytes; // follows from sites_max
    let (before, policy) = (&running.policy, &mut new.policy);
    restart.keep_running_value("standby.streams_max", &before.streams_max, &mut policy.streams_max);
    policy.streams_per_site_max = before.streams_per_site_max; // follows from streams_max
    restart.keep_running_value("standby.rate_mbit_max", &before.rate_bps_max, &mut policy.rate_bps_max);
    restart.keep_running_value("standby.domain", &before.domain, &mut policy.domain);
    restart.keep_running_value("standby.uplink_mbit", &before.uplink_bps, &mut policy.uplink_bps);
    restart.keep_running_value("failback", &before.failback, &mut policy.failback);
    restart.keep_running_value(
        "failback.active_min_s",
        &running.failback_active_min,
        &mut new.failback_active_min,
    );
    restart.keep_running_value("compatibility.release", &running.release, &mut new.release);
    (new, restart)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::config::defaults;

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
