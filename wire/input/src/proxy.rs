//! The URL of a web proxy, and the list of hosts that `no_proxy` excepts from it.

use std::fmt;
use std::str::FromStr;

use percent_encoding::percent_decode_str;

use crate::url::UrlError;
use crate::{address, pasted};

const BYTES_MAX: usize = 1024;

/// Reads as the end of a sentence that begins with the setting's name. It never repeats the text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProxyUrlError {
    #[error("is longer than {BYTES_MAX} bytes")]
    TooLong,
    #[error("contains a line break or another control character")]
    Control,
    #[error("begins with https://, but TLS to a proxy isn't supported; most proxies take http://HOST:PORT")]
    Tls,
    #[error("isn't a web proxy; write http://HOST:PORT, since SOCKS isn't supported")]
    Scheme,
    #[error("has a path; write http://HOST:PORT, since scripts such as proxy.pac aren't read")]
    Path,
    #[error("{0}; write http://HOST:PORT or http://USER:PASSWORD@HOST:PORT")]
    Address(#[from] UrlError),
}

/// `[http://][USER[:PASSWORD]@]HOST[:PORT]`. It is displayed as `HOST:PORT`.
#[derive(Clone, PartialEq, Eq)]
pub struct ProxyUrl {
    /// IPv6 addresses have no brackets.
    pub host: String,
    pub port: u16,
    login: Option<String>,
    typed: String,
}

impl ProxyUrl {
    /// `USER:PASSWORD`, as the proxy expects it.
    pub fn login(&self) -> Option<&str> {
        self.login.as_deref()
    }

    /// With its password, for a private file.
    pub fn reveal(&self) -> &str {
        &self.typed
    }
}

impl FromStr for ProxyUrl {
    type Err = ProxyUrlError;

    fn from_str(text: &str) -> Result<Self, ProxyUrlError> {
        let typed = pasted::trim(text);
        if typed.len() > BYTES_MAX {
            return Err(ProxyUrlError::TooLong);
        }
        if typed.contains(char::is_control) {
            return Err(ProxyUrlError::Control);
        }
        let is_scheme = |word: &str| word.bytes().all(|byte| byte.is_ascii_alphanumeric());
        let rest = match typed.split_once("://").filter(|(scheme, _)| is_scheme(scheme)) {
            None => typed,
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case("http") => rest,
            Some((scheme, _)) if scheme.eq_ignore_ascii_case("https") => return Err(ProxyUrlError::Tls),
            Some(_) => return Err(ProxyUrlError::Scheme),
        };
        // A proxy's URL has no path, so the last `@` ends the login, whatever the password contains.
        let (login, server) = rest.rsplit_once('@').unwrap_or(("", rest));
        let url = crate::url::read(server, "http")?.value;
        if url.path() != "/" || url.query().is_some() || url.fragment().is_some() {
            return Err(ProxyUrlError::Path);
        }
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        Ok(Self {
            host: url.host_str().unwrap_or_default().trim_matches(['[', ']']).to_owned(),
            port: url.port_or_known_default().unwrap_or(80),
            login: (!login.is_empty()).then(|| format!("{}:{}", unescaped(user), unescaped(password))),
            typed: typed.to_owned(),
        })
    }
}

/// Reads `%40` as `@`, unless some `%` shows that the text wasn't escaped.
fn unescaped(text: &str) -> String {
    let is_escape = |after: &str| after.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    match percent_decode_str(text).decode_utf8() {
        Ok(read) if text.split('%').skip(1).all(is_escape) && !read.contains(char::is_control) => {
            read.into_owned()
        }
        _ => text.to_owned(),
    }
}

impl fmt::Display for ProxyUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.contains(':') {
            true => write!(f, "[{}]:{}", self.host, self.port),
            false => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

impl fmt::Debug for ProxyUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Whether a value of `no_proxy` names this host. Entries are `*`, names with all their subdomains, addresses and ranges,
/// and names and addresses may have a port. Anything else matches nothing.
pub fn is_excepted(no_proxy: &str, host: &str, port: u16) -> bool {
    let (ip, host) = (address::ip(host), host.trim_end_matches('.').to_ascii_lowercase());
    let mut entries = pasted::trim(no_proxy).split([',', ';', ' ', '\t']).filter(|entry| !entry.is_empty());
    entries.any(|entry| {
        let entry = match entry.rsplit_once(':') {
            Some((name, only)) if name.ends_with(']') || !name.contains(':') => {
                if only.parse::<u16>() != Ok(port) {
                    return false;
                }
                name
            }
            _ => entry,
        };
        let domain = entry.trim_start_matches('*').trim_matches('.').to_ascii_lowercase();
        match ip {
            _ if entry == "*" => true,
            Some(ip) => {
                address::ip(entry) == Some(ip) || address::range(entry).is_ok_and(|range| range.contains(&ip))
            }
            None => host == domain || host.ends_with(&format!(".{domain}")),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_is_read_with_or_without_escapes() {
        for (typed, login) in [
            ("proxy:3128", None),
            (" “HTTP://proxy:3128/”\r\n", None),
            ("http://anna@proxy:3128", Some("anna:")),
            ("anna:p%40ss%2Fw%C3%B6rd@proxy:3128", Some("anna:p@ss/wörd")),
            ("http://anna:p@ss/w#r?d:1 +@proxy:3128/", Some("anna:p@ss/w#r?d:1 +")),
            (r"http://SHOP\anna:100%@proxy:3128", Some(r"SHOP\anna:100%")),
            ("http://SHOP%5Canna:50%abc@proxy:3128", Some(r"SHOP\anna:50%abc")),
            ("anna@example.com:a://%41%@proxy:3128", Some("anna@example.com:a://%41%")),
        ] {
            let url: ProxyUrl = typed.parse().unwrap();
            assert_eq!(url.login(), login, "{typed}");
            assert_eq!(format!("{url} {url:?}"), "proxy:3128 proxy:3128");
            assert_eq!(url.reveal().parse(), Ok(url));
        }
    }

    #[test]
    fn hosts_are_read_as_in_other_urls() {
        for (typed, shown) in [
            ("010.0.0.001:8080", "10.0.0.1:8080"),
            ("http://[fd00::1]:3128", "[fd00::1]:3128"),
            ("Proxy", "proxy:80"),
        ] {
            assert_eq!(typed.parse::<ProxyUrl>().unwrap().to_string(), shown);
        }
    }

    #[test]
    fn errors_name_the_cause_and_not_the_password() {
        for (typed, cause) in [
            ("socks5://anna:s3cret@proxy:1080", "SOCKS"),
            ("https://anna:s3cret@proxy", "TLS"),
            ("http://anna:s3cret@proxy/proxy.pac", "has a path"),
            ("http://anna:s3cret", "port"),
            ("http://anna:s3cret@", "no host"),
            ("http://anna:s3cret\r\nHost: a@proxy", "line break"),
            (format!("http://anna:{}@proxy", "s3cret".repeat(200)).as_str(), "longer"),
        ] {
            let error = typed.parse::<ProxyUrl>().unwrap_err().to_string();
            assert!(error.contains(cause) && !error.contains("s3cret"), "{typed}: {error}");
        }
    }

    #[test]
    fn no_proxy_names_domains_addresses_and_ranges() {
        for list in ["*", "a, example.com", ".example.com", "*.EXAMPLE.com;b", "hub.example.com:7443"] {
            assert!(is_excepted(list, "hub.example.com.", 7443), "{list}");
        }
        for list in ["", ",", ".", "ample.com", "hub", "hub.example.com:8443", "10.0.0.0/8"] {
            assert!(!is_excepted(list, "hub.example.com", 7443), "{list}");
        }
        for list in ["10.1.2.3", "10.1.2.3:7443", "10.0.0.0/8", "10.1.2.*"] {
            assert!(is_excepted(list, "10.1.2.3", 7443) && !is_excepted(list, "110.1.2.3", 7443), "{list}");
        }
        for list in ["fd00::1", "[fd00::1]:7443", "fd00::/8"] {
            assert!(is_excepted(list, "fd00::1", 7443), "{list}");
        }
    }
}
