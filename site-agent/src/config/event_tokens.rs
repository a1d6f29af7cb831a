//! `[[event_token]]`: secrets with which devices post events at the site, also without a hub.

use access::{Caller, Scope, SecretHash, UserName};
use serde::Deserialize;
use service::config::check::Validator;
use service::config::values::Text;

const TOKENS_MAX: usize = 100;

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [[event_token]]", default)]
pub(super) struct EventTokenSection {
    name: Option<Text>,
    token_file: Option<Text>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventToken {
    name: UserName,
    hash: SecretHash,
}

impl EventToken {
    /// A caller who may post events, and nothing else.
    pub(crate) fn caller(tokens: &[Self], shown: &str) -> Option<Caller> {
        let hash = SecretHash::of(shown);
        let name = &tokens.iter().find(|token| token.hash == hash)?.name;
        // This daemon has nothing but the site.
        Some(Caller::new(&format!("token {name}"), &[], Default::default()).posting_events(Some(Scope::All)))
    }
}

pub(super) fn check(sections: Vec<EventTokenSection>, check: &mut Validator) -> Vec<EventToken> {
    if sections.len() > TOKENS_MAX {
        check.problem(
            "event_token",
            format!("there are {}, and at most {TOKENS_MAX} are possible", sections.len()),
        );
    }
    let mut tokens: Vec<EventToken> = Vec::new();
    for (place, section) in sections.into_iter().enumerate() {
        let [name_key, file_key] = ["name", "token_file"].map(|key| format!("event_token[{place}].{key}"));
        let name = check.required(&name_key, section.name, "name = \"till-1\"");
        let name = name.and_then(|name| check.parsed(&name_key, &name, UserName::new));
        let (Some(hash), Some(name)) = (read_secret(&file_key, section.token_file, check), name) else {
            continue;
        };
        if tokens.iter().any(|other| other.name == name) {
            check.problem(&name_key, format!("`{name}` is the name of another event token"));
        } else if let Some(other) = tokens.iter().find(|other| other.hash == hash) {
            check.problem(&file_key, format!("has the same token as `{}`; give each its own", other.name));
        }
        tokens.push(EventToken { name, hash });
    }
    tokens
}

fn read_secret(key: &str, file: Option<Text>, check: &mut Validator) -> Option<SecretHash> {
    let file = check.required(key, file, "token_file = \"till-1.token\"")?;
    let file = check.path(key, Some(Text(file)), "till-1.token");
    check.warn_unless_private(key, &file);
    let why = match input::secret::read_token(&file) {
        Ok(secret) => match serve::Token::new(&secret) {
            Ok(_) => return Some(SecretHash::of(&secret)),
            Err(error) => format!("has no usable token: {error}"),
        },
        Err(error) => error.to_string(),
    };
    let file = file.display();
    check.problem(key, format!("{file} {why}; make one with `openssl rand -hex 32 > {file}`"));
    None
}

#[cfg(test)]
mod tests {
    use std::fs;

    use access::Right;

    use super::*;
    use crate::config::load_site_with_env;

    const SECRET: &str = "0123456789abcdef0123";

    fn load(content: &str, sections: &str) -> Result<Vec<EventToken>, String> {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("t"), content).unwrap();
        fs::write(dir.path().join("site.toml"), format!("[site]\nid = \"shop-1\"\n{sections}")).unwrap();
        let loaded = load_site_with_env(&dir.path().join("site.toml"), std::iter::empty());
        loaded.map(|loaded| loaded.0.event_tokens).map_err(|problems| format!("{problems:?}"))
    }

    #[test]
    fn a_token_from_a_file_posts_events_and_sees_nothing() {
        let till = "[[event_token]]\nname = \"Till-1\"\ntoken_file = \"t\"\n";
        let tokens = load(&format!("\u{feff}{SECRET}\r\n"), till).unwrap();
        let caller = EventToken::caller(&tokens, SECRET).unwrap();
        assert_eq!(caller.name(), "token till-1");
        assert!(caller.has_right_globally(Right::PostEvents) && !caller.has_right_at_any_site(Right::View));
        assert!(EventToken::caller(&tokens, &SECRET[1..]).is_none());
        for (content, sections, cause) in [
            ("short", till.to_owned(), "at least 16"),
            (SECRET, till.replace("\"t\"", "\"missing\""), "openssl rand"),
            (SECRET, till.repeat(2), "name of another"),
            (SECRET, till.to_owned() + &till.replace("Till-1", "door"), "same token"),
        ] {
            let error = load(content, &sections).unwrap_err();
            assert!(error.contains(cause) && !error.contains(SECRET), "{error}");
        }
    }
}
