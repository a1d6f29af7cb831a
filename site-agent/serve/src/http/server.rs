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
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use service::config::http::TlsFiles;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::client::OverTls;

/// How long responses in progress may take when shutting down. A client may be watching live video.
const LINGER: Duration = Duration::from_secs(3);
/// A client has to send its first request within this time.
const FIRST_REQUEST: Duration = Duration::from_secs(10);
/// HTTP/1.1 has this long for each later head, from the end of the answer before. Proxies close an idle connection earlier.
const NEXT_HEAD: Duration = Duration::from_secs(300);
/// What a connection of HTTP/1.1 buffers, and so the longest head. HTTP/2 allows a head of 16 KiB.
const BUFFER_BYTES: usize = 64 << 10;
/// What a body may send over HTTP/2 before it is read. A connection has four times as much, so one that waits stops no other.
const STREAM_WINDOW_BYTES: u32 = 256 << 10;
/// How often the certificate files are checked for changes.
const CERTIFICATE_CHECKS: Duration = Duration::from_secs(5);

/// A certificate and its key, which are reloaded when their files change.
pub struct ReloadingCertificate {
    files: TlsFiles,
    served: Arc<CertifiedKey>,
    config: RustlsConfig,
}

impl ReloadingCertificate {
    pub fn load(certificate: PathBuf, key: PathBuf) -> anyhow::Result<Self> {
        let files = TlsFiles { certificate, key };
        let served = read(&files)?;
        Ok(Self { config: RustlsConfig::from_config(config_with(&served)?), files, served })
    }

    /// It follows the files while [`Self::follow_files`] runs.
    pub fn config(&self) -> RustlsConfig {
        self.config.clone()
    }

    /// Likewise, for a listener that has other certificates too.
    pub fn resolver(&self) -> Arc<dyn ResolvesServerCert> {
        Arc::new(Current(self.config()))
    }

    /// Applies changes of the files. Never returns.
    pub async fn follow_files(mut self) {
        let mut checks = tokio::time::interval(CERTIFICATE_CHECKS);
        let mut failed = None;
        loop {
            checks.tick().await;
            if !self.files.certificate.exists() || !self.files.key.exists() {
                continue; // being replaced
            }
            let error = self.reload().err().map(|error| format!("{error:#}"));
            if let Some(error) = error.as_ref().filter(|_| error != failed) {
                tracing::error!(error, "can't use the new certificate for HTTPS: keeping the old one");
            }
            failed = error;
        }
    }

    fn reload(&mut self) -> anyhow::Result<()> {
        let new = read(&self.files)?;
        if new.cert != self.served.cert {
            self.config.reload_from_config(config_with(&new)?);
            self.served = new;
            tracing::info!(file = %self.files.certificate.display(), "using a new certificate for HTTPS");
        }
        Ok(())
    }
}

#[derive(Debug)]
struct Current(RustlsConfig);

impl ResolvesServerCert for Current {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.0.get_inner().cert_resolver.resolve(hello)
    }
}

fn read(files: &TlsFiles) -> anyhow::Result<Arc<CertifiedKey>> {
    files.load().map(Arc::new).map_err(|(key, message)| anyhow::anyhow!("{key}: {message}"))
}

fn config_with(served: &Arc<CertifiedKey>) -> anyhow::Result<Arc<ServerConfig>> {
    server_config(Arc::new(SingleCertAndKey::from(served.clone()))).map(Arc::new)
}

fn server_config(certificates: Arc<dyn ResolvesServerCert>) -> anyhow::Result<ServerConfig> {
    let provider = wire::crypto_provider();
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_cert_resolver(certificates);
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
    let Some(tls) = tls else { return run(listener, None, router, cancel).await };
    let serving = run(listener, Some(tls.config()), router, cancel);
    tokio::select! {
        served = serving => served,
        () = tls.follow_files() => Ok(()),
    }
}

/// Serves HTTPS on a further listener until `cancel`. Handshakes may agree on `protocol` instead of HTTP.
pub async fn serve_with(
    listener: TcpListener,
    certificates: Arc<dyn ResolvesServerCert>,
    protocol: &[u8],
    router: Router,
    cancel: CancellationToken,
) -> anyhow::Result<()> {
    let mut config = server_config(certificates)?;
    config.alpn_protocols.push(protocol.to_vec());
    let tls = RustlsConfig::from_config(Arc::new(config));
    run(listener, Some(tls), router.layer(axum::Extension(OverTls)), cancel).await
}

async fn run(
    listener: TcpListener,
    tls: Option<RustlsConfig>,
    router: Router,
    cancel: CancellationToken,
) -> anyhow::Result<()> {
    let handle = Handle::new();
    let mut server = axum_server::from_tcp(listener.into_std()?)?.handle(handle.clone());
    server.http_builder().http1().max_buf_size(BUFFER_BYTES).header_read_timeout(NEXT_HEAD);
    server.http_builder().http2().initial_stream_window_size(STREAM_WINDOW_BYTES);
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
    let server = server.acceptor(RustlsAcceptor::new(tls).acceptor(NoDelayAcceptor::new()));
    tokio::select! {
        served = server.serve(service) => served.context("serve HTTPS"),
        () = shutdown => Ok(()),
    }
}
