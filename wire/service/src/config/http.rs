//! The section `[http]`, which is the same at sites and hubs.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::str::FromStr;

use input::pem::{self, Pem, PemError};
use ipnet::IpNet;
use rustls::sign::CertifiedKey;
use serde::Deserialize;

use super::check::Validator;
use super::values::Text;

/// Where the API and the web interface are served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpConfig {
    /// The address to listen on.
    pub listen: SocketAddr,
    /// `None`: unencrypted.
    pub tls: Option<TlsFiles>,
    /// Reverse proxies that say where requests came from.
    pub trusted_proxies: Vec<Network>,
}

/// A range of addresses, or a single one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network(IpNet);

/// The files for HTTPS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    /// The certificate, followed by those that lead to its authority.
    pub certificate: PathBuf,
    pub key: PathBuf,
}

/// The section as it is in the file.
#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [http]", default)]
pub struct HttpSection {
    listen: Option<Text>,
    certificate: Option<Text>,
    key: Option<Text>,
    trusted_proxies: Option<Vec<Text>>,
}

impl TlsFiles {
    /// The error is a key of the configuration and a message.
    pub fn load(&self) -> Result<CertifiedKey, (&'static str, String)> {
        let in_certificate =
            |error: PemError| ("http.certificate", format!("{} {error}", self.certificate.display()));
        let in_key = |error: PemError| ("http.key", format!("{} {error}", self.key.display()));
        let (first, second) =
            (Pem::read(&self.certificate).map_err(in_certificate)?, Pem::read(&self.key).map_err(in_key)?);
        // Either file may hold both, as after a conversion from PKCS #12.
        let chain = match (first.chain(), second.chain()) {
            (Ok(chain), more) => [chain, more.unwrap_or_default()].concat(),
            (Err(PemError::Missing { .. }), Ok(chain)) => chain,
            (Err(error), _) => return Err(in_certificate(error)),
        };
        let with_key_of = |file: &Pem| pem::certified_key(chain.clone(), file.private_key()?);
        with_key_of(&second).or_else(|error| with_key_of(&first).map_err(|_| error)).map_err(|error| {
            match error {
                PemError::Damaged("certificate") => in_certificate(error),
                error => in_key(error),
            }
        })
    }
}

impl Network {
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.contains(&address.to_canonical())
    }
}

impl FromStr for Network {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        input::address::range(text)
            .map(Self)
            .map_err(|_| "write an address, or a range such as 10.0.0.0/24".to_owned())
    }
}

impl HttpSection {
    pub fn check(self, default_listen: &str, check: &mut Validator) -> Option<HttpConfig> {
        let tls = match (self.certificate, self.key) {
            (None, None) => None,
            (Some(certificate), Some(key)) => Some(TlsFiles {
                certificate: check.path("http.certificate", Some(certificate), "https.pem"),
                key: check.path("http.key", Some(key), "https-key.pem"),
            }),
            (certificate, _) => {
                let key = if certificate.is_some() { "http.key" } else { "http.certificate" };
                check.missing(key, "is missing; HTTPS needs both `certificate` and `key`");
                None
            }
        };
        if let Some(tls) = &tls {
            let hint = "it must be readable by this user, in PEM format";
            check.require_readable("http.certificate", &tls.certificate, hint);
            check.require_readable("http.key", &tls.key, hint);
            check.warn_unless_private("http.key", &tls.key);
        }
        let listen = check.listen("http.listen", self.listen, default_listen)?;
        if tls.is_none() && !listen.ip().is_loopback() {
            let message = format!(
                "{listen} can be reached from other machines, which needs HTTPS: set http.certificate and http.key (`holdfast init` has made https.pem and https-key.pem), or use 127.0.0.1 behind a proxy"
            );
            check.problem("http.listen", message);
        }
        let proxies = self.trusted_proxies.unwrap_or_default().into_iter().enumerate();
        let proxies = proxies.filter_map(|(at, proxy)| {
            check.parsed(&format!("http.trusted_proxies[{at}]"), &proxy.0, str::parse::<Network>)
        });
        let trusted_proxies = proxies.collect();
        Some(HttpConfig { listen, tls, trusted_proxies })
    }
}
