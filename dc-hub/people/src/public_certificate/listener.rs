//! The port with the public certificate. It is not that of `[http]`, where sites and `holdfast` of every release expect the
//! installation's certificate, whatever host name they use.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Router;
use rcgen::{CertificateParams, CustomExtension};
use rustls::pki_types::PrivateKeyDer;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use tokio_util::sync::CancellationToken;

use super::PublicCertificate;
use super::order::Proof;
use super::schedule::ORDER_MAX;

const ACME_PROTOCOL: &[u8] = b"acme-tls/1";
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// What the authority gets to see when it checks the name.
pub(super) struct Challenge {
    certificate: Arc<CertifiedKey>,
    since: Instant,
}

impl Challenge {
    pub(super) fn new(name: &str, proof: &Proof) -> anyhow::Result<Self> {
        let (key, mut params) = (wire::new_key()?, CertificateParams::new([name.to_owned()])?);
        params.custom_extensions = vec![CustomExtension::new_acme_identifier(proof)];
        let chain = vec![params.self_signed(&key)?.der().clone()];
        let provider = wire::crypto_provider();
        let key = provider.key_provider.load_private_key(PrivateKeyDer::Pkcs8(key.serialize_der().into()))?;
        Ok(Self { certificate: Arc::new(CertifiedKey::new(chain, key)), since: wire::clock::now() })
    }
}

struct Resolver {
    public: Arc<PublicCertificate>,
    meanwhile: Option<Arc<dyn ResolvesServerCert>>,
}

impl fmt::Debug for Resolver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the public certificate")
    }
}

impl ResolvesServerCert for Resolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        if hello.alpn().is_some_and(|offered| offered.eq([ACME_PROTOCOL])) {
            let challenge = self.public.challenge.lock();
            let current =
                challenge.as_ref().filter(|challenge| wire::clock::since(challenge.since) < ORDER_MAX);
            return current.map(|challenge| challenge.certificate.clone());
        }
        self.public.store.for_tls().or_else(|| self.meanwhile.as_ref()?.resolve(hello))
    }
}

impl PublicCertificate {
    /// Serves until `cancel`, with the certificate of `meanwhile` until there is a public one. A port that can't be opened is
    /// a problem in the status and doesn't stop the node, whose standbys have to record.
    pub async fn serve(
        self: Arc<Self>,
        meanwhile: Option<Arc<dyn ResolvesServerCert>>,
        router: Router,
        cancel: CancellationToken,
    ) {
        let Some(address) = self.settings.as_ref().map(|settings| settings.listen) else { return };
        let resolver = Arc::new(Resolver { public: self.clone(), meanwhile });
        while !cancel.is_cancelled() {
            let served = async {
                let listener = serve::bind(address).await?;
                *self.not_listening.lock() = None;
                serve::serve_with(listener, resolver.clone(), ACME_PROTOCOL, router.clone(), cancel.clone())
                    .await
            };
            let Err(error) = served.await else { return };
            let mut why = format!("{error:#}");
            if error.downcast_ref().map(std::io::Error::kind) == Some(std::io::ErrorKind::PermissionDenied) {
                why += "; ports below 1024 need CAP_NET_BIND_SERVICE";
            }
            if self.not_listening.lock().replace(why.clone()).as_ref() != Some(&why) {
                tracing::error!(why, "the public name isn't served; trying again");
            }
            cancel.run_until_cancelled(tokio::time::sleep(RETRY_INTERVAL)).await;
        }
    }
}
