//! Uploads, with the checksum and the lock that the server takes.

use api::status::{BucketLock, LockMode};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use reqwest::Method;
use wire::UnixMicros;

use super::S3;
use super::signed::{Call, CallError, md5};
use crate::error::StoreError;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Checksum {
    /// The processor computes it ten times as fast.
    Crc32c,
    /// Nearly every server checks it.
    Md5,
}

#[derive(Clone, Copy, Debug)]
pub(in crate::bucket) struct Lock {
    pub mode: LockMode,
    pub until: UnixMicros,
}

impl Checksum {
    pub(super) fn add(self, call: Call, bytes: &[u8]) -> Call {
        match self {
            Self::Crc32c => call
                .header("x-amz-sdk-checksum-algorithm", "CRC32C")
                .header("x-amz-checksum-crc32c", BASE64.encode(crc32c::crc32c(bytes).to_be_bytes())),
            Self::Md5 => call.header("content-md5", md5(bytes)),
        }
    }
}

impl Lock {
    pub(super) fn mode_name(self) -> &'static str {
        match self.mode {
            LockMode::Compliance => "COMPLIANCE",
            LockMode::Governance => "GOVERNANCE",
        }
    }

    /// In whole seconds, and never later than `until`.
    pub(super) fn date(self) -> String {
        jiff::Timestamp::from_second(self.until.0 / 1_000_000).unwrap_or_default().to_string()
    }
}

impl S3 {
    /// A store that takes no checksum or no lock still gets the object. Only a trial decides that, and never one refusal, which may
    /// be that of an object that was altered on its way.
    pub(in crate::bucket) async fn upload(
        &self,
        name: &str,
        bytes: Bytes,
        until: Option<UnixMicros>,
    ) -> Result<(), StoreError> {
        match self.upload_as_known(name, bytes.clone(), until).await {
            Err(failed) if failed.is_refusal() && self.try_out_again().await => {
                Ok(self.upload_as_known(name, bytes, until).await?)
            }
            done => Ok(done?),
        }
    }

    async fn upload_as_known(
        &self,
        name: &str,
        bytes: Bytes,
        until: Option<UnixMicros>,
    ) -> Result<(), CallError> {
        let (checksum, takes_locks) =
            self.tried.lock().as_ref().map_or((Some(Checksum::Md5), true), |tried| {
                (tried.checksum, !matches!(tried.behaviour.lock, BucketLock::Refused))
            });
        let lock =
            self.lock_mode.zip(until).filter(|_| takes_locks).map(|(mode, until)| Lock { mode, until });
        self.put_object(name, bytes, checksum, lock).await.map(drop)
    }

    /// Returns the new version's id.
    pub(super) async fn put_object(
        &self,
        name: &str,
        bytes: Bytes,
        checksum: Option<Checksum>,
        lock: Option<Lock>,
    ) -> Result<Option<String>, CallError> {
        let mut call = self.call(Method::PUT, name).body(bytes.clone());
        if let Some(checksum) = checksum {
            let summed = tokio::task::spawn_blocking(move || checksum.add(call, &bytes)).await;
            call = summed.map_err(|error| self.signer.failed(&error.to_string()))?;
        }
        if let Some(lock) = lock {
            call = call
                .header("x-amz-object-lock-mode", lock.mode_name())
                .header("x-amz-object-lock-retain-until-date", lock.date());
        }
        Ok(self.signer.send(call).await?.version())
    }
}
