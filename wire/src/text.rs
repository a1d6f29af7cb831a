//! Makes text from other machines, and errors, fit for log lines and status pages.

use std::error::Error;

const BYTES_MAX: usize = 200;

/// One line of at most 200 bytes, without control characters. `…` marks where it was cut.
pub fn excerpt(text: &str) -> String {
    let mut shown = String::with_capacity(text.len().min(BYTES_MAX));
    for character in text.chars() {
        shown.push(if is_shown(character) { character } else { char::REPLACEMENT_CHARACTER });
        if shown.len() > BYTES_MAX {
            while shown.len() > BYTES_MAX - '…'.len_utf8() {
                shown.pop();
            }
            shown.push('…');
            break;
        }
    }
    shown
}

/// An error and its causes, in one line. Causes that are already part of the error's text aren't repeated.
pub fn format_error_chain(error: &(dyn Error + 'static)) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        let message = error.to_string();
        if !text.contains(&message) {
            text = format!("{text}: {message}");
        }
        cause = error.source();
    }
    text
}

/// What `#[serde(try_from = "String", into = "String")]` needs, from `FromStr` and `Display`.
macro_rules! as_string {
    ($name:ident) => {
        impl TryFrom<String> for $name {
            type Error = <Self as std::str::FromStr>::Err;

            fn try_from(text: String) -> Result<Self, Self::Error> {
                text.parse()
            }
        }

        impl From<$name> for String {
            fn from(value: $name) -> String {
                value.to_string()
            }
        }
    };
}
pub(crate) use as_string;

/// For the content of an element, or an attribute in quotes.
pub fn escape_html(text: &str) -> String {
    let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    text.replace('"', "&quot;").replace('\'', "&#39;")
}

/// Control characters can end lines and move the cursor. Characters that change the writing direction can
/// make a text look like another.
pub fn is_shown(character: char) -> bool {
    !character.is_control() && !matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn an_excerpt_leaves_ordinary_names_unchanged() {
        for name in ["", "Till 1, Käthe’s side", "門"] {
            assert_eq!(excerpt(name), name);
        }
    }

    #[test]
    fn untrusted_text_cannot_inject_log_lines() {
        assert_eq!(excerpt("a\nERROR b\u{1b}[2J\u{202e}"), "a\u{fffd}ERROR b\u{fffd}[2J\u{fffd}");
        assert!(excerpt(&"x".repeat(1 << 20)).ends_with("x…"));
    }

    #[derive(Debug, thiserror::Error)]
    #[error("make folder /a: {source}")]
    struct ErrorWithInlineCause {
        source: std::io::Error,
    }

    #[test]
    fn an_error_cause_is_not_repeated() {
        let source = std::io::Error::from(std::io::ErrorKind::PermissionDenied);
        assert_eq!(format_error_chain(&ErrorWithInlineCause { source }), "make folder /a: permission denied");
        let hidden =
            std::io::Error::other(ErrorWithInlineCause { source: std::io::Error::other("disk on fire") });
        assert_eq!(format_error_chain(&hidden), "make folder /a: disk on fire");
    }

    proptest! {
        #[test]
        fn an_excerpt_is_short(text in "\\PC{0,400}|(?s:.){0,400}") {
            let shown = excerpt(&text);
            prop_assert!(shown.len() <= BYTES_MAX && shown.chars().all(is_shown));
        }
    }
}
