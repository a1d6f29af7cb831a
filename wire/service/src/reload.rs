//! Reloads the configuration file of a running daemon at the signal that `systemctl reload` sends.
//!
//! An invalid file changes nothing.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;
use wire::text::format_error_chain;

use crate::config::ValidationResult;
use crate::signals::Signals;
use crate::workers::Worker;

/// The current configuration, which a reload replaces. Shared by all clones.
#[derive(Debug)]
pub struct ReloadableConfig<T>(Arc<watch::Sender<Arc<T>>>);

impl<T> Clone for ReloadableConfig<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T> ReloadableConfig<T> {
    pub fn new(config: T) -> Self {
        Self(Arc::new(watch::Sender::new(Arc::new(config))))
    }

    /// The current configuration. Don't store it, because it may be replaced.
    pub fn now(&self) -> Arc<T> {
        self.0.borrow().clone()
    }

    pub fn changes(&self) -> watch::Receiver<Arc<T>> {
        self.0.subscribe()
    }

    pub fn replace(&self, config: T) {
        self.0.send_replace(Arc::new(config));
    }
}

/// Changed keys that take effect only after a restart.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct KeysRequiringRestart(Vec<&'static str>);

/// Gives the fields of `$new` that need a restart their running values, and returns the keys of those that differed.
#[macro_export]
macro_rules! keep_running_values {
    ($running:ident, $new:ident, { $($key:literal: $($field:ident).+,)+ }) => {{
        let mut restart = $crate::reload::KeysRequiringRestart::default();
        $(restart.keep_running_value($key, &$running.$($field).+, &mut $new.$($field).+);)+
        restart
    }};
}

impl KeysRequiringRestart {
    /// Keeps the running value of a key that needs a restart.
    pub fn keep_running_value<T: Clone + PartialEq>(&mut self, key: &'static str, running: &T, new: &mut T) {
        if new != running {
            self.0.push(key);
            new.clone_from(running);
        }
    }

    pub fn keys(&self) -> &[&'static str] {
        &self.0
    }
}

/// Listens for SIGHUP. From then on, it doesn't end the process.
pub fn listen_for_sighup() -> anyhow::Result<Signal> {
    signal(SignalKind::hangup()).context("listen for SIGHUP")
}

/// Loads and applies the file at each signal. Never returns.
pub async fn run<T: 'static>(
    mut signals: Signals,
    file: PathBuf,
    load: fn(&Path) -> ValidationResult<T>,
    apply: impl Fn(T) -> anyhow::Result<KeysRequiringRestart> + Send + Sync + 'static,
    worker: Worker,
) {
    let apply = Arc::new(apply);
    loop {
        signals.recv().await;
        let (file, apply, reloader) = (file.clone(), apply.clone(), worker.clone());
        let reload = move || reload(&file, load(&file), &*apply, &reloader);
        if let Err(error) = tokio::task::spawn_blocking(reload).await {
            tracing::error!("panic while reloading the configuration");
            worker.record_error(error);
        }
    }
}

/// Applies a loaded configuration, or logs why it is invalid.
pub fn reload<T>(
    file: &Path,
    loaded: ValidationResult<T>,
    apply: &dyn Fn(T) -> anyhow::Result<KeysRequiringRestart>,
    worker: &Worker,
) {
    let file = file.display();
    let (config, warnings) = match loaded {
        Ok(loaded) => loaded,
        Err(problems) => {
            problems.iter().for_each(|problem| tracing::error!("{problem}"));
            worker.record_error("the configuration is invalid; the log has the details");
            return tracing::error!(%file, "the configuration is invalid; keeping the old one");
        }
    };
    warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
    match apply(config) {
        Ok(restart) => {
            tracing::info!(%file, "configuration reloaded");
            restart.0.iter().for_each(|key| {
                tracing::warn!("{key} has changed; the new value takes effect after a restart")
            });
        }
        Err(error) => {
            let error = format_error_chain(&*error);
            tracing::error!(%file, error, "can't apply the configuration; keeping the old one");
            worker.record_error(error);
        }
    }
}
