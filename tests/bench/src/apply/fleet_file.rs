//! A fleet file of any size, and `holdfast apply` with it.

use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};
use serde::Serialize;
use serde_json::Value;
use testbed::rig::{Daemon, programs};

#[derive(Clone, Copy, Serialize)]
pub(super) struct Size {
    pub(super) sites: usize,
    pub(super) cameras_per_site: usize,
}

pub(super) struct FleetFile {
    path: PathBuf,
    /// Of all its cameras.
    pub(super) password: String,
}

pub(super) struct Run {
    pub(super) seconds: f64,
    pub(super) result: Value,
}

impl FleetFile {
    pub(super) fn write(dir: &Path, size: Size) -> anyhow::Result<Self> {
        let mut text = "username = \"viewer\"\npassword_env = \"CAMERA_PASSWORD\"\n\
                        [[profile]]\nname = \"all\"\nkeep_days_max = 30\nhub_keep_days_max = 90\n\
                        [[profile]]\nname = \"slow\"\nlabels = { region = \"r0\" }\nreplicate = \"scheduled\"\n\
                        windows = [{ from = \"22:00\", to = \"06:00\" }]\n"
            .to_owned();
        for site in 0..size.sites {
            writeln!(text, "[[site]]\nid = \"shop-{site}\"\nlabels = {{ region = \"r{}\" }}", site % 8)?;
            writeln!(text, "time_zone = \"UTC\"")?;
            for camera in 0..size.cameras_per_site {
                let host = format!("camera-{camera}.shop-{site}.invalid");
                writeln!(text, "[[site.camera]]\nid = \"camera-{camera}\"\nname = \"Camera {camera}\"")?;
                writeln!(text, "url = \"rtsp://{host}/stream1\"\nsub_url = \"rtsp://{host}/stream2\"")?;
            }
        }
        let path = dir.join("fleet.toml");
        std::fs::write(&path, text).context("write the fleet's file")?;
        Ok(Self { path, password: "of-the-benchmark".to_owned() })
    }

    pub(super) fn apply(&self, node: &Daemon, options: &[&str]) -> anyhow::Result<Run> {
        let mut command = Command::new(programs::sibling_binary("holdfast")?);
        command.arg("apply").arg(&self.path).args(options).args(["--yes", "--json", "--at", &node.url()]);
        command.arg("--token-file").arg(node.token_file()).env("CAMERA_PASSWORD", &self.password);
        let began = wire::clock::now();
        let output = command.output().context("start holdfast")?;
        let seconds = began.elapsed().as_secs_f64();
        let result = serde_json::from_slice(&output.stdout)
            .with_context(|| format!("holdfast apply: {}", String::from_utf8_lossy(&output.stderr)))?;
        Ok(Run { seconds, result })
    }
}

impl Run {
    pub(super) fn changes(&self) -> anyhow::Result<usize> {
        ensure!(self.result["ok"] == true, "holdfast apply: {}", self.result["error"]);
        self.result["changes"].as_array().map(Vec::len).context("holdfast apply lists no changes")
    }
}
