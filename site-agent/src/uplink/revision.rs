//! Numbers the camera configuration that is sent to the hub.
//!
//! The revision increases whenever the configuration changes. It starts with the current Unix time in seconds, so that a site that has
//! lost its disk continues with higher numbers than before.
//!
//! The file also contains since which revision each camera's login is in use. This tells the hub when all logins were changed, without
//! knowing them. It is 0 for logins that existed before the file, which may be older.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::path::Path;

use parking_lot::Mutex;
use prost::Message;
use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use wire::proto::{CameraConfiguration, Configuration};
use wire::{UnixMicros, frame};

use crate::config::SiteConfig;

const FILE: &str = "config-revision";

/// Returns the configuration with its revision, which is saved before.
pub fn assign_config_revision(config: &SiteConfig, dir: &Path, now: UnixMicros) -> io::Result<Configuration> {
    // A call whose caller has given up goes on in its thread.
    static ALONE: Mutex<()> = Mutex::new(());
    let _alone = ALONE.lock();
    let mut config = config.for_standbys(0);
    if config.encoded_len() > frame::CONTROL_BYTES_MAX / 2 {
        return Err(io::Error::other("the camera configuration is too long to be sent to the hub"));
    }
    let digest = blake3::hash(&config.encode_to_vec()).to_hex().to_string();
    let file = StateFile::new(dir.join(FILE));
    let known = known(&file)?;
    config.revision = match &known {
        Some(known) if known.digest == digest => known.revision,
        known => {
            let after = known.as_ref().map_or(1, |known| known.revision + 1);
            after.max(u64::try_from(now.0 / 1_000_000).unwrap_or(0))
        }
    };
    let before = known.as_ref().and_then(|known| known.log_ins.as_ref());
    let log_ins = log_ins(&config, before);
    config.log_ins_since = log_ins.values().map(|(since, _)| *since).min().unwrap_or(0);
    let new = SavedRevision { revision: config.revision, digest, log_ins: Some(log_ins) };
    if known.as_ref() != Some(&new) {
        file.save(&new)?;
    }
    Ok(config)
}

/// For each camera, the revision since which its login is in use, and a digest of the login.
type CameraLogins = BTreeMap<String, (u64, String)>;

/// Must stay private, because passwords could be guessed from a digest.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct SavedRevision {
    revision: u64,
    digest: String,
    /// `None` in files of earlier versions.
    log_ins: Option<CameraLogins>,
}

impl VersionedState for SavedRevision {
    fn upgrade(text: &[u8]) -> io::Result<Self> {
        Self::from_lines(&String::from_utf8_lossy(text)).ok_or_else(|| ErrorKind::InvalidData.into())
    }
}

impl SavedRevision {
    fn from_lines(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        let (revision, digest) = lines.next()?.split_once(' ')?;
        let log_in = |line: &str| {
            let mut words = line.split(' ').map(str::to_owned);
            Some((words.next()?, (words.next()?.parse().ok()?, words.next()?)))
        };
        let log_ins = lines.next().map(|_| lines.filter_map(log_in).collect());
        Some(Self { revision: revision.parse().ok()?, digest: digest.to_owned(), log_ins })
    }
}

/// Cameras without login are omitted.
fn log_ins(config: &Configuration, before: Option<&CameraLogins>) -> CameraLogins {
    let of = |camera: &CameraConfiguration| {
        let log_ins: Vec<_> = camera.streams.iter().filter_map(|stream| stream.log_in.clone()).collect();
        if log_ins.is_empty() {
            return None;
        }
        let mut hash = blake3::Hasher::new();
        for log_in in log_ins {
            hash.update(&log_in.encode_length_delimited_to_vec());
        }
        let digest = hash.finalize().to_hex().to_string();
        let since = match before {
            None => 0,
            Some(before) => match before.get(&camera.id) {
                Some((since, same)) if *same == digest => *since,
                _ => config.revision,
            },
        };
        Some((camera.id.clone(), (since, digest)))
    };
    config.cameras.iter().filter_map(of).collect()
}

/// The last saved revision. An invalid file is ignored: the revision then starts with the current time.
fn known(file: &StateFile<SavedRevision>) -> io::Result<Option<SavedRevision>> {
    match file.load() {
        Err(error) if matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof) => Ok(None),
        loaded => loaded,
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::config::load_site_with_env;

    const NOW: UnixMicros = UnixMicros(1_000_000_000);

    fn config(dir: &Path, url: &str) -> SiteConfig {
        let file = dir.join("site.toml");
        let text = format!(
            "[site]\nid = \"shop-1\"\n[[camera]]\nid = \"till-1\"\n[[camera.stream]]\nname = \"main\"\nurl = \"{url}\"\n"
        );
        fs::write(&file, text).unwrap();
        load_site_with_env(&file, std::iter::empty()).unwrap().0
    }

    #[test]
    fn the_revision_increases_only_when_the_configuration_changes() {
        let dir = tempfile::tempdir().unwrap();
        let number =
            |url, now| assign_config_revision(&config(dir.path(), url), dir.path(), now).unwrap().revision;
        assert_eq!(number("rtsp://10.0.0.5/a", NOW), 1_000);
        assert_eq!(number("rtsp://10.0.0.5/a", UnixMicros(NOW.0 * 2)), 1_000);
        assert_eq!(number("rtsp://10.0.0.5/b", NOW), 1_001);
        assert_eq!(number("rtsp://10.0.0.5/a", UnixMicros(0)), 1_002, "a clock that was set back");
    }

    #[test]
    fn the_age_of_the_oldest_credentials_is_tracked() {
        let dir = tempfile::tempdir().unwrap();
        let config = |passwords: [&str; 2]| {
            let mut config = config(dir.path(), "rtsp://10.0.0.5/a");
            let template = config.cameras[0].clone();
            config.cameras = ["till-1", "till-2"]
                .into_iter()
                .zip(passwords)
                .map(|(id, password)| {
                    let mut camera = recorder::settings::Camera { id: id.to_owned(), ..template.clone() };
                    let password = service::config::Secret::new(password);
                    let log_in = recorder::settings::Credentials { username: "viewer".to_owned(), password };
                    camera.streams[0].credentials = Some(log_in);
                    camera
                })
                .collect();
            let config = assign_config_revision(&config, dir.path(), NOW).unwrap();
            (config.revision, config.log_ins_since)
        };
        assert_eq!(config(["a", "b"]), (1_000, 0), "they may be older than this file");
        assert_eq!(config(["a", "c"]), (1_001, 0), "only one was changed");
        assert_eq!(config(["d", "c"]), (1_002, 1_001), "all were changed");
        assert_eq!(config(["d", "c"]), (1_002, 1_001), "still known after a restart");
        let saved = known(&StateFile::new(dir.path().join(FILE))).unwrap().unwrap();
        fs::write(dir.path().join(FILE), format!("{} {}", saved.revision, saved.digest)).unwrap();
        assert_eq!(config(["d", "c"]), (1_002, 0), "a file of an earlier version");
        assert_eq!(config(["e", "f"]), (1_003, 1_003));
        fs::write(dir.path().join(FILE), "damaged").unwrap();
        assert_eq!(config(["e", "f"]), (1_000, 0), "a damaged file");
    }

    #[test]
    fn the_revision_keeps_rising_after_a_lost_disk() {
        let (one, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let before =
            assign_config_revision(&config(one.path(), "rtsp://10.0.0.5/a"), one.path(), NOW).unwrap();
        let later = UnixMicros(NOW.0 + 5_000_000);
        let after =
            assign_config_revision(&config(other.path(), "rtsp://10.0.0.5/a"), other.path(), later).unwrap();
        assert!(after.revision > before.revision);
    }
}
