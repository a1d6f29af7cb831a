//! Runs `holdfast` against a daemon.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};
use serde_json::Value;

use super::daemon::Daemon;
use super::process::programs;

/// What `holdfast --json` has printed.
#[derive(Debug)]
pub struct Printed {
    pub succeeded: bool,
    /// The last line of the output.
    pub json: Value,
}

impl Daemon {
    /// Runs the `holdfast` of this build, and fails if that fails. `arguments` are separated by spaces.
    pub fn holdfast(&self, arguments: &str) -> anyhow::Result<Value> {
        let Printed { succeeded, json } = self.holdfast_of(None, arguments)?;
        ensure!(succeeded, "`holdfast {arguments}` failed at {}: {json}", self.name);
        Ok(json)
    }

    /// Runs the `holdfast` in the folder of a release; with `None`, that of this build.
    pub fn holdfast_of(&self, release: Option<&Path>, arguments: &str) -> anyhow::Result<Printed> {
        let mut command = Command::new(programs::of_release("holdfast", release)?);
        command.args(arguments.split(' ')).args(["--json", "--at", &self.url()]);
        command.arg("--token-file").arg(self.token_file()).env("HOLDFAST_CA", &self.authority);
        let output = self.beside_api(|| command.output().context("start holdfast"))?;
        let [printed, errors] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        let json = serde_json::from_str(printed.lines().last().unwrap_or_default())
            .with_context(|| format!("`holdfast {arguments}` at {} said: {printed}{errors}", self.name))?;
        Ok(Printed { succeeded: output.status.success(), json })
    }
}
