//! An object store for a rig's hub: a directory, or MinIO or Garage behind a proxy that can have bad days.
//!
//! ```text
//! let store = TestStore::start(StoreKind::s3(), rig.dir())?;
//! store.configure(&rig.hubs, "")?;
//! rig.start()?;
//! store.init(&rig.hubs[0])?;
//! rig.hubs[0].await_stored(wire::clock::wall())?;
//! ```
//!
//! A server runs in a network namespace without a way out. Nodes reach it on their own loopback, with explicit keys, so
//! they never look for a cloud's metadata service.

mod limits;
mod loss;
mod proxy;
mod reader;
mod s3;
mod server;
mod spread;
mod standalone;
mod thief;
mod versions;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::Value;
use store::IndexObject;
use wire::UnixMicros;

use super::daemon::Daemon;
use super::process::programs;
use super::wait::eventually;
pub use loss::Replica;
use proxy::Proxy;
pub use proxy::Weather;
pub use reader::StoreReader;
pub use s3::StoredObject;
use server::Server;
pub use spread::SpreadStore;
pub use standalone::StandaloneStore;
pub use versions::{BucketKind, StoredVersion};

const PATIENCE: Duration = Duration::from_secs(60);
/// All objects of the hub are below it, as in a bucket that is shared.
const PREFIX: &str = "hub-objects";

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum StoreKind {
    #[value(name = "dir")]
    Directory,
    Minio,
    Garage,
}

impl StoreKind {
    /// MinIO if it is installed, else Garage.
    pub fn s3() -> Self {
        if programs::has_tool("minio") { Self::Minio } else { Self::Garage }
    }

    /// A server if one is installed, else a directory.
    pub fn available() -> Self {
        if ["minio", "garage"].into_iter().any(programs::has_tool) { Self::s3() } else { Self::Directory }
    }
}

/// A server ends when this is dropped, and when the thread that last started it ends.
pub struct TestStore {
    dir: PathBuf,
    /// `None` for a directory.
    service: Option<Service>,
}

struct Service {
    proxy: Proxy,
    server: Server,
    /// What the nodes use.
    key_id: &'static str,
}

impl TestStore {
    /// An empty store in the folder `store` of a rig's folder.
    pub fn start(kind: StoreKind, rig_dir: &Path) -> anyhow::Result<Self> {
        Self::launch(kind, rig_dir, false)
    }

    fn launch(kind: StoreKind, rig_dir: &Path, has_lock: bool) -> anyhow::Result<Self> {
        let dir = rig_dir.join("store");
        std::fs::create_dir_all(&dir).with_context(|| format!("make {}", dir.display()))?;
        std::fs::create_dir_all(rig_dir.join("logs")).context("make a folder for the store's log")?;
        let log = rig_dir.join("logs/store.log");
        let server = match kind {
            StoreKind::Directory => {
                std::fs::create_dir(dir.join(PREFIX)).context("make the store's directory")?;
                return Ok(Self { dir, service: None });
            }
            StoreKind::Minio => Server::minio(&dir, log, has_lock)?,
            StoreKind::Garage => Server::garage(&dir, log)?,
        };
        std::fs::write(dir.join("secret"), s3::SECRET).context("write the store's secret")?;
        let private = std::os::unix::fs::PermissionsExt::from_mode(0o600);
        std::fs::set_permissions(dir.join("secret"), private).context("protect the store's secret")?;
        Ok(Self {
            dir,
            service: Some(Service { proxy: Proxy::new(server.client())?, server, key_id: s3::KEY_ID }),
        })
    }

    /// Adds [`Self::section`] and then the lines `more` to the configuration of nodes. It applies from their next start.
    pub fn configure<'a>(
        &self,
        nodes: impl IntoIterator<Item = &'a Daemon>,
        more: &str,
    ) -> anyhow::Result<()> {
        nodes.into_iter().try_for_each(|node| {
            let section = self.section(node)?;
            node.change(|text| format!("{text}\n{section}{more}\n"))
        })
    }

    /// The `[store]` section, which is the same for all nodes. Makes the store reachable from this node's machine.
    pub fn section(&self, node: &Daemon) -> anyhow::Result<String> {
        let place = match &self.service {
            None => format!("url = \"file://{}\"\n", self.directory().display()),
            Some(Service { proxy, key_id, .. }) => format!(
                "url = \"s3://{}/{PREFIX}\"\nendpoint = \"http://{}\"\nregion = \"{}\"\naccess_key_id = \"{}\"\n\
                 secret_access_key_file = \"{}\"\n",
                s3::BUCKET,
                proxy.listen_in(node.namespace.as_deref())?,
                s3::REGION,
                key_id,
                self.secret_file().display()
            ),
        };
        Ok(format!("[store]\n{place}upload_every_s = 1\n"))
    }

    /// Runs `holdfast store init` as soon as the hub accepts it.
    pub fn init(&self, node: &Daemon) -> anyhow::Result<Value> {
        let command = format!("store init --recovery-key-file {}", self.recovery_key_file().display());
        eventually("the hub has a store", PATIENCE, || node.holdfast(&command))
    }

    /// Empties the folder with a wiped node's configuration and certificates, writes only `[store]` there, and runs
    /// `dc-hub rebuild`. Returns what that reports.
    pub fn rebuild(&self, node: &Daemon) -> anyhow::Result<Value> {
        self.rebuild_with(node, "", &[])
    }

    /// With further lines of `[store]`, and further options.
    pub fn rebuild_with(&self, node: &Daemon, more: &str, options: &[&str]) -> anyhow::Result<Value> {
        let folder = node.config.parent().context("a configuration is in a folder")?;
        std::fs::remove_dir_all(folder)
            .and_then(|()| std::fs::create_dir(folder))
            .context("empty the node's folder")?;
        std::fs::write(&node.config, self.section(node)? + more).context("write the node's configuration")?;
        let mut command = Command::new(programs::sibling_binary("dc-hub")?);
        command.args(["rebuild", "--json", "--config"]).arg(&node.config);
        command.arg("--recovery-key-file").arg(self.recovery_key_file()).args(options);
        let output = node.beside_api(|| command.output().context("start dc-hub rebuild"))?;
        let [printed, errors] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        ensure!(output.status.success(), "`dc-hub rebuild` failed: {printed}{errors}");
        serde_json::from_str(printed.lines().last().unwrap_or_default())
            .with_context(|| format!("`dc-hub rebuild` said: {printed}{errors}"))
    }

    pub fn recovery_key_file(&self) -> PathBuf {
        self.dir.join("recovery-key")
    }

    /// Only a server has one.
    pub fn secret_file(&self) -> PathBuf {
        self.dir.join("secret")
    }

    /// Kills the server. A directory is unmounted, which leaves an empty one in its place.
    pub fn take_away(&self) -> anyhow::Result<()> {
        let Some(service) = &self.service else {
            std::fs::rename(self.directory(), self.old_directory()).context("unmount the store")?;
            // A node may have been faster.
            return std::fs::create_dir_all(self.directory()).context("leave a mount point");
        };
        service.server.kill()
    }

    /// Ends [`Self::take_away`], with all objects. As with a real mount, what was written to the mount point is hidden.
    pub fn bring_back(&self) -> anyhow::Result<()> {
        let Some(service) = &self.service else {
            return eventually("the store is mounted again", PATIENCE, || {
                std::fs::remove_dir_all(self.directory())?;
                Ok(std::fs::rename(self.old_directory(), self.directory())?)
            });
        };
        service.server.start()
    }

    /// For all nodes' requests from now on, but not for this fixture's own. Only a server has weather.
    pub fn set_weather(&self, weather: Weather) -> anyhow::Result<()> {
        self.service.as_ref().context("a directory has no proxy")?.proxy.set_weather(weather);
        Ok(())
    }

    /// How many requests the present weather has delayed, refused or cut short.
    pub fn requests_hit(&self) -> u64 {
        self.service.as_ref().map_or(0, |service| service.proxy.requests_hit())
    }

    /// The objects whose locks the nodes have tried to extend in the present weather, in that order.
    pub fn locks_asked_for(&self) -> Vec<String> {
        let paths = self.service.iter().flat_map(|service| service.proxy.locks_asked_for());
        paths.filter_map(|path| Some(path.split_once(&format!("/{PREFIX}/"))?.1.to_owned())).collect()
    }

    /// The objects whose names begin with `prefix`, sorted.
    pub fn objects(&self, prefix: &str) -> anyhow::Result<Vec<StoredObject>> {
        let all = match &self.service {
            Some(service) => service.server.client().list(&format!("{PREFIX}/"))?,
            None => files(&self.dir, &self.directory())?,
        };
        let inside = |object: StoredObject| {
            let name = object.name.strip_prefix(PREFIX)?.strip_prefix('/')?.to_owned();
            name.starts_with(prefix).then_some(StoredObject { name, ..object })
        };
        let mut objects: Vec<_> = all.into_iter().filter_map(inside).collect();
        objects.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(objects)
    }

    pub fn read(&self, name: &str) -> anyhow::Result<Vec<u8>> {
        match &self.service {
            Some(service) => service.server.client().object("GET", &format!("{PREFIX}/{name}"), &[]),
            None => std::fs::read(self.directory().join(name)).with_context(|| format!("read {name}")),
        }
    }

    /// All index objects, opened with the recovery key.
    pub fn index_objects(&self) -> anyhow::Result<Vec<(StoredObject, IndexObject)>> {
        let keyring = self.keyring()?;
        let open = |stored: StoredObject| {
            let object = IndexObject::open(&keyring, &stored.name, &self.read(&stored.name)?)?;
            Ok((stored, object))
        };
        self.objects(store::INDEX)?.into_iter().map(open).collect()
    }

    /// Replaces an object behind the hub's back.
    pub fn write(&self, name: &str, bytes: &[u8]) -> anyhow::Result<()> {
        match &self.service {
            Some(service) => {
                service.server.client().object("PUT", &format!("{PREFIX}/{name}"), bytes).map(drop)
            }
            None => {
                std::fs::write(self.directory().join(name), bytes).with_context(|| format!("write {name}"))
            }
        }
    }

    /// Deletes an object behind the hub's back.
    pub fn delete(&self, name: &str) -> anyhow::Result<()> {
        match &self.service {
            Some(service) => {
                service.server.client().object("DELETE", &format!("{PREFIX}/{name}"), &[]).map(drop)
            }
            None => {
                std::fs::remove_file(self.directory().join(name)).with_context(|| format!("delete {name}"))
            }
        }
    }

    /// Where a store of the kind [`StoreKind::Directory`] is.
    pub fn directory(&self) -> PathBuf {
        self.dir.join(PREFIX)
    }
}

/// The files below `folder`, named relative to `top`. Leaves out uploads in progress, which have a `#` in their name.
fn files(top: &Path, folder: &Path) -> anyhow::Result<Vec<StoredObject>> {
    let mut found = Vec::new();
    // A node may delete or rename anything meanwhile.
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let (path, Ok(metadata)) = (entry.path(), entry.metadata()) else { continue };
        if metadata.is_dir() {
            found.extend(files(top, &path)?);
        } else if !entry.file_name().to_string_lossy().contains('#') {
            let name = path.strip_prefix(top)?.to_string_lossy().into_owned();
            found.push(StoredObject { name, bytes: metadata.len() });
        }
    }
    Ok(found)
}

/// A node's view of the store.
impl Daemon {
    /// What `holdfast store status` reports.
    pub fn store_status(&self) -> anyhow::Result<Value> {
        self.get("/store")
    }

    /// Waits until all that the hub had received by `time` is stored. Returns the status.
    pub fn await_stored(&self, time: UnixMicros) -> anyhow::Result<Value> {
        eventually(&format!("{} reports all as stored until {}", self.name, time.0), PATIENCE, || {
            let status = self.store_status()?;
            ensure!(status["stored_until_us"].as_i64() >= Some(time.0), "{status}");
            Ok(status)
        })
    }
}
