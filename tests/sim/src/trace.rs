//! Human-readable output: a detailed timeline, and a *story* of only the key events.

use crate::time::Time;

#[derive(Debug, Default)]
pub struct Trace {
    /// Whether tracing is enabled. If not, messages are never formatted.
    pub on: bool,
    lines: Vec<String>,
    story: Vec<String>,
}

impl Trace {
    pub fn new(on: bool) -> Self {
        Self { on, lines: Vec::new(), story: Vec::new() }
    }

    /// Adds a line to the timeline.
    pub fn log(&mut self, at: Time, text: impl FnOnce() -> String) {
        if self.on {
            self.lines.push(format!("{at}  {}", text()));
        }
    }

    /// Adds a key event to both the timeline and the story.
    pub fn log_key_event(&mut self, at: Time, text: impl FnOnce() -> String) {
        if self.on {
            let text = text();
            self.lines.push(format!("{at}  {text}"));
            self.story.push(format!("{:>4}s  {text}\n", at.0 / 1_000_000));
        }
    }

    /// All lines so far.
    pub fn lines(&self) -> &[String] {
        &self.lines
    }

    /// The story so far.
    pub fn story(&self) -> String {
        self.story.concat()
    }
}
