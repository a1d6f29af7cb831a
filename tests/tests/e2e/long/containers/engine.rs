//! Runs the services of the compose file with buildah, which works also where no container engine does.
//!
//! From the image it takes user, environment, entry point and health check; from the compose file the image, the volumes
//! and the capabilities. It has no bridge, no read-only root and no restarts.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, ensure};
use holdfast_tests::scene::PATIENCE;
use serde_json::Value;
use testbed::machine::Network;
use testbed::rig::{Process, programs};

const OPS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../ops");

pub(super) struct Engine {
    dir: PathBuf,
    compose: Value,
}

impl Engine {
    /// Builds the images, and loads their files into a storage in `dir`.
    pub(super) fn with_images(dir: &Path) -> anyhow::Result<Self> {
        let compose = programs::tool("docker-compose")
            .ok()
            .context("no docker-compose: run ops/setup.sh --long")?
            .display()
            .to_string();
        let file = format!("{OPS}/container/compose.yaml");
        let config = [&compose, "--file", &file, "--profile", "*", "config", "--format", "json"];
        let engine = Self { dir: dir.to_owned(), compose: serde_json::from_str(&output(&words(&config))?)? };
        for file in output(&words(&[&format!("{OPS}/images.sh"), "--for-tests"]))?.lines() {
            // Debian 12's buildah can't read it compressed.
            let plain = dir.join("image.tar").display().to_string();
            output(&words(&["sh", "-c", "zcat \"$0\" > \"$1\"", &format!("{OPS}/../{file}"), &plain]))?;
            output(&engine.buildah(&["pull", "--quiet", &format!("docker-archive:{plain}")]))?;
        }
        Ok(engine)
    }

    /// Makes the service's volumes as an engine does: each begins as a copy of the image's folder.
    pub(super) fn service<'a>(
        &'a self,
        name: &'static str,
        network: &'a Network,
    ) -> anyhow::Result<Service<'a>> {
        let declared = &self.compose["services"][name];
        let image = declared["image"].as_str().context("the service has no image")?.to_owned();
        let inspected: Value =
            serde_json::from_str(&output(&self.buildah(&["inspect", "--type=image", &image]))?)?;
        let config = inspected["Docker"]["config"].clone();
        let mut options: Vec<_> =
            strings(&declared["cap_drop"]).iter().map(|it| format!("--cap-drop={it}")).collect();
        let container = self.container(&image)?;
        let volumes = declared["volumes"].as_array().context("the service has no volumes")?;
        for volume in volumes {
            let [source, target] = ["source", "target"].map(|key| volume[key].as_str().unwrap_or_default());
            ensure!(config["Volumes"].get(target).is_some(), "{target} is no volume of {image}");
            let folder = self.volume(source).display().to_string();
            let copy = format!("root=$(\"$@\") && cp --archive \"$root{target}\" {folder}");
            let shell = words(&["unshare", "--mount", "sh", "-c", &copy, "sh"]);
            output(&[shell, self.buildah(&["mount", &container])].concat())?;
            options.push(format!("--volume={folder}:{target}"));
        }
        let wanted = config["Volumes"].as_object().map(|volumes| volumes.len());
        ensure!(wanted == Some(volumes.len()), "a volume of {image} has no name, so an update would lose it");
        Ok(Service { engine: self, network, name, image, config, options, container })
    }

    pub(super) fn volume(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }

    fn container(&self, image: &str) -> anyhow::Result<String> {
        let name = output(&self.buildah(&["from", "--pull-never", image]))?.trim().to_owned();
        // Or buildah may mount an unnamed volume in place of ours.
        output(&self.buildah(&["config", "--volume=-", &name]))?;
        Ok(name)
    }

    fn buildah(&self, arguments: &[&str]) -> Vec<String> {
        let [root, run] = ["storage", "run"].map(|name| self.dir.join(name).display().to_string());
        let storage = ["--storage-driver=overlay", "--storage-opt=overlay.skip_mount_home=true"];
        words(&[&["buildah", "--root", &root, "--runroot", &run], &storage[..], arguments].concat())
    }
}

pub(super) struct Service<'a> {
    engine: &'a Engine,
    network: &'a Network,
    name: &'static str,
    image: String,
    /// Of the image.
    config: Value,
    options: Vec<String>,
    /// For commands beside the daemon.
    container: String,
}

impl Service<'_> {
    /// `docker compose run SERVICE COMMAND`. Returns the standard output.
    pub(super) fn run(&self, command: &str) -> anyhow::Result<String> {
        let command = command.split_whitespace().map(String::from).collect();
        output(&self.line(&self.container, [strings(&self.config["Entrypoint"]), command].concat()))
    }

    /// The last line that a command prints, which must be JSON.
    pub(super) fn json(&self, command: &str) -> anyhow::Result<Value> {
        Ok(serde_json::from_str(self.run(command)?.lines().last().unwrap_or_default())?)
    }

    pub(super) fn check_health(&self) -> anyhow::Result<()> {
        let check = strings(&self.config["Healthcheck"]["Test"]);
        let (_, command) = check.split_first().context("the image has no health check")?;
        output(&self.line(&self.container, command.to_vec())).map(drop)
    }

    /// `docker compose up SERVICE`, in a new container.
    pub(super) fn up(&self) -> anyhow::Result<Running> {
        let command = ["Entrypoint", "Cmd"].map(|key| strings(&self.config[key])).concat();
        let line = self.line(&self.engine.container(&self.image)?, command);
        Process::start(self.name, &line, None, &self.engine.dir.join(format!("{}.log", self.name)))
            .map(Running)
    }

    fn line(&self, container: &str, command: Vec<String>) -> Vec<String> {
        // In these namespaces, its processes and mounts end with the test.
        let own = words(&["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]);
        let run = self.engine.buildah(&["run", "--isolation=chroot", "--network=host"]);
        self.network.inside([own, run, self.options.clone(), words(&[container, "--"]), command].concat())
    }
}

pub(super) struct Running(pub(super) Process);

impl Running {
    /// `docker stop`: sends SIGTERM to the entry point alone. Fails unless the daemon ends properly.
    pub(super) fn stop(mut self) -> anyhow::Result<()> {
        let first = find(&self.0.id().to_string(), "tini").context("the entry point isn't running")?;
        output(&words(&["kill", "-TERM", &first]))?;
        self.0.await_line("received a signal", PATIENCE)?;
        ensure!(self.0.await_end(PATIENCE), "the container goes on after SIGTERM");
        self.0.stop()
    }

    /// The user id of a program in the container.
    pub(super) fn user_of(&self, program: &str) -> anyhow::Result<String> {
        let process = find(&self.0.id().to_string(), program).context("the program isn't running")?;
        Ok(output(&words(&["ps", "-o", "uid=", "-p", &process]))?.trim().to_owned())
    }
}

/// The first process with this name, from `process` downwards.
fn find(process: &str, name: &str) -> Option<String> {
    if std::fs::read_to_string(format!("/proc/{process}/comm")).ok()?.trim() == name {
        return Some(process.to_owned());
    }
    output(&words(&["pgrep", "--parent", process])).ok()?.lines().find_map(|child| find(child, name))
}

pub(super) fn words(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

fn strings(list: &Value) -> Vec<String> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str).map(String::from).collect()
}

/// The standard output of a command that succeeds.
pub(super) fn output(line: &[String]) -> anyhow::Result<String> {
    let ended = Command::new(&line[0]).args(&line[1..]).stdin(Stdio::null()).output();
    let ended = ended.with_context(|| format!("start {}: run ops/setup.sh --long", line[0]))?;
    let [printed, errors] = [&ended.stdout, &ended.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    ensure!(ended.status.success(), "`{}` failed:\n{printed}{errors}", line.join(" "));
    Ok(printed.into_owned())
}
