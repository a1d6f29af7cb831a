//! The connection options: address and token of the daemon.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::anyhow;
use ureq::http::{HeaderMap, header};

use super::human;
use super::{local_daemon, token};
use crate::client::Client;

/// A request fails if no data arrives for this long.
const SILENCE: Duration = Duration::from_secs(60);

const AT: &str = "HOLDFAST_AT";
const CA: &str = "HOLDFAST_CA";
const DEFAULT_AT: &str = "http://127.0.0.1:8080";

#[derive(clap::Args, Clone, Debug, Default)]
#[command(next_help_heading = "Connection options")]
pub(super) struct TargetArgs {
    /// Address of the hub or site [env: HOLDFAST_AT] [default: the daemon on this machine]
    #[arg(long, value_name = "URL")]
    at: Option<String>,
    /// CA certificate for verifying the server [env: HOLDFAST_CA] [default: the CAs this machine trusts]
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
    #[command(flatten)]
    token: token::TokenArgs,
}

impl TargetArgs {
    /// Determines address and token; sends nothing yet.
    pub(super) fn open(&self) -> anyhow::Result<Client> {
        let env = std::env::var(AT).ok().filter(|at| !at.is_empty());
        let given = self.at.as_deref().or(env.as_deref());
        let local = given.is_none().then(local_daemon::find).flatten();
        let at = given.or(local.as_ref().map(|local| local.url.as_str())).unwrap_or(DEFAULT_AT);
        let base = address(at)?;
        let token = self.token.find(&base)?;
        let ca = self
            .ca
            .clone()
            .or_else(|| std::env::var_os(CA).filter(|file| !file.is_empty()).map(PathBuf::from))
            .or_else(|| local?.ca);
        Client::with_authority(base, token, SILENCE, ca.as_deref())
    }
}

/// `http://HOST:PORT` or `https://HOST:PORT` from user input, which may be a copied URL.
fn address(text: &str) -> anyhow::Result<String> {
    let refused = || anyhow!("--at takes an address such as {DEFAULT_AT}, not `{text}`");
    // Other machines are reached only over HTTPS.
    let host = text.trim().split([':', '/']).next().unwrap_or_default();
    let scheme = if host == "localhost" || host.starts_with("127.") { "http" } else { "https" };
    let (scheme, rest) = text.trim().split_once("://").unwrap_or((scheme, text.trim()));
    if !["http", "https"].contains(&scheme) {
        return Err(refused());
    }
    let rest = rest.split("/api/v1").next().unwrap_or(rest).trim_end_matches('/');
    let base = format!("{scheme}://{rest}");
    let uri: ureq::http::Uri = base.parse().map_err(|_| refused())?;
    let plain =
        uri.host().is_some_and(|host| !host.is_empty()) && uri.query().is_none() && !rest.contains('@');
    if !plain {
        return Err(refused());
    }
    let bare = uri.port().is_none() && !text.contains("://") && uri.path() == "/";
    Ok(if bare { format!("{base}:8080") } else { base })
}

/// The `Content-Length`, if there is one.
pub(super) fn length(headers: &HeaderMap) -> Option<u64> {
    headers.get(header::CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

/// The error for an interrupted download.
pub(super) fn interrupted_download(base: &str, got: u64, error: &io::Error) -> anyhow::Error {
    let timed_out = error.kind() == io::ErrorKind::TimedOut || error.to_string().starts_with("timeout");
    let why = if timed_out { "no data for a minute".to_owned() } else { error.to_string() };
    anyhow!("the download from {base} stopped after {}: {why}", human::bytes(got))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_address_forms_are_accepted() {
        for (text, expected) in [
            ("http://127.0.0.1:8080", "http://127.0.0.1:8080"),
            ("http://hub.example/", "http://hub.example"),
            ("127.0.0.1:8081", "http://127.0.0.1:8081"),
            ("hub", "https://hub:8080"),
            ("https://hub:8443/", "https://hub:8443"),
            ("http://[::1]:8080/api/v1/status?token=x", "http://[::1]:8080"),
        ] {
            assert_eq!(address(text).unwrap(), expected, "{text}");
        }
        for text in ["", "http://", "ftp://hub", "http://hub?token=1", "http://a b", "http://me:secret@hub"] {
            assert!(address(text).unwrap_err().to_string().contains(DEFAULT_AT), "{text}");
        }
    }
}
