//! Spreadsheets that aren't saved as UTF-8.

use super::{ImportOptions, import, options, read, refusal};

const WAYS_OUT: &str = "this is not UTF-8 text: save the file as CSV UTF-8, or give its --encoding";

fn sheet(shop: &[u8]) -> Vec<u8> {
    [b"Shop;Camera;URL\r\nBonn;Door;rtsp://10.7.1.5/\r\n", shop, b";Door;rtsp://10.7.2.5/\r\n"].concat()
}

fn named(encoding: &str) -> ImportOptions {
    ImportOptions { encoding: Some(encoding.to_owned()), ..options() }
}

#[test]
fn another_encoding_is_refused_with_its_line_and_is_right_once_it_is_named() {
    for (saved, encoding, name, id) in [
        (&b"Plze\xf2"[..], "windows-1250", "Plzeň", "plzen"),
        (b"Gy\xf5r", "windows-1250", "Győr", "gyor"),
        (b"Eski\xfeehir", "windows-1254", "Eskişehir", "eskisehir"),
        (b"K\x9aln S\x9fd", "macintosh", "Köln Süd", "koeln-sued"),
        (b"K\xf6ln S\xfcd", "windows-1252", "Köln Süd", "koeln-sued"),
    ] {
        let refused = refusal(sheet(saved));
        assert!(refused.starts_with(&format!("line 3: {WAYS_OUT}")), "{name}: {refused}");

        let imported = import(&sheet(saved), &named(encoding)).unwrap().value;
        let site = imported.file.fleet.sites.iter().find(|site| site.labels["name"] == name).expect(name);
        assert_eq!(site.id.as_str(), id);
        assert_eq!(imported, read(sheet(name.as_bytes())).unwrap().value);
    }
}

#[test]
fn utf16_without_a_mark_is_refused_and_is_right_once_it_is_named() {
    let text = String::from_utf8(sheet(b"Leeds")).unwrap();
    let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
    for (bytes, encoding) in [(little, "utf-16le"), (big, "utf-16be")] {
        let refused = refusal(&bytes);
        assert!(refused.starts_with(&format!("line 1: {WAYS_OUT}")), "{refused}");
        assert_eq!(import(&bytes, &named(encoding)).unwrap().value, read(&text).unwrap().value);
    }
}

#[test]
fn a_named_encoding_that_does_not_fit_is_refused() {
    let refused = import(&sheet(b"Plze\xf2"), &named("shift_jis")).unwrap_err().to_string();
    assert!(refused.starts_with("line 3: this is not Shift_JIS text"), "{refused}");
}
