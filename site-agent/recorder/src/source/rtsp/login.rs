//! Reads a camera's challenges, also those that bend the grammar. Pure.

use std::sync::Arc;

use http_auth::{PasswordClient, PasswordParams};

use super::error::RtspError;
use super::message::Head;
use crate::source::device::login::{AuthScheme, LoginAttempt};
use crate::source::stream::Credentials;

pub(super) struct Login {
    pub(super) credentials: Credentials,
    pub(super) attempt: Arc<LoginAttempt>,
}

impl Login {
    /// The line that answers a challenge.
    pub(super) fn header(
        &self,
        challenge: &mut Challenge,
        method: &str,
        uri: &str,
    ) -> Result<String, RtspError> {
        let (username, password) = (self.credentials.username.as_str(), self.credentials.password.reveal());
        let signed = PasswordParams { username, password, uri, method, body: Some(&[]) };
        let unfit = |_| {
            RtspError::Unsupported("can't be given this user name: choose one of plain letters".to_owned())
        };
        Ok(format!("Authorization: {}\r\n", challenge.client.respond(&signed).map_err(unfit)?))
    }
}

pub(super) struct Challenge {
    pub(super) client: PasswordClient,
    pub(super) scheme: AuthScheme,
    /// The password was right, but the nonce has expired.
    pub(super) is_stale: bool,
    /// Its parameters, if they alone decide the answer. With `qop`, each answer is another.
    fixed: Option<String>,
}

impl Challenge {
    /// Whether answering this would only repeat the answer to `earlier`.
    pub(super) fn repeats(&self, earlier: &Self) -> bool {
        !self.is_stale && self.fixed.is_some() && self.fixed == earlier.fixed
    }

    /// A camera that offers a digest which can't be made gets nothing instead. The error continues "the camera …".
    pub(super) fn of(head: &Head) -> Result<Self, &'static str> {
        let offers: Vec<&str> = head.all("WWW-Authenticate").flat_map(offers).collect();
        let mut digests = offers.iter().filter_map(|offer| strip_scheme(offer, "digest")).peekable();
        if digests.peek().is_some() {
            return digests
                .find_map(digest)
                .ok_or("asks for a kind of digest that isn't supported: set it to MD5 or SHA-256");
        }
        let basic = offers.iter().any(|offer| strip_scheme(offer, "basic").is_some());
        let client = basic.then(|| PasswordClient::try_from("Basic realm=\"\"").ok()).flatten();
        let client = client.ok_or("asks for a login (401), but offers neither Digest nor Basic")?;
        Ok(Self { client, scheme: AuthScheme::Basic, is_stale: false, fixed: None })
    }
}

fn strip_scheme<'a>(offer: &'a str, scheme: &str) -> Option<&'a str> {
    let (word, rest) = offer.split_at_checked(scheme.len())?;
    (word.eq_ignore_ascii_case(scheme) && (rest.is_empty() || rest.starts_with([' ', ',']))).then_some(rest)
}

/// One header may hold several.
fn offers(header: &str) -> Vec<&str> {
    let (mut offers, mut start, mut is_quoted) = (Vec::new(), 0, false);
    for (at, character) in header.char_indices() {
        is_quoted ^= character == '"';
        let is_scheme = |scheme: &str| strip_scheme(header[at + 1..].trim_start(), scheme).is_some();
        if character == ',' && !is_quoted && (is_scheme("digest") || is_scheme("basic")) {
            offers.push(header[start..at].trim());
            start = at + 1;
        }
    }
    offers.push(header[start..].trim());
    offers
}

/// With commas, semicolons or only spaces between them, and with or without quotes.
fn pairs(mut text: &str) -> Vec<(String, &str)> {
    const BETWEEN: [char; 4] = [',', ';', ' ', '\t'];
    let mut pairs = Vec::new();
    while let Some((name, rest)) = text.split_once('=') {
        let rest = rest.trim_start();
        let (value, rest) = match rest.strip_prefix('"') {
            Some(quoted) => {
                let mut quotes = quoted.match_indices('"').filter(|(at, _)| !quoted[..*at].ends_with('\\'));
                quotes.next().map_or((quoted, ""), |(at, _)| (&quoted[..at], &quoted[at + 1..]))
            }
            None => rest.split_once(BETWEEN).unwrap_or((rest, "")),
        };
        pairs.push((name.trim_end().rsplit(BETWEEN).next().unwrap_or_default().to_ascii_lowercase(), value));
        text = rest;
    }
    pairs
}

fn digest(parameters: &str) -> Option<Challenge> {
    let pairs = pairs(parameters);
    let get = |name: &str| pairs.iter().find(|(found, _)| found == name).map(|(_, value)| *value);
    let mut header =
        format!("Digest realm=\"{}\", nonce=\"{}\"", get("realm").unwrap_or_default(), get("nonce")?);
    if let Some(opaque) = get("opaque") {
        header += &format!(", opaque=\"{opaque}\"");
    }
    if let Some(qop) = get("qop").filter(|qop| !qop.is_empty()) {
        header += &format!(", qop=\"{}\"", qop.to_ascii_lowercase());
    }
    if let Some(algorithm) = get("algorithm").filter(|algorithm| !algorithm.is_empty()) {
        let algorithm = algorithm.to_ascii_uppercase().replace("SESS", "sess").replace("SHA256", "SHA-256");
        header += &format!(", algorithm={algorithm}");
    }
    let is_stale = get("stale").is_some_and(|stale| stale.eq_ignore_ascii_case("true"));
    Some(Challenge {
        client: PasswordClient::try_from(header.as_str()).ok()?,
        scheme: AuthScheme::Digest,
        is_stale,
        fixed: get("qop").is_none_or(str::is_empty).then_some(header),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(challenges: &[&str]) -> Result<String, &'static str> {
        let headers = challenges.iter().map(|challenge| format!("WWW-Authenticate: {challenge}\r\n"));
        let head = Head(format!("RTSP/1.0 401 No\r\n{}", headers.collect::<String>()));
        let request = PasswordParams {
            username: "u",
            password: "p",
            uri: "rtsp://c/",
            method: "PLAY",
            body: Some(&[]),
        };
        Ok(Challenge::of(&head)?.client.respond(&request).unwrap())
    }

    #[test]
    fn odd_spellings_of_a_challenge_get_the_same_answer() {
        let expected = answer(&[r#"Digest realm="a, Basic b", nonce="1:2=""#]).unwrap();
        assert!(expected.starts_with("Digest"), "{expected}");
        for challenges in [
            &[r#"digest Realm = "a, Basic b" nonce=1:2=;algorithm="md5", qop="", domain=::"#][..],
            &[r#"Basic realm="x", Digest realm="a, Basic b",nonce="1:2=""#],
            &["Basic", "Digest nonce=1, algorithm=MD2", r#"Digest realm="a, Basic b", nonce="1:2="#],
        ] {
            assert_eq!(answer(challenges).unwrap(), expected, "{challenges:?}");
        }
    }

    #[test]
    fn the_password_goes_out_in_plain_text_only_if_no_digest_is_offered() {
        assert_eq!(answer(&["Basic"]).unwrap(), "Basic dTpw");
        assert!(answer(&["Basic realm=\"x\"", "Digest nonce=\"1\", algorithm=MD2"]).is_err());
        assert!(answer(&["Negotiate"]).is_err() && answer(&[]).is_err());
    }
}
