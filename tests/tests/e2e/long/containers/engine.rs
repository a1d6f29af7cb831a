//! Runs the services of the compose file under Docker. Each machine has an engine of its own, in its own network.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, ensure};
use holdfast_tests::scene::PATIENCE;
use serde_json::Value;
use testbed::machine::Network;
use testbed::rig::{Process, eventually, programs};

const OPS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../ops");
/// With a `/run` of its own, it doesn't meet an engine of the real machine.
const START: &str = r#"mount -t tmpfs none /run && echo {} >/run/daemon.json &&
    exec tini -- dockerd --config-file /run/daemon.json --data-root "$0/data" --host "unix://$0/socket""#;

/// Returns their files.
pub(super) fn build_images() -> anyhow::Result<Vec<String>> {
    Ok(output(&words(&[&format!("{OPS}/images.sh"), "--for-tests"]))?
        .lines()
        .map(|file| format!("{OPS}/../{file}"))
        .collect())
}

pub(super) struct Engine {
    dir: PathBuf,
    _daemon: Process,
}

impl Engine {
    pub(super) fn start(dir: &Path, network: &Network) -> anyhow::Result<Self> {
        std::fs::create_dir(dir)?;
        // A test machine may allow fewer open files than the compose file asks for.
        let limits = "services: { hub: &few { ulimits: { nofile: 4096 } }, site: *few, gateway: *few }";
        std::fs::write(dir.join("limits.yaml"), limits)?;
        // In these namespaces, its processes and mounts end with the test.
        let line = words(&[
            "unshare",
            "--pid",
            "--fork",
            "--kill-child",
            "--mount-proc",
            "sh",
            "-c",
            START,
            &dir.to_string_lossy(),
        ]);
        let engine = Self {
            dir: dir.to_owned(),
            _daemon: Process::start("dockerd", &network.inside(line), None, &dir.join("log"))?,
        };
        eventually("Docker runs (ops/setup.sh --long installs it)", PATIENCE, || engine.docker("info"))?;
        Ok(engine)
    }

    pub(super) fn service(&self, name: &'static str, images: &[String]) -> anyhow::Result<Service<'_>> {
        let image = images
            .iter()
            .find(|file| file.contains(&format!("holdfast-{name}_")))
            .context("it has no image")?;
        self.docker(&format!("load --input {image}"))?;
        Ok(Service { engine: self, name })
    }

    pub(super) fn volume(&self, name: &str) -> PathBuf {
        self.dir.join(format!("data/volumes/holdfast_{name}/_data"))
    }

    pub(super) fn docker(&self, arguments: &str) -> anyhow::Result<String> {
        self.ask("docker", arguments)
    }

    fn ask(&self, program: &str, arguments: &str) -> anyhow::Result<String> {
        let (host, file) = (
            format!("DOCKER_HOST=unix://{}/socket", self.dir.display()),
            format!("COMPOSE_FILE={OPS}/container/compose.yaml:{}/limits.yaml", self.dir.display()),
        );
        output(&words(&Vec::from_iter(
            ["env", &host, &file, program].into_iter().chain(arguments.split_whitespace()),
        )))
    }
}

pub(super) struct Service<'a> {
    engine: &'a Engine,
    name: &'static str,
}

impl Service<'_> {
    /// `docker compose COMMAND SERVICE REST`. Returns the standard output.
    pub(super) fn compose(&self, command: &str, rest: &str) -> anyhow::Result<String> {
        self.engine.ask(
            &programs::tool("docker-compose")?.to_string_lossy(),
            &format!("{command} {} {rest}", self.name),
        )
    }

    pub(super) fn run(&self, command: &str) -> anyhow::Result<String> {
        self.compose("run --rm -T", command)
    }

    pub(super) fn exec(&self, command: &str) -> anyhow::Result<String> {
        self.compose("exec -T", command)
    }

    /// In a new container.
    pub(super) fn up(&self) -> anyhow::Result<()> {
        self.compose("up --detach --force-recreate", "").map(drop)
    }

    /// Waits until `docker inspect` has this value at this JSON pointer.
    pub(super) fn await_state(&self, pointer: &str, value: Value) -> anyhow::Result<()> {
        eventually(&format!("{pointer} of the {} is {value}", self.name), PATIENCE, || {
            let all: Value =
                serde_json::from_str(&self.engine.docker(&format!("inspect holdfast-{}-1", self.name))?)?;
            ensure!(
                all[0].pointer(pointer) == Some(&value),
                "{}\n{}",
                all[0]["State"],
                self.compose("logs --tail 30", "")?
            );
            Ok(())
        })
    }

    /// Ends the daemon without the engine's knowledge.
    pub(super) fn crash(&self) {
        // The command may end with its container.
        let _ = self.exec("perl -e kill(9,-1)");
    }
}

pub(super) fn words(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

/// The standard output of a command that succeeds.
pub(super) fn output(line: &[String]) -> anyhow::Result<String> {
    let ended = Command::new(&line[0]).args(&line[1..]).stdin(Stdio::null()).output();
    let ended = ended.with_context(|| format!("start {}: run ops/setup.sh --long", line[0]))?;
    let [printed, errors] = [&ended.stdout, &ended.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    ensure!(ended.status.success(), "`{}` failed:\n{printed}{errors}", line.join(" "));
    Ok(printed.into_owned())
}
