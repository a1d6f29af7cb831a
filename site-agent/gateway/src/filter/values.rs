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
    is_word(text, ".-_:[]", 100)
}

pub(super) fn is_authorization(value: &str, target: &str) -> bool {
    match value.split_once(' ') {
        Some(("Basic", login)) => is_word(login, "+/=", 172),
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
            _ => value.len() <= 128 && !value.contains(['"', '\\', '`']),
        };
        if !is_allowed || after.is_empty() {
            return is_allowed.then_some(());
        }
        rest = after.strip_prefix(", ").or(after.strip_prefix(','))?;
    }
}
