//! What a file says, and how large it may be.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::path::Path;

use api::fleet::{CAMERAS_MAX, FleetDescription, SITES_MAX};

use crate::mistakes::Mistakes;

/// Of a TOML or CSV file.
pub const BYTES_MAX: usize = api::fleet::FILE_BYTES_MAX;

/// A fleet whose cameras have no passwords, and where those are.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FleetFile {
    pub fleet: FleetDescription,
    pub passwords: BTreeMap<CameraPath, PasswordSource>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CameraPath {
    pub site: String,
    pub camera: String,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PasswordSource {
    /// Relative to the folder of the TOML file.
    File(String),
    Env(String),
}

impl CameraPath {
    pub(crate) fn new(site: &str, camera: &str) -> Self {
        Self { site: site.to_owned(), camera: camera.to_owned() }
    }
}

/// `path` may also be a pipe.
pub fn read_bytes(path: &Path) -> Result<Vec<u8>, Mistakes> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(BYTES_MAX as u64 + 1).read_to_end(&mut bytes));
    read.map_err(|error| Mistakes::of_file(format!("it can't be read: {error}")))?;
    check_size(&bytes).map(|()| bytes)
}

pub(crate) fn check_size(bytes: &[u8]) -> Result<(), Mistakes> {
    let refusal = || format!("it is larger than {} MiB, the limit for a fleet's file", BYTES_MAX >> 20);
    if bytes.len() > BYTES_MAX { Err(Mistakes::of_file(refusal())) } else { Ok(()) }
}

#[derive(Clone, Copy)]
pub(crate) struct FleetSize {
    pub(crate) sites: usize,
    pub(crate) cameras: usize,
}

impl FleetSize {
    pub(crate) fn check(self) -> Result<(), Mistakes> {
        let beyond = match self {
            Self { sites, .. } if sites > SITES_MAX => format!("{SITES_MAX} sites"),
            Self { cameras, .. } if cameras > CAMERAS_MAX => format!("{CAMERAS_MAX} cameras"),
            _ => return Ok(()),
        };
        Err(Mistakes::of_file(format!("it has more than {beyond}, the limit for a fleet")))
    }
}
