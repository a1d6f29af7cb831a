//! A login that stands in a camera's URL.

use percent_encoding::percent_decode_str;

use crate::value::Value;

#[derive(PartialEq)]
pub(super) struct UrlLogin {
    pub(super) username: String,
    pub(super) password: Option<String>,
}

pub(super) struct SplitUrl {
    pub(super) url: String,
    pub(super) login: UrlLogin,
    /// It had codes such as `%40`.
    pub(super) is_decoded: bool,
}

/// The error is the end of a sentence that begins with the column.
pub(super) fn split(cell: Value<'_>) -> Result<Option<SplitUrl>, String> {
    let Some(split) = input::url::split_login(cell.long_text()?) else { return Ok(None) };
    let decoded = |typed: &str, what: &str| {
        let text = percent_decode_str(typed).decode_utf8().unwrap_or(typed.into());
        Value::Cell(&text).text().map_err(|why| format!("has a {what} that {why}"))
    };
    let typed = split.password.filter(|password| !password.is_empty());
    let password = typed.map(|password| decoded(password, "password")).transpose()?;
    let login = UrlLogin { username: decoded(split.username, "username")?, password };
    let is_decoded = (login.username.as_str(), login.password.as_deref()) != (split.username, typed);
    Ok(Some(SplitUrl { url: split.url, login, is_decoded }))
}
