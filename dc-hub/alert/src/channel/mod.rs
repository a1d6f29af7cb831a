//! The ways out of the hub: mail, webhooks and the ping. Each call is one attempt.

mod delivery;
mod http;
mod http_answer;
mod layout;
mod letter;
mod mail;
mod route;
mod smtp_reply;
mod template;
#[cfg(test)]
mod tests;
mod webhook;

use api::alerts::AlertMessage;

pub use delivery::{DeliveryError, Missed, Outcome, Setback};
pub use http::{Endpoint, Ping};
pub use letter::{Addresses, Attachment, Letter, Recipients};
pub(crate) use mail::{Encryption, Login, MailServer};
pub use mail::{Mail, Mailer};
pub(crate) use route::Destination;
pub use route::Route;
pub use template::Template;
pub use webhook::{SigningKey, Webhook};

#[derive(Clone, Debug, PartialEq)]
pub enum Channel {
    Mail(Mail),
    Webhook(Webhook),
}

impl Channel {
    /// Without secrets.
    pub fn name(&self) -> String {
        match self {
            Self::Mail(mail) => format!("mail to {}", mail.recipients),
            Self::Webhook(webhook) => format!("webhook at {}", webhook.endpoint),
        }
    }

    /// `user` tells apart those who send through the same channel.
    pub fn route(&self, user: &str) -> Route {
        match self {
            Self::Mail(mail) => Route::of_mail(user, mail),
            Self::Webhook(webhook) => Route::of_webhook(user, webhook.clone()),
        }
    }

    /// `to` are some of its route's addresses. A mail may take many minutes.
    pub async fn send(&self, message: &AlertMessage, to: &Addresses) -> Outcome {
        match self {
            Self::Mail(mail) => mail.send(Letter::of(message), to).await,
            Self::Webhook(webhook) => webhook.send(message).await,
        }
    }
}
