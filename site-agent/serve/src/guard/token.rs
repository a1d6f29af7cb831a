//! The API token. It is generated at the first start and stored in a file that only its owner can read.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, bail};

/// Shorter tokens could be guessed.
const CHARACTERS_MIN: usize = 16;

/// Never printed.
#[derive(Clone)]
pub struct Token(Arc<str>);

impl Token {
    /// Uses a configured token.
    pub fn new(text: &str) -> anyhow::Result<Self> {
        let good = text.len() >= CHARACTERS_MIN && text.bytes().all(|byte| byte.is_ascii_graphic());
        if !good {
            bail!("an API token must have at least {CHARACTERS_MIN} printable characters and no spaces");
        }
        Ok(Self(text.into()))
    }

    /// Reads `http-token` in `dir`, or generates it if it doesn't exist.
    pub fn load_or_generate(dir: &Path) -> anyhow::Result<Self> {
        let path = dir.join("http-token");
        let made = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&path);
        match made {
            Ok(mut file) => {
                let drawn = [wire::clock::random_id(), wire::clock::random_id()].concat();
                let text = hex::encode(drawn);
                let written = file.write_all(text.as_bytes()).and_then(|()| file.sync_all());
                written.with_context(|| format!("write {}", path.display()))?;
                Self::new(&text)
            }
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Self::load(&path),
            Err(error) => Err(error).with_context(|| format!("create {}", path.display())),
        }
    }

    fn load(path: &Path) -> anyhow::Result<Self> {
        let context = || format!("read the API token in {}", path.display());
        let mode = fs::metadata(path).with_context(context)?.permissions().mode();
        if mode & 0o077 != 0 {
            tracing::warn!(path = %path.display(), "other users can read the API token; run chmod 600 on the file and replace the token");
        }
        Self::new(&input::secret::read_token(path).with_context(context)?).with_context(context)
    }

    /// For calling the API from this machine.
    pub fn reveal(&self) -> &str {
        &self.0
    }

    /// Compares in constant time.
    pub(crate) fn is(&self, shown: &str) -> bool {
        blake3::hash(self.0.as_bytes()) == blake3::hash(shown.as_bytes())
    }
}

impl std::fmt::Debug for Token {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Token(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_token_is_created_once_and_readable_only_by_its_owner() {
        let dir = tempfile::tempdir().unwrap();
        let made = Token::load_or_generate(dir.path()).unwrap();
        let read = Token::load_or_generate(dir.path()).unwrap();
        assert_eq!(made.reveal(), read.reveal());
        assert_eq!(made.reveal().len(), 64);
        let mode = fs::metadata(dir.path().join("http-token")).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        assert!(made.is(read.reveal()) && !made.is("") && !made.is(&made.reveal()[1..]));
    }

    #[test]
    fn an_empty_token_file_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("http-token"), "\n").unwrap();
        assert!(Token::load_or_generate(dir.path()).is_err());
    }
}
