//! What a client shows to a daemon.

use std::path::Path;

use anyhow::{anyhow, ensure};

pub(crate) const TOKEN_HINT: &str = "The token is on the daemon's machine, by default in /var/lib/holdfast/hub/http-token (hub) or \
             /var/lib/holdfast/site/http-token (site). Pass it with --token-file, --token or HOLDFAST_TOKEN, or sign in to a hub with `holdfast login NAME`.";

/// Where the token of a session comes from.
pub(crate) const SESSION: &str = "holdfast login";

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
        let text = input::secret::read_token(file)
            .map_err(|error| anyhow!("the token {} {error}", file.display()))?;
        Self::new(&text, file.display().to_string())
    }
}
