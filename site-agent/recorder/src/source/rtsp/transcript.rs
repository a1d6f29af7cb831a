//! The dialogue of one session and the headers of its first packets, for a bug report: no secrets, no pictures.

use std::fmt::{Display, Write};
use std::sync::Arc;
use std::time::Instant;

use input::url::without_secrets;
use parking_lot::Mutex;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use wire::UnixMicros;

use crate::source::stream::Stream;

/// Only the reason for the session's end comes after this.
const BYTES_MAX: usize = 16 << 10;
const LINE_CHARS_MAX: usize = 400;
/// Of RTP, and the two bytes that say what the payload is.
const PACKET_HEAD_BYTES: usize = 14;
/// The rest of a line that begins with one of these gives access to the camera or to its pictures.
const SECRET_LINES: [&str; 10] = [
    "authorization: basic",
    "authorization: digest",
    "authentication-info:",
    "cookie:",
    "set-cookie:",
    "keymgmt:",
    "a=crypto:",
    "a=key-mgmt:",
    "k=",
    "session:",
];
/// A single path segment of this length is taken for a token.
const TOKEN_CHARS_MIN: usize = 16;

/// Clones share it.
#[derive(Clone)]
pub(crate) struct Transcript(Arc<Mutex<Notes>>);

struct Notes {
    text: String,
    began: (Instant, UnixMicros),
    secrets: Vec<String>,
}

impl Transcript {
    pub(crate) fn new(stream: &Stream) -> Self {
        let password = stream.credentials.iter().map(|login| login.password.reveal());
        let spellings = password
            .flat_map(|text| [text.to_owned(), utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()]);
        let path = stream.url.path().trim_matches('/');
        let is_token = path.len() >= TOKEN_CHARS_MIN && !path.contains(['/', '.']);
        let secrets = spellings.chain(is_token.then(|| path.to_owned())).filter(|secret| !secret.is_empty());
        let began = (wire::clock::now(), wire::clock::wall());
        Self(Arc::new(Mutex::new(Notes { text: String::new(), began, secrets: secrets.collect() })))
    }

    /// When it began, and its lines.
    pub(crate) fn read(&self) -> (UnixMicros, String) {
        let notes = self.0.lock();
        (notes.began.1, notes.text.clone())
    }

    pub(super) fn sent(&self, text: &str) {
        self.0.lock().add('>', text, BYTES_MAX);
    }

    pub(super) fn received(&self, head: &str, body: &str) {
        self.0.lock().add('<', &format!("{head}\n{body}"), BYTES_MAX);
    }

    pub(crate) fn note(&self, text: impl Display) {
        self.0.lock().add('*', &text.to_string(), BYTES_MAX);
    }

    pub(crate) fn end(&self, why: &str) {
        self.0.lock().add('*', why, 2 * BYTES_MAX);
    }

    pub(super) fn packet(&self, track: &str, bytes: &[u8]) {
        let hex = |word: &[u8]| word.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
        let head: Vec<_> = bytes[..bytes.len().min(PACKET_HEAD_BYTES)].chunks(4).map(hex).collect();
        self.0.lock().add('<', &format!("{track}, {} bytes: {}", bytes.len(), head.join(" ")), BYTES_MAX);
    }
}

impl Notes {
    fn add(&mut self, sign: char, text: &str, bytes_max: usize) {
        let seconds = self.began.0.elapsed().as_secs_f64();
        for line in text.split(['\r', '\n']).map(str::trim).filter(|line| !line.is_empty()) {
            if self.text.len() > bytes_max {
                return;
            }
            let line = self
                .secrets
                .iter()
                .fold(without_secret_value(line), |line, secret| line.replace(secret, "…"));
            let shown: String =
                line.chars().take(LINE_CHARS_MAX).map(|c| if c.is_control() { ' ' } else { c }).collect();
            let _ = writeln!(self.text, "{seconds:7.3} {sign} {shown}"); // a string takes everything
        }
    }
}

fn without_secret_value(line: &str) -> String {
    let begins =
        |start: &&&str| line.get(..start.len()).is_some_and(|found| found.eq_ignore_ascii_case(start));
    match SECRET_LINES.iter().find(begins) {
        Some(&"session:") => format!("{} …{}", &line[..8], line.find(';').map_or("", |at| &line[at..])),
        Some(start) => format!("{} …", &line[..start.len()]),
        None => without_secrets(line),
    }
}
