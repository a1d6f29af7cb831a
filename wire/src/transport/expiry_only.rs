//! Checks a hub's certificate on a machine that knows only the earliest that the time can be.
//!
//! Such a machine can tell that a certificate has expired, but not that it isn't valid yet. It would otherwise
//! refuse every hub node that was added while it was switched off.

use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::{DigitallySignedStruct, Error, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};

use super::names::issued;
use crate::time::UnixMicros;

#[derive(Debug)]
pub(super) struct ExpiryOnlyVerifier(pub(super) Arc<WebPkiServerVerifier>);

impl ServerCertVerifier for ExpiryOnlyVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        earliest: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let starts = intermediates.iter().chain([end_entity]).filter_map(|cert| issued(cert).ok());
        let start = UnixTime::since_unix_epoch(starts.max().unwrap_or_default().since(UnixMicros(0)));
        self.0.verify_server_cert(end_entity, intermediates, name, ocsp, earliest.max(start))
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}
