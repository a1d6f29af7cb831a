//! Passwords and tokens in files, on standard input and in arguments.

use std::io::{BufRead, Read};
use std::path::Path;

use encoding_rs::{Encoding, UTF_8};

use crate::file::{self, FileError, SECRET};
use crate::pasted;

/// Everything but the line ends after it. A password may contain anything, so the rest is left to [`doubts`].
pub fn read_password(path: &Path) -> Result<String, FileError> {
    Ok(pasted::line(&file::read_text(path, SECRET)?).to_owned())
}

/// The first line. It doesn't wait for the end of the input, unless that is UTF-16.
pub fn read_password_line(mut source: impl BufRead) -> Result<String, FileError> {
    let mut bytes = Vec::new();
    source.by_ref().take(SECRET.bytes() + 1).read_until(b'\n', &mut bytes)?;
    if Encoding::for_bom(&bytes).is_some_and(|(encoding, _)| encoding != UTF_8) {
        bytes.extend(file::read_from(source, SECRET)?);
    }
    let text = file::decode(&file::read_from(bytes.as_slice(), SECRET)?)?;
    Ok(pasted::line(text.lines().next().unwrap_or_default()).to_owned())
}

/// What counts as part of the password, although it may have got there by accident.
pub fn doubts(password: &str) -> Vec<String> {
    let found = [
        (password.is_empty(), "is empty"),
        (
            password.starts_with(char::is_whitespace),
            "begins with a space or a line break, which counts as part of it",
        ),
        (
            password.ends_with(char::is_whitespace),
            "ends with a space, which counts as part of it (cmd's echo leaves one)",
        ),
        (password.trim().contains(['\r', '\n']), "has several lines, which all count as part of it"),
        (password.contains(pasted::is_invisible), "has an invisible character, which counts as part of it"),
        (pasted::is_quoted(password.trim()), "is in quotes, which count as part of it"),
    ];
    found.iter().filter(|(is_so, _)| *is_so).map(|(_, what)| format!("the password {what}")).collect()
}

/// A secret that a program has made, so that blanks and quotes around it are no part of it.
pub fn token(text: &str) -> &str {
    let text = pasted::trim(text);
    text.strip_prefix("Bearer ").map_or(text, str::trim_start)
}

pub fn read_token(path: &Path) -> Result<String, FileError> {
    Ok(token(&file::read_text(path, SECRET)?).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::file::tests::utf16;

    const PASSWORD: &str = "p@ss#1%:ü&x";

    fn saved<T>(bytes: &[u8], read: fn(&Path) -> Result<T, FileError>) -> Result<T, FileError> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), bytes).unwrap();
        read(file.path())
    }

    #[test]
    fn a_password_is_the_same_from_every_editor_and_shell() {
        let texts = ["", "\n", "\r\n", "\r\n\r\n"].map(|end| format!("{PASSWORD}{end}"));
        let encoded = |text: String| {
            let marked = format!("\u{feff}{text}");
            [utf16(&marked), marked.into_bytes(), text.into_bytes()]
        };
        for bytes in texts.into_iter().flat_map(encoded) {
            assert_eq!(saved(&bytes, read_password).unwrap(), PASSWORD);
            assert_eq!(read_password_line(bytes.as_slice()).unwrap(), PASSWORD);
        }
        assert!(doubts(PASSWORD).is_empty());
    }

    #[test]
    fn a_password_in_utf16_without_a_mark_is_refused() {
        let bytes = utf16("secret\r\n");
        assert!(matches!(saved(&bytes, read_password), Err(FileError::NotText(_))));
        assert!(matches!(read_password_line(bytes.as_slice()), Err(FileError::NotText(_))));
    }

    #[test]
    fn what_may_be_an_accident_stays_and_is_named() {
        for (text, doubt) in [
            ("abc ", "ends with a space"),
            (" abc", "begins"),
            ("u\nabc", "several lines"),
            ("'abc'", "quotes"),
            ("", "empty"),
        ] {
            let password = saved(format!("{text}\r\n").as_bytes(), read_password).unwrap();
            assert_eq!(password, text);
            let doubts = doubts(&password).join("; ");
            assert!(doubts.contains(doubt) && !doubts.contains("abc"), "{doubts}");
        }
    }

    #[test]
    fn standard_input_is_read_up_to_a_line_end_or_the_limit() {
        let mut lines = &b"one\ntwo\n"[..];
        assert_eq!(read_password_line(&mut lines).unwrap(), "one");
        assert_eq!(lines, b"two\n");
        let endless = std::io::BufReader::new(std::io::repeat(b'x'));
        assert!(matches!(read_password_line(endless), Err(FileError::TooLarge(_))));
    }

    #[test]
    fn a_token_loses_its_wrapping() {
        assert_eq!(saved(&utf16("\u{feff}\"hf_abc\" \r\n"), read_token).unwrap(), "hf_abc");
        assert_eq!(token("Bearer hf_abc"), "hf_abc");
    }
}
