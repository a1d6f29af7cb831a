//! The values that a hub node may choose. They are short and plain, because cameras parse them before the login
//! and have been broken into that way.

const DIGEST_PARAMETERS: [&str; 12] = [
    "username",
    "username*",
    "userhash",
    "realm",
    "nonce",
    "uri",
    "response",
    "algorithm",
    "cnonce",
    "opaque",
    "qop",
    "nc",
];

/// Many cameras search a whole request for these, not only the starts of its lines.
const KEYWORDS: [&str; 12] = [
    "content-length",
    "transfer-encoding",
    "destination=",
    "client_port",
    "transport:",
    "session:",
    "range:",
    "require:",
    "scale:",
    "speed:",
    "cseq:",
    "authorization:",
];

/// Not empty, and only letters, digits and `punctuation`.
pub(super) fn is_word(text: &str, punctuation: &str, bytes_max: usize) -> bool {
    (1..=bytes_max).contains(&text.len())
        && text.chars().all(|character| character.is_ascii_alphanumeric() || punctuation.contains(character))
}

pub(super) fn is_number(text: &str) -> bool {
    (1..=10).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// `host` or `host:port`. The gateway never connects to it, but a digest login covers it.
pub(super) fn is_authority(text: &str) -> bool {
    let (host, port) = text.split_once(':').unwrap_or((text, "0"));
    is_word(host, ".-_", 100) && is_number(port) && !has_keyword(text)
}

pub(super) fn has_keyword(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    KEYWORDS.iter().any(|keyword| text.contains(keyword))
}

/// Nonces and realms have colons between hexadecimal numbers. After any other word, one could end a header's name.
fn has_colons_only_after_numbers(text: &str) -> bool {
    text.rsplit(':').skip(1).all(|before| {
        let word = before.rsplit([' ', '_', '(']).next().unwrap_or_default();
        !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_hexdigit())
    })
}

pub(super) fn is_authorization(value: &str, target: &str) -> bool {
    match value.split_once(' ') {
        Some(("Basic", login)) => {
            let unpadded = login.strip_suffix("==").or(login.strip_suffix('=')).unwrap_or(login);
            is_word(unpadded, "+/", 172)
        }
        Some(("Digest", parameters)) => check_digest(parameters, target).is_some(),
        _ => false,
    }
}

fn check_digest(mut rest: &str, target: &str) -> Option<()> {
    let mut unused = DIGEST_PARAMETERS.to_vec();
    loop {
        let (name, after) = rest.split_once('=')?;
        unused.swap_remove(unused.iter().position(|known| *known == name)?);
        let (value, after) = match after.strip_prefix('"') {
            Some(quoted) => quoted.split_once('"')?,
            None => after.split_at(after.find(',').unwrap_or(after.len())),
        };
        let is_allowed = match name {
            "uri" => value == target,
            "username" | "username*" | "realm" | "nonce" | "opaque" => {
                let is_plain = value.is_empty() || is_word(value, " !#%&'()*+,-./:=@[]_~", 128);
                is_plain && has_colons_only_after_numbers(value) && !has_keyword(value)
            }
            _ => is_word(value, "-", 64) && !has_keyword(value),
        };
        if !is_allowed || after.is_empty() {
            return is_allowed.then_some(());
        }
        rest = after.strip_prefix(", ").or(after.strip_prefix(','))?;
    }
}
