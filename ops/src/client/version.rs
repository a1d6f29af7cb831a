//! Checks a daemon's version once, before the first request.
//!
//! A daemon passes over members and parameters that it doesn't know. One that is too old could therefore do something else than
//! was asked and call it a success, such as giving a role without its limits.

use std::sync::OnceLock;

use anyhow::ensure;
use api::status::{OLDEST_PEER, release_numbers};
use serde::Deserialize;
use ureq::http::Method;

use super::{ApiError, Call, Client, clean};

/// What a daemon says of itself to anybody, in `GET /about`.
#[derive(Default, Deserialize)]
pub(super) struct Daemon {
    is_hub: Option<bool>,
    version: Option<String>,
}

/// The part of the API's description that names the daemon's version.
#[derive(Deserialize)]
struct Description {
    info: Info,
}

#[derive(Deserialize)]
struct Info {
    version: String,
}

impl Client {
    /// Makes it refuse a daemon that is older than [`OLDEST_PEER`].
    pub(crate) fn with_version_check(self) -> Self {
        Self { daemon: Some(OnceLock::new()), ..self }
    }

    /// Whether the daemon has said that it is a site's agent.
    pub(super) fn is_at_site(&self) -> bool {
        self.daemon.as_ref().and_then(OnceLock::get).is_some_and(|daemon| daemon.is_hub == Some(false))
    }

    pub(super) fn check_version(&self) -> anyhow::Result<()> {
        let Some(checked) = self.daemon.as_ref().filter(|checked| checked.get().is_none()) else {
            return Ok(());
        };
        let daemon: Daemon = match self.read_unchecked("/about") {
            Err(error) if error.is::<ApiError>() => Daemon::default(),
            answer => answer?,
        };
        // Release 0.6.0 names its version to everybody only in the description, which is a thousand times as large.
        let version = match daemon.version.clone() {
            Some(version) => version,
            None => self.read_unchecked::<Description>("/openapi.json")?.info.version,
        };
        ensure!(
            release_numbers(&version) >= release_numbers(OLDEST_PEER),
            "{} runs version {}, and this command needs {OLDEST_PEER} or later: update that daemon, or use the `holdfast` on its machine",
            self.base,
            clean(&version)
        );
        checked.get_or_init(|| daemon);
        Ok(())
    }

    fn read_unchecked<T: serde::de::DeserializeOwned>(&self, path: &str) -> anyhow::Result<T> {
        let call = Call::api(Method::GET, path, None);
        let text = self.exchange_unchecked(&call, |response| self.text(response.into_body()))?;
        serde_json::from_str(&text).map_err(|_| anyhow::anyhow!(self.unexpected("no version")))
    }
}
