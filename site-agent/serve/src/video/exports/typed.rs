//! Text that people type for a case.

use wire::text::is_shown;

use crate::http::error::ApiError;

/// One line without spaces around it. Line breaks and tabs, which come with pasted text, become spaces.
pub fn line(name: &str, typed: &str, characters_max: usize) -> Result<String, ApiError> {
    let line = typed.split_whitespace().collect::<Vec<_>>().join(" ");
    if !(1..=characters_max).contains(&line.chars().count()) {
        return Err(ApiError::invalid(name, format!("specify 1 to {characters_max} characters")));
    }
    match line.chars().all(is_shown) {
        true => Ok(line),
        false => Err(ApiError::invalid(name, "it has control characters")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pasted_text_becomes_one_line_and_invisible_characters_are_refused() {
        let read = |typed| line("reason", typed, 12).ok();
        assert_eq!(read(" Überfall\r\n\tß/1\u{a0}").as_deref(), Some("Überfall ß/1"));
        for typed in ["", " \n", "thirteen long", "a\u{1b}[2J", "a\u{202e}b"] {
            assert_eq!(read(typed), None, "{typed:?}");
        }
    }
}
