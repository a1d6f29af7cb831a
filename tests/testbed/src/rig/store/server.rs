//! MinIO or Garage with one bucket, in a network namespace without a way out. Both sync what they confirm.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use anyhow::{Context, ensure};
use wan::netns::{Netns, OwnedNamespace};

use super::super::process::programs;
use super::super::runner::Runner;
use super::super::wait::eventually;
use super::s3::{ADDRESS, Client, KEY_ID, PORT, REGION, SECRET};

const START: Duration = Duration::from_secs(60);

pub(super) struct Server {
    runner: Runner,
    command: Vec<String>,
    dir: PathBuf,
    // Last, so that it is dropped after the process in it.
    host: Host,
}

/// Where a server runs.
pub(super) struct Host {
    namespace: String,
    /// Where other servers reach it.
    address: Ipv4Addr,
    _owned: Option<OwnedNamespace>,
}

impl Host {
    /// A new namespace that has only its loopback.
    fn isolated() -> anyhow::Result<Self> {
        static SERVERS: AtomicU32 = AtomicU32::new(0);
        let namespace =
            format!("hfw-{}-store-{}", std::process::id(), SERVERS.fetch_add(1, Ordering::Relaxed));
        Ok(Self { _owned: Some(OwnedNamespace::new(&namespace)?), namespace, address: Ipv4Addr::LOCALHOST })
    }

    pub(super) fn shared(namespace: &str, address: Ipv4Addr) -> Self {
        Self { namespace: namespace.to_owned(), address, _owned: None }
    }
}

impl Server {
    pub(super) fn minio(dir: &Path, log: PathBuf, has_lock: bool) -> anyhow::Result<Self> {
        let server = Self::launch_minio(Host::isolated()?, dir, log)?;
        server.create_bucket(has_lock)?;
        Ok(server)
    }

    pub(super) fn garage(dir: &Path, log: PathBuf) -> anyhow::Result<Self> {
        let server = Self::launch_garage(Host::isolated()?, dir, log, 1)?;
        server.add_to_garage(&server, "a")?;
        server.open_garage()?;
        Ok(server)
    }

    /// It has no bucket yet.
    pub(super) fn launch_minio(host: Host, dir: &Path, log: PathBuf) -> anyhow::Result<Self> {
        let mut command = vec![
            "env".to_owned(),
            format!("MINIO_ROOT_USER={KEY_ID}"),
            format!("MINIO_ROOT_PASSWORD={SECRET}"),
            format!("HOME={}", dir.display()),
        ];
        command
            .extend(["MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CALLHOME_ENABLE=off"].map(String::from));
        command.push(text(&programs::tool("minio")?));
        command.extend(
            ["server", "--quiet", "--address", &format!("0.0.0.0:{PORT}"), "--certs-dir"].map(String::from),
        );
        command.extend([text(&dir.join("certs")), text(&dir.join("data"))]);
        Self::launch("minio", command, host, dir, log)
    }

    /// It stores nothing before [`Self::add_to_garage`] and [`Self::open_garage`].
    pub(super) fn launch_garage(host: Host, dir: &Path, log: PathBuf, copies: usize) -> anyhow::Result<Self> {
        let (program, config, folder) = (programs::tool("garage")?, dir.join("garage.toml"), dir.display());
        let settings = format!(
            "metadata_dir = \"{folder}/meta\"\ndata_dir = \"{folder}/data\"\ndb_engine = \"lmdb\"\n\
             metadata_fsync = true\ndata_fsync = true\nreplication_factor = {copies}\nrpc_bind_addr = \"0.0.0.0:3901\"\n\
             rpc_public_addr = \"{}:3901\"\nrpc_secret = \"{SECRET}\"\n\n\
             [s3_api]\ns3_region = \"{REGION}\"\napi_bind_addr = \"0.0.0.0:{PORT}\"\n",
            host.address
        );
        std::fs::write(&config, settings).context("write Garage's configuration")?;
        let command = ["env", "RUST_LOG=warn", &text(&program), "--config", &text(&config), "server"];
        Self::launch("garage", command.map(String::from).into(), host, dir, log)
    }

    /// Gives `server`, which may be this one, a place in the layout.
    pub(super) fn add_to_garage(&self, server: &Self, zone: &str) -> anyhow::Result<()> {
        eventually("Garage has a place for its data", START, || {
            let id = server.run_garage("node id -q")?;
            if server.dir != self.dir {
                self.run_garage(&format!("node connect {}", id.trim()))?;
            }
            let id = id.get(..16).context("Garage has no id yet")?;
            self.run_garage(&format!("layout assign -z {zone} -c 100G {id}")).map(drop)
        })
    }

    /// Applies the layout, and makes the key and the bucket.
    pub(super) fn open_garage(&self) -> anyhow::Result<()> {
        self.run_garage("layout apply --version 1")?;
        eventually("Garage has a key", START, || {
            self.run_garage(&format!("key import --yes -n tests {KEY_ID} {SECRET}"))
        })?;
        self.run_garage(&format!("key allow --create-bucket {KEY_ID}"))?;
        self.create_bucket(false)
    }

    fn launch(
        program: &'static str,
        command: Vec<String>,
        host: Host,
        dir: &Path,
        log: PathBuf,
    ) -> anyhow::Result<Self> {
        let runner = Runner::new(program, Some(host.namespace.clone()), log);
        runner.launch(&command, |_| Ok(()))?;
        Ok(Self { runner, command, dir: dir.to_owned(), host })
    }

    pub(super) fn create_bucket(&self, has_lock: bool) -> anyhow::Result<()> {
        let what = format!("the store has a bucket (its log is {})", self.runner.log.display());
        eventually(&what, START, || self.client().create_bucket(has_lock))
    }

    fn run_garage(&self, arguments: &str) -> anyhow::Result<String> {
        let mut command = Command::new(programs::tool("garage")?);
        command.arg("--config").arg(self.dir.join("garage.toml")).args(arguments.split(' '));
        self.run(command).with_context(|| format!("garage {arguments}"))
    }

    /// Runs MinIO's own client as its administrator. The server is called `store` there.
    pub(super) fn run_minio_client(&self, dir: &Path, arguments: &[&str]) -> anyhow::Result<()> {
        let mut command = Command::new(programs::tool("minio-client")?);
        command.env("MC_HOST_store", format!("http://{KEY_ID}:{SECRET}@{ADDRESS}"));
        command.arg("--config-dir").arg(dir.join("mc")).args(arguments);
        self.run(command).map(drop).with_context(|| format!("mc {arguments:?}"))
    }

    pub(super) fn administer(&self, dir: &Path, arguments: &[&str]) -> anyhow::Result<()> {
        self.run_minio_client(dir, &[&["admin"], arguments].concat())
    }

    /// Runs a command beside the server, and returns what it has printed.
    fn run(&self, mut command: Command) -> anyhow::Result<String> {
        let output = self.client().namespace.inside(|| command.output())?.context("start it")?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// Starts it again with its data, and waits until it answers.
    pub(super) fn start(&self) -> anyhow::Result<()> {
        self.runner.launch(&self.command, |_| Ok(()))?;
        self.await_answer()
    }

    pub(super) fn await_answer(&self) -> anyhow::Result<()> {
        let what = format!("the store answers (its log is {})", self.runner.log.display());
        eventually(&what, START, || self.client().list("nothing").map(drop))
    }

    pub(super) fn kill(&self) -> anyhow::Result<()> {
        self.runner.kill().map(drop)
    }

    pub(super) fn client(&self) -> Client {
        Client { namespace: Netns::Named(self.host.namespace.clone()) }
    }
}

fn text(path: &Path) -> String {
    path.to_string_lossy().into_owned()
}
