//! What a client shows to a daemon.

use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

use anyhow::{anyhow, ensure};
use input::file::FileError;

pub(crate) const TOKEN_HINT: &str = "The token is on the daemon's machine, by default in /var/lib/holdfast/hub/http-token (hub) or \
             /var/lib/holdfast/site/http-token (site). Pass it with --token-file, --token or HOLDFAST_TOKEN, or sign in to a hub with `holdfast login NAME`.";

/// Where the token of a session comes from.
pub(crate) const SESSION: &str = "holdfast login";

/// A daemon's token lies on its first disk, which may hang.
const DISK_PATIENCE: Duration = Duration::from_secs(10);

/// An API token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Token {
    pub(crate) text: String,
    /// The file or option it was read from, for messages.
    pub(crate) from: String,
}

/// A token, or the message to show if the daemon requires one.
pub(crate) type TokenResult = Result<Token, String>;

impl Token {
    pub(crate) fn new(text: &str, from: String) -> anyhow::Result<Self> {
        let text = input::secret::token(text);
        let good = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic());
        ensure!(good, "the token from {from} is empty or contains spaces");
        Ok(Self { text: text.to_owned(), from })
    }

    pub(crate) fn read(file: &Path) -> anyhow::Result<Self> {
        let text = read_token_file(file)?.map_err(|error| anyhow!("the token {} {error}", file.display()))?;
        Self::new(&text, file.display().to_string())
    }
}

/// The outer error says that the file's disk doesn't answer. Any other file, such as a pipe, is waited for.
pub(crate) fn read_token_file(file: &Path) -> anyhow::Result<Result<String, FileError>> {
    if !file.ends_with("http-token") {
        return Ok(input::secret::read_token(file));
    }
    let ((sender, answer), path) = (mpsc::channel(), file.to_owned());
    std::thread::spawn(move || sender.send(input::secret::read_token(&path)));
    answer.recv_timeout(DISK_PATIENCE).map_err(|_| {
        anyhow!(
            "The disk with {} doesn't answer, so the daemon's token can't be read. Ask the hub, or pass a token with --token.",
            file.display()
        )
    })
}
