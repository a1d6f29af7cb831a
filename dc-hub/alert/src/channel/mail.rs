//! Hands mail to an SMTP server.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use lettre::Address;
use lettre::message::Mailbox;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS};
use lettre::transport::smtp::client::{AsyncSmtpConnection, Certificate, CertificateStore, TlsParameters};
use lettre::transport::smtp::extension::{ClientId, Extension, MailBodyParameter, MailParameter};
use lettre::transport::smtp::response::Response;
use lettre::transport::smtp::{Error, commands};
use service::config::Secret;
use url::Host;
use wire::text::excerpt;

use super::delivery::{CONNECT_MAX, DeliveryError, Missed, Outcome, Setback, is_loopback};
use super::letter::{self, Addresses, Letter, Recipients};
use super::smtp_reply::Stage;

/// The reply to QUIT changes nothing.
const QUIT_MAX: Duration = Duration::from_secs(1);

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

impl Mail {
    /// One attempt, for those recipients that are in `to`. The mail's head names all of them.
    pub async fn send(&self, letter: Letter, to: &Addresses) -> Outcome {
        let server = &self.mailer.0;
        let content = letter.compose(&server.from, &self.recipients)?.formatted();
        // Reads the system's certificates.
        let own = Arc::clone(server);
        let tls = tokio::task::spawn_blocking(move || own.tls())
            .await
            .map_err(|_| Setback::Unreachable.because(format!("the mail to {server} was interrupted")))?
            .map_err(|error| server.explain(Stage::Greeting, &error))?;
        let mut connection = server.step(Stage::Greeting, server.connect(tls)).await?;
        let outcome = server.submit(&mut connection, &self.recipients.among(to), &content).await;
        drop(tokio::time::timeout(QUIT_MAX, connection.abort()).await);
        outcome
    }
}

impl MailServer {
    /// Whether others on the network can read what is sent.
    pub(crate) fn is_exposed(&self) -> bool {
        self.encryption == Encryption::None && !is_loopback(&self.host)
    }

    fn host_name(&self) -> String {
        self.host.to_string().replace(['[', ']'], "")
    }

    fn tls(&self) -> Result<Option<TlsParameters>, Error> {
        if self.encryption == Encryption::None {
            return Ok(None);
        }
        let mut tls = TlsParameters::builder(self.host_name());
        for authority in &self.authorities {
            let authority = Certificate::from_der(authority.clone())?;
            tls = tls.certificate_store(CertificateStore::None).add_root_certificate(authority);
        }
        tls.build().map(Some)
    }

    async fn connect(&self, tls: Option<TlsParameters>) -> Result<AsyncSmtpConnection, Error> {
        let (address, hello) = ((self.host_name(), self.port), ClientId::Domain(letter::domain(&self.from)));
        let (at_once, later) =
            if self.encryption == Encryption::Implicit { (tls, None) } else { (None, tls) };
        let mut connection =
            AsyncSmtpConnection::connect_tokio1(address, Some(CONNECT_MAX), &hello, at_once, None).await?;
        if let Some(tls) = later {
            connection.starttls(tls, &hello).await?;
        }
        Ok(connection)
    }

    async fn submit(&self, connection: &mut AsyncSmtpConnection, to: &[Address], content: &[u8]) -> Outcome {
        if let Some(Login { username, password }) = &self.login {
            let credentials = Credentials::new(username.clone(), password.reveal().to_owned());
            self.ask(Stage::Login, connection.auth(DEFAULT_MECHANISMS, &credentials)).await?;
        }
        let offers = |extension| connection.server_info().supports_feature(extension);
        let (offers_utf8, offers_8_bits) = (offers(Extension::SmtpUtfEight), offers(Extension::EightBitMime));
        let needs_utf8 = |address: &Address| !address.to_string().is_ascii();
        let lacks_utf8 =
            |address: &Address| format!("{self} lacks SMTPUTF8, which the address {address} needs");
        let (from, mut parameters) = (&self.from.email, Vec::new());
        if offers_utf8 && to.iter().chain([from]).any(needs_utf8) {
            parameters.push(MailParameter::SmtpUtfEight);
        } else if needs_utf8(from) {
            return Err(Setback::ChannelRefused.because(lacks_utf8(from)));
        }
        if offers_8_bits && !content.is_ascii() {
            parameters.push(MailParameter::Body(MailBodyParameter::EightBitMime));
        }
        self.ask(Stage::Sender, connection.command(commands::Mail::new(Some(from.clone()), parameters)))
            .await?;
        let mut missed = Missed::new();
        for address in to {
            let refusal = if needs_utf8(address) && !offers_utf8 {
                Setback::AddressRefused.because(lacks_utf8(address))
            } else {
                let command = connection.command(commands::Rcpt::new(address.clone(), Vec::new()));
                // Only after a reply can the others follow.
                let reply = async {
                    match command.await {
                        Err(error) if error.status().is_none() => Err(error),
                        reply => Ok(reply),
                    }
                };
                let Err(error) = self.step(Stage::Recipient, reply).await? else { continue };
                self.explain(Stage::Recipient, &error)
            };
            if !matches!(refusal.setback, Setback::Later | Setback::AddressRefused) {
                return Err(refusal);
            }
            missed.insert(address.to_string(), refusal);
        }
        if missed.len() < to.len() {
            self.ask(Stage::Data, connection.command(commands::Data)).await?;
            self.ask(Stage::Content, connection.message(content)).await?;
        }
        Ok(missed)
    }

    /// Succeeds only with the reply that lets the mail go on.
    async fn ask(
        &self,
        stage: Stage,
        reply: impl Future<Output = Result<Response, Error>>,
    ) -> Result<(), DeliveryError> {
        let code = u16::from(self.step(stage, reply).await?.code());
        if code / 100 == if stage == Stage::Data { 3 } else { 2 } {
            return Ok(());
        }
        Err(Setback::Later.because(format!("{self} gave the unexpected reply {code}")))
    }

    async fn step<T>(
        &self,
        stage: Stage,
        work: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, DeliveryError> {
        let result = tokio::time::timeout(stage.limit(), work).await;
        result
            .map_err(|_| Setback::Later.too_late(self, stage.limit()))?
            .map_err(|error| self.explain(stage, &error))
    }

    fn explain(&self, stage: Stage, error: &Error) -> DeliveryError {
        let said = std::error::Error::source(error).map_or_else(|| error.to_string(), ToString::to_string);
        let cause = match &self.login {
            Some(login) => excerpt(&said.replace(login.password.reveal(), "…")),
            None => excerpt(&said),
        };
        if let Some(code) = error.status().map(u16::from) {
            let setback = stage.setback(code, &said);
            return setback.because(match setback {
                _ if stage.is_about_login(code) => {
                    format!("{self} refused the login ({code} {cause}); check mail.username and its password")
                }
                Setback::Later | Setback::TooFast => format!("{self} put the mail off ({code} {cause})"),
                _ => format!("{self} refused the mail ({code} {cause})"),
            });
        }
        let has_hung_up = said == "incomplete response";
        let is_no_smtp =
            error.is_response() && !has_hung_up || error.is_tls() || said.contains("corrupt message");
        match stage {
            Stage::Greeting if said.contains("certificate") => Setback::ChannelRefused
                .because(format!("can't trust {self}: {cause}; check mail.server and mail.ca")),
            Stage::Greeting | Stage::Login if is_no_smtp || error.is_client() => Setback::ChannelRefused
                .because(format!("can't talk to {self}: {cause}; check mail.tls and the port")),
            Stage::Greeting if has_hung_up => Setback::Unreachable.because(format!(
                "{self} closed the connection without a greeting; check mail.tls and the port"
            )),
            Stage::Greeting => Setback::Unreachable.because(format!("can't reach {self}: {cause}")),
            _ => Setback::Later.because(format!("the connection to {self} broke off: {cause}")),
        }
    }
}

impl fmt::Display for MailServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the mail server {}:{}", self.host, self.port)
    }
}
