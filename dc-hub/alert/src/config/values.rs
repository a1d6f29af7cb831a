//! Values that several sections have.

use std::collections::BTreeSet;

use jiff::tz::TimeZone;
use service::config::Secret;
use service::config::check::Validator;
use service::config::values::Text;

use crate::channel::{Endpoint, Recipients};

pub(super) fn endpoint(key: &str, text: &str, check: &mut Validator) -> Option<Endpoint> {
    let endpoint = check.parsed(key, text, Endpoint::parse)?;
    if endpoint.is_exposed() {
        check.warn(
            key,
            "is not encrypted, so others on the network can read it and what is sent; use https://",
        );
    }
    Some(endpoint)
}

pub(super) fn recipients(key: &str, addresses: &[Text], check: &mut Validator) -> Option<Recipients> {
    let recipients = Recipients::parse(addresses.iter().map(|address| address.0.as_str()));
    recipients.map_err(|errors| errors.into_iter().for_each(|error| check.problem(key, error))).ok()
}

/// The value of `key`, or the content of the file that `KEY_file` names.
pub(super) fn secret(
    key: &str,
    value: Option<Secret>,
    file: Option<Text>,
    check: &mut Validator,
) -> Option<Secret> {
    let file_key = format!("{key}_file");
    let Some(file) = file else {
        let value = value?;
        if value.reveal().is_empty() {
            check.problem(key, "is empty");
            return None;
        }
        return Some(value);
    };
    if value.is_some() {
        check.problem(&file_key, format!("can't be combined with {key}; remove one of them"));
        return None;
    }
    let file = check.path(&file_key, Some(file), "secret");
    check.warn_unless_private(&file_key, &file);
    check.parsed(&file_key, "", |_| match input::secret::read_password(&file) {
        Ok(text) if text.is_empty() => Err(format!("{} is empty", file.display())),
        Ok(text) => Ok(Secret::new(text)),
        Err(error) => Err(format!("{} {error}", file.display())),
    })
}

/// Sorted, so that the order in the file changes no name and no digest.
pub(super) fn filter<T: Ord>(
    key: &str,
    texts: Option<Vec<Text>>,
    parse: impl Fn(&str) -> Result<T, String>,
    check: &mut Validator,
) -> Vec<T> {
    if texts.as_ref().is_some_and(Vec::is_empty) {
        check.problem(key, "is empty; remove it to choose all");
    }
    let values: BTreeSet<T> =
        texts.iter().flatten().filter_map(|text| check.parsed(key, &text.0, &parse)).collect();
    values.into_iter().collect()
}

pub(super) fn time_zone(name: &str) -> Result<TimeZone, &'static str> {
    input::zone::named(name.trim()).ok_or(
        "isn't a time zone known to this machine (package tzdata); write one such as \"Europe/Berlin\"",
    )
}
