//! Requests and answers with the types of the `api` crate.

use std::ops::Deref;

use anyhow::Context;
use serde::de::DeserializeOwned;
use serde::{Serialize, Serializer};
use serde_json::{Map, Value};
use ureq::http::Method;

use super::{Answer, Client};

/// An answer that is read as `T`, but written as it came: `--json` passes on the members that only another release knows.
#[derive(Clone, Debug)]
pub(crate) struct Verbatim<T> {
    pub(crate) typed: T,
    sent: Value,
}

impl<T> Verbatim<T> {
    /// One member as it came, to be passed on.
    pub(crate) fn member(&self, name: &str) -> impl Serialize {
        self.sent.get(name).cloned()
    }
}

impl<T> Deref for Verbatim<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.typed
    }
}

impl<T> Serialize for Verbatim<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.sent.serialize(serializer)
    }
}

impl<'de, T: DeserializeOwned> serde::Deserialize<'de> for Verbatim<T> {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let sent = Value::deserialize(deserializer)?;
        Ok(Self { typed: T::deserialize(&sent).map_err(serde::de::Error::custom)?, sent })
    }
}

/// Paths are below `/api/v1`.
impl Client {
    pub(crate) fn fetch<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<Answer<Verbatim<T>>> {
        self.get_typed("answer that this program understands", path)
    }

    /// All pages of an answer as one: their lists are joined, and `next` is left out.
    pub(crate) fn fetch_pages<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<Verbatim<T>> {
        let (mut all, mut address) = (Map::new(), path.to_owned());
        loop {
            let mut page = self.get_typed::<Map<String, Value>>("list", &address)?.value;
            let next = page.remove("next");
            for (name, member) in page {
                match (all.entry(name).or_insert(Value::Null), member) {
                    (Value::Array(earlier), Value::Array(later)) => earlier.extend(later),
                    (earlier, later) => *earlier = later,
                }
            }
            let Some(Value::String(next)) = next else { break };
            let cursor: String = url::form_urlencoded::byte_serialize(next.as_bytes()).collect();
            address = format!("{path}{}cursor={cursor}", if path.contains('?') { '&' } else { '?' });
        }
        serde_json::from_value(Value::Object(all)).with_context(|| self.unexpected("no list"))
    }

    /// A request without a body takes `None::<&()>`.
    pub(crate) fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&impl Serialize>,
    ) -> anyhow::Result<Verbatim<T>> {
        let body = body.map(serde_json::to_value).transpose()?;
        let sent = self.read(self.send(method, path, body.as_ref())?)?;
        let typed = T::deserialize(&sent)
            .with_context(|| self.unexpected("no answer that this program understands"))?;
        Ok(Verbatim { typed, sent })
    }
}
