//! Checks the certificate of a hub node: its chain, and that no issuer in it is revoked.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::{DigitallySignedStruct, Error, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};

use super::identity::Identity;
use super::names::issued;
use crate::time::UnixMicros;

#[derive(Debug)]
pub(super) struct RevocationVerifier {
    pub(super) chain: Arc<dyn ServerCertVerifier>,
    pub(super) identity: Identity,
    /// The name that the certificate must have instead of the one in the hello.
    pub(super) required_name: Option<ServerName<'static>>,
}

impl ServerCertVerifier for RevocationVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        mut now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        // A gateway knows only the earliest that the time can be. It can tell that a certificate has expired, but not that it
        // isn't valid yet, or it would refuse every hub node that was added while it was switched off.
        if self.identity.gateway().is_ok() {
            let starts = intermediates.iter().chain([end_entity]).filter_map(|cert| issued(cert).ok());
            now = now.max(UnixTime::since_unix_epoch(starts.max().unwrap_or_default().since(UnixMicros(0))));
        }
        let name = self.required_name.as_ref().unwrap_or(name);
        let verified = self.chain.verify_server_cert(end_entity, intermediates, name, ocsp, now)?;
        self.identity.revoked_issuers().borrow().check(end_entity, intermediates)?;
        Ok(verified)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chain.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chain.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chain.supported_verify_schemes()
    }
}
