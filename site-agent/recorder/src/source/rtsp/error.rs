//! Why a session didn't begin, or has ended.

use std::io;

use wire::camera_tls::{Fingerprint, HandshakeError};

use crate::source::access::AddressError;
use crate::source::device::login::LoginDenied;

#[derive(Debug)]
pub(crate) enum RtspError {
    Address(AddressError),
    /// No connection could be made.
    Unreachable(io::Error),
    Tls(HandshakeError),
    /// It shows this one instead of the pinned one.
    NewCertificate(Fingerprint),
    /// By the camera.
    Closed,
    Broken(io::Error),
    Status(u16),
    /// We didn't send the password.
    Denied(LoginDenied),
    /// Somebody has to change the camera or its configuration. The text continues "the camera …".
    Unsupported(String),
    /// Another attempt may work. The text continues "the camera …".
    Faulty(String),
    /// Unicast may work. The text continues "the camera …".
    NoMulticast(String),
}
