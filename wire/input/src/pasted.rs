//! Removes what mail programs, word processors, spreadsheets and input methods add to a value.

const QUOTES: [char; 12] = ['"', '\'', '`', '“', '”', '„', '‘', '’', '«', '»', '<', '>'];

/// Soft hyphens, byte order marks, characters without width, and marks for the writing direction.
pub(crate) fn is_invisible(character: char) -> bool {
    matches!(
        character,
        '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}' | '\u{2066}'..='\u{2069}' | '\u{feff}'
    )
}

pub(crate) fn is_blank(character: char) -> bool {
    character.is_whitespace() || is_invisible(character)
}

pub fn is_quoted(text: &str) -> bool {
    text.strip_prefix(QUOTES).is_some_and(|rest| rest.ends_with(QUOTES))
}

/// Without blanks, and a pair of quotes, around it.
pub fn trim(text: &str) -> &str {
    let text = text.trim_matches(is_blank);
    let unquoted = text.strip_prefix(QUOTES).and_then(|rest| rest.strip_suffix(QUOTES));
    unquoted.map_or(text, |inner| inner.trim_matches(is_blank))
}

/// For values that are ASCII by nature: trimmed, with single ordinary spaces, and with ASCII for dashes and full-width
/// characters.
pub fn plain(text: &str) -> String {
    let ascii = |character: char| match character {
        '\u{2010}'..='\u{2015}' | '\u{2212}' => '-',
        '。' => '.',
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(character) - 0xfee0).unwrap_or(character),
        _ => character,
    };
    let text: String = trim(text).chars().filter(|character| !is_invisible(*character)).map(ascii).collect();
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// For a long word that may have been wrapped, quoted in a reply, or put at the end of a sentence.
pub fn unwrapped(text: &str) -> String {
    let mut word = plain(text);
    word.retain(|character| character != ' ' && character != '\\' && !QUOTES.contains(&character));
    word.trim_end_matches(['.', ',', ';']).to_owned()
}

/// For free text such as a name: without the byte order mark and the line end that a script leaves when it takes the
/// value from a file.
pub fn line(text: &str) -> &str {
    text.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n'])
}

/// The beginning of a value, for an error.
pub(crate) fn quoted(text: &str) -> String {
    const CHARACTERS_MAX: usize = 80;
    let more = if text.chars().count() > CHARACTERS_MAX { "…" } else { "" };
    let shown: String = text.chars().take(CHARACTERS_MAX).collect();
    format!("`{}{more}`", shown.replace(char::is_control, " "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrappings_are_removed_and_the_value_is_kept() {
        assert_eq!(trim("\u{feff} “a  b”\u{a0}\r\n"), "a  b");
        assert_eq!(trim("it's'"), "it's'");
        assert_eq!(trim("\""), "\"");
        assert_eq!(plain("\u{200e}２：０５\u{202f}PM"), "2:05 PM");
        assert_eq!(plain("–2h"), "-2h");
        assert_eq!(unwrapped("“join_ab \\\r\n> c.d”."), "join_abc.d");
        assert_eq!(line("\u{feff}دوربین\u{200c}ها \r\n"), "دوربین\u{200c}ها ");
    }
}
