//! The modules that a machine offers, and their states.

use std::path::Path;
use std::time::Duration;

use service::metrics::Encoder;
use service::workers::Workers;
use tokio::sync::watch;

use crate::metrics::ModuleMetrics;
use crate::relief::Relief;
use crate::settings::{MOTION, Module};
use crate::states::ModuleStates;

/// In the daemon's folder.
const STATES_FOLDER: &str = "module-states";
/// A crash of the daemon loses the states of at most this long.
const SAVE_INTERVAL: Duration = Duration::from_secs(2);

/// Shared by all clones. The default one saves no states.
#[derive(Clone, Default)]
pub struct ModuleHost {
    pub(crate) modules: watch::Sender<Vec<Module>>,
    pub(crate) metrics: ModuleMetrics,
    states: ModuleStates,
    relief: Relief,
}

impl ModuleHost {
    /// Loads the states from the daemon's folder, and saves them there from now on.
    pub fn start(dir: &Path, workers: &Workers) -> Self {
        let states = ModuleStates::open(dir.join(STATES_FOLDER));
        workers.keep_running(
            "module states",
            (states.clone(), states.changes()),
            |(saved, changes), worker| {
                Box::pin(async move {
                    while changes.changed().await.is_ok() {
                        if let Err(error) = saved.save().await {
                            worker.record_error(format!("can't save the state of a module: {error}"));
                            changes.mark_changed();
                        }
                        worker.rest(SAVE_INTERVAL).await;
                    }
                })
            },
        );
        Self { states, ..Self::default() }
    }

    /// Those that run and have changed restart with their states.
    pub fn set_modules(&self, modules: Vec<Module>) {
        self.modules.send_if_modified(|known| std::mem::replace(known, modules) != *known);
    }

    pub fn relief(&self) -> &Relief {
        &self.relief
    }

    /// Whether a module of this name can run here.
    pub fn has(&self, name: &str) -> bool {
        self.runnable(name).is_ok()
    }

    /// Of those that can run here, with the built-in one.
    pub fn names(&self) -> Vec<String> {
        let declared: Vec<_> = self.modules.borrow().iter().map(|module| module.name.clone()).collect();
        [MOTION.to_owned()].into_iter().chain(declared).filter(|name| self.has(name)).collect()
    }

    pub fn states(&self) -> &ModuleStates {
        &self.states
    }

    pub fn encode_metrics(&self, metrics: &mut Encoder) {
        self.metrics.encode(metrics);
    }

    pub(crate) fn declared(&self, name: &str) -> Option<Module> {
        match name {
            MOTION => Some(Module::motion()),
            _ => self.modules.borrow().iter().find(|module| module.name == name).cloned(),
        }
    }

    /// The error says why it can't run here.
    pub fn runnable(&self, name: &str) -> Result<Module, String> {
        let module = self.declared(name).ok_or("the machine that records has no [[module]] of this name")?;
        if name == MOTION && sandbox::find_program("ffmpeg").is_none() {
            return Err("ffmpeg is not installed on the machine that records".to_owned());
        }
        if !module.program.is_file() {
            return Err(format!("there is no program {}", module.program.display()));
        }
        match sandbox::module_gaps().filter(|_| !module.allow_unconfined) {
            Some(gaps) => Err(format!(
                "it can't be confined here: {gaps}. Set allow_unconfined = true to run it anyway"
            )),
            None => Ok(module),
        }
    }
}
