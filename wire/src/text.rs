//! Makes text from other machines, and errors, fit for log lines and status pages.

use std::error::Error;

const BYTES_MAX: usize = 200;

/// One line of at most 200 bytes, without control characters. `…` marks where it was cut.
pub fn excerpt(text: &str) -> String {
    excerpt_within(text, BYTES_MAX)
}

/// Like [`excerpt`], with another limit.
pub fn excerpt_within(text: &str, bytes_max: usize) -> String {
    let mut shown = String::with_capacity(text.len().min(bytes_max));
    for character in text.chars() {
        shown.push(if is_shown(character) { character } else { char::REPLACEMENT_CHARACTER });
        if shown.len() > bytes_max {
            while shown.len() > bytes_max.saturating_sub('…'.len_utf8()) {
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

/// For the content of an element, or an attribute in quotes. Overrides of the writing direction are left out.
pub fn escape_html(text: &str) -> String {
    let text = text
        .replace(is_direction_override, "")
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;");
    text.replace('"', "&quot;").replace('\'', "&#39;")
}

/// Control characters can end lines and move the cursor. Characters that change the writing direction can
/// make a text look like another.
pub fn is_shown(character: char) -> bool {
    !character.is_control()
        && !is_direction_override(character)
        && !matches!(character, '\u{2028}' | '\u{2029}')
}

/// It changes the order in which all that follows is shown.
fn is_direction_override(character: char) -> bool {
    matches!(character, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Invisible, and part of ordinary Arabic and Hebrew text. It moves only the digits and punctuation next to it.
fn is_direction_mark(character: char) -> bool {
    matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}')
}

/// For a part of a line. Control characters become spaces, and those about the writing direction are left out.
pub fn plain(text: &str) -> String {
    let kept = text.chars().filter(|one| !is_direction_override(*one) && !is_direction_mark(*one));
    kept.map(|one| if is_shown(one) { one } else { ' ' }).collect()
}

/// Writes the characters that [`plain`] wouldn't keep as JSON does, such as `\u202e`. Tabs and the ends of lines stay.
pub fn escape_controls(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for (at, one) in text.char_indices() {
        let is_layout = matches!(one, '\t' | '\n') || text[at..].starts_with("\r\n");
        match is_layout || (is_shown(one) && !is_direction_mark(one)) {
            true => escaped.push(one),
            false => escaped += &format!("\\u{:04x}", u32::from(one)),
        }
    }
    escaped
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

    #[test]
    fn controls_are_made_harmless_and_other_scripts_and_emoji_stay() {
        let ordinary = "Köln 門 שלום می\u{200c}خواهم 👩\u{200d}👧 ❤\u{fe0f}";
        assert_eq!([plain, escape_controls, escape_html].map(|show| show(ordinary)), [ordinary; 3]);
        let hostile = "a\u{202e}b\u{2067}\u{200f}\u{9b}c\rd\te\r\n";
        assert_eq!(plain(hostile), "ab c d e  ");
        assert_eq!(escape_controls(hostile), "a\\u202eb\\u2067\\u200f\\u009bc\\u000dd\te\r\n");
        assert_eq!(escape_html("<a\u{202e}b\u{2067}"), "&lt;ab");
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
