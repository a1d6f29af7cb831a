//! The user of a daemon. `check` switches to it, to see the same permissions as the daemon.

use std::ffi::CString;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use nix::unistd::{Uid, User, initgroups, setgid, setuid};

/// Where systemd looks for units and their overrides.
const UNIT_FOLDERS: [&str; 4] =
    ["/etc/systemd/system", "/run/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"];

#[derive(clap::Args, Clone, Debug)]
pub struct DaemonUserArgs {
    /// Check file permissions as this user [default: when run as root, the user of the systemd unit
    /// that runs this configuration, or else the owner of the file]
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
}

/// Switches to the user of the daemon for the rest of this process. This needs root; other users check with
/// their own permissions.
pub(super) fn become_user(args: &DaemonUserArgs, unit: &str, config: &Path) -> anyhow::Result<()> {
    if !Uid::effective().is_root() {
        let own = User::from_uid(Uid::effective())?.map(|user| user.name);
        ensure!(args.user.is_none() || args.user == own, "only root can check as another user");
        return Ok(());
    }
    let folders = UNIT_FOLDERS.map(PathBuf::from);
    let name = args.user.clone().or_else(|| of_unit(unit, config, &folders));
    let user = match &name {
        Some(name) => {
            let user = User::from_name(name).with_context(|| format!("look up user {name}"))?;
            user.with_context(|| {
                format!("there is no user {name} to run the daemon: create it with `useradd --system {name}`")
            })?
        }
        // A missing file is reported later.
        None => match fs::metadata(config).ok().map(|file| User::from_uid(Uid::from_raw(file.uid()))) {
            Some(Ok(Some(owner))) => owner,
            _ => return Ok(()),
        },
    };
    if user.uid.is_root() {
        return Ok(());
    }
    let refused = || format!("become user {}", user.name);
    initgroups(&CString::new(user.name.as_str())?, user.gid).with_context(refused)?;
    setgid(user.gid).with_context(refused)?;
    setuid(user.uid).with_context(refused)?;
    eprintln!("checking as user {}", user.name);
    Ok(())
}

/// The user of an installed unit that runs this configuration.
fn of_unit(unit: &str, config: &Path, folders: &[PathBuf]) -> Option<String> {
    let main = folders.iter().find_map(|folder| fs::read_to_string(folder.join(unit)).ok())?;
    let mut changes: Vec<PathBuf> = folders
        .iter()
        .flat_map(|folder| fs::read_dir(folder.join(format!("{unit}.d"))).into_iter().flatten().flatten())
        .map(|entry| entry.path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "conf"))
        .collect();
    changes.sort_by_key(|path| path.file_name().map(ToOwned::to_owned));
    let changes = changes.iter().filter_map(|path| fs::read_to_string(path).ok());
    let text = [main].into_iter().chain(changes).collect::<Vec<_>>().join("\n");
    let set = |key: &str| text.lines().filter_map(|line| line.trim().strip_prefix(key)).next_back();
    let config = std::path::absolute(config).ok()?;
    set("ExecStart=")?.split_whitespace().find(|word| Path::new(word) == config)?;
    set("User=").filter(|user| !user.is_empty()).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_user_is_read_from_the_systemd_unit() {
        let dir = tempfile::tempdir().unwrap();
        let folders = [dir.path().join("etc"), dir.path().join("lib")];
        fs::create_dir_all(folders[0].join("site-agent.service.d")).unwrap();
        fs::create_dir_all(&folders[1]).unwrap();
        let shipped = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../ops/systemd/site-agent.service");
        fs::copy(shipped, folders[1].join("site-agent.service")).unwrap();
        let user = |config: &str| of_unit("site-agent.service", Path::new(config), &folders);
        assert_eq!(user("/etc/holdfast/site.toml").as_deref(), Some("holdfast"));
        assert_eq!(user("/tmp/site.toml"), None, "nobody runs that");
        fs::write(folders[0].join("site-agent.service.d/user.conf"), "[Service]\nUser=video\n").unwrap();
        assert_eq!(user("/etc/holdfast/site.toml").as_deref(), Some("video"));
        assert_eq!(of_unit("dc-hub.service", Path::new("/etc/holdfast/hub.toml"), &folders), None);
    }
}
