//! An export proves who recorded it: `holdfast verify` on what real daemons have recorded, forged, lost and rebuilt.

mod damaged_key;
mod forgers;
mod line_down;
mod survival;
mod theft;

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};
use holdfast_tests::scene::PATIENCE;
use serde_json::Value;
use testbed::rig::{Daemon, eventually, programs};
use wire::UnixMicros;
use wire::clock::wall;
use wire::time::rfc3339;

/// A time of the camera `till-1` at `shop-1`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Period {
    pub(super) from: UnixMicros,
    pub(super) to: UnixMicros,
}

/// A file that `holdfast export` has written.
pub(super) struct Exported(pub(super) PathBuf);

/// What `holdfast verify` says.
pub(super) struct Verification {
    passes: bool,
    pub(super) json: Value,
    text: String,
}

impl Period {
    /// Waits until a daemon has some seconds that it has recorded or received from now on.
    pub(super) fn next_at(daemon: &Daemon) -> anyhow::Result<Self> {
        Self::first_at(daemon, wall())
    }

    /// Waits until a daemon has two seconds of footage after `since` in one piece.
    pub(super) fn first_at(daemon: &Daemon, since: UnixMicros) -> anyhow::Result<Self> {
        eventually(&format!("{} has footage", daemon.name), PATIENCE, || {
            let (from, to) = (since.0, wall().0.max(since.0 + 1));
            let coverage =
                daemon.get(&format!("/sites/shop-1/cameras/till-1/coverage?from={from}&to={to}"))?;
            let is_committed = |span: &Value| span["state"] == "recorded" && !span["seq"].is_null();
            let runs = list(&coverage["spans"]).split(|span| !is_committed(span));
            let mut runs =
                runs.filter_map(|run| run.first()?["from_us"].as_i64().zip(run.last()?["to_us"].as_i64()));
            let (from, _) =
                runs.find(|(from, to)| to - from > 2_100_000).with_context(|| coverage.to_string())?;
            Ok(Self { from: UnixMicros(from), to: UnixMicros(from + 2_000_000) })
        })
    }

    /// Waits until the daemon exports all of it.
    pub(super) fn export(self, daemon: &Daemon, file: PathBuf) -> anyhow::Result<Exported> {
        self.export_when(daemon, file, "", |report| list(&report["gaps"]).is_empty())
    }

    /// Exports again and again until the command's report is `ready`. Each of `flags` follows a space.
    pub(super) fn export_when(
        self,
        daemon: &Daemon,
        file: PathBuf,
        flags: &str,
        ready: impl Fn(&Value) -> bool,
    ) -> anyhow::Result<Exported> {
        let command = self.export_command(&file) + flags;
        eventually(&format!("{} exports {}", daemon.name, file.display()), PATIENCE, || {
            let report = daemon.holdfast(&command)?;
            ensure!(ready(&report), "{report}");
            Ok(Exported(file.clone()))
        })
    }

    /// Waits until the daemon exports all of it, which the command must call a failure because its recorder is revoked.
    fn export_revoked(self, daemon: &Daemon, file: PathBuf) -> anyhow::Result<Exported> {
        let command = self.export_command(&file);
        let printed = eventually(&format!("{} exports {}", daemon.name, file.display()), PATIENCE, || {
            let printed = daemon.holdfast_of(None, &command)?;
            ensure!(
                printed.json["intact"] == true && list(&printed.json["gaps"]).is_empty(),
                "{}",
                printed.json
            );
            Ok(printed)
        })?;
        ensure!(!printed.succeeded && printed.json["findings"][0]["kind"] == "revoked", "{}", printed.json);
        Ok(Exported(file))
    }

    fn export_command(self, file: &Path) -> String {
        let [from, to] = [self.from, self.to].map(rfc3339);
        format!("export shop-1/till-1 --from {from} --to {to} --force -o {}", file.display())
    }
}

impl Exported {
    pub(super) fn verify_with(&self, authority: &Path) -> anyhow::Result<Verification> {
        self.verify(&["--ca", &authority.to_string_lossy()])
    }

    pub(super) fn verify(&self, flags: &[&str]) -> anyhow::Result<Verification> {
        let program = programs::sibling_binary("holdfast")?;
        let run =
            |more: &[&str]| Command::new(&program).arg("verify").arg(&self.0).args(flags).args(more).output();
        let (plain, json) = (run(&[])?, run(&["--json"])?);
        let statuses = [plain.status.code(), json.status.code()];
        ensure!(matches!(statuses, [Some(0), Some(0)] | [Some(1), Some(1)]), "{plain:?}, and {json:?}");
        let printed = String::from_utf8(json.stdout)?;
        Ok(Verification {
            passes: plain.status.success(),
            json: serde_json::from_str(printed.lines().last().unwrap_or_default())?,
            text: String::from_utf8(plain.stdout)?,
        })
    }
}

impl Verification {
    /// The exit status is 0, and the last line begins with `verdict`.
    pub(super) fn passes_as(self, verdict: &str) -> anyhow::Result<Self> {
        self.ends(true, verdict)
    }

    pub(super) fn fails_as(self, verdict: &str) -> anyhow::Result<Self> {
        self.ends(false, verdict)
    }

    /// It fails, with findings of this kind only.
    fn fails_for(self, kind: &str) -> anyhow::Result<Self> {
        let findings = list(&self.json["findings"]);
        ensure!(
            !findings.is_empty() && findings.iter().all(|one| one["kind"] == kind),
            "not {kind}: {}",
            self.text
        );
        self.fails_as("NOT ok")
    }

    pub(super) fn says(self, words: &str) -> anyhow::Result<Self> {
        ensure!(self.text.contains(words), "expected `{words}`: {}", self.text);
        Ok(self)
    }

    /// The file's footage has these roles, in this order.
    pub(super) fn has_roles(self, roles: &[&str]) -> anyhow::Result<Self> {
        let mut found: Vec<_> = self.footage().iter().filter_map(|part| part["role"].as_str()).collect();
        found.dedup();
        ensure!(found == roles, "expected {roles:?}: {}", self.text);
        Ok(self)
    }

    pub(super) fn footage(&self) -> &[Value] {
        list(&self.json["footage"])
    }

    fn ends(self, passes: bool, verdict: &str) -> anyhow::Result<Self> {
        let has_verdict = self.text.lines().last().is_some_and(|line| line.starts_with(verdict));
        let is_right = has_verdict && self.passes == passes && self.json["ok"] == passes;
        ensure!(
            is_right && self.json["verified"] == passes,
            "expected `{verdict}` and success = {passes}, got {}: {}",
            self.passes,
            self.text
        );
        Ok(self)
    }
}

/// Whether a hub has countersigned all footage in a report.
pub(super) fn is_confirmed(report: &Value) -> bool {
    let footage = list(&report["footage"]);
    list(&report["gaps"]).is_empty()
        && !footage.is_empty()
        && footage.iter().all(|part| part["received"].is_object())
}

/// Saves the root with the present revocations.
fn save_authority(node: &Daemon, file: PathBuf) -> anyhow::Result<PathBuf> {
    let command = format!("ca --force --output {}", file.display());
    eventually("the hub hands out its authority", PATIENCE, || node.holdfast(&command))?;
    Ok(file)
}

/// What gateways pin.
pub(super) fn recorder_key(agent: &Daemon) -> anyhow::Result<String> {
    let mut command = Command::new(programs::sibling_binary("site-agent")?);
    let output = command.args(["gateway-key", "--config"]).arg(&agent.config).output()?;
    ensure!(output.status.success(), "{output:?}");
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}

pub(super) fn list(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}
