//! For how long each reply of a mail server is awaited, and what a negative one means, by RFC 5321.

use std::time::Duration;

use super::delivery::Setback;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// With EHLO and STARTTLS.
    Greeting,
    Login,
    Sender,
    Recipient,
    Data,
    /// The mail itself, and the reply to its end.
    Content,
}

impl Stage {
    /// Section 4.5.3.2. A server may have delivered a mail long before it confirms it, so less patience makes copies.
    pub(super) fn limit(self) -> Duration {
        let minutes = match self {
            Self::Greeting | Self::Login | Self::Sender | Self::Recipient => 5,
            Self::Data => 2,
            Self::Content => 3 + 10,
        };
        Duration::from_secs(minutes * 60)
    }

    pub(super) fn is_about_login(self, code: u16) -> bool {
        matches!(code, 530 | 534 | 535 | 538) && self != Self::Greeting || self == Self::Login && code != 421
    }

    /// `text` follows the code in the reply.
    pub(super) fn setback(self, code: u16, text: &str) -> Setback {
        // Exchange checks the right to use the sender's address, and Gmail the daily quota, only when they get the mail.
        let is_of_account =
            text.starts_with("5.7.60 ") || text.starts_with("5.4.5 ") || text.contains("SendAsDenied");
        match (self, code) {
            // Also a login that fails for the time being counts towards a ban.
            _ if self.is_about_login(code) || is_of_account => Setback::ChannelRefused,
            (_, 421) | (Self::Greeting | Self::Sender, ..500) => Setback::TooFast,
            // Section 4.5.3.1.10: older servers say 552 for too many recipients.
            (_, ..500) | (Self::Recipient, 552) => Setback::Later,
            (Self::Recipient, _) => Setback::AddressRefused,
            (Self::Sender, 552) | (Self::Content, _) => Setback::MessageRefused,
            // So far the server has seen nothing of the message.
            (Self::Greeting | Self::Login | Self::Sender | Self::Data, _) => Setback::ChannelRefused,
        }
    }
}
