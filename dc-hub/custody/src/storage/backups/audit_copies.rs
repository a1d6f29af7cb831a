//! Copies the files of the audit log to the store, as `audit/<node>/<log>/<file>-<length>`.
//!
//! They only grow, so each is uploaded again when it is longer, and its shorter copy deleted. Each node copies the logs of
//! all nodes, witnesses too, but splits them into files in its own way.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use audit::LogName;
use decide::NodeId;
use store::{Bucket, Keyring, Listed};
use wire::clock::TrustedTime;
use wire::permit::DeletionPermit;

use super::content::{open_compressed, seal_compressed};

const FOLDER: &str = "audit";
/// Of 4 MiB each. More would keep the next backup waiting.
const UPLOADS_MAX: usize = 8;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct AuditFile {
    log: LogName,
    node: NodeId,
    file: String,
    length: u64,
}

impl AuditFile {
    /// The parts become a path on this machine.
    fn parse(name: &str) -> Option<Self> {
        let [FOLDER, node, log, file] = <[&str; 4]>::try_from(name.split('/').collect::<Vec<_>>()).ok()?
        else {
            return None;
        };
        let (file, length) = file.rsplit_once('-').filter(|(file, _)| is_log_file(file))?;
        let (log, node) = (LogName::try_from(log.to_owned()).ok()?, NodeId(node.parse().ok()?));
        Some(Self { log, node, file: file.to_owned(), length: length.parse().ok()? })
            .filter(|it| it.name() == name)
    }

    fn name(&self) -> String {
        format!("{FOLDER}/{}/{}/{}-{}", self.node.0, self.log.as_str(), self.file, self.length)
    }

    fn is_same_file(&self, other: &Self) -> bool {
        (&self.log, self.node, &self.file) == (&other.log, other.node, &other.file)
    }
}

fn is_log_file(file: &str) -> bool {
    file.strip_suffix(".log").is_some_and(|stem| stem.bytes().all(|byte| byte.is_ascii_alphanumeric()))
}

fn local_files(dir: &Path, node: NodeId) -> io::Result<Vec<AuditFile>> {
    let mut files = Vec::new();
    for folder in fs::read_dir(dir)? {
        let folder = folder?;
        let Ok(log) = LogName::try_from(folder.file_name().to_string_lossy().into_owned()) else { continue };
        for entry in fs::read_dir(folder.path())? {
            let entry = entry?;
            let file = entry.file_name().to_string_lossy().into_owned();
            // It may just have been pruned.
            if let (true, Ok(found)) = (is_log_file(&file), entry.metadata()) {
                files.push(AuditFile { log: log.clone(), node, file, length: found.len() });
            }
        }
    }
    Ok(files)
}

pub(super) struct AuditCopier<'a> {
    pub bucket: &'a Bucket,
    pub keyring: &'a Keyring,
    pub dir: &'a Path,
    pub me: NodeId,
    /// `audit.keep_days`
    pub keep: Duration,
}

impl AuditCopier<'_> {
    /// Returns whether all is copied.
    pub(super) async fn copy(
        &self,
        now: Option<TrustedTime>,
        permit: Option<DeletionPermit>,
    ) -> Result<bool> {
        let (dir, me) = (self.dir.to_owned(), self.me);
        let local = tokio::task::spawn_blocking(move || local_files(&dir, me)).await?;
        let local = local.with_context(|| format!("read {}", self.dir.display()))?;
        let stored = list(self.bucket).await?;
        let has = |file: &AuditFile| {
            let from_here = stored.range(file.clone()..).next();
            from_here.is_some_and(|(copy, _)| copy.is_same_file(file))
        };
        let missing: Vec<_> = local.iter().filter(|file| !has(file)).collect();
        for file in missing.iter().take(UPLOADS_MAX) {
            self.upload(file).await?;
        }
        let is_complete = missing.len() <= UPLOADS_MAX;
        let Some(permit) = permit.filter(|_| is_complete) else { return Ok(is_complete) };
        for (copy, listed) in &stored {
            // The newest file of a log is never pruned, so a later one shows that this one was.
            let is_replaced =
                |file: &AuditFile| (&file.log, file.node) == (&copy.log, copy.node) && file > copy;
            let is_here = local.contains(copy);
            let is_old = copy.node != me && now.is_some_and(|now| now.is_older(listed.modified, self.keep));
            if is_old || (!is_here && local.iter().any(is_replaced)) {
                self.bucket.destroy(&listed.name, permit).await?;
            }
        }
        Ok(is_complete)
    }

    async fn upload(&self, file: &AuditFile) -> Result<()> {
        let path = self.dir.join(file.log.as_str()).join(&file.file);
        let (keyring, name, length) = (self.keyring.clone(), file.name(), file.length as usize);
        let seal = move || {
            let mut bytes = fs::read(&path).with_context(|| format!("read {}", path.display()))?;
            bytes.truncate(length);
            seal_compressed(&keyring, &name, &bytes)
        };
        Ok(self.bucket.put(&file.name(), tokio::task::spawn_blocking(seal).await??.into()).await?)
    }
}

async fn list(bucket: &Bucket) -> Result<BTreeMap<AuditFile, Listed>> {
    let listed = bucket.list(FOLDER, None).await?;
    Ok(listed.into_iter().filter_map(|object| Some((AuditFile::parse(&object.name)?, object))).collect())
}

/// Writes each log to `dir`, from the node that had most of it. Returns what was wrong with objects that it left out.
pub async fn download(bucket: &Bucket, keyring: &Keyring, dir: &Path) -> Result<Vec<String>> {
    let mut logs: BTreeMap<LogName, BTreeMap<NodeId, BTreeMap<String, AuditFile>>> = BTreeMap::new();
    // In this order, the longest copy of a file comes last.
    for copy in list(bucket).await?.into_keys() {
        logs.entry(copy.log.clone())
            .or_default()
            .entry(copy.node)
            .or_default()
            .insert(copy.file.clone(), copy);
    }
    let mut damaged = Vec::new();
    for (log, copies) in logs {
        let folder = dir.join(log.as_str());
        fs::create_dir_all(&folder).with_context(|| format!("make {}", folder.display()))?;
        let bytes = |files: &BTreeMap<String, AuditFile>| files.values().map(|file| file.length).sum::<u64>();
        for (file, copy) in copies.into_values().max_by_key(bytes).unwrap_or_default() {
            match open_compressed(keyring, &copy.name(), &bucket.get(&copy.name()).await?) {
                Ok(bytes) => wire::durable::replace_private(&folder.join(file), &bytes)
                    .with_context(|| format!("write to {}", folder.display()))?,
                Err(error) => damaged.push(format!("a part of the audit log is lost: {error:#}")),
            }
        }
    }
    Ok(damaged)
}

#[cfg(test)]
mod tests {
    use store::{HubKey, StoreSettings};

    use super::*;

    #[tokio::test]
    async fn copies_follow_the_files_as_they_grow_and_are_pruned() {
        let [store, dir, rebuilt] = [(); 3].map(|()| tempfile::tempdir().unwrap());
        let bucket = Bucket::open(&StoreSettings::directory(store.path())).unwrap();
        bucket.write_marker("ours").await.unwrap();
        let keyring = Keyring::new("ours".to_owned(), vec![HubKey::random()]).unwrap();
        let copier = AuditCopier {
            bucket: &bucket,
            keyring: &keyring,
            dir: dir.path(),
            me: NodeId(1),
            keep: Duration::MAX,
        };
        let log = dir.path().join("hub-1.0123abcd");
        fs::create_dir(&log).unwrap();
        for (file, text) in [("01.log", "old\n"), ("02.log", "a\n"), ("02.log", "a\nb\nc\nd\ne\n")] {
            fs::write(log.join(file), text).unwrap();
            assert!(copier.copy(None, Some(DeletionPermit::unguarded())).await.unwrap());
        }
        assert_eq!(list(&bucket).await.unwrap().len(), 2);
        fs::remove_file(log.join("01.log")).unwrap();
        let puts = bucket.requests().puts;
        assert!(copier.copy(None, Some(DeletionPermit::unguarded())).await.unwrap());
        assert_eq!((bucket.requests().puts, list(&bucket).await.unwrap().len()), (puts, 1));

        assert!(download(&bucket, &keyring, rebuilt.path()).await.unwrap().is_empty());
        assert_eq!(
            fs::read_to_string(rebuilt.path().join("hub-1.0123abcd/02.log")).unwrap(),
            "a\nb\nc\nd\ne\n"
        );
        assert_eq!(AuditFile::parse("audit/1/hub-1.0123abcd/...log-1"), None);
    }

    #[tokio::test]
    async fn the_copies_of_a_lost_node_go_only_by_a_trusted_time() {
        const DAY: Duration = Duration::from_secs(24 * 3600);
        let [store, lost, own] = [(); 3].map(|()| tempfile::tempdir().unwrap());
        let bucket = Bucket::open(&StoreSettings::directory(store.path())).unwrap();
        bucket.write_marker("ours").await.unwrap();
        let keyring = Keyring::new("ours".to_owned(), vec![HubKey::random()]).unwrap();
        let copier =
            |dir, node, keep| AuditCopier { bucket: &bucket, keyring: &keyring, dir, me: NodeId(node), keep };
        fs::create_dir(lost.path().join("hub-2.0123abcd")).unwrap();
        fs::write(lost.path().join("hub-2.0123abcd/01.log"), "a\n").unwrap();
        copier(lost.path(), 2, DAY).copy(None, Some(DeletionPermit::unguarded())).await.unwrap();
        let today = wire::clock::wall();
        for (keep, now, left) in [
            (Duration::ZERO, None, 1),
            (Duration::ZERO, Some(today - DAY * 365), 1),
            (DAY * 30, Some(today + DAY * 29), 1),
            (DAY * 30, Some(today + DAY * 31), 0),
        ] {
            copier(own.path(), 1, keep)
                .copy(now.map(TrustedTime::assumed), Some(DeletionPermit::unguarded()))
                .await
                .unwrap();
            assert_eq!(list(&bucket).await.unwrap().len(), left, "{now:?}");
        }
    }
}
