//! A mail and those who get it.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use api::alerts::AlertMessage;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use lettre::message::{Mailbox, MultiPart};
use lettre::{Address, Message};

use super::delivery::{DeliveryError, Setback};
use super::layout::{self, one_line};

const RECIPIENTS_MAX: usize = 50;

/// Without the names of their owners.
pub type Addresses = BTreeSet<String>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Letter {
    /// Becomes the Message-ID, by which mail programs drop repetitions. Letters, digits and hyphens.
    pub id: String,
    pub subject: String,
    pub text: String,
    pub html: String,
    pub attachment: Option<Attachment>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attachment {
    pub name: String,
    pub content_type: String,
    pub bytes: Vec<u8>,
}

/// 1 to 50 valid addresses. Displayed as the first and a count.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recipients(Arc<[Mailbox]>);

impl Recipients {
    /// Each is `ops@example.com` or `Name <ops@example.com>`. The errors name every one that is neither.
    pub fn parse<'a>(addresses: impl IntoIterator<Item = &'a str>) -> Result<Self, Vec<String>> {
        let (mut mailboxes, mut errors) = (Vec::<Mailbox>::new(), Vec::new());
        for address in addresses {
            match Self::mailbox(address) {
                Ok(new) if mailboxes.iter().any(|known| known.email == new.email) => {}
                Ok(_) if mailboxes.len() == RECIPIENTS_MAX => {
                    errors.push(format!("has more than {RECIPIENTS_MAX} addresses; use a mailing list"));
                    break;
                }
                Ok(new) => mailboxes.push(new),
                Err(error) => errors.push(error),
            }
        }
        if mailboxes.is_empty() && errors.is_empty() {
            errors.push("has no address; write, for example, [\"ops@example.com\"]".to_owned());
        }
        if errors.is_empty() { Ok(Self(mailboxes.into())) } else { Err(errors) }
    }

    pub(crate) fn mailbox(text: &str) -> Result<Mailbox, String> {
        let text = text.trim();
        let is_plain = text.len() <= 320 && !text.contains(char::is_control);
        is_plain.then(|| text.parse().ok()).flatten().ok_or_else(|| {
            format!(
                "has `{}`, which is not one mail address such as ops@example.com",
                wire::text::excerpt(text)
            )
        })
    }

    pub(crate) fn addresses(&self) -> Addresses {
        self.0.iter().map(|mailbox| mailbox.email.to_string()).collect()
    }

    pub(super) fn among(&self, chosen: &Addresses) -> Vec<Address> {
        let all = self.0.iter().map(|mailbox| mailbox.email.clone());
        all.filter(|address| chosen.contains(&address.to_string())).collect()
    }
}

impl fmt::Display for Recipients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match Vec::from_iter(self.addresses()).as_slice() {
            [first, others @ ..] if !others.is_empty() => write!(f, "{first} and {} more", others.len()),
            one => f.write_str(&one.concat()),
        }
    }
}

impl Letter {
    pub(super) fn of(message: &AlertMessage) -> Self {
        let picture = message.picture.as_ref().and_then(|picture| STANDARD.decode(picture).ok());
        Self {
            id: message.id.clone(),
            subject: message.subject.clone(),
            text: layout::text(message),
            html: layout::html(message),
            attachment: picture.map(|bytes| Attachment {
                name: "picture.jpg".to_owned(),
                content_type: "image/jpeg".to_owned(),
                bytes,
            }),
        }
    }

    pub(super) fn compose(self, from: &Mailbox, to: &Recipients) -> Result<Message, DeliveryError> {
        let failed = |error: &dyn fmt::Display| {
            Setback::MessageRefused.because(format!("can't write the mail: {error}"))
        };
        let id = self.id.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
        let now = Duration::from_micros(wire::clock::wall().0.try_into().unwrap_or_default());
        // Keeps out-of-office replies away.
        let automatic =
            HeaderValue::new(HeaderName::new_from_ascii_str("Auto-Submitted"), "auto-generated".into());
        let head = to.0.iter().cloned().fold(Message::builder(), |head, mailbox| head.to(mailbox));
        let head = head
            .from(from.clone())
            .date(SystemTime::UNIX_EPOCH + now)
            .message_id(Some(format!("<{id}@{}>", domain(from))))
            // A mail program would decode what follows `=?`, line breaks included.
            .subject(one_line(&self.subject).replace("=?", "= ?"))
            .raw_header(automatic);
        let mut body = MultiPart::alternative_plain_html(self.text, self.html);
        if let Some(Attachment { name, content_type, bytes }) = self.attachment {
            let content_type = ContentType::parse(&content_type).map_err(|error| failed(&error))?;
            let part = lettre::message::Attachment::new(one_line(&name)).body(bytes, content_type);
            body = MultiPart::mixed().multipart(body).singlepart(part);
        }
        head.multipart(body).map_err(|error| failed(&error))
    }
}

/// In ASCII.
pub(super) fn domain(mailbox: &Mailbox) -> String {
    url::Host::parse(mailbox.email.domain()).map_or_else(|_| "localhost".to_owned(), |host| host.to_string())
}
