//! URLs of cameras, hubs and identity providers.

mod control;
mod login;
#[cfg(test)]
mod tests;

use std::net::Ipv6Addr;

use url::Url;

use crate::{Noted, address, pasted};

pub use control::{ControlUrls, SPELLINGS_MAX};
pub use login::{SplitLogin, has_password_parameter, split_login, without_passwords, without_secrets};

/// Reads as the end of a sentence that begins with the setting's name. It never repeats the text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UrlError {
    #[error("contains credentials, but URLs are shown in logs and pages")]
    Login,
    #[error(
        "has a host that is not an address: an IPv4 address is four numbers from 0 to 255, with dots between them"
    )]
    NotIpv4,
    #[error("has an IPv6 address without brackets around it")]
    Brackets,
    #[error(
        "contains `&amp;`, as web pages write `&`: write `&`, or `&amp%3B` if the camera needs just that"
    )]
    Escaped,
    #[error("has no host")]
    NoHost,
    #[error("is not a URL ({0})")]
    Syntax(#[from] url::ParseError),
}

/// A URL as it was typed. A parser would already have mistaken a password with `#` for something else.
#[derive(Clone, Copy)]
struct Parts<'a> {
    scheme: Option<&'a str>,
    /// Up to the first `/`, `?` or `#`.
    authority: &'a str,
    rest: &'a str,
}

impl<'a> Parts<'a> {
    fn of(text: &'a str) -> Self {
        let is_scheme = |word: &str| word.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'+');
        let (scheme, text) = match text.split_once("://").filter(|(scheme, _)| is_scheme(scheme)) {
            Some((scheme, text)) => (Some(scheme), text),
            None => (None, text),
        };
        let (authority, rest) = text.split_at(text.find(['/', '?', '#']).unwrap_or(text.len()));
        Self { scheme, authority, rest }
    }

    /// The host, and what follows its colon.
    fn host_and_port(self) -> (&'a str, Option<&'a str>) {
        let split = self.authority.rsplit_once(':').filter(|(_, port)| !port.contains(']'));
        split.map_or((self.authority, None), |(host, port)| (host, Some(port)))
    }
}

/// The text without its wrapping, with `scheme` if it has none, and with an IPv4 address in its usual spelling.
pub fn tidy(text: &str, scheme: &str) -> String {
    let parts = Parts::of(pasted::trim(text));
    let scheme = parts.scheme.unwrap_or(scheme).to_ascii_lowercase();
    let authority = match parts.authority.parse::<Ipv6Addr>() {
        // With a scheme, the last number might be meant as the port.
        Ok(address) if parts.scheme.is_none() => format!("[{address}]"),
        _ => address::host_and_port(parts.authority),
    };
    format!("{scheme}://{authority}{}", parts.rest)
}

/// A URL with a host and without a login. `scheme` is for text that has none.
pub fn read(typed: &str, scheme: &str) -> Result<Noted<Url>, UrlError> {
    let text = tidy(typed, scheme);
    let (parts, typed) = (Parts::of(&text), Parts::of(pasted::trim(typed)));
    if login::is_certain(parts) {
        return Err(UrlError::Login);
    }
    let (host, port) = parts.host_and_port();
    // `rtsp:/HOST` and `rtsp//HOST` would name a host `rtsp`.
    let is_scheme = ["rtsp", "rtsps", "http", "https"].iter().any(|scheme| host.eq_ignore_ascii_case(scheme));
    if host.is_empty() || (typed.scheme.is_none() && is_scheme && port.is_none_or(str::is_empty)) {
        return Err(UrlError::NoHost);
    }
    if host.matches(':').count() > 1 && !host.starts_with('[') {
        return Err(UrlError::Brackets);
    }
    if ends_in_a_number(host) && address::ipv4(host).is_none() {
        return Err(UrlError::NotIpv4);
    }
    let url = Url::parse(&text)?;
    let notes = [
        (address::ipv4(host).is_some() && typed.host_and_port().0 != host).then(|| {
            format!("has leading zeros or unusual characters in its address, which is read as {host}")
        }),
        parts
            .rest
            .contains("&amp;")
            .then(|| "contains `&amp;`, which is sent as it is; web pages write it for `&`".to_owned()),
        login::is_possible(parts)
            .then(|| "may contain a password before its `@`; if so, remove the login".to_owned()),
    ];
    Ok(Noted { value: url, notes: notes.into_iter().flatten().collect() })
}

/// Like [`read`], for a camera's URL that somebody has just entered. A device ignores the parameter after `&amp;`, and would
/// send another channel or stream.
pub fn read_entered(typed: &str, scheme: &str) -> Result<Noted<Url>, UrlError> {
    let url = read(typed, scheme)?;
    if typed.contains("&amp;") { Err(UrlError::Escaped) } else { Ok(url) }
}

/// For configurations and catalogs: what the releases 2be55a4 and 1928378e ran with gets a note instead of an error.
/// A login that they mistook for a host is removed, so that it is neither shown nor sent anywhere.
pub fn read_stored(text: &str, scheme: &str) -> Result<Noted<Url>, UrlError> {
    read(text, scheme).or_else(|error| {
        let was_accepted =
            |url: &Url| url.username().is_empty() && url.password().is_none() && url.has_host();
        let Some(before) = Url::parse(text).ok().filter(was_accepted) else { return Err(error) };
        if error != UrlError::Login {
            return Ok(Noted { value: before, notes: vec![error.to_string()] });
        }
        let (scheme, after_login) = (before.scheme(), text.rsplit('@').next().unwrap_or_default());
        let value = match read(after_login, scheme) {
            Ok(read) => read.value,
            Err(_) => Url::parse(&format!("{scheme}://unknown.invalid"))?,
        };
        Ok(Noted {
            value,
            notes: vec![format!("{error}; they are ignored: move them to username and password")],
        })
    })
}

/// Like [`read_stored`], for the address of a server with which a login in the URL has never had an effect.
pub fn read_ignoring_login(text: &str, scheme: &str) -> Result<Noted<Url>, UrlError> {
    let Parts { scheme: named, authority, rest } = Parts::of(pasted::trim(text));
    let Some((_, host)) = authority.rsplit_once('@') else { return read_stored(text, scheme) };
    let mut read = read_stored(&format!("{}://{host}{rest}", named.unwrap_or(scheme)), scheme)?;
    read.notes.push("contains credentials, which are ignored".to_owned());
    Ok(read)
}

/// No name does. Resolvers take `10.77.10` and `0xa.77.0.10` for 10.77.0.10.
fn ends_in_a_number(host: &str) -> bool {
    let last = host.trim_end_matches('.').rsplit(['.', ',']).next().unwrap_or_default().to_ascii_lowercase();
    match last.strip_prefix("0x") {
        Some(digits) => digits.bytes().all(|byte| byte.is_ascii_hexdigit()),
        None => !last.is_empty() && last.bytes().all(|byte| byte.is_ascii_digit()),
    }
}
