//! The listener of the API: HTTP/1.1 and HTTP/2, with or without TLS.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use axum::Router;
use axum_server::Handle;
use axum_server::accept::NoDelayAcceptor;
use axum_server::tls_rustls::{RustlsAcceptor, RustlsConfig};
use rustls::ServerConfig;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

/// How long responses in progress may take when shutting down. A client may be watching live video.
const LINGER: Duration = Duration::from_secs(3);
/// A client has to send its first request within this time.
const FIRST_REQUEST: Duration = Duration::from_secs(10);
/// How often the certificate files are checked for changes.
const CERTIFICATE_CHECKS: Duration = Duration::from_secs(5);

/// A certificate and its key, which are reloaded when their files change.
pub struct ReloadingCertificate {
    certificate: PathBuf,
    key: PathBuf,
    read: Vec<u8>,
    config: RustlsConfig,
}

impl ReloadingCertificate {
    /// Both files are in PEM format.
    pub fn load(certificate: PathBuf, key: PathBuf) -> anyhow::Result<Self> {
        let read = read(&certificate, &key)?;
        let config = RustlsConfig::from_config(Arc::new(parse(&read)?));
        Ok(Self { certificate, key, read, config })
    }

    /// Applies changes of the files. Never returns.
    async fn follow_files(mut self) {
        let mut checks = tokio::time::interval(CERTIFICATE_CHECKS);
        let mut failed = None;
        loop {
            checks.tick().await;
            let Ok(new) = read(&self.certificate, &self.key) else { continue }; // being replaced
            if new == self.read || failed.as_ref() == Some(&new) {
                continue;
            }
            match parse(&new) {
                Ok(config) => {
                    self.config.reload_from_config(Arc::new(config));
                    tracing::info!(file = %self.certificate.display(), "using a new certificate for HTTPS");
                    self.read = new;
                }
                Err(error) => {
                    tracing::error!(
                        error = format!("{error:#}"),
                        "can't use the new certificate for HTTPS: keeping the old one"
                    );
                    failed = Some(new);
                }
            }
        }
    }
}

/// The contents of both files.
fn read(certificate: &PathBuf, key: &PathBuf) -> anyhow::Result<Vec<u8>> {
    let read = |file: &PathBuf| std::fs::read(file).with_context(|| format!("read {}", file.display()));
    Ok([read(certificate)?, b"\n".to_vec(), read(key)?].concat())
}

fn parse(pem: &[u8]) -> anyhow::Result<ServerConfig> {
    let chain = CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>();
    let chain = chain.context("read the certificate of http.certificate")?;
    let key = PrivateKeyDer::from_pem_slice(pem).context("read the private key of http.key")?;
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(chain, key)
        .context("http.certificate and http.key don't belong together")?;
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(config)
}

/// Opens the listener. If the port is 0, the listener knows the actual one.
pub async fn bind(listen: SocketAddr) -> anyhow::Result<TcpListener> {
    TcpListener::bind(listen).await.with_context(|| format!("can't listen for HTTP requests on {listen}"))
}

/// Serves until `cancel`, over HTTPS if there is a certificate.
pub async fn serve(
    listener: TcpListener,
    tls: Option<ReloadingCertificate>,
    router: Router,
    cancel: CancellationToken,
) -> anyhow::Result<()> {
    let handle = Handle::new();
    let server = axum_server::from_tcp(listener.into_std()?)?.handle(handle.clone());
    // Live video is written in small pieces, which must not wait for each other.
    let server = server.first_request_timeout(FIRST_REQUEST).acceptor(NoDelayAcceptor::new());
    let service = router.into_make_service_with_connect_info::<SocketAddr>();
    let shutdown = async {
        cancel.cancelled().await;
        handle.graceful_shutdown(Some(LINGER));
        std::future::pending().await
    };
    let Some(tls) = tls else {
        return tokio::select! {
            served = server.serve(service) => served.context("serve HTTP"),
            () = shutdown => Ok(()),
        };
    };
    let server = server.acceptor(RustlsAcceptor::new(tls.config.clone()).acceptor(NoDelayAcceptor::new()));
    tokio::select! {
        served = server.serve(service) => served.context("serve HTTPS"),
        () = shutdown => Ok(()),
        () = tls.follow_files() => Ok(()),
    }
}
