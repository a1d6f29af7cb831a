//! Confines programs that read what cameras send, since a camera may be in wrong hands: `ffmpeg`, and modules.

mod budget;
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
mod calls;
mod census;
mod child;
mod decoder;
mod files;
mod lifeline;
mod module;
mod scratch;
mod watch;

#[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
mod calls {
    pub(crate) fn filters(_confines_signals: bool) -> Option<Vec<seccompiler::BpfProgram>> {
        None
    }
}

pub use budget::{Limits, Usage};
pub use decoder::{decoder_gaps, ffmpeg_command, spawn_with_usual_priority};
pub use files::{PATH, SYSTEM_FOLDERS, find_program};
pub use module::{Confined, Pipes, Program, module_gaps, unread_bytes};
