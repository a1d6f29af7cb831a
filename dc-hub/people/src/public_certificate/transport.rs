//! Carries the requests of the ACME client, with the HTTP client that the hub has anyway.

use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use bytes::Bytes;
use cluster::config::AcmeConfig;
use futures::future::BoxFuture;
use input::pem::Pem;
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient};
use ureq::http::{Method, Request, header, request, response};
use ureq::tls::{Certificate, RootCerts, TlsConfig};

const REQUEST_MAX: Duration = Duration::from_secs(20);
const BODY_BYTES_MAX: usize = 256 << 10;

pub(super) struct Transport(ureq::Agent);

impl Transport {
    pub(super) fn new(settings: &AcmeConfig) -> anyhow::Result<Self> {
        let roots = match &settings.ca {
            None => RootCerts::PlatformVerifier,
            Some(file) => {
                let read = Pem::read(file).and_then(|pem| pem.certificates());
                let roots = read.map_err(|error| anyhow!("acme.ca: {} {error}", file.display()))?;
                let roots: Vec<_> = roots.iter().map(|root| Certificate::from_der(root).to_owned()).collect();
                RootCerts::new_with_certs(&roots)
            }
        };
        let provider = wire::crypto_provider();
        let tls = TlsConfig::builder().root_certs(roots).unversioned_rustls_crypto_provider(provider);
        let config = ureq::Agent::config_builder()
            .timeout_global(Some(REQUEST_MAX))
            .http_status_as_error(false)
            .https_only(true)
            // A redirect could lead into this hub's own network.
            .max_redirects(0)
            .tls_config(tls.build());
        Ok(Self(config.build().into()))
    }

    pub(super) async fn get(&self, url: &str) -> anyhow::Result<(response::Parts, Bytes)> {
        exchange(self.0.clone(), Request::get(url).body(BodyWrapper::default())?).await
    }
}

impl HttpClient for Transport {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> BoxFuture<'static, Result<BytesResponse, Error>> {
        let agent = self.0.clone();
        Box::pin(async move {
            let (parts, body) = exchange(agent, request).await.map_err(|error| Error::Other(error.into()))?;
            Ok(BytesResponse { parts, body: Box::new(body) })
        })
    }
}

async fn exchange(
    agent: ureq::Agent,
    request: Request<BodyWrapper<Bytes>>,
) -> anyhow::Result<(response::Parts, Bytes)> {
    let (head, body) = request.into_parts();
    let body = axum::body::to_bytes(axum::body::Body::new(body), BODY_BYTES_MAX).await?;
    let (tell, told) = tokio::sync::oneshot::channel();
    // Not one of the runtime's threads, for which a node that stops would wait.
    std::thread::Builder::new()
        .name("acme-request".to_owned())
        .spawn(move || drop(tell.send(call(&agent, head, &body))))?;
    told.await?
}

fn call(agent: &ureq::Agent, head: request::Parts, body: &[u8]) -> anyhow::Result<(response::Parts, Bytes)> {
    let host = head.uri.host().unwrap_or_default().to_owned();
    let answer = match head.method == Method::POST {
        true => agent.run(Request::from_parts(head, body)),
        false => agent.run(Request::from_parts(head, ())),
    };
    let (head, mut body) = answer.with_context(|| format!("can't reach {host}"))?.into_parts();
    let kind = head.headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    let has_reason = kind.is_some_and(|kind| kind.starts_with("application/problem+json"));
    ensure!(head.status.is_success() || has_reason, "{host} answers {}", head.status);
    let body = body.with_config().limit(BODY_BYTES_MAX as u64).read_to_vec();
    Ok((head, body.with_context(|| format!("can't read the answer of {host}"))?.into()))
}
