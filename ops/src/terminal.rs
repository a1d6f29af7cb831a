//! All that `holdfast` prints passes through here, so no text of a user, a daemon or a camera can control the terminal.
//!
//! What could do so is written as an escape such as `\u202e`. Within strings of JSON and TOML that means the same, so their
//! readers get the text as it is stored.

use std::io::{self, Write};
use std::sync::LazyLock;

use wire::text::escape_controls;

/// Stands for the escape character in our own colours until they are written. No other text can know it.
static OWN_ESCAPE: LazyLock<String> = LazyLock::new(|| format!("\u{1b}{:016x}", wire::clock::seed()));

// Within this crate, these take the place of the standard library's.

macro_rules! eprint {
    ($($arguments:tt)*) => { $crate::terminal::tell(&format!($($arguments)*)) };
}

macro_rules! eprintln {
    ($($arguments:tt)*) => { $crate::terminal::tell(&(format!($($arguments)*) + "\n")) };
}

/// To standard output.
pub(crate) fn write(text: &str) -> io::Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(shown(text).as_bytes()).and_then(|()| out.flush())
}

/// To standard error. If the terminal was closed, the command still comes to its end.
pub fn tell(text: &str) {
    let _ = io::stderr().write_all(shown(text).as_bytes());
}

/// `code` is that of ANSI, such as `32` for green.
pub(crate) fn coloured(text: &str, code: &str) -> String {
    format!("{escape}[{code}m{text}{escape}[0m", escape = *OWN_ESCAPE)
}

/// The text as the terminal gets it.
pub(crate) fn shown(text: &str) -> String {
    Vec::from_iter(text.split(OWN_ESCAPE.as_str()).map(escape_controls)).join("\u{1b}")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn only_our_own_colours_reach_the_terminal() {
        let text = coloured("a\u{1b}[32m\u{9b}2J\u{202e}b", "2");
        assert_eq!(shown(&text), "\u{1b}[2ma\\u001b[32m\\u009b2J\\u202eb\u{1b}[0m");
    }

    #[test]
    fn json_means_the_same() {
        let value = json!({ "\u{202e}": "\\\u{85}\u{7f}\u{2028}\r\n\u{200f}門" });
        let text = shown(&value.to_string());
        assert!(text.chars().all(|character| character.is_ascii_graphic() || character == '門'), "{text}");
        assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), value);
    }
}
