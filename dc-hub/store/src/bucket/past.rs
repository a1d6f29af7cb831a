//! A bucket as it was at an earlier time, by the server's own times: to read it so, and to make it so again.

use std::collections::BTreeSet;
use std::ops::Range;

use async_trait::async_trait;
use bytes::Bytes;
use wire::UnixMicros;

use super::history::{History, Undoing};
use super::{Backend, Bucket, Listed};
use crate::error::StoreError;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Undone {
    Nothing,
    /// It didn't exist then.
    Hidden,
    /// It had been deleted or overwritten.
    Restored,
}

struct Past {
    bucket: Bucket,
    time: UnixMicros,
}

impl Bucket {
    /// It can only be read, and each object costs a listing.
    pub async fn before(&self, time: UnixMicros) -> Result<Self, StoreError> {
        let is_versioned = match self.s3()?.says_versioned().await {
            // Then the listings will tell.
            Err(failed) if failed.is_refusal() => failed.status == Some(403),
            said => said?,
        };
        if !is_versioned {
            return Err(StoreError::NoVersions { store: self.url().to_owned() });
        }
        Ok(Self::over(self.url().to_owned(), Box::new(Past { bucket: self.clone(), time })))
    }

    /// Makes an object what it was just before `time`. No content is removed, so it can be repeated, also with another time.
    pub async fn undo(&self, history: &History, time: UnixMicros) -> Result<Undone, StoreError> {
        let (s3, name) = (self.s3()?, history.name.as_str());
        let then = match history.undoing(time) {
            Undoing::Nothing => return Ok(Undone::Nothing),
            Undoing::Hide => return Ok(s3.remove(name, None).await.map(|()| Undone::Hidden)?),
            Undoing::Copy(then) => then,
            Undoing::Uncover(then, markers) => 'uncover: {
                for marker in markers {
                    match s3.remove(name, Some(&marker.id)).await {
                        Err(failed) if failed.is_refusal() => break 'uncover then,
                        done => done?,
                    }
                }
                return Ok(Undone::Restored);
            }
        };
        s3.copy_to_top(name, &then.id).await?;
        Ok(Undone::Restored)
    }
}

impl Past {
    fn read_only<T>(&self) -> Result<T, StoreError> {
        Err(StoreError::Denied {
            store: self.bucket.url().to_owned(),
            why: "its past can only be read".to_owned(),
        })
    }
}

#[async_trait]
impl Backend for Past {
    async fn put(&self, _: &str, _: Bytes) -> Result<(), StoreError> {
        self.read_only()
    }

    async fn delete(&self, _: &str) -> Result<(), StoreError> {
        self.read_only()
    }

    async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Bytes, StoreError> {
        // It comes before all longer names that begin with it.
        let (mut histories, mut first) = (self.bucket.histories(name), None);
        while first.is_none()
            && let Some(some) = histories.next().await?
        {
            first = some.into_iter().next();
        }
        let then = first.as_ref().filter(|first| first.name == name).and_then(|own| own.before(self.time));
        let bytes =
            self.bucket.get_version(name, then.ok_or_else(|| StoreError::NotFound(name.to_owned()))?).await?;
        let within = |at: u64| bytes.len().min(at as usize);
        Ok(bytes.slice(range.map_or(0..bytes.len(), |range| within(range.start)..within(range.end))))
    }

    async fn list(&self, prefix: &str, after: Option<&str>) -> Result<Vec<Listed>, StoreError> {
        let folder = if prefix.is_empty() { String::new() } else { format!("{prefix}/") };
        let (mut histories, mut listed) = (self.bucket.histories(&folder), Vec::new());
        while let Some(some) = histories.next().await? {
            listed.extend(some.iter().filter(|one| Some(one.name.as_str()) > after).filter_map(|one| {
                let then = one.before(self.time)?;
                Some(Listed { name: one.name.clone(), bytes: then.bytes, modified: then.modified })
            }));
        }
        Ok(listed)
    }

    async fn folders(&self, prefix: &str) -> Result<Vec<String>, StoreError> {
        let folder = |object: &Listed| {
            Some(object.name.strip_prefix(prefix)?.trim_start_matches('/').split_once('/')?.0.to_owned())
        };
        let folders: BTreeSet<_> = self.list(prefix, None).await?.iter().filter_map(folder).collect();
        Ok(folders.into_iter().collect())
    }

    async fn any_object(&self) -> Result<Option<String>, StoreError> {
        Ok(self.list("", None).await?.pop().map(|object| object.name))
    }
}
