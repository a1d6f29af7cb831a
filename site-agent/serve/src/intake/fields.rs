//! Reads the `fields` of a posted event. Pure.
//!
//! Release 0.4.0 ignored this member, and tills sent data of their own under its name. A till can't mend what it has sent, so
//! whatever can't be a field is left out with a warning, and never costs the event.

use std::collections::BTreeMap;

use api::events::{FIELDS_MAX, FieldValue, Fields, check_field, read_field_name};
use serde_json::Value;

const WARNINGS_MAX: usize = 16;

/// The fields that an event keeps, and the reasons why others were left out.
#[derive(Debug, Default)]
pub(super) struct SentFields {
    pub(super) kept: Fields,
    pub(super) warnings: Vec<String>,
}

impl SentFields {
    pub(super) fn read(member: Option<&Value>) -> Self {
        let mut fields = Self::default();
        match member {
            None | Some(Value::Null) => {}
            // That is how PHP and Lua write an empty object.
            Some(Value::Array(list)) if list.is_empty() => {}
            Some(Value::Object(sent)) => {
                // They are sorted, so that a repeat keeps the same ones in whichever order it has them.
                for (name, value) in BTreeMap::from_iter(sent) {
                    if let Err(why) = fields.add(name, value) {
                        fields.warn(&why);
                    }
                }
            }
            Some(_) => fields.warn(r#"`fields` must be an object such as {"total": 51.5}"#),
        }
        fields
    }

    /// A field without a value is left out silently.
    fn add(&mut self, typed_name: &str, value: &Value) -> Result<(), String> {
        let name = read_field_name(typed_name)?;
        let value = match value {
            Value::Null => return Ok(()),
            Value::String(text) if text.trim().is_empty() => return Ok(()),
            Value::String(text) => FieldValue::Text(text.split_whitespace().collect::<Vec<_>>().join(" ")),
            Value::Number(number) => FieldValue::Number(number.clone()),
            Value::Bool(is_so) => FieldValue::Text(is_so.to_string()),
            Value::Array(_) | Value::Object(_) => {
                return Err(format!("the field `{name}` must be text or a number"));
            }
        };
        check_field(&name, &value)?;
        if self.kept.contains_key(&name) {
            return Err(format!("a second field is named `{name}`"));
        }
        if self.kept.len() == FIELDS_MAX {
            return Err(format!("the field `{name}` is beyond the {FIELDS_MAX} that an event may have"));
        }
        self.kept.insert(name, value);
        Ok(())
    }

    fn warn(&mut self, why: &str) {
        if self.warnings.len() < WARNINGS_MAX {
            self.warnings.push(format!("left out: {why}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn what_cannot_be_a_field_is_left_out_with_its_cause() {
        for (name, value, cause) in [
            ("items", json!(["milk"]), "`items` must be text or a number"),
            ("note", json!("n".repeat(101)), "more than 100 bytes"),
            ("note", json!("\u{1b}[0m"), "control characters"),
            ("#", json!(1), "`#` can't name a field"),
            ("total", json!(2), "a second field is named `total`"),
        ] {
            let fields = SentFields::read(Some(&json!({ name: value, "Total": 9.5, "cashier": null })));
            assert_eq!(json!(fields.kept), json!({ "total": 9.5 }));
            assert!(matches!(&fields.warnings[..], [one] if one.contains(cause)), "{fields:?}");
        }
        for other in [json!([{ "title": "total" }]), json!("total"), json!(3)] {
            let fields = SentFields::read(Some(&other));
            assert!(fields.kept.is_empty() && fields.warnings[0].contains("must be an object"), "{other}");
        }
        assert!(SentFields::read(Some(&json!([]))).warnings.is_empty());
    }

    #[test]
    fn the_first_fields_by_name_are_kept_and_warnings_are_limited() {
        let many = Value::from_iter((10..99).rev().map(|number| (format!("item_{number}"), number)));
        let fields = SentFields::read(Some(&many));
        assert!(fields.kept.into_keys().eq((10..26).map(|number| format!("item_{number}"))));
        assert_eq!(fields.warnings.len(), WARNINGS_MAX);
    }
}
