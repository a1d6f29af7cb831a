//! Takes passwords and tokens out of what a support desk gets. Pure.

use api::support::{change_texts, without_module_output};
use serde_json::Value;

const HIDDEN: &str = "…";
/// The keys of `site.toml` whose text is shown. Any other text may be secret, such as the arguments of a module.
const HARMLESS_KEYS: &str = "address allow ca cameras certificate class classes days dir drills from hosts id interface key kinds \
    listen modules motion_sensitivity name onvif path public_url read release replicate restore share_with site sites stream \
    teardown tier time_zone tls_listen to token_file transport trusted_proxies unacked url when";

/// The passwords and tokens of a site's cameras. Holdfast logs none, but a camera may quote one in an error.
pub(super) struct Secrets(Vec<String>);

impl Secrets {
    pub(super) fn new(secrets: impl Iterator<Item = String>) -> Self {
        let mut secrets = Vec::from_iter(secrets.filter(|secret| !secret.is_empty()));
        // One may be a part of another.
        secrets.sort_by(|one, other| other.len().cmp(&one.len()).then_with(|| one.cmp(other)));
        secrets.dedup();
        Self(secrets)
    }

    pub(super) fn hide_in_text(&self, text: &str) -> String {
        self.0.iter().fold(input::url::without_secrets(&without_module_output(text)), |text, secret| {
            hide_word(&text, secret)
        })
    }

    pub(super) fn hide_in(&self, value: &mut Value) {
        change_texts(value, &|text| self.hide_in_text(text));
    }
}

/// A part of a longer word stays. Otherwise the holes in the timestamps would give away a password such as `1234`.
fn hide_word(text: &str, secret: &str) -> String {
    let mut shown = String::new();
    let mut copied = 0;
    for (start, _) in text.match_indices(secret) {
        let end = start + secret.len();
        let mut neighbours = text[..start].chars().next_back().into_iter().chain(text[end..].chars().next());
        if !neighbours.any(char::is_alphanumeric) {
            shown.extend([&text[copied..start], HIDDEN]);
            copied = end;
        }
    }
    shown + &text[copied..]
}

/// Returns the content of `site.toml` without the values that may be secret.
pub(super) fn harmless_settings(file: Value) -> Value {
    harmless("", file)
}

fn harmless(key: &str, value: Value) -> Value {
    let is_harmless = HARMLESS_KEYS.split_whitespace().any(|known| known == key);
    match value {
        // People write a numeric password without quotes.
        _ if key == "password" => HIDDEN.into(),
        Value::String(_) if !is_harmless => HIDDEN.into(),
        Value::Array(values) => values.into_iter().map(|value| harmless(key, value)).collect(),
        Value::Object(members) => {
            members.into_iter().map(|(key, value)| (key.clone(), harmless(&key, value))).collect()
        }
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_known_texts_of_the_configuration_are_shown() {
        let file = json!({
            "hub": { "address": "hub:7443", "proxy": "http://ada:HUSH@proxy" },
            "camera": [{ "id": "till", "password": 1234, "pasword": "HUSH", "audio": true, "url": "rtsp://a:HUSH@cam/TOKEN" }],
            "module": [{ "command": ["plates", "--key=HUSH"] }],
        });
        let mut shown = harmless_settings(file);
        Secrets::new(["TOKEN".to_owned()].into_iter()).hide_in(&mut shown);
        let expected = json!({
            "hub": { "address": "hub:7443", "proxy": "…" },
            "camera": [{ "id": "till", "password": "…", "pasword": "…", "audio": true, "url": "rtsp://…@cam/…" }],
            "module": [{ "command": ["…", "…"] }],
        });
        assert_eq!(shown, expected);
    }

    #[test]
    fn a_password_is_hidden_where_it_is_a_word() {
        let secrets = Secrets::new(["1234", "1234 5", ""].map(str::to_owned).into_iter());
        assert_eq!(
            secrets.hide_in_text("09:00:01.123456 wrong: `1234`, 1234 5"),
            "09:00:01.123456 wrong: `…`, …"
        );
    }
}
