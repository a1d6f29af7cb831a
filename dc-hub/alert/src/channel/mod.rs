//! The ways out of the hub: mail, webhooks and the ping. Each call is one attempt.

mod delivery;
mod http;
mod layout;
mod letter;
mod mail;
mod template;
#[cfg(test)]
mod tests;
mod webhook;

use api::alerts::AlertMessage;

pub use delivery::{ATTEMPT_MAX, DeliveryError};
pub use http::{Endpoint, Ping};
pub use letter::{Attachment, Letter, Recipients};
pub(crate) use mail::{Encryption, Login, MailServer};
pub use mail::{Mail, Mailer};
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

    /// Takes at most [`ATTEMPT_MAX`].
    pub async fn send(&self, message: &AlertMessage) -> Result<(), DeliveryError> {
        match self {
            Self::Mail(mail) => mail.send(message).await,
            Self::Webhook(webhook) => webhook.send(message).await,
        }
    }
}
