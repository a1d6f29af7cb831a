//! The JSON that a chat service wants, with placeholders in its strings.

use std::fmt;
use std::sync::Arc;

use api::alerts::AlertMessage;
use serde::{Serialize, Serializer};
use serde_json::Value;

use super::layout;

const BYTES_MAX: usize = 16 << 10;
const NAMES: [&str; 8] =
    ["subject", "text", "escaped_text", "event_text", "escaped_event_text", "event", "severity", "id"];

/// It is filled after it was parsed, and in one pass: no value can add a member or another placeholder.
#[derive(Clone, PartialEq, Eq)]
pub struct Template(Arc<Value>);

impl Template {
    /// The error continues a sentence that begins with the setting's name.
    pub fn parse(text: &str) -> Result<Self, String> {
        if text.len() > BYTES_MAX {
            return Err(format!("is longer than {BYTES_MAX} bytes"));
        }
        let json: Value = serde_json::from_str(text).map_err(|error| {
            format!("is not JSON ({error}); write, for example, template = '{{\"text\": \"{{text}}\"}}'")
        })?;
        let mut used = Vec::new();
        replace(&mut json.clone(), &mut |name| {
            used.push(name.to_owned());
            String::new()
        });
        let known = NAMES.map(|name| format!("{{{name}}}")).join(", ");
        match used.iter().find(|name| !NAMES.contains(&name.as_str())) {
            Some(name) => Err(format!("has the unknown placeholder {{{name}}}; there are {known}")),
            None if used.is_empty() => {
                Err(format!("would always say the same; put one of {known} into a string"))
            }
            None => Ok(Self(Arc::new(json))),
        }
    }

    pub fn fill(&self, message: &AlertMessage) -> Value {
        let event_text = layout::event_text(message);
        let has_event_text = self.0.to_string().contains("event_text}");
        let text = layout::chat_text(message, if has_event_text { event_text.chars().count() } else { 0 });
        let mut json = Value::clone(&self.0);
        replace(&mut json, &mut |name| match name {
            "subject" => layout::one_line(&message.subject),
            "text" => text.clone(),
            "escaped_text" => layout::escape_markup(&text),
            "event_text" => event_text.clone(),
            "escaped_event_text" => layout::escape_markup(&event_text),
            "event" => layout::word(message.event),
            "severity" => layout::word(message.severity),
            _ => message.id.clone(),
        });
        json
    }
}

/// Replaces each `{name}` in the strings of `json`. Other braces stay. The parser has limited the depth.
fn replace(json: &mut Value, value_of: &mut impl FnMut(&str) -> String) {
    match json {
        Value::String(text) => {
            let mut parts = text.split('{');
            let mut filled = parts.next().unwrap_or_default().to_owned();
            let is_name =
                |name: &str| !name.is_empty() && name.bytes().all(|b| b.is_ascii_alphabetic() || b == b'_');
            for part in parts {
                match part.split_once('}').filter(|(name, _)| is_name(name)) {
                    Some((name, rest)) => filled.extend([value_of(name).as_str(), rest]),
                    None => filled.extend(["{", part]),
                }
            }
            *text = filled;
        }
        Value::Array(values) => values.iter_mut().for_each(|value| replace(value, value_of)),
        Value::Object(members) => members.values_mut().for_each(|value| replace(value, value_of)),
        _ => {}
    }
}

impl Serialize for Template {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        Value::serialize(&self.0, to)
    }
}

/// Some services want their key in the body.
impl fmt::Debug for Template {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Template(…)")
    }
}
