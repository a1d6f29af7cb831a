//! The section `[acme]`: a certificate that browsers trust, from a public authority.

use std::net::SocketAddr;
use std::path::PathBuf;

use serde::Deserialize;
use service::config::check::Validator;
use service::config::values::Text;
use url::{Host, Url};

const HTTPS_PORT: u16 = 443;
const NAME_EXAMPLE: &str = "name = \"hub.example.com\"";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcmeConfig {
    /// The host name in the certificate, in lower case and ASCII.
    pub name: String,
    /// Where browsers connect, which a firewall may forward to `listen`.
    pub port: u16,
    pub listen: SocketAddr,
    pub directory: Url,
    /// What the directory's certificate is checked against. `None`: the system's authorities.
    pub ca: Option<PathBuf>,
    /// A mail address.
    pub contact: Option<String>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [acme]", default)]
pub(super) struct AcmeSection {
    name: Option<Text>,
    listen: Option<Text>,
    directory: Option<Text>,
    ca: Option<Text>,
    contact: Option<Text>,
}

impl AcmeConfig {
    /// Without a slash at its end.
    pub fn url(&self) -> String {
        match self.port {
            HTTPS_PORT => format!("https://{}", self.name),
            port => format!("https://{}:{port}", self.name),
        }
    }
}

impl AcmeSection {
    /// `hub` and `http` are the node's other listeners.
    pub(super) fn check(
        self,
        hub: Option<SocketAddr>,
        http: Option<SocketAddr>,
        check: &mut Validator,
    ) -> Option<AcmeConfig> {
        let name = check.required("acme.name", self.name, NAME_EXAMPLE);
        let address = name.and_then(|name| check.parsed("acme.name", &name, read_name));
        let directory = self.directory.map(|text| text.0);
        let directory = directory.as_deref().unwrap_or(instant_acme::LetsEncrypt::Production.url());
        let directory = check.parsed("acme.directory", directory, read_directory);
        let ca = self.ca.map(|file| check.path("acme.ca", Some(file), ""));
        if let Some(ca) = &ca {
            check.require_readable("acme.ca", ca, "it must be readable by this user, in PEM format");
        }
        let contact = self.contact.and_then(|text| check.parsed("acme.contact", &text.0, read_contact));

        let (name, port) = address?;
        let key = if self.listen.is_some() { "acme.listen" } else { "acme.name" };
        let listen =
            check.listen("acme.listen", self.listen, &SocketAddr::new(hub?.ip(), port).to_string())?;
        for (other_key, other) in [("hub.listen", hub), ("http.listen", http)] {
            if other.is_some_and(|other| overlap(listen, other)) {
                let message = format!(
                    "needs TCP port {}, which {other_key} has. Sites and `holdfast` expect the installation's \
                     certificate there, so the public one needs a port of its own: {HTTPS_PORT}, or an acme.listen to \
                     which that port of {name} is forwarded",
                    listen.port()
                );
                check.problem(key, message);
            }
        }
        if port != HTTPS_PORT {
            let message =
                format!("has a port, but public authorities check a name on port {HTTPS_PORT} only");
            check.warn("acme.name", message);
        }
        Some(AcmeConfig { name, port, listen, directory: directory?, ca, contact })
    }
}

fn overlap(one: SocketAddr, other: SocketAddr) -> bool {
    let share_address = one.ip() == other.ip() || one.ip().is_unspecified() || other.ip().is_unspecified();
    share_address && one.port() == other.port() && one.port() != 0
}

/// The host and its port, also from an address that was copied from a browser.
fn read_name(text: &str) -> Result<(String, u16), String> {
    let refused = |why: &str| format!("{why}; write, for example, {NAME_EXAMPLE}");
    let url = input::url::read(text, "https").map_err(|error| refused(&error.to_string()))?.value;
    let Some(Host::Domain(name)) = url.host() else {
        return Err(refused("must be a name in the DNS, not an IP address"));
    };
    let name = name.trim_end_matches('.');
    if url.scheme() != "https" || url.path() != "/" || url.query().is_some() {
        return Err(refused("must be a host name alone"));
    }
    if !name.contains('.') || enroll::authority::check_https_name(name).is_err() {
        return Err(refused("must be one full host name in your own domain"));
    }
    Ok((name.to_owned(), url.port().unwrap_or(HTTPS_PORT)))
}

fn read_directory(text: &str) -> Result<Url, String> {
    let url = input::url::read(text, "https").map_err(|error| error.to_string())?.value;
    url.as_str().parse::<ureq::http::Uri>().map_err(|error| format!("is not a URL ({error})"))?;
    if url.scheme() == "https" { Ok(url) } else { Err("must begin with https://".to_owned()) }
}

fn read_contact(text: &str) -> Result<String, &'static str> {
    let text = input::pasted::trim(text);
    let address = text.strip_prefix("mailto:").unwrap_or(text);
    let is_plain = address.bytes().all(|byte| byte.is_ascii_graphic() && !b",;<>?".contains(&byte));
    match address.split_once('@') {
        Some((user, domain)) if is_plain && !user.is_empty() && domain.contains('.') => {
            Ok(address.to_owned())
        }
        _ => Err("must be one mail address, such as \"ops@example.com\""),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_read_as_people_type_it() {
        for typed in
            ["hub.example.com", " Hub.Example.COM. ", "https://hub.example.com/", "hub.example.com:443"]
        {
            assert_eq!(read_name(typed), Ok(("hub.example.com".to_owned(), 443)), "{typed}");
        }
        assert_eq!(read_name("köln.example:5001"), Ok(("xn--kln-sna.example".to_owned(), 5001)));
        let bad = [
            "",
            "hub",
            "192.0.2.1",
            "*.example.com",
            "a.example, b.example",
            "a.example/hub",
            "http://a.example",
        ];
        for typed in bad {
            assert!(read_name(typed).unwrap_err().ends_with(NAME_EXAMPLE), "{typed}");
        }
    }

    #[test]
    fn a_contact_is_one_mail_address() {
        assert_eq!(read_contact("mailto:ops@example.com").as_deref(), Ok("ops@example.com"));
        for typed in ["ops", "@example.com", "a@example.com,b@example.com"] {
            assert!(read_contact(typed).is_err(), "{typed}");
        }
    }
}
