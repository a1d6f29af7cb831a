//! Lets an agent record although it can't use a certificate, key, password or token that its configuration names.
//!
//! An update of the system can remove such a file or change who may read it, and nobody is there to see the agent fail. So
//! only the first start and `check` insist on these files. Later starts do without what needs them, and report a problem.

use std::path::{Path, PathBuf};

use service::config::{ConfigProblem, ValidationResult};
use service::startup::{identity_problem, run_startup_checks};
use service::workers::{Worker, Workers};

use crate::config::{self, SiteConfig};

/// Loads the configuration for `run`. [`SiteConfig::unusable_files`] lists what the agent has to do without.
pub fn load_for_start(file: &Path) -> ValidationResult<SiteConfig> {
    let has_run_before = |config: &SiteConfig| config.archive.dir.join("index").is_dir();
    match load_tolerantly(file) {
        Ok((config, warnings)) if has_run_before(&config) => {
            config.unusable_files.iter().for_each(|problem| tracing::error!("{problem}"));
            run_startup_checks(file, Ok((config, warnings)), super::check_machine)
        }
        _ => run_startup_checks(file, config::load_site(file), super::check_machine),
    }
}

fn load_tolerantly(file: &Path) -> ValidationResult<SiteConfig> {
    let (mut config, warnings) = config::load_site_despite_unusable_files(file)?;
    if config.hub.is_some() && config.has_usable_identity() {
        config.unusable_files.extend(identity_problem(file, &config.identity));
    }
    Ok((config, warnings))
}

/// Names the files that the agent runs without in its status, and restarts it as soon as one of them can be used.
pub(crate) fn watch_unusable_files(config_file: &Path, config: &SiteConfig, workers: &Workers) {
    // The HTTP server tries its own files again, and reports them.
    let unusable = Vec::from_iter(config.unusable_files.iter().filter(|one| !one.is_in("http")).cloned());
    if !unusable.is_empty() {
        let watch = FileWatch { config_file: config_file.to_owned(), unusable, workers: workers.clone() };
        workers.keep_running("configured files", watch, |watch, worker| Box::pin(watch.run(worker)));
    }
}

struct FileWatch {
    config_file: PathBuf,
    unusable: Vec<ConfigProblem>,
    workers: Workers,
}

impl FileWatch {
    async fn run(&self, worker: &Worker) {
        let message = Vec::from_iter(self.unusable.iter().map(ConfigProblem::to_string)).join("; ");
        while !self.has_improved().await {
            worker.retry(&message);
            worker.rest_until(std::future::pending::<()>()).await;
        }
        self.workers.restart_daemon("a file that the configuration names can be used again");
    }

    /// A configuration that has become invalid meanwhile is no improvement, since the agent wouldn't start with it.
    async fn has_improved(&self) -> bool {
        let file = self.config_file.clone();
        let Ok(Ok((config, _))) = tokio::task::spawn_blocking(move || load_tolerantly(&file)).await else {
            return false;
        };
        let remains = |known: &ConfigProblem| {
            // Certificate, key and authority are only of use together.
            known.is_in("identity") && !config.has_usable_identity()
                || config.unusable_files.iter().any(|one| one.key == known.key)
        };
        !self.unusable.iter().all(remains)
    }
}
