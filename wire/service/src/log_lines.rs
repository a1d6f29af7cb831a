//! Ensures that each event is one line of the log, whatever text it contains.
//!
//! Many events contain text from sites, cameras and files. This escapes line breaks, which could be used to
//! forge log lines, and whatever could move a terminal's cursor or turn the writing direction. It also
//! cuts lines that are too long.

use std::io::{self, Write};

use wire::text::escape_controls;

/// Longer lines are cut. Our own lines, including errors and their causes, are shorter than 2 kB.
const BYTES_MAX: usize = 8 << 10;
/// What follows the escape character in tracing's own colours.
const COLOURS: [&str; 9] = ["[0m", "[1m", "[2m", "[3m", "[31m", "[32m", "[33m", "[34m", "[35m"];

/// Expects each event in one call, as tracing's formatter writes it.
#[derive(Debug)]
pub(crate) struct SingleLineWriter<W>(pub(crate) W);

impl<W: Write> Write for SingleLineWriter<W> {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        self.0.write_all(&line(event))?;
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

fn line(event: &[u8]) -> Vec<u8> {
    let event = event.strip_suffix(b"\n").unwrap_or(event);
    let is_boundary = |at: &usize| event.get(*at).is_none_or(|byte| byte & 0xc0 != 0x80);
    let shown = &event[..(0..=event.len().min(BYTES_MAX)).rev().find(is_boundary).unwrap_or(0)];
    let mut line = escaped(&String::from_utf8_lossy(shown)).into_bytes();
    if shown.len() < event.len() {
        // Resets the colour that was active where the line was cut.
        let reset = if shown.contains(&b'\x1b') { "\x1b[0m" } else { "" };
        line.extend_from_slice(format!("{reset}… ({} bytes more)", event.len() - shown.len()).as_bytes());
    }
    line.push(b'\n');
    line
}

fn escaped(text: &str) -> String {
    let text = text.replace('\n', "\\n").replace('\r', "\\r");
    let mut parts = text.split('\x1b');
    let mut escaped = escape_controls(parts.next().unwrap_or_default());
    for part in parts {
        escaped += if COLOURS.iter().any(|colour| part.starts_with(colour)) { "\x1b" } else { "\\u001b" };
        escaped += &escape_controls(part);
    }
    escaped
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use tracing_subscriber::prelude::*;

    use super::*;

    #[derive(Clone, Default)]
    struct Log(Arc<Mutex<Vec<u8>>>);

    impl Write for Log {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().unwrap().write(bytes)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn quoted_text_cannot_inject_lines_or_flood_the_log() {
        let log = Log::default();
        let writer = log.clone();
        let layer = tracing_subscriber::fmt::layer().with_writer(move || SingleLineWriter(writer.clone()));
        tracing::subscriber::with_default(tracing_subscriber::registry().with(layer), || {
            let forged = "till-1\nERROR the vault is lost\r\x1b[2J\u{202e}\u{9b}";
            tracing::info!(camera = forged, reason = %forged, "{forged}");
            tracing::info!(camera = %"x".repeat(1 << 20), "a long name");
        });
        let text = String::from_utf8(log.0.lock().unwrap().clone()).unwrap();
        let lines: Vec<_> = text.lines().collect();
        assert_eq!(lines.len(), 2, "{text:.1000}");
        assert!(lines.iter().all(|line| line.len() < BYTES_MAX + 100 && line.contains("INFO")));
        assert!(!text.contains("\x1b[2J") && !text.contains(['\u{202e}', '\u{9b}']));
    }
}
