//! Requests to addresses that are themselves secrets, as those of chat services are.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use input::url::UrlError;
use ureq::http::{Request, StatusCode, Uri, request};
use ureq::tls::{RootCerts, TlsConfig};
use url::Url;
use wire::text::excerpt;

use super::delivery::{ATTEMPT_MAX, DeliveryError, in_time, is_loopback, too_late};

const URL_BYTES_MAX: usize = 4096;
const ANSWER_HEADER_BYTES_MAX: usize = 64 << 10;

/// An HTTP or HTTPS address. Only its host and port are ever shown.
#[derive(Clone, PartialEq, Eq)]
pub struct Endpoint(Arc<Url>);

/// A sign of life for a service outside, which raises its own alarm when the signs stop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ping {
    pub endpoint: Endpoint,
    pub every: Duration,
}

impl Ping {
    /// Without secrets.
    pub fn name(&self) -> String {
        format!("ping to {}", self.endpoint)
    }

    pub async fn send(&self) -> Result<(), DeliveryError> {
        self.endpoint.call(Request::get(self.endpoint.reveal()), None).await
    }
}

impl Endpoint {
    /// The error continues a sentence that begins with the setting's name, and doesn't repeat the text.
    pub fn parse(text: &str) -> Result<Self, String> {
        if text.len() > URL_BYTES_MAX {
            return Err(format!("is longer than {URL_BYTES_MAX} bytes"));
        }
        let mut url = match input::url::read(text, "https") {
            Ok(url) => url.value,
            Err(UrlError::Login) => {
                return Err(
                    "has a login before its host, which is not supported; put a token into its path or query"
                        .into(),
                );
            }
            Err(error) => return Err(error.to_string()),
        };
        url.set_fragment(None);
        if !["http", "https"].contains(&url.scheme()) {
            return Err("must begin with https:// or http://".into());
        }
        url.as_str().parse::<Uri>().map_err(|error| format!("is not a URL ({error})"))?;
        Ok(Self(Arc::new(url)))
    }

    /// Whether others on the network can read what is sent.
    pub(crate) fn is_exposed(&self) -> bool {
        self.0.scheme() == "http" && !self.is_local()
    }

    pub(crate) fn reveal(&self) -> &str {
        self.0.as_str()
    }

    fn is_local(&self) -> bool {
        self.0.host().is_some_and(|host| is_loopback(&host))
    }

    /// Succeeds with a status of 2xx. The answer's body is never read: it may be endless, or repeat the address.
    pub(super) async fn call(
        &self,
        head: request::Builder,
        body: Option<Vec<u8>>,
    ) -> Result<(), DeliveryError> {
        let agent = self.agent();
        let call = tokio::task::spawn_blocking(move || {
            let answer = match body {
                Some(body) => agent.run(head.body(body)?),
                None => agent.run(head.body(())?),
            };
            answer.map(|answer| answer.status())
        });
        in_time(&self.to_string(), async {
            match call.await {
                Ok(Ok(status)) => self.judge(status),
                Ok(Err(error)) => Err(self.explain(&error)),
                Err(_) => Err(DeliveryError(format!("the request to {self} was interrupted"))),
            }
        })
        .await
    }

    fn agent(&self) -> ureq::Agent {
        let tls = TlsConfig::builder()
            .root_certs(RootCerts::PlatformVerifier)
            .unversioned_rustls_crypto_provider(Arc::new(rustls::crypto::ring::default_provider()));
        let config = ureq::Agent::config_builder()
            .timeout_global(Some(ATTEMPT_MAX))
            .http_status_as_error(false)
            // A redirect could lead into this hub's own network.
            .max_redirects(0)
            .max_response_header_size(ANSWER_HEADER_BYTES_MAX)
            .user_agent(concat!("holdfast/", env!("CARGO_PKG_VERSION")))
            .tls_config(tls.build());
        if self.is_local() { config.proxy(None) } else { config }.build().into()
    }

    fn judge(&self, status: StatusCode) -> Result<(), DeliveryError> {
        if status.is_success() {
            return Ok(());
        }
        let hint = if status.is_redirection() { ", and redirects are not followed" } else { "" };
        let reason = status.canonical_reason().map(|reason| format!(" {reason}")).unwrap_or_default();
        Err(DeliveryError(format!("{self} answered {}{reason}{hint}", status.as_u16())))
    }

    /// The library's other errors may contain the address.
    fn explain(&self, error: &ureq::Error) -> DeliveryError {
        use ureq::Error;
        let cause = match error {
            Error::Timeout(_) => return too_late(&self.to_string()),
            Error::HostNotFound => "there is no such host".to_owned(),
            Error::Io(error) => excerpt(&error.to_string()),
            Error::Rustls(error) => excerpt(&error.to_string()),
            Error::Tls(reason) => (*reason).to_owned(),
            Error::Protocol(_) | Error::LargeResponseHeader(..) => "its answer is not valid HTTP".to_owned(),
            Error::InvalidProxyUrl | Error::ConnectProxyFailed(_) => "the proxy has failed".to_owned(),
            _ => "the connection has failed".to_owned(),
        };
        DeliveryError(format!("can't reach {self}: {cause}"))
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.host_str().unwrap_or_default())?;
        self.0.port().map_or(Ok(()), |port| write!(f, ":{port}"))
    }
}

impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Endpoint({self})")
    }
}
