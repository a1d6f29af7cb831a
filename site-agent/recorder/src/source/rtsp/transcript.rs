//! The dialogue of one session and the headers of its first packets, for a bug report: no secrets, no pictures.

use std::collections::VecDeque;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Instant;

use input::url::without_secrets;
use parking_lot::Mutex;
use wire::UnixMicros;

use crate::source::stream::Stream;

/// The beginning of a session is kept whole up to this size.
const FIRST_BYTES_MAX: usize = 16 << 10;
/// After that, so many of the last remarks are kept, and so many of the last other lines. Keep-alives thus push no remark out.
const LAST_LINES_MAX: usize = 32;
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

/// Clones share it.
#[derive(Clone)]
pub(crate) struct Transcript(Arc<Mutex<Notes>>);

struct Notes {
    first: String,
    /// Each with whether it is a remark.
    last: VecDeque<(bool, String)>,
    left_out: u64,
    began: (Instant, UnixMicros),
    secrets: Vec<String>,
}

impl Transcript {
    pub(crate) fn new(stream: &Stream) -> Self {
        let began = (wire::clock::now(), wire::clock::wall());
        Self(Arc::new(Mutex::new(Notes::new(began, stream.secrets()))))
    }

    /// When it began, and its lines.
    pub(crate) fn read(&self) -> (UnixMicros, String) {
        let notes = self.0.lock();
        (notes.began.1, notes.text())
    }

    pub(super) fn sent(&self, text: &str) {
        self.0.lock().add('>', text);
    }

    pub(super) fn received(&self, head: &str, body: &str) {
        self.0.lock().add('<', &format!("{head}\n{body}"));
    }

    pub(crate) fn note(&self, text: impl Display) {
        self.0.lock().add('*', &text.to_string());
    }

    pub(super) fn packet(&self, track: &str, bytes: &[u8]) {
        let head: Vec<_> = bytes[..bytes.len().min(PACKET_HEAD_BYTES)].chunks(4).map(hex::encode).collect();
        self.0.lock().add('<', &format!("{track}, {} bytes: {}", bytes.len(), head.join(" ")));
    }
}

impl Notes {
    fn new(began: (Instant, UnixMicros), secrets: Vec<String>) -> Self {
        Self { first: String::new(), last: VecDeque::new(), left_out: 0, began, secrets }
    }

    fn text(&self) -> String {
        let hole =
            (self.left_out > 0).then(|| format!("      … * {} lines are left out below\n", self.left_out));
        self.first.clone()
            + &hole.unwrap_or_default()
            + &self.last.iter().map(|(_, line)| line.as_str()).collect::<String>()
    }

    fn add(&mut self, sign: char, text: &str) {
        let seconds = self.began.0.elapsed().as_secs_f64();
        for line in text.split(['\r', '\n']).map(str::trim).filter(|line| !line.is_empty()) {
            let line = self
                .secrets
                .iter()
                .fold(without_secret_value(line), |line, secret| line.replace(secret, "…"));
            let shown: String =
                line.chars().take(LINE_CHARS_MAX).map(|c| if c.is_control() { ' ' } else { c }).collect();
            self.keep(sign == '*', format!("{seconds:7.3} {sign} {shown}\n"));
        }
    }

    fn keep(&mut self, is_remark: bool, line: String) {
        if self.first.len() <= FIRST_BYTES_MAX {
            return self.first.push_str(&line);
        }
        self.last.push_back((is_remark, line));
        let mut of_its_kind = self.last.iter().enumerate().filter(|(_, (other, _))| *other == is_remark);
        if let Some((oldest, _)) = of_its_kind.nth_back(LAST_LINES_MAX) {
            self.last.remove(oldest);
            self.left_out += 1;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_day_of_keep_alives_pushes_out_neither_the_beginning_nor_the_failure() {
        let mut notes = Notes::new((wire::clock::now(), UnixMicros(0)), Vec::new());
        notes.add('>', "DESCRIBE rtsp://camera/main");
        for round in 0..2880 {
            notes.add('>', "GET_PARAMETER rtsp://camera/main\r\nCSeq: 9");
            notes.add('<', "RTSP/1.0 200 OK\r\nCSeq: 9");
            if round == 1000 {
                notes.add('*', "packets are missing");
            }
        }
        notes.add('<', "RTSP/1.0 454 Session Not Found");
        notes.add('*', "the camera has ended the session");
        let text = notes.text();
        for kept in ["DESCRIBE", "packets are missing", "454 Session", "has ended", "lines are left out"] {
            assert!(text.contains(kept), "{kept}");
        }
        assert!(text.len() < 2 * FIRST_BYTES_MAX);
    }
}
