//! Reads passwords.

use std::io::{self, IsTerminal};

use anyhow::{Context, anyhow};
use input::secret;

/// Asks for the code of a second factor, or reads the next line of standard input. Empty if there is none.
pub(super) fn read_code() -> anyhow::Result<String> {
    if io::stdin().is_terminal() {
        eprint!("Code from your authenticator app, or a recovery code: ");
    }
    secret::read_password_line(io::stdin().lock()).map_err(|error| anyhow!("standard input {error}"))
}

/// Asks for a password without showing it. Reads a line from standard input if that isn't a terminal.
pub(super) fn read_password(prompt: &str) -> anyhow::Result<String> {
    let password = match io::stdin().is_terminal() {
        true => rpassword::prompt_password(crate::terminal::shown(prompt)).context("read the password")?,
        false => secret::read_password_line(io::stdin().lock())
            .map_err(|error| anyhow!("standard input {error}"))?,
    };
    secret::doubts(&password).iter().for_each(|doubt| eprintln!("note: {doubt}"));
    Ok(password)
}
