//! Pins the keys for updates that the operator has typed. Nothing in the hub's answer has a way here.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use update::{Key, KeyError, Keys, Places};

/// Each value is a key, or a file with keys.
pub(super) fn read(values: &[String]) -> Result<Keys> {
    let mut lines = String::new();
    for value in values {
        let keys = match value.parse::<Key>() {
            Ok(key) => vec![key],
            Err(_) => read_file(Path::new(value))?,
        };
        lines.extend(keys.iter().map(|key| format!("{key}\n")));
    }
    lines.parse().context("--update-key")
}

fn read_file(file: &Path) -> Result<Vec<Key>> {
    // The value isn't repeated, since it may be a secret key.
    let text = match input::file::read_text(file, input::file::PEM) {
        Err(error) if error.is_missing() => {
            bail!("--update-key is neither a file nor a key: {}", KeyError::NotAKey)
        }
        Err(error) => bail!("the file of --update-key {error}"),
        Ok(text) => text,
    };
    let Keys(keys) = text.parse().with_context(|| file.display().to_string())?;
    ensure!(!keys.is_empty(), "there is no key in {}", file.display());
    Ok(keys)
}

/// Replaces the pinned keys, unless there are no new ones. Unlike the machine's other files, this one isn't given to the agent's
/// user. Returns a sentence for the operator.
pub(super) fn pin(config: &Path, Keys(keys): &Keys) -> Result<String> {
    if keys.is_empty() {
        return Ok(String::new());
    }
    let file = Places::of(config).keys;
    let text: String = keys.iter().map(|key| format!("{key} # {}\n", key.id())).collect();
    wire::durable::replace_private(&file, text.as_bytes())
        .and_then(|()| fs::set_permissions(&file, Permissions::from_mode(0o644)))
        .with_context(|| format!("write {}", file.display()))?;
    let ids: Vec<_> = keys.iter().map(Key::id).collect();
    Ok(format!("It installs updates that are signed with the key {}. ", ids.join(" or ")))
}
