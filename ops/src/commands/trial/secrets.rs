//! Takes out of a camera's texts what must not be in a public bug report. Pure.

use url::Url;
use wire::text::excerpt;

const HIDDEN: &str = "…";
/// Anything shorter would match all over a text.
const SECRET_BYTES_MIN: usize = 4;

/// A camera's host, login and the pieces of its path, the longest first.
pub(super) struct Secrets(Vec<String>);

impl Secrets {
    pub(super) fn of<'a>(url: &'a Url, login: impl IntoIterator<Item = &'a str>) -> Self {
        let pieces = url[url::Position::BeforePath..].split(['/', '?', '&', '=', ';', '#']);
        let all = login.into_iter().chain(url.host_str()).chain(pieces);
        let mut all: Vec<_> = all.filter(|one| one.len() >= SECRET_BYTES_MIN).map(str::to_owned).collect();
        all.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
        Self(all)
    }

    /// For a message of the daemons. A secret that is a plain word stays, since they never quote one, and the hole in a
    /// known sentence would give it away.
    pub(super) fn hide_in_message(&self, text: &str) -> String {
        let after_url = text.strip_prefix("camera at ").and_then(|rest| rest.split_once(' '));
        let text = after_url.map_or_else(|| text.to_owned(), |(_, rest)| format!("the camera {rest}"));
        let is_word = |secret: &&String| secret.chars().all(|letter| letter.is_ascii_alphabetic());
        hide(&text, self.0.iter().filter(|secret| !is_word(secret)), |word| {
            is_address(word) || is_serial(word)
        })
    }

    /// For what a camera says about itself.
    pub(super) fn hide_in_name(&self, text: &str) -> String {
        excerpt(&hide(text, self.0.iter(), |word| is_address(word) || is_serial(word)))
    }

    /// Models look like serial numbers, for which ONVIF has another field.
    pub(super) fn hide_in_model(&self, text: &str) -> String {
        excerpt(&hide(text, self.0.iter(), is_address))
    }
}

fn hide<'a>(text: &str, secrets: impl Iterator<Item = &'a String>, is_private: fn(&str) -> bool) -> String {
    let text = secrets.fold(text.to_owned(), |text, secret| text.replace(secret, HIDDEN));
    let words = text.split_whitespace().map(|word| if is_private(word) { HIDDEN } else { word });
    words.collect::<Vec<_>>().join(" ")
}

/// A URL, a path, an IP or hardware address, or a certificate's fingerprint.
fn is_address(word: &str) -> bool {
    let count = |sign: char| word.matches(sign).count();
    let is_path = word.trim_start_matches(['(', '"', '`']).starts_with('/');
    is_path
        || word.contains("://")
        || word.contains('@')
        || count('.') >= 3
        || count(':') >= 2
        || count('-') >= 4
}

fn is_serial(word: &str) -> bool {
    word.split(|letter: char| !letter.is_ascii_alphanumeric()).any(|run| {
        let digits = run.bytes().filter(u8::is_ascii_digit).count();
        digits >= 6 || (digits > 0 && run.len() >= 10)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secrets(password: &str) -> Secrets {
        Secrets::of(&Url::parse("rtsp://door.example:554/live/k3y?pwd=x9_y").unwrap(), ["joseph", password])
    }

    #[test]
    fn a_message_keeps_its_advice_and_loses_the_address() {
        let message =
            "camera at rtsp://door.example/live refused the password (401): check username and password";
        let expected = "the camera refused the password (401): check username and password";
        assert_eq!(secrets("password").hide_in_message(message), expected);
        let quoting = "it names door.example, (10.0.0.5:554) [fe80::1] /a/b and 2 s3 cret x9_y";
        assert_eq!(secrets("s3 cret").hide_in_message(quoting), "it names …, … … … and 2 … …");
    }

    #[test]
    fn a_name_loses_serial_numbers_and_logins() {
        for (said, shown) in [
            ("Hipcam RealServer/V1.0", "Hipcam RealServer/V1.0"),
            ("LIVE555 Streaming Media v2013.04.30", "LIVE555 Streaming Media v2013.04.30"),
            ("AXIS ACCC8EFFAB1C SN:4J05A7BPAG 20240517", "AXIS … … …"),
            ("Eye 00:40:8c:12:34:56 00-40-8c-12-34-56 0040.8c12.3456.1", "Eye … … …"),
            ("joseph's tiger at door.example", "…'s … at …"),
        ] {
            assert_eq!(secrets("tiger").hide_in_name(said), shown);
        }
        assert_eq!(secrets("tiger").hide_in_model("Acme DS-2CD2143G0-I 10.0.0.5"), "Acme DS-2CD2143G0-I …");
    }
}
