//! Reaches the store through the web proxy in `store.proxy`.
//!
//! Each connection is a tunnel that [`Detour`] opens, also for plain HTTP. So the proxy can neither cache an object nor change a
//! signed request, and its refusals are explained and rationed as at a site.

use std::io;
use std::task::{Context, Poll};
use std::time::Duration;

use async_trait::async_trait;
use futures::future::BoxFuture;
use http::header::USER_AGENT;
use http::{HeaderValue, Uri};
use http_body_util::BodyExt;
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy::Client;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use object_store::client::{
    HttpClient, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody, HttpResponse, HttpResponseBody,
    HttpService,
};
use rustls::pki_types::CertificateDer;
use rustls::{ClientConfig, RootCertStore};
use rustls_platform_verifier::BuilderVerifierExt;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;
use wire::transport::{Detour, Egress};

use super::CONNECT_TIMEOUT;

/// How soon a connection to a proxy that has vanished is probed and given up. Direct connections have the same times.
const PROBE_AFTER: Duration = Duration::from_secs(15);
const BROKEN_AFTER: Duration = Duration::from_secs(30);

/// An HTTP client that sends the requests for the store's host through the proxy.
#[derive(Debug)]
pub(super) struct ProxiedClient {
    detour: Detour,
    tunnelled: Client<HttpsConnector<Tunnels>, HttpRequestBody>,
    /// The client for the cloud's metadata service, whose credentials must never pass a proxy.
    direct: HttpClient,
}

impl ProxiedClient {
    /// Without `authorities`, the system's are trusted.
    pub(super) fn new(
        detour: Detour,
        authorities: Option<Vec<CertificateDer<'static>>>,
        direct: HttpClient,
    ) -> Result<Self, rustls::Error> {
        let connector = HttpsConnector::from((Tunnels(detour.clone()), tls_config(authorities)?));
        let tunnelled = Client::builder(TokioExecutor::new()).pool_timer(TokioTimer::new()).build(connector);
        Ok(Self { detour, tunnelled, direct })
    }
}

fn tls_config(authorities: Option<Vec<CertificateDer<'static>>>) -> Result<ClientConfig, rustls::Error> {
    let provider = wire::crypto_provider();
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
    let Some(authorities) = authorities else {
        return Ok(builder.with_platform_verifier()?.with_no_client_auth());
    };
    let mut roots = RootCertStore::empty();
    authorities.into_iter().try_for_each(|authority| roots.add(authority))?;
    Ok(builder.with_root_certificates(roots).with_no_client_auth())
}

#[async_trait]
impl HttpService for ProxiedClient {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let host = request.uri().host().unwrap_or_default().trim_matches(['[', ']']);
        if !host.eq_ignore_ascii_case(self.detour.host()) {
            return self.direct.execute(request).await;
        }
        request
            .headers_mut()
            .entry(USER_AGENT)
            .or_insert(HeaderValue::from_static(wire::version::USER_AGENT));
        let answer = self.tunnelled.request(request).await;
        let answer = answer.map_err(|error| HttpError::new(HttpErrorKind::Request, error))?;
        let interrupted = |error| HttpError::new(HttpErrorKind::Interrupted, error);
        Ok(answer.map(|body| HttpResponseBody::new(body.map_err(interrupted))))
    }
}

/// Opens the client's connections.
#[derive(Clone, Debug)]
struct Tunnels(Detour);

impl tower::Service<Uri> for Tunnels {
    type Response = TokioIo<TcpStream>;
    type Error = Box<dyn std::error::Error + Send + Sync>;
    type Future = BoxFuture<'static, Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let detour = self.0.clone();
        Box::pin(async move {
            let stream = detour.open(&Egress::default(), CONNECT_TIMEOUT).await?;
            notice_breaks(&stream)?;
            Ok(TokioIo::new(stream))
        })
    }
}

fn notice_breaks(stream: &TcpStream) -> io::Result<()> {
    let socket = SockRef::from(stream);
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(PROBE_AFTER).with_interval(PROBE_AFTER))?;
    socket.set_tcp_user_timeout(Some(BROKEN_AFTER))
}
