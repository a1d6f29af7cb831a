//! One file for each state, so that a change writes no other.

use std::path::Path;
use std::{fs, io};

use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use wire::{SiteId, UnixMicros};

use super::{ModuleState, StateKey};

const EXTENSION: &str = "json";

#[derive(Serialize, Deserialize)]
struct Saved {
    site: String,
    camera: String,
    module: String,
    at_us: UnixMicros,
    text: String,
}

impl VersionedState for Saved {}

pub(super) fn load(folder: &Path) -> impl Iterator<Item = ModuleState> {
    let files = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    files.filter(|file| file.extension().is_some_and(|extension| extension == EXTENSION)).filter_map(|file| {
        let Saved { site, camera, module, at_us, text } =
            StateFile::new(file).load_or_set_aside("the module starts without its state")?;
        Some(ModuleState { site: SiteId::new(&site).ok()?, camera, module, at: at_us, text: text.into() })
    })
}

/// Without a state, deletes the file.
pub(super) fn save(folder: &Path, key: &StateKey, state: Option<ModuleState>) -> io::Result<()> {
    let file = folder.join(format!("{}+{}+{}.{EXTENSION}", key.site, key.camera, key.module));
    let Some(ModuleState { site, camera, module, at, text }) = state else {
        return match fs::remove_file(file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            outcome => outcome,
        };
    };
    fs::create_dir_all(folder)?;
    StateFile::new(file).save(&Saved {
        site: site.to_string(),
        camera,
        module,
        at_us: at,
        text: text.to_string(),
    })
}
