//! A store with a server in each of several datacenters, set up as `docs/guide/datacenters.md` says.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};

use super::super::datacenters::Datacenter;
use super::super::wait::eventually;
use super::s3::{BUCKET, KEY_ID, PORT, REGION, SECRET};
use super::server::{Host, Server};
use super::{PATIENCE, PREFIX};

/// Servers are counted like their datacenters. They end when this is dropped.
pub struct SpreadStore {
    dir: PathBuf,
    servers: Vec<Server>,
}

impl SpreadStore {
    /// One Garage, which has a copy of each object in each datacenter.
    pub fn garage(datacenters: &[Datacenter], rig_dir: &Path) -> anyhow::Result<Self> {
        let copies = datacenters.len();
        let store = Self::launch(datacenters, rig_dir, |host, dir, log| {
            Server::launch_garage(host, dir, log, copies)
        })?;
        let first = store.servers.first().context("there is a datacenter")?;
        for (server, datacenter) in store.servers.iter().zip(datacenters) {
            first.add_to_garage(server, &datacenter.name)?;
        }
        first.open_garage()?;
        store.servers.iter().try_for_each(Server::await_answer)?;
        Ok(store)
    }

    /// Two MinIOs, each of which sends the other what is written and deleted in its bucket.
    pub fn replicated_minio(datacenters: [&Datacenter; 2], rig_dir: &Path) -> anyhow::Result<Self> {
        let store = Self::launch(datacenters, rig_dir, Server::launch_minio)?;
        let bucket = format!("store/{BUCKET}");
        for server in &store.servers {
            server.create_bucket(false)?;
            server.run_minio_client(&store.dir, &["version", "enable", &bucket])?;
        }
        for (server, other) in store.servers.iter().zip(datacenters.into_iter().rev()) {
            let remote = format!("http://{KEY_ID}:{SECRET}@{}:{PORT}/{BUCKET}", other.address);
            let what = "delete,delete-marker,existing-objects";
            let add = ["replicate", "add", &bucket, "--remote-bucket", &remote, "--replicate", what];
            server.run_minio_client(&store.dir, &add)?;
        }
        Ok(store)
    }

    fn launch<'a>(
        datacenters: impl IntoIterator<Item = &'a Datacenter>,
        rig_dir: &Path,
        launch: impl Fn(Host, &Path, PathBuf) -> anyhow::Result<Server>,
    ) -> anyhow::Result<Self> {
        let dir = rig_dir.join("store");
        let mut servers = Vec::new();
        for Datacenter { name, namespace, address, .. } in datacenters {
            std::fs::create_dir_all(dir.join(name)).context("make the store's folder")?;
            let log = rig_dir.join(format!("logs/store-{name}.log"));
            servers.push(launch(Host::shared(namespace, *address), &dir.join(name), log)?);
        }
        std::fs::write(dir.join("secret"), SECRET).context("write the store's secret")?;
        let private = PermissionsExt::from_mode(0o600);
        std::fs::set_permissions(dir.join("secret"), private).context("protect the store's secret")?;
        Ok(Self { dir, servers })
    }

    /// The `[store]` section of a node that uses the server in this datacenter.
    pub fn section(&self, datacenter: &Datacenter) -> String {
        format!(
            "[store]\nurl = \"s3://{BUCKET}/{PREFIX}\"\n{}\nregion = \"{REGION}\"\naccess_key_id = \"{KEY_ID}\"\n\
             secret_access_key_file = \"{}\"\nupload_every_s = 1\n",
            Self::endpoint_line(datacenter),
            self.dir.join("secret").display()
        )
    }

    pub fn endpoint_line(datacenter: &Datacenter) -> String {
        format!("endpoint = \"http://{}:{PORT}\"", datacenter.address)
    }

    pub fn recovery_key_file(&self) -> PathBuf {
        self.dir.join("recovery-key")
    }

    /// Kills a datacenter's server, if it has one, and deletes its files.
    pub fn destroy(&self, index: usize, datacenter: &Datacenter) -> anyhow::Result<()> {
        let Some(server) = self.servers.get(index) else { return Ok(()) };
        server.kill()?;
        std::fs::remove_dir_all(self.dir.join(&datacenter.name)).context("delete the store's files")
    }

    /// How many objects the server `from` has, and the server `to` lacks.
    pub fn lag(&self, from: usize, to: usize) -> anyhow::Result<usize> {
        let all = self.servers[from].client().list(PREFIX)?;
        let replicated = self.servers[to].client().list(PREFIX)?;
        Ok(all.iter().filter(|object| !replicated.contains(object)).count())
    }

    /// Waits until the server `to` has all that the server `from` has now.
    pub fn await_replicated(&self, from: usize, to: usize) -> anyhow::Result<()> {
        const PATIENCE_WITH_RETRIES: Duration = PATIENCE.saturating_mul(2);
        let wanted = self.servers[from].client().list(PREFIX)?;
        eventually("the replica has caught up", PATIENCE_WITH_RETRIES, || {
            let (still, replicated) =
                (self.servers[from].client().list(PREFIX)?, self.servers[to].client().list(PREFIX)?);
            let missing = wanted.iter().find(|object| still.contains(object) && !replicated.contains(object));
            ensure!(missing.is_none(), "it lacks {missing:?}");
            Ok(())
        })
    }

    /// Keeps one datacenter from reaching the other's server, so that the replica there falls behind.
    pub fn stall_replication(from: &Datacenter, to: &Datacenter) -> anyhow::Result<()> {
        to.close_port_to(from, PORT)
    }

    pub fn resume_replication(to: &Datacenter) -> anyhow::Result<()> {
        to.open_ports()
    }
}
