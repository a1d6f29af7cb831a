//! Hands mail to an SMTP server.

use std::fmt;
use std::sync::Arc;

use api::alerts::{AlertEvent, AlertMessage};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use lettre::message::Mailbox;
use lettre::transport::smtp::authentication::Credentials;
use lettre::transport::smtp::client::{Certificate, CertificateStore, Tls, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use lettre::transport::smtp::{AsyncSmtpTransportBuilder, Error};
use lettre::{AsyncSmtpTransport, AsyncTransport, Message, Tokio1Executor};
use service::config::Secret;
use url::Host;
use wire::text::excerpt;

use super::delivery::{DeliveryError, in_time, is_loopback};
use super::layout;
use super::letter::{self, Attachment, Letter, Recipients};

/// The channel.
#[derive(Clone, Debug, PartialEq)]
pub struct Mail {
    pub mailer: Mailer,
    pub recipients: Recipients,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Mailer(pub(crate) Arc<MailServer>);

#[derive(Debug, PartialEq)]
pub(crate) struct MailServer {
    pub(crate) host: Host,
    pub(crate) port: u16,
    pub(crate) encryption: Encryption,
    /// In DER. Empty: the system's.
    pub(crate) authorities: Vec<Vec<u8>>,
    pub(crate) login: Option<Login>,
    pub(crate) from: Mailbox,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Encryption {
    /// Nothing is sent to a server that doesn't offer it.
    #[default]
    StartTls,
    Implicit,
    None,
}

#[derive(Debug, PartialEq)]
pub(crate) struct Login {
    pub(crate) username: String,
    pub(crate) password: Secret,
}

/// Whose refusal by the server is a failure.
#[derive(Clone, Copy, PartialEq)]
enum MustReach {
    Everybody,
    Somebody,
}

impl Mail {
    pub(super) async fn send(&self, message: &AlertMessage) -> Result<(), DeliveryError> {
        let letter = Letter {
            id: message.id.clone(),
            subject: message.subject.clone(),
            text: layout::text(message),
            html: layout::html(message),
            attachment: message.picture.as_ref().and_then(|picture| STANDARD.decode(picture).ok()).map(
                |bytes| Attachment {
                    name: "picture.jpg".to_owned(),
                    content_type: "image/jpeg".to_owned(),
                    bytes,
                },
            ),
        };
        let must_reach =
            if message.event == AlertEvent::Test { MustReach::Everybody } else { MustReach::Somebody };
        self.mailer.deliver(&self.recipients, letter, must_reach).await
    }
}

impl Mailer {
    /// One attempt. An address that the server refuses for good is logged, and doesn't keep the mail from the others.
    pub async fn send(&self, to: &Recipients, letter: Letter) -> Result<(), DeliveryError> {
        self.deliver(to, letter, MustReach::Somebody).await
    }

    async fn deliver(
        &self,
        to: &Recipients,
        letter: Letter,
        must_reach: MustReach,
    ) -> Result<(), DeliveryError> {
        let server = &self.0;
        let message = letter.compose(&server.from, to)?;
        in_time(&server.to_string(), async {
            // Reads the system's certificates.
            let own = Arc::clone(server);
            let transport = tokio::task::spawn_blocking(move || own.transport()).await;
            let transport =
                transport.map_err(|_| DeliveryError(format!("the mail to {server} was interrupted")))?;
            let transport = transport.map_err(|error| server.explain(&error))?;
            let Err(error) = submit(transport.clone(), message.clone()).await else { return Ok(()) };
            let refusal = server.explain(&error);
            if must_reach == MustReach::Everybody
                || !to.are_several()
                || !error.is_permanent()
                || is_about_login(&error)
            {
                return Err(refusal);
            }
            submit(transport.allow_partial_recipients(true), message)
                .await
                .map_err(|error| server.explain(&error))?;
            tracing::error!("a mail to {to} has reached only some of them: {refusal}");
            Ok(())
        })
        .await
    }
}

async fn submit(transport: AsyncSmtpTransportBuilder, message: Message) -> Result<(), Error> {
    transport.build::<Tokio1Executor>().send(message).await.map(drop)
}

fn is_about_login(error: &Error) -> bool {
    error.status().is_some_and(|code| matches!(u16::from(code), 530 | 534 | 535))
}

impl MailServer {
    /// Whether others on the network can read what is sent.
    pub(crate) fn is_exposed(&self) -> bool {
        self.encryption == Encryption::None && !is_loopback(&self.host)
    }

    fn transport(&self) -> Result<AsyncSmtpTransportBuilder, Error> {
        let host = self.host.to_string().replace(['[', ']'], "");
        let tls = match self.encryption {
            Encryption::StartTls => Tls::Required(self.tls(&host)?),
            Encryption::Implicit => Tls::Wrapper(self.tls(&host)?),
            Encryption::None => Tls::None,
        };
        let transport = AsyncSmtpTransport::<Tokio1Executor>::builder_dangerous(host)
            .port(self.port)
            .tls(tls)
            .hello_name(ClientId::Domain(letter::domain(&self.from)));
        Ok(match &self.login {
            Some(Login { username, password }) => {
                transport.credentials(Credentials::new(username.clone(), password.reveal().to_owned()))
            }
            None => transport,
        })
    }

    fn tls(&self, host: &str) -> Result<TlsParameters, Error> {
        let mut tls = TlsParameters::builder(host.to_owned());
        for authority in &self.authorities {
            let authority = Certificate::from_der(authority.clone())?;
            tls = tls.certificate_store(CertificateStore::None).add_root_certificate(authority);
        }
        tls.build()
    }

    fn explain(&self, error: &Error) -> DeliveryError {
        let cause = std::error::Error::source(error).map_or_else(|| error.to_string(), ToString::to_string);
        let cause = match &self.login {
            Some(login) => excerpt(&cause.replace(login.password.reveal(), "…")),
            None => excerpt(&cause),
        };
        DeliveryError(match error.status() {
            Some(code) if is_about_login(error) => {
                format!("{self} refused the login ({code} {cause}); check mail.username and its password")
            }
            Some(code) => format!("{self} refused the mail ({code} {cause})"),
            None if cause.contains("certificate") => {
                format!("can't trust {self}: {cause}; check mail.server and mail.ca")
            }
            None if error.is_client()
                || error.is_response()
                || error.is_tls()
                || cause.contains("corrupt message") =>
            {
                format!("can't talk to {self}: {cause}; check mail.tls and the port")
            }
            None => format!("can't reach {self}: {cause}"),
        })
    }
}

impl fmt::Display for MailServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the mail server {}:{}", self.host, self.port)
    }
}
