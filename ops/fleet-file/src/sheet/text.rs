//! From a file's bytes to its text.

use encoding_rs::{Encoding, UTF_8};
use input::file::NotText;
use wire::text::excerpt;

use crate::mistakes::Mistakes;

/// The beginnings of .xlsx and .ods, of .xls, and of their forms as XML.
const WORKBOOKS: &[&[u8]] = &[b"PK\x03\x04", b"\xd0\xcf\x11\xe0", b"<?xml"];

/// Lines end with `\n`. A byte order mark wins over `encoding`, which is UTF-8 by default.
///
/// Nothing is guessed: a few accents fit several encodings, and names become permanent ids.
pub(super) fn decode(bytes: &[u8], encoding: Option<&str>) -> Result<String, Mistakes> {
    if WORKBOOKS.iter().any(|start| bytes.starts_with(start)) {
        return Err(Mistakes::of_file(
            "it is a workbook (.xlsx, .xls or .ods), not CSV: open it, choose Save As, and then CSV UTF-8",
        ));
    }
    let encoding = encoding.map_or(Ok(UTF_8), named)?;
    let text = input::file::decode_as(bytes, encoding).map_err(refusal)?;
    // Programs of DOS end a file with Ctrl-Z.
    Ok(text.trim_end_matches('\u{1a}').replace("\r\n", "\n").replace('\r', "\n"))
}

fn named(label: &str) -> Result<&'static Encoding, Mistakes> {
    Encoding::for_label_no_replacement(label.as_bytes()).ok_or_else(|| {
        let label = excerpt(label);
        Mistakes::of_file(format!("`{label}` is not an encoding such as windows-1252, shift_jis or utf-16le"))
    })
}

fn refusal(NotText { encoding, line }: NotText) -> Mistakes {
    let message = format!(
        "this is not {encoding} text: save the file as CSV UTF-8, or give its --encoding, such as windows-1252 \
         (Western Europe), windows-1250 (Central Europe), macintosh or utf-16le"
    );
    Mistakes::of_line(line, message)
}
