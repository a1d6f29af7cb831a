//! What all channels have in common: the ways in which an attempt can end.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use api::status::human;

pub(super) const CONNECT_MAX: Duration = Duration::from_secs(10);

/// With `Ok`, the message has reached all its addresses but those that are named.
pub type Outcome = Result<Missed, DeliveryError>;
/// By address.
pub type Missed = BTreeMap<String, DeliveryError>;

/// What a failure means for the message and for the next attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Setback {
    /// Nothing has got to the other side, so trying again costs it nothing.
    Unreachable,
    /// It can't take this now, or hasn't said whether it did.
    Later,
    /// It wants less of everything from this hub.
    TooFast,
    /// It will never take this message, but may take the next.
    MessageRefused,
    /// It takes nothing for this mail address.
    AddressRefused,
    /// It takes nothing until somebody mends the URL, the login or the like.
    ChannelRefused,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{why}")]
pub struct DeliveryError {
    pub setback: Setback,
    /// For how long the other side has asked to be left alone.
    pub asked_wait: Option<Duration>,
    /// A sentence without secrets. What another machine has said in it is one short line.
    pub why: String,
}

impl Setback {
    pub(crate) fn because(self, why: String) -> DeliveryError {
        DeliveryError { setback: self, asked_wait: None, why }
    }

    pub(super) fn too_late(self, peer: &dyn fmt::Display, limit: Duration) -> DeliveryError {
        self.because(format!("{peer} didn't answer within {}", human::duration(limit)))
    }
}

pub(super) fn is_loopback(host: &url::Host<impl AsRef<str>>) -> bool {
    match host {
        url::Host::Domain(name) => name.as_ref() == "localhost",
        url::Host::Ipv4(address) => address.is_loopback(),
        url::Host::Ipv6(address) => address.is_loopback(),
    }
}
