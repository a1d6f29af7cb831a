//! Finds out what a bucket does by trying it on one small object, since servers accept checksums and locks that they ignore.

use std::time::{Duration, Instant};

use api::status::{BucketBehaviour, BucketLock, Checksums, LockMode};
use bytes::Bytes;
use reqwest::Method;

use super::S3;
use super::signed::CallError;
use super::upload::{Checksum, Lock};
use crate::bucket::history::Version;
use crate::bucket::{Backend, PROBES};
use crate::error::StoreError;

const CONTENT: Bytes = Bytes::from_static(b"probe");
/// A server refuses a lock that has ended by its own clock, and every request of a clock that is 15 minutes off.
const LOCKED_FOR: Duration = Duration::from_secs(20 * 60);
const LONG_AGO: Duration = Duration::from_secs(3650 * 86_400);
const SHORTENED_BY: Duration = Duration::from_secs(120);
/// Uploads that are refused cause no more trials than this.
const AGAIN_AFTER: Duration = Duration::from_secs(10);

pub(super) struct Tried {
    pub behaviour: BucketBehaviour,
    pub checksum: Option<Checksum>,
}

/// `None` if the server refuses it.
fn unless_refused<T>(outcome: Result<T, CallError>) -> Result<Option<T>, CallError> {
    match outcome {
        Err(failed) if failed.is_refusal() => Ok(None),
        done => done.map(Some),
    }
}

impl S3 {
    /// Uploads follow what it finds.
    pub(in crate::bucket) async fn try_out(&self) -> Result<BucketBehaviour, StoreError> {
        self.try_out_alone(&mut *self.trying.lock().await).await
    }

    /// After a refused upload. Returns whether what is known is fresh.
    pub(super) async fn try_out_again(&self) -> bool {
        let mut last = self.trying.lock().await;
        match *last {
            Some((at, has_succeeded)) if wire::clock::since(at) < AGAIN_AFTER => has_succeeded,
            _ => self.try_out_alone(&mut last).await.is_ok(),
        }
    }

    async fn try_out_alone(&self, last: &mut Option<(Instant, bool)>) -> Result<BucketBehaviour, StoreError> {
        let name = format!("{PROBES}/{:016x}", wire::clock::seed());
        let tried = self.try_on(&name).await;
        *last = Some((wire::clock::now(), tried.is_ok()));
        if tried.is_err() {
            let _ = self.remove(&name, None).await; // one that stays does no harm
        }
        Ok(self.tried.lock().insert(tried?).behaviour.clone())
    }

    async fn try_on(&self, name: &str) -> Result<Tried, CallError> {
        let (checksums, checksum) = self.try_checksums(name).await?;
        let (default_lock, lifecycle_rules) = (self.default_lock().await?, self.lifecycle_rules().await?);
        let mode = self.lock_mode.or(default_lock.map(|lock| lock.mode)).unwrap_or_default();
        let lock = Lock { mode, until: wire::clock::wall() + LOCKED_FOR };
        let locked = unless_refused(self.put_object(name, CONTENT, checksum, Some(lock)).await)?;
        // Otherwise a store that has just become read-only would seem to refuse only locks.
        let plain = self.put_object(name, CONTENT, checksum, None).await?;
        if plain.is_some() {
            let call = self.call(Method::PUT, name).header("x-minio-source-mtime", "2001-01-01T00:00:00Z");
            unless_refused(self.signer.send(call.document(String::new())).await)?;
        }
        self.remove(name, None).await?;

        let kept = self.probe_versions(name).await?;
        let takes_chosen_times = kept.iter().flatten().any(|one| one.modified + LONG_AGO < lock.until);
        let has_versions = match &kept {
            Some(kept) => {
                kept.iter().any(|one| !one.is_marker)
                    || unless_refused(self.says_versioned().await)? == Some(true)
            }
            None => plain.is_some(),
        };
        let mut may_remove_versions = kept.is_some();
        for version in kept.iter().flatten() {
            let is_removed = unless_refused(self.remove(name, Some(&version.id)).await)?.is_some();
            // No lock protects a marker.
            may_remove_versions &= is_removed || !version.is_marker;
        }
        let lock = match locked {
            Some(Some(id)) if kept.is_some() => self.try_lock(name, &id, lock).await?,
            Some(Some(_)) | None => BucketLock::Refused,
            Some(None) => BucketLock::Ignored,
        };
        if self.probe_versions(name).await?.iter().flatten().any(|one| one.is_latest && !one.is_marker) {
            self.remove(name, None).await?;
        }
        let behaviour = BucketBehaviour {
            checksums,
            has_versions,
            may_remove_versions,
            takes_chosen_times,
            lock,
            default_lock,
            lifecycle_rules,
        };
        Ok(Tried { behaviour, checksum })
    }

    async fn try_checksums(&self, name: &str) -> Result<(Checksums, Option<Checksum>), CallError> {
        let mut found = (Checksums::Refused, None);
        for checksum in [Checksum::Crc32c, Checksum::Md5] {
            if !self.takes(name, checksum, &CONTENT).await? {
                continue;
            }
            if !self.takes(name, checksum, b"other").await? {
                return Ok((Checksums::Checked, Some(checksum)));
            }
            found = (Checksums::Ignored, Some(checksum));
        }
        // A line that alters every upload must not look like a server that refuses checksums.
        self.put_object(name, CONTENT, found.1, None).await?;
        if self.get(name, None).await? != CONTENT {
            return Err(self.signer.failed("it returns other bytes than it was given").into());
        }
        Ok(found)
    }

    /// Whether the server takes the probe with the checksum of `summed`.
    async fn takes(&self, name: &str, checksum: Checksum, summed: &[u8]) -> Result<bool, CallError> {
        match self.signer.send(checksum.add(self.call(Method::PUT, name).body(CONTENT), summed)).await {
            Err(failed) if failed.is_refusal() && !failed.is_denial() => Ok(false),
            done => done.map(|_| true),
        }
    }

    /// A plain removal of the version was tried already. Now it is done as a thief would.
    async fn try_lock(&self, name: &str, id: &str, lock: Lock) -> Result<BucketLock, CallError> {
        let shorter = Lock { until: lock.until - SHORTENED_BY, ..lock };
        if !self.is_locked_beyond(name, id, shorter).await? {
            return Ok(BucketLock::Ignored);
        }
        unless_refused(self.shorten_lock_by_force(name, id, shorter).await)?;
        unless_refused(self.empty_by_force(name, id).await)?;
        unless_refused(self.remove_by_force(name, id).await)?;
        Ok(match (self.is_locked_beyond(name, id, shorter).await?, lock.mode) {
            (true, _) => BucketLock::Holds,
            (false, LockMode::Governance) => BucketLock::Bypassed,
            (false, LockMode::Compliance) => BucketLock::Ignored,
        })
    }

    async fn is_locked_beyond(&self, name: &str, id: &str, lock: Lock) -> Result<bool, CallError> {
        let is_whole = |one: &Version| one.id == id && one.bytes == CONTENT.len() as u64;
        let is_there = self.probe_versions(name).await?.iter().flatten().any(is_whole);
        Ok(is_there && self.lock_of(name, id).await?.is_some_and(|found| found.until > lock.until))
    }

    /// `None` if the credentials may not list them.
    async fn probe_versions(&self, name: &str) -> Result<Option<Vec<Version>>, CallError> {
        match self.versions(name, None).await {
            Err(failed) if failed.is_refusal() => Ok((!failed.is_denial()).then(Vec::new)),
            listed => Ok(Some(listed?.0.into_iter().map(|(_, version)| version).collect())),
        }
    }
}
