//! Runs other programs, with a time limit.

use std::fs::File;
use std::io::{Read, Seek};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail};
use rustix::fs::{MemfdFlags, memfd_create};

/// A script in a package may hang.
const SECONDS_MAX: &str = "180";
/// Of what a program has written to standard error. The first lines name the cause, and the others what followed from it.
const ERROR_CHARS_MAX: usize = 350;

pub(crate) struct Program {
    name: &'static str,
    pub(crate) command: Command,
}

impl Program {
    pub(crate) fn new(name: &'static str, arguments: &[&str]) -> Self {
        // It ends the program's children too.
        let mut command = Command::new("timeout");
        command.args(["--kill-after=10", SECONDS_MAX, name]).args(arguments).env("LC_ALL", "C");
        Self { name, command }
    }

    pub(crate) fn on(mut self, path: &std::path::Path) -> Self {
        self.command.arg(path);
        self
    }

    /// Returns what it has printed.
    pub(crate) fn run(mut self) -> Result<String> {
        // Not pipes, which a process that a script leaves behind would keep open.
        let [printed, errors] = [(); 2].map(|()| memfd_create("output", MemfdFlags::CLOEXEC).map(File::from));
        let (printed, errors) = (printed?, errors?);
        self.command.stdin(Stdio::null()).stdout(printed.try_clone()?).stderr(errors.try_clone()?);
        let status = self.command.status().with_context(|| format!("start {}", self.name))?;
        let errors = text_of(errors)?;
        eprint!("{errors}");
        match status.code() {
            Some(0) => text_of(printed),
            Some(124) | None => bail!("{} was ended, or didn't end within {SECONDS_MAX} s", self.name),
            Some(_) => {
                bail!("{} failed: {}", self.name, errors.chars().take(ERROR_CHARS_MAX).collect::<String>())
            }
        }
    }
}

fn text_of(mut file: File) -> Result<String> {
    let mut bytes = Vec::new();
    file.rewind()?;
    file.read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
