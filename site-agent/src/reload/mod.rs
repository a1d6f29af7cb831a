//! Applies a reloaded configuration to the running agent.
//!
//! [`merge`] decides which changes take effect without a restart. The parts of the agent watch [`RunningConfig`] and adapt.
//! Cameras that haven't changed are recorded without missing a frame.

mod merge;

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context, anyhow};
use service::reload::{self, KeysRequiringRestart};
use service::signals::Signals;
use service::startup::run_startup_checks;
use service::workers::Worker;
use wire::transport::Identity;

use crate::cameras::CameraStore;
use crate::config::{self, LoginHistory, RunningConfig, SiteConfig};
use crate::startup;

pub use merge::{CameraChanges, merge};

/// The parts that a reload changes.
pub struct Reloader {
    pub config: RunningConfig,
    pub cameras: Arc<CameraStore>,
    pub login_history: LoginHistory,
    /// The site's certificate for the connection to the hub. Present if there is a hub.
    pub identity: Option<Identity>,
}

impl Reloader {
    /// Reloads `file` at each signal. Never returns.
    pub async fn run(self, signal: Signals, file: PathBuf, worker: Worker) {
        let load = |file: &std::path::Path| {
            run_startup_checks(file, config::load_site(file), startup::check_machine)
        };
        reload::run(signal, file, load, move |config| self.apply(config), worker).await;
    }

    fn apply(&self, mut read: SiteConfig) -> anyhow::Result<KeysRequiringRestart> {
        read.use_login_history(&self.login_history);
        let running = self.config.now();
        if let (Some(proxy), Some(new)) = (&running.proxy, &read.proxy) {
            proxy.adopt_login(new);
        }
        let (config, needs_restart) = merge(&running, read);
        let identity = match &self.identity {
            Some(current) => {
                Some((current, startup::site_identity(&config).map_err(|error| anyhow!(error))?))
            }
            None => None,
        };
        self.cameras.reload(config).context("save the replication policies")?;
        if let Some((current, new)) = identity
            && current.replace(&new)
        {
            tracing::info!("loaded a new certificate or CA certificate");
        }
        let changes = CameraChanges::between(&running.cameras, &self.config.now().cameras);
        if changes != CameraChanges::default() {
            let CameraChanges { added, removed, changed } = changes;
            tracing::info!(?added, ?removed, ?changed, "the camera configuration has changed");
        }
        Ok(needs_restart)
    }
}

#[cfg(test)]
mod tests {
    use sender::replication::ReplicationRulesWatch;
    use service::config::ValidationResult;
    use wire::ReplicationMode;

    use super::*;

    #[test]
    fn a_good_file_is_applied_and_a_bad_one_changes_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("site.toml");
        let load = |word: &str| -> ValidationResult<SiteConfig> {
            let camera =
                "[[camera]]\nid = \"a\"\n[[camera.stream]]\nname = \"main\"\nurl = \"rtsp://10.0.0.5/a\"\n";
            std::fs::write(&file, format!("[site]\nid = \"shop-1\"\n{camera}replicate = \"{word}\"\n"))
                .unwrap();
            config::load_site(&file)
        };
        let mut config = load("never").unwrap().0;
        config.archive.dir = dir.path().to_owned();
        let replication =
            Arc::new(ReplicationRulesWatch::open(&config.replication_config(), dir.path()).unwrap());
        let (config, login_history) = (RunningConfig::new(config), LoginHistory::open(dir.path()));
        let settings = crate::hub_settings::HubSettings::load(dir.path());
        let reloader = Reloader {
            cameras: Arc::new(CameraStore::open(
                config.clone(),
                replication.clone(),
                settings,
                &login_history,
                None,
            )),
            config,
            login_history,
            identity: None,
        };
        let policy = || {
            let policies = replication.rules().policies.clone();
            let config = reloader.config.now();
            (policies.replicate(&"a/main".parse().unwrap()), config.cameras[0].streams[0].replicate)
        };
        reload::reload(&file, load("sometimes"), &|config| reloader.apply(config), &Worker::default());
        assert_eq!(policy(), (ReplicationMode::Never, ReplicationMode::Never));
        reload::reload(&file, load("on_demand"), &|config| reloader.apply(config), &Worker::default());
        assert_eq!(policy(), (ReplicationMode::OnDemand, ReplicationMode::OnDemand));
    }
}
