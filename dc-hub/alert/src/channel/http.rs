//! Requests to addresses that are themselves secrets, as those of chat services are.

use std::fmt;
use std::io::Read;
use std::sync::Arc;
use std::time::Duration;

use input::url::UrlError;
use ureq::http::{Request, Uri, request};
use ureq::tls::{RootCerts, TlsConfig};
use url::Url;
use wire::text::excerpt;

use super::delivery::{CONNECT_MAX, DeliveryError, Missed, Outcome, Setback, is_loopback};
use super::http_answer::Answer;

const URL_BYTES_MAX: usize = 4096;
const ANSWER_HEADER_BYTES_MAX: usize = 64 << 10;
/// An answer's body may be endless. What chat services have to say is at its beginning.
const ANSWER_BODY_BYTES_MAX: u64 = 4 << 10;
const ANSWER_BODY_MAX: Duration = Duration::from_secs(2);
/// A second ping does no harm, but a late one does.
const PING_MAX: Duration = Duration::from_secs(10);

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

    pub async fn send(&self) -> Outcome {
        let outcome = self.endpoint.call(Request::get(self.endpoint.reveal()), None, PING_MAX).await;
        outcome.map_err(|error| match error.setback {
            // The next ping is the same.
            Setback::MessageRefused => DeliveryError { setback: Setback::ChannelRefused, ..error },
            // A long pause would outlast the service's fault, and make it raise its alarm.
            Setback::Later => DeliveryError { setback: Setback::Unreachable, ..error },
            _ => error,
        })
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

    pub(super) async fn call(
        &self,
        head: request::Builder,
        body: Option<Vec<u8>>,
        limit: Duration,
    ) -> Outcome {
        let (agent, (tell, told)) = (self.agent(limit), tokio::sync::oneshot::channel());
        let call = move || {
            let answer = match body {
                Some(body) => agent.run(head.body(body)?),
                None => agent.run(head.body(())?),
            };
            let ((head, body), mut start) = (answer?.into_parts(), Vec::new());
            // The status counts even if the body breaks off.
            drop(body.into_reader().take(ANSWER_BODY_BYTES_MAX).read_to_end(&mut start));
            Ok(Answer {
                status: head.status,
                headers: head.headers,
                body: String::from_utf8_lossy(&start).into_owned(),
            })
        };
        // Not one of the runtime's threads, for which a node that stops would wait. Without a thread, `told` fails.
        drop(
            std::thread::Builder::new()
                .name("alert-request".to_owned())
                .spawn(move || drop(tell.send(call()))),
        );
        match told.await {
            Ok(Ok(answer)) => answer.judge(&self.to_string(), wire::clock::wall()).map(|()| Missed::new()),
            Ok(Err(error)) => Err(self.explain(&error, limit)),
            Err(_) => Err(Setback::Later.because(format!("the request to {self} was interrupted"))),
        }
    }

    fn agent(&self, limit: Duration) -> ureq::Agent {
        let tls = TlsConfig::builder()
            .root_certs(RootCerts::PlatformVerifier)
            .unversioned_rustls_crypto_provider(wire::crypto_provider());
        let config = ureq::Agent::config_builder()
            .timeout_resolve(Some(CONNECT_MAX))
            .timeout_connect(Some(CONNECT_MAX))
            .timeout_recv_body(Some(ANSWER_BODY_MAX))
            .timeout_global(Some(limit))
            .http_status_as_error(false)
            // A redirect could lead into this hub's own network.
            .max_redirects(0)
            .max_response_header_size(ANSWER_HEADER_BYTES_MAX)
            .user_agent(wire::version::USER_AGENT)
            .tls_config(tls.build());
        if self.is_local() { config.proxy(None) } else { config }.build().into()
    }

    /// The library's other errors may contain the address.
    fn explain(&self, error: &ureq::Error, limit: Duration) -> DeliveryError {
        use std::io::ErrorKind::{
            BrokenPipe, ConnectionAborted, ConnectionReset, InvalidData, UnexpectedEof,
        };

        use ureq::{Error, Timeout};
        let (setback, cause) = match error {
            Error::Timeout(Timeout::Resolve | Timeout::Connect) => {
                return Setback::Unreachable.too_late(self, CONNECT_MAX);
            }
            Error::Timeout(_) => return Setback::Later.too_late(self, limit),
            Error::HostNotFound => (Setback::Unreachable, "there is no such host".to_owned()),
            Error::Io(error) => {
                let setback = match error.kind() {
                    // The request may have arrived.
                    BrokenPipe | ConnectionAborted | ConnectionReset | UnexpectedEof => Setback::Later,
                    // What TLS has found, such as a wrong certificate.
                    InvalidData => Setback::ChannelRefused,
                    _ => Setback::Unreachable,
                };
                (setback, excerpt(&error.to_string()))
            }
            Error::Rustls(error) => (Setback::ChannelRefused, excerpt(&error.to_string())),
            Error::Tls(reason) => (Setback::ChannelRefused, (*reason).to_owned()),
            Error::Protocol(_) | Error::LargeResponseHeader(..) => {
                (Setback::ChannelRefused, "its answer is not valid HTTP".to_owned())
            }
            Error::InvalidProxyUrl | Error::ConnectProxyFailed(_) => {
                (Setback::Later, "the proxy has failed".to_owned())
            }
            _ => (Setback::Unreachable, "the connection has failed".to_owned()),
        };
        setback.because(format!("can't reach {self}: {cause}"))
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
