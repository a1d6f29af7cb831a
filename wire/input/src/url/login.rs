//! Finds and hides passwords in URLs.

use super::Parts;
use crate::{address, pasted};

/// Parts of the names of parameters that carry a login.
const PASSWORDS: &[&str] = &["pass", "pwd", "psw", "pw=", "auth", "secret"];
/// These may also be harmless, like the token of an ONVIF profile.
const KEYS: &[&str] = &["token", "key="];

/// `admin:2024/Shop@camera` is also a valid URL of the host `admin`.
pub(super) fn is_possible(parts: Parts<'_>) -> bool {
    let (host, port) = parts.host_and_port();
    let before_at = parts.rest.rsplit_once('@').map(|(before, _)| before);
    before_at.is_some_and(|before| address::ip(host).is_none() && (port.is_some() || before.contains(':')))
}

pub(super) fn is_certain(parts: Parts<'_>) -> bool {
    if parts.authority.contains('@') {
        return true;
    }
    let Some((before, after)) = parts.rest.rsplit_once('@').filter(|_| is_possible(parts)) else {
        return false;
    };
    let (host, port) = parts.host_and_port();
    let port = port.unwrap_or_default();
    if before.starts_with('#') || (!port.is_empty() && port.parse::<u16>().is_err()) {
        return true;
    }
    // A relay may have a camera's URL in its own.
    let is_server = host.contains('.') || port.ends_with("554") || before.contains("://");
    let (host, port) = Parts::of(after).host_and_port();
    !is_server && !before.contains('=') && (address::ip(host).is_some() || port.is_some())
}

/// The login in a URL, as it was typed, and the URL without it.
pub struct SplitLogin<'a> {
    pub username: &'a str,
    pub password: Option<&'a str>,
    pub url: String,
}

/// `None` if there is no login, or if several `@` could end it.
pub fn split_login(typed: &str) -> Option<SplitLogin<'_>> {
    let text = pasted::trim(typed);
    let parts = Some(Parts::of(text)).filter(|parts| is_certain(*parts))?;
    let (scheme, text) = text.split_at(parts.scheme.map_or(0, |scheme| scheme.len() + 3));
    let splits = text.match_indices('@').map(|(at, _)| (&text[..at], &text[at + 1..]));
    let mut splits: Vec<_> = splits.filter(|(_, rest)| !Parts::of(rest).authority.contains('@')).collect();
    if splits.len() > 1 {
        splits.retain(|(_, rest)| address::ip(Parts::of(rest).host_and_port().0).is_some());
    }
    let [(login, rest)] = splits[..] else { return None };
    let (username, password) = login.split_once(':').map_or((login, None), |(name, word)| (name, Some(word)));
    Some(SplitLogin { username, password, url: format!("{scheme}{rest}") })
}

/// Some cameras take the password in the path or query.
pub fn has_password_parameter(url: &url::Url) -> bool {
    let rest = url[url::Position::BeforePath..].to_lowercase();
    ["password=", "passwd=", "pwd="].iter().any(|word| rest.contains(word))
}

/// For those who may change the URL: `…` stands for whatever may be a password. It needn't be a valid URL.
pub fn without_passwords(url: &str) -> String {
    hide_parameters(&hide_login(url), PASSWORDS)
}

/// For logs, status and errors: any text, with `…` for the passwords, tokens and keys of the URLs in it.
pub fn without_secrets(text: &str) -> String {
    let hide = |word: &str| {
        let Some(colon) = word.find("://") else { return word.to_owned() };
        let before = word[..colon].trim_end_matches(|c: char| c.is_ascii_alphanumeric());
        format!("{before}{}", hide_parameters(&without_passwords(&word[before.len()..]), KEYS))
    };
    text.split(' ').map(hide).collect::<Vec<_>>().join(" ")
}

fn hide_login(url: &str) -> String {
    let parts = Parts::of(url);
    let Some((before, after)) = url.rsplit_once('@') else { return url.to_owned() };
    let kept = match parts.rest.find("://") {
        _ if parts.authority.contains('@') || is_possible(parts) => {
            parts.scheme.map_or(0, |scheme| scheme.len() + 3)
        }
        Some(inner) => url.len() - parts.rest.len() + inner + 3,
        None => return url.to_owned(),
    };
    before.get(..kept).map_or_else(|| url.to_owned(), |kept| format!("{kept}…@{after}"))
}

/// A password may contain `&`, `/` and `#`, so a value ends only where `&name=` begins.
fn hide_parameters(url: &str, names: &[&str]) -> String {
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    let (mut shown, mut is_hiding) = (String::new(), false);
    for piece in url.split_inclusive('=') {
        let name = piece.strip_suffix('=').map(|piece| &piece[piece.trim_end_matches(is_name).len()..]);
        let from = match name {
            _ if !is_hiding => 0,
            Some(name) if piece[..piece.len() - name.len() - 1].ends_with('&') => {
                piece.len() - name.len() - 2
            }
            _ => continue,
        };
        shown += &piece[from..];
        let name = format!("{}=", name.unwrap_or_default().to_ascii_lowercase());
        is_hiding = names.iter().any(|word| name.contains(word));
        if is_hiding {
            shown.push('…');
        }
    }
    shown
}
