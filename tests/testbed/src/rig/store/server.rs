//! MinIO or Garage with one bucket, in a network namespace of its own. Both sync what they confirm.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use anyhow::{Context, ensure};
use wan::netns::OwnedNamespace;

use super::super::process::programs;
use super::super::runner::Runner;
use super::super::wait::eventually;
use super::s3::{ADDRESS, Client, KEY_ID, REGION, SECRET};

const START: Duration = Duration::from_secs(60);

pub(super) struct Server {
    runner: Runner,
    command: Vec<String>,
    // Last, so that it is dropped after the process in it.
    namespace: OwnedNamespace,
}

impl Server {
    pub(super) fn minio(dir: &Path, log: PathBuf, has_lock: bool) -> anyhow::Result<Self> {
        let mut command = vec![
            "env".to_owned(),
            format!("MINIO_ROOT_USER={KEY_ID}"),
            format!("MINIO_ROOT_PASSWORD={SECRET}"),
            format!("HOME={}", dir.display()),
        ];
        command
            .extend(["MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CALLHOME_ENABLE=off"].map(String::from));
        command.push(text(&programs::tool("minio")?));
        command.extend(["server", "--quiet", "--address", ADDRESS, "--certs-dir"].map(String::from));
        command.extend([text(&dir.join("certs")), text(&dir.join("data"))]);
        let server = Self::launch("minio", command, log)?;
        server.create_bucket(has_lock)?;
        Ok(server)
    }

    pub(super) fn garage(dir: &Path, log: PathBuf) -> anyhow::Result<Self> {
        let (program, config, folder) = (programs::tool("garage")?, dir.join("garage.toml"), dir.display());
        let settings = format!(
            "metadata_dir = \"{folder}/meta\"\ndata_dir = \"{folder}/data\"\ndb_engine = \"lmdb\"\n\
             metadata_fsync = true\ndata_fsync = true\nreplication_factor = 1\nrpc_bind_addr = \"127.0.0.1:3901\"\n\
             rpc_public_addr = \"127.0.0.1:3901\"\nrpc_secret = \"{SECRET}\"\n\n\
             [s3_api]\ns3_region = \"{REGION}\"\napi_bind_addr = \"{ADDRESS}\"\n"
        );
        std::fs::write(&config, settings).context("write Garage's configuration")?;
        let command = ["env", "RUST_LOG=warn", &text(&program), "--config", &text(&config), "server"];
        let server = Self::launch("garage", command.map(String::from).into(), log)?;
        let garage = |arguments: &str| {
            let mut command = Command::new(&program);
            command.arg("--config").arg(&config).args(arguments.split(' '));
            let output = server.namespace.netns().inside(|| command.output())?.context("start garage")?;
            ensure!(
                output.status.success(),
                "garage {arguments}: {}",
                String::from_utf8_lossy(&output.stderr)
            );
            Ok(String::from_utf8_lossy(&output.stdout).into_owned())
        };
        eventually("Garage has a place for its data", START, || {
            let id = garage("node id -q")?;
            garage(&format!("layout assign -z a -c 100G {}", id.get(..16).context("Garage has no id yet")?))
        })?;
        garage("layout apply --version 1")?;
        garage(&format!("key import --yes -n tests {KEY_ID} {SECRET}"))?;
        garage(&format!("key allow --create-bucket {KEY_ID}"))?;
        server.create_bucket(false)?;
        Ok(server)
    }

    fn launch(program: &'static str, command: Vec<String>, log: PathBuf) -> anyhow::Result<Self> {
        static SERVERS: AtomicU32 = AtomicU32::new(0);
        let name = format!("hfw-{}-store-{}", std::process::id(), SERVERS.fetch_add(1, Ordering::Relaxed));
        let namespace = OwnedNamespace::new(&name)?;
        let runner = Runner::new(program, Some(name), log);
        runner.launch(&command, |_| Ok(()))?;
        Ok(Self { runner, command, namespace })
    }

    fn create_bucket(&self, has_lock: bool) -> anyhow::Result<()> {
        let what = format!("the store has a bucket (its log is {})", self.runner.log.display());
        eventually(&what, START, || self.client().create_bucket(has_lock))
    }

    /// Runs MinIO's own client as its administrator. The server is called `store` there.
    pub(super) fn administer(&self, dir: &Path, arguments: &[&str]) -> anyhow::Result<()> {
        let mut command = Command::new(programs::tool("minio-client")?);
        command.env("MC_HOST_store", format!("http://{KEY_ID}:{SECRET}@{ADDRESS}"));
        command.arg("--config-dir").arg(dir.join("mc")).arg("admin").args(arguments);
        let output = self.namespace.netns().inside(|| command.output())?.context("start mc")?;
        ensure!(
            output.status.success(),
            "mc admin {arguments:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(())
    }

    /// Starts it again with its data, and waits until it answers.
    pub(super) fn start(&self) -> anyhow::Result<()> {
        self.runner.launch(&self.command, |_| Ok(()))?;
        let what = format!("the store answers (its log is {})", self.runner.log.display());
        eventually(&what, START, || self.client().list("nothing").map(drop))
    }

    pub(super) fn kill(&self) -> anyhow::Result<()> {
        self.runner.kill().map(drop)
    }

    pub(super) fn client(&self) -> Client {
        Client { namespace: self.namespace.netns() }
    }
}

fn text(path: &Path) -> String {
    path.to_string_lossy().into_owned()
}
