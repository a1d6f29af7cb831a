//! Explains broken connections to people.
//!
//! TLS only sends a number to the other side. In TLS 1.3 the client finishes the handshake first, so a site
//! only learns that its certificate was rejected when it believes that it is connected. Use [`explain`] for
//! every error that ends a connection, not only for failed handshakes.

use std::io;

use quinn::ConnectionError;
use rustls::AlertDescription;

/// Why a connection ended and what to do, in one line.
pub fn explain(error: &ConnectionError) -> String {
    match error {
        ConnectionError::TransportError(error) => match alert(u64::from(error.code)) {
            Some(alert) => {
                format!("we rejected the other side's certificate: {}", finding(alert, &error.reason))
            }
            None => format!("the other side violated the QUIC protocol: {error}"),
        },
        ConnectionError::ConnectionClosed(close) => match alert(u64::from(close.error_code)) {
            Some(alert) => format!("the other side refused us in the handshake: {}", meaning(alert)),
            None => format!("the other side closed the connection with a QUIC error: {close}"),
        },
        ConnectionError::ApplicationClosed(close) => format!("the other side closed the connection: {close}"),
        ConnectionError::Reset => {
            "the other side doesn't know the connection any more; most likely it has restarted".to_owned()
        }
        ConnectionError::TimedOut => "timed out: the network path or the other side is down".to_owned(),
        ConnectionError::VersionMismatch => "the other side speaks another version of QUIC".to_owned(),
        ConnectionError::LocallyClosed => "we closed the connection".to_owned(),
        ConnectionError::CidsExhausted => "this endpoint has no connection ids left: restart it".to_owned(),
    }
}

/// The TLS alert in a QUIC error code (RFC 9001, 4.8).
fn alert(code: u64) -> Option<u8> {
    code.checked_sub(0x100).and_then(|alert| u8::try_from(alert).ok())
}

/// Like [`explain`], for TLS over TCP.
pub fn explain_io(error: &io::Error) -> String {
    match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(why)) => {
            let alert = u8::from(AlertDescription::from(why.clone()));
            format!("we rejected the other side's certificate: {}", finding(alert, &why.to_string()))
        }
        Some(rustls::Error::AlertReceived(alert)) => {
            format!("the other side refused us in the handshake: {}", meaning(u8::from(*alert)))
        }
        // rustls' own message contains a link to its manual.
        _ if error.kind() == io::ErrorKind::UnexpectedEof => {
            "the other side closed the connection".to_owned()
        }
        _ => error.to_string(),
    }
}

/// Explains a failure of our own check from the alert that it caused. `message` is rustls' message.
fn finding(alert: u8, message: &str) -> String {
    let finding = match alert {
        // For two authorities with the same name, only the signature is wrong.
        48 | 51 => {
            "it is not signed by the authority that we trust: both sides need certificates of the same authority"
        }
        45 => "it has expired or is not valid yet, by this machine's clock: renew it, or set the clock",
        44 => "the issuer that signed it is revoked",
        42 => "it was issued for another name: is the address correct?",
        _ => return message.to_owned(),
    };
    finding.to_owned()
}

/// Explains a received alert (RFC 8446, 6.2).
fn meaning(alert: u8) -> String {
    match alert {
        116 => "it requires a certificate, and we sent none".to_owned(),
        48 => "it doesn't trust the authority that signed our certificate: both sides need the same one"
            .to_owned(),
        51 => "our certificate or handshake is not signed by the authority it trusts".to_owned(),
        45 => "our certificate has expired, or is not valid yet, by the other side's clock".to_owned(),
        44 => "the issuer of our certificate was revoked: this machine has to join again".to_owned(),
        49 => {
            "our certificate is valid, but not for this purpose: a hub needs a site's, a site needs a hub's"
                .to_owned()
        }
        42 | 43 | 46 => "it can't use our certificate: was it made for this purpose?".to_owned(),
        120 => "it doesn't speak Holdfast: is the address another service's?".to_owned(),
        40 | 70 => "the two sides have no TLS version or cipher in common".to_owned(),
        other => format!("TLS alert {other}"),
    }
}
