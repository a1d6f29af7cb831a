//! Requests and answers with the types of the `api` crate.

use std::ops::Deref;

use anyhow::anyhow;
use serde::de::DeserializeOwned;
use serde::{Serialize, Serializer};
use serde_json::Value;
use ureq::http::Method;

use super::{Answer, Client};
use crate::compat;

/// An answer that is read as `T`, but written as it came: `--json` passes on the members that only another release knows.
#[derive(Clone, Debug)]
pub(crate) struct Verbatim<T> {
    pub(crate) typed: T,
    sent: Value,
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

    /// A request without a body takes `None::<&()>`.
    pub(crate) fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&impl Serialize>,
    ) -> anyhow::Result<Verbatim<T>> {
        let body = body.map(serde_json::to_value).transpose()?;
        let sent = self.read(self.send(method, path, body.as_ref())?)?;
        match T::deserialize(&sent) {
            Ok(typed) => Ok(Verbatim { typed, sent }),
            Err(error) => Err(match compat::explain_old_answer(&self.base, &sent) {
                Some(message) => anyhow!(message),
                None => anyhow!(error).context(self.unexpected("no answer that this program understands")),
            }),
        }
    }
}
