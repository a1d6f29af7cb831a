//! The connection options: address and token of the daemon.

use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, anyhow};
use indicatif::ProgressBar;
use ureq::http::{HeaderMap, header};

use super::human;
use super::{local_daemon, token};
use crate::client::{Client, Lost};

/// A request fails if no data arrives for this long.
const SILENCE: Duration = Duration::from_secs(60);

const AT: &str = "HOLDFAST_AT";
const CA: &str = "HOLDFAST_CA";
const DEFAULT_AT: &str = "http://127.0.0.1:8080";
const PIECE_BYTES: usize = 256 << 10;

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
        self.open_with_patience(SILENCE)
    }

    /// The file from `--ca`, or from the environment.
    pub(super) fn given_authority(&self) -> Option<PathBuf> {
        self.ca.clone().or_else(|| std::env::var_os(CA).filter(|file| !file.is_empty()).map(PathBuf::from))
    }

    /// For requests on which the daemon may work for up to `silence`.
    pub(super) fn open_with_patience(&self, silence: Duration) -> anyhow::Result<Client> {
        let env = std::env::var(AT).ok().filter(|at| !at.is_empty());
        let given = self.at.as_deref().or(env.as_deref());
        let local = given.is_none().then(local_daemon::find).flatten();
        let at = given.or(local.as_ref().map(|local| local.url.as_str())).unwrap_or(DEFAULT_AT);
        let base = address(at)?;
        let token = self.token.find(&base)?;
        let ca = self.given_authority().or_else(|| local?.https_authority());
        Ok(Client::with_authority(base, token, silence, ca.as_deref())?.with_failover().with_version_check())
    }
}

/// `http://HOST:PORT` or `https://HOST:PORT` from user input, which may be a copied URL.
fn address(text: &str) -> anyhow::Result<String> {
    let refused = |why: &str| anyhow!("--at takes an address such as {DEFAULT_AT}, but this one {why}");
    // What follows `#` in a browser's address is a page of the web interface.
    let text = input::pasted::trim(text);
    let page = text.find('#').filter(|_| !text.contains('@'));
    let text = &text[..page.unwrap_or(text.len())];
    // Other machines are reached only over HTTPS.
    let is_here =
        text.split([':', '/']).next().is_some_and(|host| host == "localhost" || host.starts_with("127."));
    let scheme = if is_here { "http" } else { "https" };
    let url = input::url::tidy(text, scheme);
    let read = if url.contains('@') {
        input::url::read(&url, scheme)
    } else {
        input::url::read_stored(&url, scheme)
    };
    read.map_err(|error| refused(&error.to_string()))?.tell(|note| eprintln!("note: --at {note}"));
    let Some((scheme @ ("http" | "https"), rest)) = url.split_once("://") else {
        return Err(refused("is neither http nor https"));
    };
    let rest = rest.split("/api/v1").next().unwrap_or(rest).trim_end_matches('/');
    let base = format!("{scheme}://{rest}");
    let uri: ureq::http::Uri = base.parse().map_err(|_| refused("has characters that no address has"))?;
    let plain =
        uri.host().is_some_and(|host| !host.is_empty()) && uri.query().is_none() && !rest.contains('@');
    if !plain {
        return Err(refused("has more than a host, a port and a path"));
    }
    let bare = uri.port().is_none() && !text.contains("://") && uri.path() == "/";
    Ok(if bare { format!("{base}:8080") } else { base })
}

/// The `Content-Length`, if there is one.
pub(super) fn length(headers: &HeaderMap) -> Option<u64> {
    headers.get(header::CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

/// The error for an interrupted download.
pub(super) fn copy(
    daemon: &Client,
    mut body: impl Read,
    bar: &ProgressBar,
    file: &mut impl Write,
    writing: &str,
) -> anyhow::Result<u64> {
    let (mut piece, mut got) = (vec![0; PIECE_BYTES], 0);
    let done = loop {
        match body.read(&mut piece) {
            Ok(0) => break Ok(got),
            Ok(count) => {
                if let Err(error) = file.write_all(&piece[..count]) {
                    break Err(error).context(writing.to_owned());
                }
                got += count as u64;
                bar.set_position(got);
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => break Err(interrupted_download(daemon.base(), got, &error)),
        }
    };
    bar.finish_and_clear();
    done
}

fn interrupted_download(base: &str, got: u64, error: &io::Error) -> anyhow::Error {
    let timed_out = error.kind() == io::ErrorKind::TimedOut || error.to_string().starts_with("timeout");
    let why = if timed_out { "no data for a minute".to_owned() } else { error.to_string() };
    Lost::in_the_answer(format!("the download from {base} stopped after {}: {why}", human::bytes(got))).into()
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
            ("HTTPS://10.0.0.010:8443/#/sites/shop-1", "https://10.0.0.10:8443"),
            ("hub", "https://hub:8080"),
            ("https://hub:8443/", "https://hub:8443"),
            ("http://[::1]:8080/api/v1/status?token=x", "http://[::1]:8080"),
        ] {
            assert_eq!(address(text).unwrap(), expected, "{text}");
        }
        for text in ["", "http://", "ftp://hub", "http://hub?token=1", "http://a b", "http://me:secret@hub"] {
            let error = address(text).unwrap_err().to_string();
            assert!(error.contains(DEFAULT_AT) && !error.contains("secret"), "{text}: {error}");
        }
    }
}
