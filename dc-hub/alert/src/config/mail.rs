//! `[mail]`: the server that takes the hub's mail.

use std::sync::Arc;

use input::pem::Pem;
use serde::Deserialize;
use service::config::Secret;
use service::config::check::{EnumSetting, Validator};
use service::config::values::Text;
use url::Host;

use super::values;
use crate::channel::{Encryption, Login, MailServer, Mailer, Recipients};

const IMPLICIT_TLS_PORT: u16 = 465;

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [mail]", default)]
pub struct MailSection {
    server: Option<Text>,
    tls: Option<Text>,
    ca: Option<Text>,
    from: Option<Text>,
    username: Option<Text>,
    password: Option<Secret>,
    password_file: Option<Text>,
}

impl EnumSetting for Encryption {
    const NAMES: &'static [(&'static str, Self)] =
        &[("starttls", Self::StartTls), ("implicit", Self::Implicit), ("none", Self::None)];
}

impl MailSection {
    pub(super) fn check(self, check: &mut Validator) -> Option<Mailer> {
        let server = check.required("mail.server", self.server, "server = \"smtp.example.com\" in [mail]");
        let server = server.and_then(|server| check.parsed("mail.server", &server, host_and_port));
        let encryption = match (&server, self.tls) {
            (Some((_, Some(IMPLICIT_TLS_PORT))), None) => Encryption::Implicit,
            (_, tls) => check.choice("mail.tls", tls),
        };
        let from = check.required("mail.from", self.from, "from = \"holdfast@example.com\" in [mail]");
        let from = from.and_then(|from| check.parsed("mail.from", &from, Recipients::mailbox));
        let authorities = self.ca.and_then(|ca| authorities(ca, check)).unwrap_or_default();
        let has_password = self.password.is_some() || self.password_file.is_some();
        match (&self.username, has_password) {
            (Some(_), false) => {
                check.missing("mail.password", "is missing; add it or password_file, or remove username")
            }
            (None, true) => check.missing("mail.username", "is missing, although there is a password"),
            _ => {}
        }
        let password = values::secret("mail.password", self.password, self.password_file, check);
        for doubt in password.iter().flat_map(|password| input::secret::doubts(password.reveal())) {
            check.warn("mail.password", doubt);
        }
        let login =
            self.username.zip(password).map(|(username, password)| Login { username: username.0, password });
        let (host, port) = server?;
        let port = port.unwrap_or(match encryption {
            Encryption::StartTls => 587,
            Encryption::Implicit => IMPLICIT_TLS_PORT,
            Encryption::None => 25,
        });
        let server = MailServer { host, port, encryption, authorities, login, from: from? };
        if server.is_exposed() && has_password {
            check.problem(
                "mail.tls",
                "= \"none\" would send the password unencrypted to another machine; use \"starttls\"",
            );
        }
        Some(Mailer(Arc::new(server)))
    }
}

fn authorities(file: Text, check: &mut Validator) -> Option<Vec<Vec<u8>>> {
    let file = check.path("mail.ca", Some(file), "mail-ca.pem");
    let certificates = check.parsed("mail.ca", "", |_| {
        Pem::read(&file)
            .and_then(|pem| pem.certificates())
            .map_err(|error| format!("{} {error}", file.display()))
    })?;
    Some(certificates.iter().map(|certificate| certificate.to_vec()).collect())
}

/// The error doesn't repeat the text, which may be a URL with a password.
fn host_and_port(text: &str) -> Result<(Host, Option<u16>), &'static str> {
    let wrong = "must be HOST or HOST:PORT, for example \"smtp.example.com:587\"";
    let text = input::address::host_and_port(input::pasted::trim(text));
    let (host, port) = match text.rsplit_once(':').filter(|(_, port)| !port.ends_with(']')) {
        Some((host, port)) => (host, Some(port.parse().ok().filter(|port| *port != 0).ok_or(wrong)?)),
        None => (text.as_str(), None),
    };
    Ok((Host::parse(host).map_err(|_| wrong)?, port))
}
