//! Reads what a module writes to its standard output. Pure.

use std::time::{Duration, Instant};

use api::events::{Area, Cells, EventDetails};
use serde::Deserialize;
use wire::text::excerpt;
use wire::token_bucket::TokenBucket;

use crate::states::{STATE_BYTES_MAX, check_text};

/// The largest state fits even if JSON takes six bytes for each of its bytes.
const LINE_BYTES_MAX: usize = 6 * STATE_BYTES_MAX + (16 << 10);
const ID_BYTES_MAX: usize = 256;
const LINES_PER_S: u32 = 100;
const BYTES_PER_S: u32 = 512 << 10;
/// A module that catches up may write the lines and bytes of so many seconds at once.
const BURST_S: u32 = 10;

#[derive(Debug, Default, PartialEq)]
pub struct Line {
    pub event: Option<ReportedEvent>,
    pub state: Option<String>,
    pub seen: Option<Duration>,
}

/// Its times are in the module's video.
#[derive(Debug, PartialEq)]
pub struct ReportedEvent {
    pub id: Option<String>,
    pub details: EventDetails,
    pub at: Option<Duration>,
    pub until: Option<Duration>,
    pub open: bool,
    pub cells: Option<Cells>,
}

#[derive(Default, Deserialize, PartialEq)]
#[serde(deny_unknown_fields)]
struct Members {
    kind: Option<String>,
    id: Option<String>,
    at: Option<f64>,
    until: Option<f64>,
    open: Option<bool>,
    label: Option<String>,
    score: Option<f32>,
    area: Option<Area>,
    text: Option<String>,
    cells: Option<Cells>,
    state: Option<String>,
    seen: Option<f64>,
}

impl Line {
    fn parse(text: &[u8]) -> Result<Self, String> {
        match text.trim_ascii().first() {
            None => return Ok(Self::default()),
            Some(b'{') => {}
            Some(_) => return Err("it is not a JSON object; write messages to standard error".to_owned()),
        }
        let mut members: Members =
            serde_json::from_slice(text).map_err(|error| excerpt(&error.to_string()))?;
        let (state, seen) = (members.state.take(), seconds("seen", members.seen.take())?);
        state.as_deref().map_or(Ok(()), check_text)?;
        let event = (members != Members::default()).then(|| ReportedEvent::of(members)).transpose()?;
        Ok(Self { event, state, seen })
    }
}

impl ReportedEvent {
    fn of(members: Members) -> Result<Self, String> {
        let Members { kind, id, at, until, open, label, score, area, text, cells, .. } = members;
        let details = EventDetails {
            kind: kind.ok_or("an event needs a `kind`")?,
            label,
            score,
            area,
            text,
            ..EventDetails::default()
        };
        details.check()?;
        let (at, until, open) = (seconds("at", at)?, seconds("until", until)?, open.unwrap_or(false));
        if at.zip(until).is_some_and(|(at, until)| until < at) {
            return Err("`until` is before `at`".to_owned());
        }
        match &id {
            None if open => Err("an `open` event needs an `id`".to_owned()),
            Some(id) if id.len() > ID_BYTES_MAX => Err(format!("an `id` has at most {ID_BYTES_MAX} bytes")),
            _ => Ok(Self { id, details, at, until, open, cells }),
        }
    }
}

fn seconds(name: &str, number: Option<f64>) -> Result<Option<Duration>, String> {
    let time = number.map(Duration::try_from_secs_f64).transpose();
    time.map_err(|_| format!("`{name}` must be seconds since the beginning of the video"))
}

/// Splits the output into lines, within limits.
pub struct LineReader {
    partial: Vec<u8>,
    lines: TokenBucket,
    bytes: TokenBucket,
}

impl LineReader {
    pub fn new(now: Instant) -> Self {
        let bucket = |per_s| TokenBucket::full(now, BURST_S * per_s, Duration::from_secs(1) / per_s);
        Self { partial: Vec::new(), lines: bucket(LINES_PER_S), bytes: bucket(BYTES_PER_S) }
    }

    /// Passes on each complete line, or why it is invalid. The error is a flood, after which nothing more can be read.
    pub fn read(
        &mut self,
        bytes: &[u8],
        now: Instant,
        mut take: impl FnMut(Result<Line, String>),
    ) -> Result<(), String> {
        let too_much = |_| format!("wrote more than {} KiB a second", BYTES_PER_S >> 10);
        self.bytes.overdraw(now, bytes.len() as f64).map_err(too_much)?;
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            if self.partial.len() + piece.len() > LINE_BYTES_MAX {
                return Err(format!("wrote a line of more than {} KiB", LINE_BYTES_MAX >> 10));
            }
            self.partial.extend_from_slice(piece);
            if piece.ends_with(b"\n") {
                self.lines
                    .overdraw(now, 1.0)
                    .map_err(|_| format!("wrote more than {LINES_PER_S} lines a second"))?;
                take(Line::parse(&std::mem::take(&mut self.partial)));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_may_arrive_in_any_pieces() {
        let text =
            "{\"kind\":\"person\",\"at\":1.5,\"label\":\"é\",\"seen\":2}\r\n\n{\"state\":\"7\"}\n{\"seen\"";
        let (now, mut lines) = (wire::clock::now(), Vec::new());
        let mut reader = LineReader::new(now);
        text.as_bytes()
            .chunks(3)
            .for_each(|piece| reader.read(piece, now, |line| lines.push(line.unwrap())).unwrap());
        let [first, _, last] = &lines[..] else { panic!("{lines:?}") };
        let event = first.event.as_ref().unwrap();
        assert_eq!(
            (event.at, event.details.label.as_deref()),
            (Some(Duration::from_millis(1500)), Some("é"))
        );
        assert_eq!((first.seen, last.state.as_deref()), (Some(Duration::from_secs(2)), Some("7")));
    }

    #[test]
    fn an_invalid_line_is_refused_with_its_cause() {
        let large = format!(r#"{{"state":"{}"}}"#, "x".repeat(STATE_BYTES_MAX + 1));
        for (line, cause) in [
            ("Loading model", "standard error"),
            (r#"{"at":1}"#, "`kind`"),
            (r#"{"kind":"Person"}"#, "small letters"),
            (r#"{"kind":"a","untill":1}"#, "untill"),
            (r#"{"kind":"a","at":-1}"#, "`at`"),
            (r#"{"kind":"a","until":1e300}"#, "`until`"),
            (r#"{"kind":"a","at":2,"until":1}"#, "before"),
            (r#"{"kind":"a","open":true}"#, "`id`"),
            (r#"{"kind":"a","score":2}"#, "`score`"),
            (r#"{"state":"\u0000"}"#, "zero byte"),
            (&large, "65536"),
        ] {
            let why = Line::parse(line.as_bytes()).unwrap_err();
            assert!(why.contains(cause), "{why}");
        }
    }

    #[test]
    fn the_largest_state_fits_and_floods_do_not() {
        let now = wire::clock::now();
        let read = |text: String| LineReader::new(now).read(text.as_bytes(), now, |line| drop(line.unwrap()));
        assert_eq!(read(format!("{{\"state\":\"{}\"}}\n", "\\u0001".repeat(STATE_BYTES_MAX))), Ok(()));
        assert!(read("x".repeat(LINE_BYTES_MAX + 1)).unwrap_err().contains("a line of more"));
        assert!(read("{}\n".repeat(1100)).unwrap_err().contains("lines a second"));
        let (mut reader, blank) = (LineReader::new(now), " ".repeat(100_000) + "\n");
        let flood = (0..100).find_map(|_| reader.read(blank.as_bytes(), now, drop).err());
        assert!(flood.unwrap().contains("KiB a second"));
    }
}
