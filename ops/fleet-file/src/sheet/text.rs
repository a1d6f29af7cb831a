//! From a file's bytes to its text.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::Encoding;
use input::Noted;
use wire::text::excerpt;

use crate::mistakes::Mistakes;

/// The beginnings of .xlsx and .ods, of .xls, and of their forms as XML.
const WORKBOOKS: &[&[u8]] = &[b"PK\x03\x04", b"\xd0\xcf\x11\xe0", b"<?xml"];

/// Lines end with `\n`. A byte order mark wins over `encoding`.
pub(super) fn decode(bytes: &[u8], encoding: Option<&str>) -> Result<Noted<String>, Mistakes> {
    if WORKBOOKS.iter().any(|start| bytes.starts_with(start)) {
        return Err(Mistakes::of_file(
            "it is a workbook (.xlsx, .xls or .ods), not CSV: open it, choose Save As, and then CSV UTF-8",
        ));
    }
    let mut notes = Vec::new();
    let text = match encoding {
        Some(label) => decode_as(bytes, named(label)?)?,
        None => match input::file::decode(bytes) {
            Ok(text) => text,
            Err(error) if Encoding::for_bom(bytes).is_some() || bytes.contains(&0) => {
                return Err(Mistakes::of_file(format!("it {error}")));
            }
            Err(_) => {
                let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
                detector.feed(bytes, true);
                let guess = detector.guess(None, Utf8Detection::Deny);
                notes.push(format!(
                    "the file isn't UTF-8, and its encoding is guessed to be {}: check names with accents, \
                     and give --encoding if they are wrong",
                    guess.name()
                ));
                decode_as(bytes, guess)?
            }
        },
    };
    // Programs of DOS end a file with Ctrl-Z.
    let value = text.trim_end_matches('\u{1a}').replace("\r\n", "\n").replace('\r', "\n");
    Ok(Noted { value, notes })
}

fn named(label: &str) -> Result<&'static Encoding, Mistakes> {
    Encoding::for_label_no_replacement(label.as_bytes()).ok_or_else(|| {
        let label = excerpt(label);
        Mistakes::of_file(format!("`{label}` is not an encoding such as windows-1252, shift_jis or utf-16le"))
    })
}

fn decode_as(bytes: &[u8], encoding: &'static Encoding) -> Result<String, Mistakes> {
    match encoding.decode(bytes) {
        (text, _, false) => Ok(text.into_owned()),
        (_, used, true) => Err(Mistakes::of_file(format!(
            "it is not {} text: give its --encoding, or save it as CSV UTF-8",
            used.name()
        ))),
    }
}
