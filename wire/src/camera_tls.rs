//! TLS to cameras, for recorders and gateways.
//!
//! Cameras sign their own certificates, often with wrong names and dates. So no authority, name or date is checked: the
//! handshake proves that the camera has the certificate's key, and the caller compares the fingerprint before it sends anything.

use std::str::FromStr;
use std::sync::Arc;
use std::{fmt, io};

use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::{AlertDescription, CertificateError, DigitallySignedStruct, Error, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::text::as_string;

/// SHA-256 of a certificate, written as browsers and OpenSSL show it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Fingerprint(pub [u8; 32]);

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("isn't a SHA-256 fingerprint, which has 64 hexadecimal digits")]
pub struct InvalidFingerprint;

impl Fingerprint {
    pub fn of(certificate: &[u8]) -> Self {
        let mut digest = [0; 32];
        digest.copy_from_slice(ring::digest::digest(&ring::digest::SHA256, certificate).as_ref());
        Self(digest)
    }

    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self)
    }

    /// For a field that is empty without one.
    pub fn to_field(fingerprint: Option<Self>) -> bytes::Bytes {
        fingerprint.map(|fingerprint| fingerprint.0.to_vec().into()).unwrap_or_default()
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.map(|byte| format!("{byte:02X}")).join(":"))
    }
}

/// In either case, with or without separators, and with a label before it.
impl FromStr for Fingerprint {
    type Err = InvalidFingerprint;

    fn from_str(text: &str) -> Result<Self, InvalidFingerprint> {
        let text = input::pasted::trim(text).to_ascii_lowercase();
        let text = text.rsplit('=').next().unwrap_or_default().trim_start_matches("sha256:");
        let digits = text.replace(|digit: char| digit.is_whitespace() || ":-".contains(digit), "");
        hex::FromHex::from_hex(digits).map(Self).map_err(|_| InvalidFingerprint)
    }
}

as_string!(Fingerprint);

/// The texts continue "the camera …".
#[derive(Debug, thiserror::Error)]
pub enum HandshakeError {
    #[error("doesn't speak TLS at this port: check the port, or write rtsp://")]
    NotTls,
    #[error(
        "offers only outdated encryption: update it, give it a key of at least 2048 bits, or use rtsp://"
    )]
    Outdated,
    #[error("broke off the TLS handshake: check that this is its port for rtsps")]
    Broken,
}

impl From<io::Error> for HandshakeError {
    fn from(error: io::Error) -> Self {
        use AlertDescription::{HandshakeFailure, InsufficientSecurity, ProtocolVersion};
        match error.get_ref().and_then(|error| error.downcast_ref()) {
            Some(Error::InvalidMessage(_)) => Self::NotTls,
            Some(
                Error::PeerIncompatible(_)
                | Error::InvalidCertificate(_)
                | Error::AlertReceived(HandshakeFailure | InsufficientSecurity | ProtocolVersion),
            ) => Self::Outdated,
            _ => Self::Broken,
        }
    }
}

/// The caller sets the timeout. No host name is sent, since a gateway knows none and must get the same certificate.
pub async fn handshake<S: AsyncRead + AsyncWrite + Unpin>(
    connection: S,
) -> Result<(TlsStream<S>, Fingerprint), HandshakeError> {
    let provider = crate::crypto_provider();
    let verifier = Arc::new(ProofOfKey(provider.signature_verification_algorithms));
    let mut config = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_no_client_auth();
    config.resumption = Resumption::disabled();
    let nameless = ServerName::from(std::net::Ipv4Addr::UNSPECIFIED);
    let stream = TlsConnector::from(Arc::new(config)).connect(nameless, connection).await?;
    let certificate = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
    let fingerprint = Fingerprint::of(certificate.ok_or(HandshakeError::Broken)?);
    Ok((stream, fingerprint))
}

#[derive(Debug)]
struct ProofOfKey(WebPkiSupportedAlgorithms);

/// rustls would refuse the certificates of version 1 that many devices make.
fn public_key<'a>(certificate: &'a [u8]) -> Result<SubjectPublicKeyInfoDer<'a>, Error> {
    let (_, parsed) =
        x509_parser::parse_x509_certificate(certificate).map_err(|_| CertificateError::BadEncoding)?;
    Ok(parsed.tbs_certificate.subject_pki.raw.into())
}

impl ServerCertVerifier for ProofOfKey {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let key = public_key(certificate)?;
        let key = webpki::RawPublicKeyEntity::try_from(&key).map_err(|_| CertificateError::BadEncoding)?;
        let of_scheme = self.0.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme);
        let mut algorithms = of_scheme.flat_map(|(_, algorithms)| *algorithms);
        match algorithms
            .any(|algorithm| key.verify_signature(*algorithm, message, signed.signature()).is_ok())
        {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(CertificateError::BadSignature.into()),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        rustls::crypto::verify_tls13_signature_with_raw_key(
            message,
            &public_key(certificate)?,
            signed,
            &self.0,
        )
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use rustls::sign::{CertifiedKey, SingleCertAndKey};
    use rustls::version::{TLS12, TLS13};
    use rustls_pki_types::PrivateKeyDer;
    use tokio::io::AsyncWriteExt;

    use super::*;

    #[test]
    fn a_fingerprint_is_read_as_people_copy_it() {
        let fingerprint = Fingerprint::of(b"a");
        let (shown, bare) =
            (fingerprint.to_string(), fingerprint.to_string().replace(':', "").to_lowercase());
        for text in [
            &shown,
            &bare,
            &format!("sha256 Fingerprint={shown}\n"),
            &format!("SHA256:{bare}"),
            &shown.replace(':', " "),
        ] {
            assert_eq!(text.parse(), Ok(fingerprint), "{text}");
        }
        for text in ["", &bare[1..], &format!("{bare}0"), &bare.replace('a', "g")] {
            assert_eq!(text.parse::<Fingerprint>(), Err(InvalidFingerprint), "{text}");
        }
    }

    #[tokio::test]
    async fn a_certificate_counts_only_with_its_key() {
        let [own, other] = [(); 2].map(|()| rcgen::generate_simple_self_signed(["cam".to_owned()]).unwrap());
        for (version, (signer, is_genuine)) in [&TLS12, &TLS13]
            .into_iter()
            .flat_map(|version| [(version, (&own, true)), (version, (&other, false))])
        {
            let provider = crate::crypto_provider();
            let key = PrivateKeyDer::Pkcs8(signer.signing_key.serialize_der().into());
            let shown = CertifiedKey::new(
                vec![own.cert.der().clone()],
                provider.key_provider.load_private_key(key).unwrap(),
            );
            let config = rustls::ServerConfig::builder_with_provider(provider)
                .with_protocol_versions(&[version])
                .unwrap();
            let config =
                config.with_no_client_auth().with_cert_resolver(Arc::new(SingleCertAndKey::from(shown)));
            let (near, far) = tokio::io::duplex(1 << 16);
            let (found, _camera) =
                tokio::join!(handshake(near), tokio_rustls::TlsAcceptor::from(Arc::new(config)).accept(far));
            assert_eq!(
                found.ok().map(|(_, found)| found),
                is_genuine.then(|| Fingerprint::of(own.cert.der()))
            );
        }
    }

    #[tokio::test]
    async fn a_plain_port_is_named_as_the_cause() {
        let (near, mut far) = tokio::io::duplex(1 << 16);
        far.write_all(b"RTSP/1.0 400 Bad Request\r\n\r\n").await.unwrap();
        assert!(matches!(handshake(near).await, Err(HandshakeError::NotTls)));
    }
}
