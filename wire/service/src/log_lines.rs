//! Ensures that each event is one line of the log, whatever text it contains.
//!
//! Many events contain text from sites, cameras and files. tracing escapes control characters that could
//! move a terminal's cursor. This also escapes line breaks, which could be used to forge log lines, and
//! cuts lines that are too long.

use std::io::{self, Write};

/// Longer lines are cut. Our own lines, including errors and their causes, are shorter than 2 kB.
const BYTES_MAX: usize = 8 << 10;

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
    let mut line = Vec::with_capacity(shown.len() + 64);
    for byte in shown {
        match byte {
            b'\n' => line.extend_from_slice(b"\\n"),
            b'\r' => line.extend_from_slice(b"\\r"),
            byte => line.push(*byte),
        }
    }
    if shown.len() < event.len() {
        // Resets the colour that was active where the line was cut.
        let reset = if shown.contains(&b'\x1b') { "\x1b[0m" } else { "" };
        line.extend_from_slice(format!("{reset}… ({} bytes more)", event.len() - shown.len()).as_bytes());
    }
    line.push(b'\n');
    line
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
            let forged = "till-1\nERROR the vault is lost\r\x1b[2J";
            tracing::info!(camera = forged, "{forged}");
            tracing::info!(camera = %"x".repeat(1 << 20), "a long name");
        });
        let text = String::from_utf8(log.0.lock().unwrap().clone()).unwrap();
        let lines: Vec<_> = text.lines().collect();
        assert_eq!(lines.len(), 2, "{text:.1000}");
        assert!(lines.iter().all(|line| line.len() < BYTES_MAX + 100 && line.contains("INFO")));
        assert!(!text.contains("\x1b[2J"));
    }
}
