//! A bucket with versions: listing, locking and removing them.

use api::status::{BucketBehaviour, BucketLock};
use wire::UnixMicros;

use super::history::{History, Version};
use super::s3::{CallError, Cursor, Lock, S3};
use super::{Bucket, LISTED_MAX, RequestCounts, failure};
use crate::error::StoreError;
use crate::locks::LockSettings;

/// An upload that was repeated has left more than one.
const VERSIONS_REMOVED_AT_ONCE: usize = 4;

/// Lists page by page, so that a bucket of any size takes little memory.
pub struct Histories<'a> {
    bucket: &'a Bucket,
    prefix: String,
    cursor: Option<Cursor>,
    is_over: bool,
    /// The next page may have more of it.
    last: Option<History>,
}

impl Histories<'_> {
    /// The next objects by name, each with all its versions. `None` after the last.
    pub async fn next(&mut self) -> Result<Option<Vec<History>>, StoreError> {
        if self.is_over {
            return Ok(None);
        }
        let listed = self.bucket.s3()?.versions(&self.prefix, self.cursor.as_ref()).await;
        let (versions, cursor) = self.bucket.counted(listed, |counts| &mut counts.lists)?;
        let mut all = Vec::from_iter(self.last.take());
        for (name, version) in versions {
            match all.last_mut().filter(|last| last.name == name) {
                Some(last) if last.versions.len() == LISTED_MAX => {
                    return Err(failure::too_many(self.bucket.url(), &failure::shown(&name), LISTED_MAX));
                }
                Some(last) => last.versions.push(version),
                None => all.push(History { name, versions: vec![version] }),
            }
        }
        self.last = all.pop_if(|_| cursor.is_some());
        (self.is_over, self.cursor) = (cursor.is_none(), cursor);
        Ok(Some(all.into_iter().map(History::sorted).collect()))
    }

    pub async fn all(mut self) -> Result<Vec<History>, StoreError> {
        let mut all = Vec::new();
        while let Some(some) = self.next().await? {
            all.extend(some);
            if all.len() > LISTED_MAX {
                return Err(failure::too_many(self.bucket.url(), &self.prefix, LISTED_MAX));
            }
        }
        Ok(all)
    }
}

impl Bucket {
    /// Tries what the store does, with some twenty requests. A folder needs none.
    pub async fn try_out(&self) -> Result<BucketBehaviour, StoreError> {
        match &self.0.s3 {
            Some(s3) => s3.try_out().await,
            None => Ok(BucketBehaviour::FOLDER),
        }
    }

    /// As last tried.
    pub fn behaviour(&self) -> Option<BucketBehaviour> {
        self.0.s3.as_ref().map_or(Some(BucketBehaviour::FOLDER), |s3| s3.behaviour())
    }

    /// `None` unless locks are configured, and the store is known to keep them.
    pub fn working_lock(&self) -> Option<LockSettings> {
        let works = |tried: BucketBehaviour| matches!(tried.lock, BucketLock::Holds | BucketLock::Bypassed);
        self.0.lock.filter(|_| self.behaviour().is_some_and(works))
    }

    /// Of the objects whose names begin with `prefix`.
    pub fn histories(&self, prefix: &str) -> Histories<'_> {
        Histories { bucket: self, prefix: prefix.to_owned(), cursor: None, is_over: false, last: None }
    }

    pub async fn get_version(&self, name: &str, version: &Version) -> Result<bytes::Bytes, StoreError> {
        let got = self.s3()?.get_version(name, &version.id).await;
        self.count(got, |counts, bytes| {
            counts.gets += 1;
            counts.bytes_got += bytes.map_or(0, |bytes| bytes.len() as u64);
        })
    }

    /// Succeeds too if it is locked for longer already, or was deleted meanwhile.
    pub async fn lock(&self, name: &str, version: &Version, until: UnixMicros) -> Result<(), StoreError> {
        let (s3, mode) = (self.s3()?, self.0.lock.map(|lock| lock.mode).unwrap_or_default());
        let locked = match s3.extend_lock(name, &version.id, Lock { mode, until }).await {
            Err(CallError { error: StoreError::NotFound(_), .. }) => Ok(()),
            Err(failed) if failed.is_refusal() => match self.lock_of(name, version).await? {
                Some(lock) if lock.until.0 / 1_000_000 >= until.0 / 1_000_000 => Ok(()),
                // Servers don't let a lock change its mode.
                Some(lock) if lock.mode != mode => {
                    s3.extend_lock(name, &version.id, Lock { until, ..lock }).await
                }
                _ => Err(failed),
            },
            done => done,
        };
        Ok(self.counted(locked, |counts| &mut counts.puts)?)
    }

    /// Removes a version for good. Returns the end of its lock instead, if that prevents it.
    pub async fn remove(&self, name: &str, version: &Version) -> Result<Option<UnixMicros>, StoreError> {
        let removed = match self.s3()?.remove(name, Some(&version.id)).await {
            Ok(()) | Err(CallError { error: StoreError::NotFound(_), .. }) => Ok(None),
            Err(failed) if failed.is_refusal() => {
                self.lock_of(name, version).await?.map(|lock| Some(lock.until)).ok_or(failed)
            }
            Err(failed) => Err(failed),
        };
        Ok(self.counted(removed, |counts| &mut counts.deletes)?)
    }

    async fn lock_of(&self, name: &str, version: &Version) -> Result<Option<Lock>, StoreError> {
        Ok(self.counted(self.s3()?.lock_of(name, &version.id).await, |counts| &mut counts.gets)?)
    }

    /// In a bucket with versions, a plain deletion would only hide the object. Returns whether it is really gone.
    pub(super) async fn remove_whole(&self, name: &str) -> Result<bool, StoreError> {
        let is_possible =
            self.behaviour().is_some_and(|tried| tried.has_versions && tried.may_remove_versions);
        if !is_possible || self.working_lock().is_some_and(|lock| lock.outlasts_deletion_of(name)) {
            return Ok(false);
        }
        let s3 = self.s3()?;
        for removed in 0..VERSIONS_REMOVED_AT_ONCE {
            let step = match self.counted(s3.current_version(name).await, |counts| &mut counts.gets) {
                Ok(Some(id)) => self.counted(s3.remove(name, Some(&id)).await, |counts| &mut counts.deletes),
                Ok(None) => break,
                Err(CallError { status: Some(404), .. }) => return Ok(removed > 0),
                Err(failed) => Err(failed),
            };
            match step {
                Err(failed) if failed.is_refusal() => break,
                done => done?,
            }
        }
        Ok(false)
    }

    pub(super) fn s3(&self) -> Result<&S3, StoreError> {
        self.0.s3.as_deref().ok_or_else(|| StoreError::NoVersions { store: self.url().to_owned() })
    }

    pub(super) fn counted<T>(
        &self,
        outcome: Result<T, CallError>,
        kind: fn(&mut RequestCounts) -> &mut u64,
    ) -> Result<T, CallError> {
        let mut counts = self.0.counts.lock();
        *kind(&mut counts) += 1;
        counts.failed += u64::from(outcome.as_ref().is_err_and(|failed| failed.status != Some(404)));
        outcome
    }
}
