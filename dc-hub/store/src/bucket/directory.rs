//! A store in a folder, such as an NFS mount.
//!
//! A mount can hang for ever, so each request has a thread that nothing waits for, not even the program's end. It can
//! also be missing, so the folder is never created, and no answer counts without the marker.

use std::fs;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures::FutureExt;
use object_store::ObjectStoreExt;
use object_store::local::LocalFileSystem;
use tokio::sync::{Semaphore, oneshot};
use wire::durable::{Replacement, sync_folder};
use wire::time::UnixMicros;

use super::{
    ANSWER_TIMEOUT, Backend, LISTED_MAX, Listed, MARKER, OBJECT_BYTES_MAX, failure, transfer_timeout,
};
use crate::error::StoreError;

/// Requests in progress, including those that were given up. Further ones wait.
const THREADS_MAX: usize = 64;
const CHECK_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct Directory {
    root: Arc<Root>,
    threads: Arc<Semaphore>,
}

/// Its methods block.
struct Root {
    url: String,
    path: PathBuf,
    needs_marker: bool,
}

/// What one folder contains.
#[derive(Default)]
struct Level {
    objects: Vec<Listed>,
    /// By their whole names.
    folders: Vec<String>,
}

impl Directory {
    pub(super) fn new(url: String, path: PathBuf) -> Self {
        Self {
            root: Arc::new(Root { url, path, needs_marker: true }),
            threads: Arc::new(Semaphore::new(THREADS_MAX)),
        }
    }

    async fn level(&self, folder: String) -> Result<Level, StoreError> {
        self.run(3 * ANSWER_TIMEOUT, move |root| {
            root.require_marker()?;
            let level = root.level(&folder).map_err(|error| failure::of_file(&root.url, &error))?;
            root.require_marker().map(|()| level)
        })
        .await
    }

    async fn run<T: Send + 'static>(
        &self,
        timeout: Duration,
        work: impl FnOnce(&Root) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        let url = &self.root.url;
        let done = async {
            let permit = self.threads.clone().acquire_owned().await;
            let (root, (answer, answered)) = (self.root.clone(), oneshot::channel());
            let thread = std::thread::Builder::new().name("store".to_owned()).spawn(move || {
                let _ = answer.send(work(&root));
                drop(permit);
            });
            thread.map_err(|error| failure::of_file(url, &error))?;
            answered
                .await
                .map_err(|_| StoreError::Failed { store: url.clone(), why: "a panic".to_owned() })?
        };
        tokio::time::timeout(timeout, done).await.map_err(|_| failure::timed_out(url, timeout))?
    }
}

#[async_trait]
impl Backend for Directory {
    fn unmarked(&self) -> Option<Box<dyn Backend>> {
        let root = Root { url: self.root.url.clone(), path: self.root.path.clone(), needs_marker: false };
        Some(Box::new(Self { root: Arc::new(root), threads: self.threads.clone() }))
    }

    async fn put(&self, name: &str, bytes: Bytes) -> Result<(), StoreError> {
        let name = name.to_owned();
        self.run(transfer_timeout(bytes.len() as u64), move |root| {
            if name != MARKER {
                root.require_marker()?;
            }
            root.finish(&name, root.files()?.put(&name.as_str().into(), bytes.into()))?;
            // This node still has what it has just uploaded, so the page cache would only hold it twice. The next
            // object reuses the pages, which costs far less than new ones.
            if let Ok(file) = fs::File::open(root.path.join(&name)) {
                archive::compare::forget(&file);
            }
            // It may have been unmounted meanwhile.
            root.require_marker()
        })
        .await
    }

    /// The new file is written while the old marker is seen beside it. If the folder is unmounted after that, the renaming fails.
    async fn replace_marker(&self, bytes: Bytes) -> Result<(), StoreError> {
        self.run(ANSWER_TIMEOUT, move |root| {
            let failed = |error: io::Error| failure::of_file(&root.url, &error);
            let marker = root.path.join(MARKER);
            // Several nodes may write at once.
            let unfinished = root.path.join(format!("{MARKER}#{}", wire::clock::seed()));
            let written = Replacement::write(&marker, unfinished, &bytes[..], 0o666);
            let synced = written.and_then(Replacement::synced).map_err(failed)?;
            root.require_marker()?;
            synced.rename().and_then(|()| sync_folder(&root.path)).map_err(failed)
        })
        .await
    }

    async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Bytes, StoreError> {
        let path = name.to_owned();
        let size = self.run(ANSWER_TIMEOUT, move |root| root.size(&path)).await?;
        let range = range.unwrap_or(0..size);
        if range.end > size {
            return Err(failure::too_short(name));
        }
        if range.is_empty() {
            return Ok(Bytes::new());
        }
        if range.end - range.start > OBJECT_BYTES_MAX {
            return Err(failure::too_large(name, size));
        }
        let name = name.to_owned();
        self.run(transfer_timeout(range.end - range.start), move |root| {
            root.finish(&name, root.files()?.get_range(&name.as_str().into(), range))
        })
        .await
    }

    async fn delete(&self, name: &str) -> Result<(), StoreError> {
        let name = name.to_owned();
        self.run(ANSWER_TIMEOUT, move |root| root.finish(&name, root.files()?.delete(&name.as_str().into())))
            .await
    }

    async fn list(&self, prefix: &str, after: Option<&str>) -> Result<Vec<Listed>, StoreError> {
        let after = after.unwrap_or_default();
        let may_have_later = |folder: &String| {
            let inside = format!("{folder}/");
            inside.as_str() > after || after.starts_with(&inside)
        };
        let (mut listed, mut folders) = (Vec::new(), vec![prefix.to_owned()]);
        while let Some(folder) = folders.pop() {
            let level = self.level(folder).await?;
            listed.extend(level.objects.into_iter().filter(|object| object.name.as_str() > after));
            folders.extend(level.folders.into_iter().filter(may_have_later));
            if listed.len() + folders.len() > LISTED_MAX {
                return Err(failure::too_many(&self.root.url, prefix, LISTED_MAX));
            }
        }
        Ok(listed)
    }

    async fn folders(&self, prefix: &str) -> Result<Vec<String>, StoreError> {
        let folders = self.level(prefix.to_owned()).await?.folders;
        Ok(folders.iter().filter_map(|folder| folder.rsplit('/').next()).map(str::to_owned).collect())
    }

    async fn any_object(&self) -> Result<Option<String>, StoreError> {
        self.run(ANSWER_TIMEOUT, |root| {
            root.files()?;
            let mut folders = vec![String::new()];
            while let Some(folder) = folders.pop() {
                let mut level = root.level(&folder).map_err(|error| failure::of_file(&root.url, &error))?;
                if let Some(object) = level.objects.pop() {
                    return Ok(Some(object.name));
                }
                folders.extend(level.folders);
            }
            Ok(None)
        })
        .await
    }
}

impl Root {
    fn files(&self) -> Result<LocalFileSystem, StoreError> {
        match LocalFileSystem::new_with_prefix(&self.path) {
            Ok(files) => Ok(files.with_fsync(true).with_automatic_cleanup(true)),
            Err(_) if matches!(self.path.try_exists(), Ok(false)) => {
                Err(StoreError::NoFolder { store: self.url.clone() })
            }
            Err(error) => Err(failure::of_library(&self.url, "", &error)),
        }
    }

    fn require_marker(&self) -> Result<(), StoreError> {
        if !self.needs_marker {
            return self.files().map(drop);
        }
        match fs::metadata(self.path.join(MARKER)) {
            Ok(_) => Ok(()),
            Err(error) if error.kind() == ErrorKind::NotFound => {
                self.files().and(Err(StoreError::NoMarker { store: self.url.clone() }))
            }
            Err(error) => Err(failure::of_file(&self.url, &error)),
        }
    }

    fn size(&self, name: &str) -> Result<u64, StoreError> {
        Ok(self.finish(name, self.files()?.head(&name.into()))?.size)
    }

    /// Outside a runtime, the library does all its work at the first poll.
    fn finish<T>(
        &self,
        name: &str,
        request: impl Future<Output = object_store::Result<T>>,
    ) -> Result<T, StoreError> {
        let unfinished =
            || StoreError::Failed { store: self.url.clone(), why: format!("{name} is unfinished") };
        let done = request.now_or_never().ok_or_else(unfinished)?;
        match done.map_err(|error| failure::of_library(&self.url, name, &error)) {
            Err(missing @ StoreError::NotFound(_)) => self.require_marker().and(Err(missing)),
            other => other,
        }
    }

    /// The library's own listing leaves out a file that it can't look at, which would then seem deleted.
    fn level(&self, folder: &str) -> io::Result<Level> {
        let mut level = Level::default();
        let entries = match fs::read_dir(self.path.join(folder)) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(level),
            other => other?,
        };
        for entry in entries {
            let entry = entry?;
            let file = entry.file_name().to_string_lossy().into_owned();
            // `#` marks what is being written, and the rest belongs to the file system.
            if file.contains('#') || file.starts_with(['.', '@']) || file == "lost+found" {
                continue;
            }
            let found = match fs::metadata(entry.path()) {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                other => other?,
            };
            let name = if folder.is_empty() { file } else { format!("{folder}/{file}") };
            if found.is_dir() {
                level.folders.push(name);
            } else {
                let micros =
                    found.mtime().saturating_mul(1_000_000).saturating_add(found.mtime_nsec() / 1000);
                level.objects.push(Listed { name, bytes: found.len(), modified: UnixMicros(micros) });
            }
        }
        Ok(level)
    }
}

pub(super) fn why_unusable(root: &Path) -> Option<String> {
    let (path, (answer, answered)) = (root.to_owned(), std::sync::mpsc::channel());
    std::thread::spawn(move || {
        let why = match fs::metadata(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                Some("doesn't exist: mount or create it. Holdfast never does".to_owned())
            }
            Ok(found) if !found.is_dir() => Some("is not a folder".to_owned()),
            _ => service::startup::check_writable(&path)
                .err()
                .map(|error| format!("can't be written: {error}")),
        };
        let _ = answer.send(why);
    });
    let why = answered.recv_timeout(CHECK_TIMEOUT).unwrap_or_else(|_| Some("doesn't answer".to_owned()))?;
    Some(format!("{} {why}", root.display()))
}
