//! The way to the store: named objects in an S3 bucket or a directory.
//!
//! Every request ends in bounded time. A missing object is reported as such only if the store itself is there, so an
//! unmounted directory never looks like one whose objects were deleted.

mod directory;
mod failure;
mod history;
mod past;
mod s3;
#[cfg(test)]
mod tests;
mod versions;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use wire::permit::DeletionPermit;
use wire::time::UnixMicros;

use crate::error::StoreError;
use crate::location::Location;
use crate::locks::LockSettings;
use crate::settings::StoreSettings;
use directory::Directory;
pub use history::{History, Version};
pub use past::Undone;
use s3::S3;
pub use s3::patiently;
pub use versions::Histories;

/// The object that says whose store this is.
pub const MARKER: &str = "holdfast.json";
/// The folder of objects with which nodes try the store. They are deleted at once.
pub const PROBES: &str = "probes";
/// The marker's format says how objects are named and encoded. A store that began with format 1 also has plain index objects.
const FORMAT: u32 = 2;

/// For an answer without data, or the next page of a listing.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);
/// A transfer that is slower than this, in bytes per second, is given up.
const RATE_MIN: u64 = 256 << 10;
/// The hub writes no larger object, so none is read into memory.
const OBJECT_BYTES_MAX: u64 = 1 << 30;
/// The most objects of one listing.
const LISTED_MAX: usize = 10_000_000;

pub(crate) fn transfer_timeout(bytes: u64) -> Duration {
    ANSWER_TIMEOUT + Duration::from_secs(bytes / RATE_MIN)
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// The whole name, as [`Bucket::get`] takes it.
    pub name: String,
    pub bytes: u64,
    /// By the store's clock.
    pub modified: UnixMicros,
}

/// Since the bucket was opened. A listing counts once for each 1,000 objects, as S3 bills it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestCounts {
    pub puts: u64,
    pub gets: u64,
    pub lists: u64,
    pub deletes: u64,
    /// Of all those. That an object isn't there is no failure.
    pub failed: u64,
    pub bytes_put: u64,
    pub bytes_got: u64,
}

#[derive(Serialize, Deserialize)]
struct Marker {
    format: u32,
    installation: String,
    /// Higher in a store that has replaced a lost one.
    #[serde(default, skip_serializing_if = "is_first")]
    generation: u32,
}

fn is_first(generation: &u32) -> bool {
    *generation == 0
}

impl Marker {
    fn to_bytes(&self) -> Bytes {
        format!("{:#}\n", serde_json::json!(self)).into()
    }
}

#[derive(Clone)]
pub struct Bucket(Arc<Shared>);

struct Shared {
    url: String,
    backend: Arc<dyn Backend>,
    /// The same as `backend`, if that is a server.
    s3: Option<Arc<S3>>,
    lock: Option<LockSettings>,
    counts: Mutex<RequestCounts>,
}

/// The requests behind the methods of a [`Bucket`]. Listings may have any order.
#[async_trait]
pub trait Backend: Send + Sync {
    async fn put(&self, name: &str, bytes: Bytes) -> Result<(), StoreError>;
    async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Bytes, StoreError>;
    async fn delete(&self, name: &str) -> Result<(), StoreError>;
    async fn list(&self, prefix: &str, after: Option<&str>) -> Result<Vec<Listed>, StoreError>;
    async fn folders(&self, prefix: &str) -> Result<Vec<String>, StoreError>;
    async fn any_object(&self) -> Result<Option<String>, StoreError>;

    /// Overwrites the marker. A store that can be unmounted must not leave one in its place.
    async fn replace_marker(&self, bytes: Bytes) -> Result<(), StoreError> {
        self.put(MARKER, bytes).await
    }

    /// `None` if it needs no marker anyway.
    fn unmarked(&self) -> Option<Box<dyn Backend>> {
        None
    }
}

impl std::fmt::Debug for Bucket {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.url())
    }
}

impl Bucket {
    /// Asks the store nothing.
    pub fn open(settings: &StoreSettings) -> Result<Self, StoreError> {
        let url = settings.url.to_string();
        match &settings.url {
            Location::Directory(root) => {
                Ok(Self::over(url.clone(), Box::new(Directory::new(url, root.clone()))))
            }
            Location::S3 { bucket, prefix } => {
                let s3 = Arc::new(S3::open(url.clone(), s3::Place { bucket, prefix }, settings)?);
                let (backend, counts) = (s3.clone(), Mutex::default());
                Ok(Self(Arc::new(Shared { url, backend, s3: Some(s3), lock: settings.lock, counts })))
            }
        }
    }

    pub fn over(url: String, backend: Box<dyn Backend>) -> Self {
        Self(Arc::new(Shared {
            url,
            backend: backend.into(),
            s3: None,
            lock: None,
            counts: Mutex::default(),
        }))
    }

    pub fn is_s3(&self) -> bool {
        self.0.s3.is_some()
    }

    /// What is wrong with the files and the folder that `settings` name, by key. It uses no network of its own, and waits
    /// two seconds at most for a mount.
    pub fn local_problems(settings: &StoreSettings) -> Vec<(&'static str, String)> {
        match &settings.url {
            Location::Directory(root) => {
                directory::why_unusable(root).map(|why| ("store.url", why)).into_iter().collect()
            }
            Location::S3 { .. } => s3::file_problems(&settings.s3),
        }
    }

    /// The same store, for reading it although its marker may be lost. An unmounted directory then looks empty.
    pub fn unmarked(&self) -> Self {
        self.0
            .backend
            .unmarked()
            .map_or_else(|| self.clone(), |backend| Self::over(self.0.url.clone(), backend))
    }

    /// Contains no secret.
    pub fn url(&self) -> &str {
        &self.0.url
    }

    pub fn requests(&self) -> RequestCounts {
        *self.0.counts.lock()
    }

    /// When it returns, the object is durable. Nobody ever sees a part of it. A directory takes none without its marker.
    /// It is locked if the settings say so.
    pub async fn put(&self, name: &str, bytes: Bytes) -> Result<(), StoreError> {
        self.put_until(name, bytes, || None).await
    }

    /// For what is deleted at once.
    pub async fn put_probe(&self, name: &str, bytes: Bytes) -> Result<(), StoreError> {
        self.upload(name, bytes, None).await
    }

    /// `kept_until` is asked only if there are locks: see [`LockSettings::until`].
    pub(crate) async fn put_until(
        &self,
        name: &str,
        bytes: Bytes,
        kept_until: impl FnOnce() -> Option<UnixMicros>,
    ) -> Result<(), StoreError> {
        let until = self.0.lock.and_then(|lock| lock.until(kept_until(), wire::clock::wall()));
        self.upload(name, bytes, until).await
    }

    async fn upload(&self, name: &str, bytes: Bytes, until: Option<UnixMicros>) -> Result<(), StoreError> {
        let length = bytes.len() as u64;
        if length > OBJECT_BYTES_MAX {
            let why = format!("{name} would have {length} bytes, and the limit is {OBJECT_BYTES_MAX}");
            return Err(StoreError::Failed { store: self.url().to_owned(), why });
        }
        let put = match &self.0.s3 {
            Some(s3) => s3.upload(name, bytes, until).await,
            None => self.0.backend.put(name, bytes).await,
        };
        self.count(put, |counts, put| {
            counts.puts += 1;
            counts.bytes_put += put.map_or(0, |()| length);
        })
    }

    pub async fn get(&self, name: &str) -> Result<Bytes, StoreError> {
        self.read(name, None).await
    }

    /// Exactly these bytes. An object that ends before them is [`StoreError::Damaged`].
    pub async fn get_range(&self, name: &str, range: Range<u64>) -> Result<Bytes, StoreError> {
        if range.is_empty() {
            return Ok(Bytes::new());
        }
        let bytes = self.read(name, Some(range.clone())).await?;
        if bytes.len() as u64 != range.end - range.start {
            return Err(failure::too_short(name));
        }
        Ok(bytes)
    }

    async fn read(&self, name: &str, range: Option<Range<u64>>) -> Result<Bytes, StoreError> {
        let got = self.0.backend.get(name, range).await;
        self.count(got, |counts, bytes| {
            counts.gets += 1;
            counts.bytes_got += bytes.map_or(0, |bytes| bytes.len() as u64);
        })
    }

    /// [Deletes](Self::delete) footage, a case or a record of which the store has no other copy.
    pub async fn destroy(&self, name: &str, _: DeletionPermit) -> Result<(), StoreError> {
        self.delete(name).await
    }

    /// For probes and for what was written anew. Succeeds too if the object is gone already. One that is locked is only hidden.
    pub async fn delete(&self, name: &str) -> Result<(), StoreError> {
        if self.remove_whole(name).await? {
            return Ok(());
        }
        let deleted = self.0.backend.delete(name).await;
        match self.count(deleted, |counts, _| counts.deletes += 1) {
            Err(StoreError::NotFound(_)) => Ok(()),
            other => other,
        }
    }

    /// The objects in the folder `prefix` and below it whose whole names sort after `after`: all, in order, or an error.
    pub async fn list(&self, prefix: &str, after: Option<&str>) -> Result<Vec<Listed>, StoreError> {
        let prefix = prefix.trim_matches('/');
        let listed = self.0.backend.list(prefix, after).await;
        let pages = |listed: Option<&Vec<Listed>>| 1 + listed.map_or(0, Vec::len) as u64 / 1000;
        let mut listed = self.count(listed, |counts, listed| counts.lists += pages(listed))?;
        listed.sort_unstable_by(|a, b| a.name.cmp(&b.name));
        Ok(listed)
    }

    /// The last components of the folders in the folder `prefix`, in order.
    pub async fn folders(&self, prefix: &str) -> Result<Vec<String>, StoreError> {
        let prefix = prefix.trim_matches('/');
        let folders = self.0.backend.folders(prefix).await;
        let mut folders = self.count(folders, |counts, _| counts.lists += 1)?;
        folders.sort_unstable();
        Ok(folders)
    }

    /// The name of some object, or `None` if the store is empty. It needs no marker.
    pub async fn any_object(&self) -> Result<Option<String>, StoreError> {
        let found = self.0.backend.any_object().await;
        self.count(found, |counts, _| counts.lists += 1)
    }

    /// The installation that the marker names.
    pub async fn installation(&self) -> Result<String, StoreError> {
        Ok(self.marker().await?.installation)
    }

    async fn marker(&self) -> Result<Marker, StoreError> {
        let store = self.url().to_owned();
        let bytes = match self.get(MARKER).await {
            Err(StoreError::NotFound(_)) => return Err(StoreError::NoMarker { store }),
            other => other?,
        };
        let marker: Marker = serde_json::from_slice(&bytes).map_err(|error| {
            StoreError::Damaged(format!(
                "{MARKER} in {store} can't be read ({error}): repeat `holdfast store init` to write it again"
            ))
        })?;
        if marker.format > FORMAT {
            return Err(StoreError::NewerFormat { store, format: marker.format });
        }
        Ok(marker)
    }

    /// Accepts any store of the installation, also one that was given up.
    pub async fn check_marker(&self, installation: &str) -> Result<(), StoreError> {
        self.check_marker_of(installation, 0).await
    }

    /// A later generation is accepted, since a node may be behind the control log, and the log may have been restored.
    pub async fn check_marker_of(&self, installation: &str, generation: u32) -> Result<(), StoreError> {
        let marker = self.marker_of(installation).await?;
        if marker.generation < generation {
            return Err(StoreError::GivenUp { store: self.url().to_owned() });
        }
        Ok(())
    }

    async fn marker_of(&self, installation: &str) -> Result<Marker, StoreError> {
        let marker = self.marker().await?;
        if marker.installation != installation {
            let theirs = failure::shown(&marker.installation);
            return Err(StoreError::OtherInstallation { store: self.url().to_owned(), theirs });
        }
        Ok(marker)
    }

    /// For a hub's first store.
    pub async fn write_marker(&self, installation: &str) -> Result<(), StoreError> {
        self.write_marker_of(installation, 0).await
    }

    /// Replaces any other marker, so the caller must have looked first.
    pub async fn write_marker_of(&self, installation: &str, generation: u32) -> Result<(), StoreError> {
        let marker = Marker { format: FORMAT, installation: installation.to_owned(), generation };
        self.put(MARKER, marker.to_bytes()).await
    }

    /// Notes that the store may have compressed index objects, so that a program which can't read them asks for an update.
    pub async fn raise_marker(&self, installation: &str) -> Result<(), StoreError> {
        let marker = self.marker_of(installation).await?;
        if marker.format >= FORMAT {
            return Ok(());
        }
        let marker = Marker { format: FORMAT, ..marker }.to_bytes();
        if self.is_s3() {
            // This way it gets its checksum and its lock.
            return self.put(MARKER, marker).await;
        }
        self.count(self.0.backend.replace_marker(marker).await, |counts, _| counts.puts += 1)
    }

    fn count<T>(
        &self,
        outcome: Result<T, StoreError>,
        add: impl FnOnce(&mut RequestCounts, Option<&T>),
    ) -> Result<T, StoreError> {
        let mut counts = self.0.counts.lock();
        add(&mut counts, outcome.as_ref().ok());
        counts.failed += u64::from(!matches!(outcome, Ok(_) | Err(StoreError::NotFound(_))));
        outcome
    }
}
