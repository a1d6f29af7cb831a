//! Runs analytic modules on the video of cameras. `docs/design/modules.md` has the reasons.

mod feed;
mod health;
mod host;
pub mod lines;
mod metrics;
mod process;
mod relief;
mod reporter;
mod run;
mod settings;
pub mod sharing;
mod source;
mod states;
mod supervisor;

pub use host::ModuleHost;
pub use relief::Relief;
pub use run::{AnalysedStream, RunningModules};
pub use settings::{
    Analysis, MODULES_MAX, MOTION, Module, ModuleSection, ModuleStream, NodeModuleSection, validate_modules,
};
pub use states::{ModuleState, ModuleStates, STATE_BYTES_MAX};
pub use supervisor::RunContext;
