//! Redeems a join token. The token is sent only after the server has been authenticated.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use serde::de::DeserializeOwned;
use ureq::http::Response;
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::{Agent, Body};
use url::Url;
use wire::transport::Detour;

use crate::install::Credentials;
use crate::messages::{JOIN_RESPONSE_BYTES_MAX, JoinRequest, JoinResponse, MachineKind, RootCertificate};
use crate::token::Token;
use crate::way::{Probe, Way};

const TIMEOUT: Duration = Duration::from_secs(30);

/// The address of a hub's API: HTTPS, or HTTP on this machine.
#[derive(Clone, Debug)]
pub struct HubUrl(Url);

impl HubUrl {
    /// IPv6 addresses have no brackets.
    pub fn host(&self) -> &str {
        self.0.host_str().unwrap_or_default().trim_matches(['[', ']'])
    }

    pub fn port(&self) -> u16 {
        self.0.port_or_known_default().unwrap_or(443)
    }

    pub fn is_loopback(&self) -> bool {
        self.host() == "localhost" || self.host().parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
    }
}

impl FromStr for HubUrl {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        const EXPECTED: &str = "the hub's address must look like https://hub.example.com:8443";
        let read = input::url::read_ignoring_login(text, "https");
        let url = Self(read.map_err(|error| anyhow!("{EXPECTED}, but it {error}"))?.value);
        // It becomes part of a command line that people paste into a root shell.
        let is_plain = rustls_pki_types::ServerName::try_from(url.host()).is_ok() && url.0.path() == "/";
        let is_private = url.0.scheme() == "https" || (url.0.scheme() == "http" && url.is_loopback());
        ensure!(is_plain && is_private, EXPECTED);
        Ok(url)
    }
}

impl fmt::Display for HubUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.origin().ascii_serialization())
    }
}

/// The arguments of every program's `join`.
#[derive(clap::Args)]
pub struct JoinLine {
    /// The hub's HTTPS address
    url: String,
    /// The one-time join token
    token: String,
    /// The rest of a token that a mail has wrapped. It may begin like an option.
    #[arg(hide = true, allow_hyphen_values = true)]
    token_rest: Option<String>,
    #[arg(hide = true)]
    token_end: Vec<String>,
}

impl JoinLine {
    pub fn read(&self) -> Result<(HubUrl, Token)> {
        let pieces = [&self.token].into_iter().chain(&self.token_rest).chain(&self.token_end);
        let token = pieces.map(String::as_str).collect::<String>().parse::<Token>();
        if let (Err(_), Ok(_), Some(rest)) = (&token, self.token.parse::<Token>(), &self.token_rest) {
            bail!("unexpected argument {rest:?} after the token: see --help");
        }
        Ok((self.url.parse()?, token?))
    }
}

/// Creates a key and has the hub sign it. `name` is the site or node that the token must be for. `detour` is used if the hub
/// can't be reached directly.
pub fn join(
    (hub, detour): (&HubUrl, Option<Detour>),
    token: &Token,
    kind: MachineKind,
    name: Option<String>,
    sealing_key: Option<String>,
) -> Result<(Credentials, JoinResponse)> {
    let found = Way::find((hub.host(), hub.port()), detour, &root_probe(hub.clone(), token.clone()));
    let (way, root) = found.with_context(|| format!("can't join the hub at {hub}"))?;
    let agent = authenticate(&way, hub, &root)?;
    let key = wire::new_key().context("create a key")?;
    let signing_request = crate::certificate::signing_request(&key)?;
    let request = JoinRequest { token: token.reveal(), kind, name, signing_request, sealing_key };
    let joined =
        agent.post(format!("{hub}/api/v1/join")).send_json(&request).map_err(Into::into).and_then(read);
    Ok((Credentials { root, key }, joined.with_context(|| format!("can't join the hub at {hub}"))?))
}

/// Returns the root certificate, if the server at the end of a way has the one that the token names.
fn root_probe(hub: HubUrl, token: Token) -> Probe<String> {
    Arc::new(move |way: &Way| {
        let offered = get_root(&agent(way, None), &hub)?;
        token.find_root_certificate(&offered).with_context(|| {
            format!("the server at {hub} is not the hub that created this token, so the token wasn't sent: check the address")
        })
    })
}

/// The hub's HTTPS certificate is from its own authority, or from one that this machine trusts.
fn authenticate(way: &Way, hub: &HubUrl, root: &str) -> Result<Agent> {
    let own = agent(way, Some(RootCerts::new_with_certs(&[Certificate::from_pem(root.as_bytes())?])));
    let Err(error) = get_root(&own, hub) else { return Ok(own) };
    let public = agent(way, Some(RootCerts::PlatformVerifier));
    get_root(&public, hub).map(|_| public).map_err(|_| {
        error.context(format!(
            "can't verify the certificate of {hub}, so the token wasn't sent: check the host name and this machine's clock"
        ))
    })
}

fn get_root(agent: &Agent, hub: &HubUrl) -> Result<String> {
    Ok(read::<RootCertificate>(agent.get(format!("{hub}/api/v1/authority")).call()?)?.certificate)
}

/// Without `roots`, the server isn't authenticated.
fn agent(way: &Way, roots: Option<RootCerts>) -> Agent {
    let provider = wire::crypto_provider();
    let tls = TlsConfig::builder().unversioned_rustls_crypto_provider(provider);
    let tls = match roots {
        Some(roots) => tls.root_certs(roots),
        None => tls.disable_verification(true),
    };
    let config = Agent::config_builder().timeout_global(Some(TIMEOUT)).http_status_as_error(false);
    way.agent(config.max_redirects(0).proxy(None).tls_config(tls.build()).build())
}

fn read<T: DeserializeOwned>(response: Response<Body>) -> Result<T> {
    let status = response.status();
    let body = response.into_body().into_with_config().limit(JOIN_RESPONSE_BYTES_MAX as u64).read_to_vec()?;
    if status.is_success() {
        return serde_json::from_slice(&body).context("the response is not from a Holdfast hub");
    }
    match serde_json::from_slice::<api::error::ErrorBody>(&body) {
        Ok(error) => bail!("{}", error.detail.replace(char::is_control, " ")),
        Err(_) => bail!("it answered with {status}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_encrypted_or_local_and_safe_in_a_shell() {
        for good in ["https://hub.example.com:8443", "https://[2001:db8::1]", "http://127.0.0.1:8080"] {
            assert_eq!(good.parse::<HubUrl>().unwrap().to_string(), good);
        }
        assert_eq!("“10.0.0.010:8443/”".parse::<HubUrl>().unwrap().to_string(), "https://10.0.0.10:8443");
        for bad in ["10.0.10", "http://hub.example.com", "https://a$(b)", "https://a;b", "https://a/b"] {
            assert!(bad.parse::<HubUrl>().is_err(), "{bad}");
        }
    }

    #[test]
    fn a_token_may_arrive_in_pieces_and_options_stay_options() {
        #[derive(clap::Parser)]
        struct Join {
            #[command(flatten)]
            line: JoinLine,
            #[arg(long)]
            config: Option<String>,
        }
        let token = format!("join_ab-cd.{}", "A".repeat(43));
        let read = |words: &[&str]| {
            let join = <Join as clap::Parser>::try_parse_from([&["join", "https://hub"], words].concat())?;
            anyhow::Ok((join.line.read()?.1.reveal(), join.config))
        };
        let whole = (token.clone(), Some("a".to_owned()));
        assert_eq!(read(&[&token, "--config", "a"]).unwrap(), whole);
        assert_eq!(read(&[&token[..7], &token[7..20], &token[20..], "--config", "a"]).unwrap(), whole);
        assert!(read(&[&token, "--confg", "a"]).unwrap_err().to_string().contains("--confg"));
    }
}
