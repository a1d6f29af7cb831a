//! A node's way to the simulated store.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use store::{Backend, Bucket, Listed, StoreError};
use tokio::sync::oneshot;

use super::event::{Answer, Event, Outbox, Request};
use crate::time::secs;

const URL: &str = "s3://simulated";
/// As for a real store.
const ANSWER_TIMEOUT: Duration = secs(20);

struct Client {
    node: usize,
    outbox: Outbox,
}

pub(super) fn bucket(node: usize, outbox: &Outbox) -> Bucket {
    Bucket::over(URL.to_owned(), Box::new(Client { node, outbox: outbox.clone() }))
}

impl Client {
    async fn ask(&self, request: Request) -> Result<Answer, StoreError> {
        let (reply, answer) = oneshot::channel();
        let _ = self.outbox.send(Event::Request { from: self.node, request, reply }); // the run has ended
        let answer = tokio::time::timeout(ANSWER_TIMEOUT, answer).await.ok().and_then(Result::ok);
        answer.unwrap_or_else(|| {
            Err(StoreError::Unreachable { store: URL.to_owned(), why: "no answer".to_owned() })
        })
    }
}

#[async_trait]
impl Backend for Client {
    async fn put(&self, name: &str, bytes: Bytes) -> Result<(), StoreError> {
        self.ask(Request::Put(name.to_owned(), bytes)).await.map(drop)
    }

    async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Bytes, StoreError> {
        Ok(self.ask(Request::Get(name.to_owned(), range)).await?.bytes)
    }

    async fn delete(&self, name: &str) -> Result<(), StoreError> {
        self.ask(Request::Delete(name.to_owned())).await.map(drop)
    }

    async fn list(&self, prefix: &str, after: Option<&str>) -> Result<Vec<Listed>, StoreError> {
        let folder = if prefix.is_empty() { String::new() } else { format!("{prefix}/") };
        let mut listed = self.ask(Request::List(folder)).await?.listed;
        listed.retain(|object| Some(object.name.as_str()) > after);
        Ok(listed)
    }

    async fn folders(&self, prefix: &str) -> Result<Vec<String>, StoreError> {
        let folder = |object: Listed| {
            Some(object.name[prefix.len()..].trim_start_matches('/').split_once('/')?.0.to_owned())
        };
        let folders: BTreeSet<_> = self.list(prefix, None).await?.into_iter().filter_map(folder).collect();
        Ok(folders.into_iter().collect())
    }

    async fn any_object(&self) -> Result<Option<String>, StoreError> {
        Ok(self.list("", None).await?.pop().map(|object| object.name))
    }
}
