//! Who sends, through which server, and to whom.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::digest::{SHA256, digest};

use super::http::Ping;
use super::letter::Addresses;
use super::mail::{Mail, Mailer};
use super::webhook::Webhook;

#[derive(Clone, Debug, PartialEq)]
pub struct Route {
    /// A rule, the report or the ping.
    pub(crate) user: String,
    pub(crate) destination: Destination,
    /// A webhook counts as one address.
    pub addresses: Addresses,
}

/// All the settings for which the other side could refuse this hub. So mended settings are another destination.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Destination {
    Mail(Mailer),
    Web(Webhook),
}

impl Route {
    pub fn of_mail(user: &str, mail: &Mail) -> Self {
        let destination = Destination::Mail(mail.mailer.clone());
        Self { user: user.to_owned(), destination, addresses: mail.recipients.addresses() }
    }

    pub fn of_ping(ping: &Ping) -> Self {
        Self::of_webhook("ping", Webhook { endpoint: ping.endpoint.clone(), key: None, template: None })
    }

    pub(super) fn of_webhook(user: &str, webhook: Webhook) -> Self {
        let addresses = [webhook.endpoint.to_string()].into();
        Self { user: user.to_owned(), destination: Destination::Web(webhook), addresses }
    }

    /// Stands for the URL, which is a secret, where it is noted that the other side has asked for a wait.
    pub(crate) fn url_digest(&self) -> Option<String> {
        let Destination::Web(webhook) = &self.destination else { return None };
        Some(STANDARD.encode(&digest(&SHA256, webhook.endpoint.reveal().as_bytes()).as_ref()[..9]))
    }
}
