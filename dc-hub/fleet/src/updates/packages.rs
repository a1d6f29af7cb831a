//! The packages on this node's disk, named after their hashes. A node that lacks one fetches it from any that has it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::status::human;
use api::updates::UploadedPackage;
use archive::ArchiveReader;
use bytes::Bytes;
use cluster::relay::{Raw, Relay, call};
use decide::NodeId;
use futures::{Stream, StreamExt, stream};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::io::AsyncWriteExt;
use tokio::sync::Semaphore;
use update::PACKAGE_BYTES_MAX;

// The answer is empty at the end of the package.
call!(PIECE = "updates/piece": Piece => Raw);
// The node gets the package with this hash, and keeps it for an update that is about to begin. The answer is its size.
call!(pub(super) TAKE = "updates/take": String => u64, within Duration::from_secs(45));

/// Subfolder of the vault.
const DIR: &str = "updates";
const UNUSED_KEPT: Duration = Duration::from_secs(3600);
const UNUSED_MAX: usize = 16;
const UPLOADS_MAX: usize = 4;
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// Half of what retention keeps free for footage.
const FREE_BYTES_MIN: u64 = 1_000_000_000;
/// The disk is asked again after so much, since other transfers and footage fill it too.
const ROOM_STEP_BYTES: u64 = 8 << 20;
const PIECE_BYTES: u32 = 1 << 20;

#[derive(Serialize, Deserialize)]
struct Piece {
    sha256: String,
    offset: u64,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum PackageError {
    #[error("the package is empty")]
    Empty,
    #[error("the package is larger than {} MiB", PACKAGE_BYTES_MAX >> 20)]
    TooLarge,
    #[error("the package is incomplete: {0}")]
    Incomplete(String),
    #[error("{UPLOADS_MAX} packages are being uploaded to this node already")]
    Busy,
    #[error(
        "this node has {UNUSED_MAX} packages that no update uses; each is deleted an hour after its upload"
    )]
    TooMany,
    #[error("a package must leave {} free in the node's vault", human::bytes(FREE_BYTES_MIN))]
    NoRoom,
    #[error("the package is damaged")]
    Damaged,
    #[error("no node that is up can give the package; send it again ({0})")]
    Nowhere(String),
    #[error("can't keep the package in the node's vault: {0}")]
    Disk(#[from] io::Error),
}

pub(super) struct Packages {
    dir: PathBuf,
    archive: ArchiveReader,
    relay: Relay,
    known: Mutex<Known>,
    fetching: tokio::sync::Mutex<()>,
    uploads: Semaphore,
}

#[derive(Default)]
struct Known {
    /// Packages that stay although no update needs them yet, and since when.
    reserved: BTreeMap<String, Instant>,
    /// The sizes of those that this run has compared with their hashes.
    checked: BTreeMap<String, u64>,
}

/// A file that is being written. It is deleted unless it has been renamed.
struct Part(PathBuf);

impl Drop for Part {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0); // the next start tries again
    }
}

impl Packages {
    pub(super) fn start(archive: &ArchiveReader, relay: &Relay) -> Arc<Self> {
        let packages = Arc::new(Self {
            dir: archive.dir().join(DIR),
            archive: archive.clone(),
            relay: relay.clone(),
            known: Mutex::default(),
            fetching: tokio::sync::Mutex::default(),
            uploads: Semaphore::new(UPLOADS_MAX),
        });
        for name in packages.names() {
            match update::is_sha256(&name) {
                // This node may not know its update yet.
                true => packages.reserve(&name),
                false => drop(Part(packages.dir.join(name))),
            }
        }
        relay.answer(PIECE, &packages, |packages, Piece { sha256, offset }| async move {
            packages.read(&sha256, offset, PIECE_BYTES).await.map(Raw).map_err(|error| error.to_string())
        });
        relay.answer(TAKE, &packages, |packages, sha256| async move {
            // It goes on if the question is given up, so that a second one finds the package here.
            let taken = tokio::spawn(async move { packages.take(&sha256).await }).await;
            taken.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
        });
        packages
    }

    fn names(&self) -> Vec<String> {
        let files = fs::read_dir(&self.dir).into_iter().flatten().flatten();
        files.filter_map(|file| file.file_name().into_string().ok()).collect()
    }

    fn path(&self, sha256: &str) -> io::Result<PathBuf> {
        update::is_sha256(sha256).then(|| self.dir.join(sha256)).ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn reserve(&self, sha256: &str) {
        self.known.lock().reserved.insert(sha256.to_owned(), wire::clock::now());
    }

    /// An update has begun with it, and from now on decides how long it stays.
    pub(super) fn end_reservation(&self, sha256: &str) {
        self.known.lock().reserved.remove(sha256);
    }

    /// Blocks.
    pub(super) fn delete_all_but(&self, needed: &BTreeSet<&str>) {
        for name in self.names().into_iter().filter(|name| update::is_sha256(name)) {
            let mut known = self.known.lock();
            known.reserved.retain(|_, since| wire::clock::since(*since) < UNUSED_KEPT);
            if !needed.contains(name.as_str()) && !known.reserved.contains_key(&name) {
                known.checked.remove(&name);
                let _ = fs::remove_file(self.dir.join(name)); // the next call tries again
            }
        }
    }

    /// Less at the end of the package. After an error, [`Self::obtain`] looks at the file again.
    pub(super) async fn read(&self, sha256: &str, offset: u64, bytes: u32) -> io::Result<Bytes> {
        let path = self.path(sha256)?;
        let read = blocking(move || {
            let (mut file, mut piece) = (File::open(path)?, Vec::new());
            file.seek(SeekFrom::Start(offset))?;
            file.take(bytes.into()).read_to_end(&mut piece).map(|_| Bytes::from(piece))
        });
        read.await.inspect_err(|_| {
            self.known.lock().checked.remove(sha256);
        })
    }

    pub(super) async fn upload(
        &self,
        pieces: impl Stream<Item = Result<Bytes, String>>,
    ) -> Result<UploadedPackage, PackageError> {
        let _place = self.uploads.try_acquire().map_err(|_| PackageError::Busy)?;
        if self.known.lock().reserved.len() >= UNUSED_MAX {
            return Err(PackageError::TooMany);
        }
        let (part, package) = self.receive(pieces).await?;
        self.reserve(&package.hash);
        self.keep(part, &package).await?;
        Ok(package)
    }

    /// Like [`Self::obtain`], for an update that is about to begin.
    pub(super) async fn take(&self, sha256: &str) -> Result<u64, PackageError> {
        self.reserve(sha256);
        self.obtain(sha256).await.inspect_err(|_| self.end_reservation(sha256))
    }

    /// Returns the package's size, once it is here and intact.
    pub(super) async fn obtain(&self, sha256: &str) -> Result<u64, PackageError> {
        let checked = || self.known.lock().checked.get(sha256).copied();
        if let Some(bytes) = checked() {
            return Ok(bytes);
        }
        let _alone = self.fetching.lock().await;
        if let Some(bytes) = checked() {
            return Ok(bytes);
        }
        if let Some(own) = describe(self.path(sha256)?).await.ok().filter(|own| own.hash == sha256) {
            self.known.lock().checked.insert(own.hash, own.bytes);
            return Ok(own.bytes);
        }
        let mut failures = vec![format!("{} lacks it", self.relay.label(self.relay.me()))];
        for node in self.relay.others() {
            match self.fetch(node, sha256).await {
                Ok(bytes) => return Ok(bytes),
                Err(own @ (PackageError::NoRoom | PackageError::Disk(_))) => return Err(own),
                Err(error) => failures.push(format!("{}: {error}", self.relay.label(node))),
            }
        }
        Err(PackageError::Nowhere(failures.join("; ")))
    }

    async fn fetch(&self, node: NodeId, sha256: &str) -> Result<u64, PackageError> {
        let pieces = stream::try_unfold(0, |offset| async move {
            let piece = Piece { sha256: sha256.to_owned(), offset };
            let Raw(data) = self.relay.ask(node, PIECE, &piece).await.map_err(|error| error.to_string())?;
            let next = offset + data.len() as u64;
            Ok::<_, String>((next > offset).then_some((data, next)))
        });
        let (part, package) = self.receive(pieces.boxed()).await?;
        if package.hash != sha256 {
            return Err(PackageError::Damaged);
        }
        self.keep(part, &package).await?;
        Ok(package.bytes)
    }

    async fn receive(
        &self,
        pieces: impl Stream<Item = Result<Bytes, String>>,
    ) -> Result<(Part, UploadedPackage), PackageError> {
        tokio::fs::create_dir_all(&self.dir).await?;
        let part = Part(self.dir.join(format!("{:x}.part", wire::clock::seed())));
        let (mut file, mut bytes) = (tokio::fs::File::create_new(&part.0).await?, 0);
        let (mut pieces, mut room_until) = (std::pin::pin!(pieces), 0);
        let stalled = |_| PackageError::Incomplete("nothing has arrived for a minute".to_owned());
        while let Some(piece) = tokio::time::timeout(STALL_TIMEOUT, pieces.next()).await.map_err(stalled)? {
            let piece = piece.map_err(PackageError::Incomplete)?;
            bytes += piece.len() as u64;
            if bytes > PACKAGE_BYTES_MAX {
                return Err(PackageError::TooLarge);
            }
            if bytes > room_until {
                self.check_room().await?;
                room_until = bytes + ROOM_STEP_BYTES;
            }
            file.write_all(&piece).await?;
        }
        if bytes == 0 {
            return Err(PackageError::Empty);
        }
        file.flush().await?;
        file.sync_all().await?;
        let package = describe(part.0.clone()).await?;
        Ok((part, package))
    }

    async fn check_room(&self) -> Result<(), PackageError> {
        let archive = self.archive.clone();
        let free =
            blocking(move || Ok(archive.disk_status().first().and_then(|disk| disk.free_bytes))).await?;
        free.is_none_or(|free| free >= FREE_BYTES_MIN + ROOM_STEP_BYTES)
            .then_some(())
            .ok_or(PackageError::NoRoom)
    }

    async fn keep(&self, part: Part, package: &UploadedPackage) -> io::Result<()> {
        let (path, dir) = (self.path(&package.hash)?, self.dir.clone());
        blocking(move || {
            let part = part;
            fs::rename(&part.0, path)?;
            wire::durable::sync_folder(&dir)
        })
        .await?;
        self.known.lock().checked.insert(package.hash.clone(), package.bytes);
        Ok(())
    }
}

async fn describe(path: PathBuf) -> io::Result<UploadedPackage> {
    blocking(move || {
        let file = File::open(path)?;
        Ok(UploadedPackage { hash: update::sha256(&file)?, bytes: file.metadata()?.len() })
    })
    .await
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await?
}
