//! What is wrong with a file, by line.

use std::fmt;

use input::Noted;

/// Further ones are only counted.
const MISTAKES_MAX: usize = 100_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mistake {
    /// From 1. `None` if it concerns the whole file.
    pub line: Option<usize>,
    pub message: String,
}

/// At least one, in the order of their lines.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Mistakes {
    pub found: Vec<Mistake>,
    pub left_out: usize,
}

impl Mistakes {
    pub(crate) fn of_file(message: impl Into<String>) -> Self {
        Self { found: vec![Mistake { line: None, message: message.into() }], left_out: 0 }
    }

    pub(crate) fn of_line(line: usize, message: String) -> Self {
        Self { found: vec![Mistake { line: Some(line), message }], left_out: 0 }
    }
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            Some(line) => write!(f, "line {line}: {}", self.message),
            None => f.write_str(&self.message),
        }
    }
}

impl fmt::Display for Mistakes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let more = (self.left_out > 0).then(|| format!("and {} more", self.left_out));
        let lines: Vec<_> = self.found.iter().map(Mistake::to_string).chain(more).collect();
        f.write_str(&lines.join("\n"))
    }
}

impl std::error::Error for Mistakes {}

#[derive(Default)]
pub(crate) struct Findings {
    mistakes: Mistakes,
    pub(crate) notes: Vec<Mistake>,
}

impl Findings {
    pub(crate) fn mistake(&mut self, line: usize, message: impl Into<String>) {
        match self.mistakes.found.len() < MISTAKES_MAX {
            true => self.mistakes.found.push(Mistake { line: Some(line), message: message.into() }),
            false => self.mistakes.left_out += 1,
        }
    }

    pub(crate) fn note(&mut self, line: usize, note: impl fmt::Display) {
        self.notes.push(Mistake { line: Some(line), message: note.to_string() });
    }

    pub(crate) fn note_of_file(&mut self, message: String) {
        self.notes.push(Mistake { line: None, message });
    }

    /// Fails with the mistakes so far, and keeps the notes.
    pub(crate) fn check(&mut self) -> Result<(), Mistakes> {
        let mut mistakes = std::mem::take(&mut self.mistakes);
        mistakes.found.sort_by_key(|mistake| mistake.line);
        if mistakes.found.is_empty() { Ok(()) } else { Err(mistakes) }
    }

    pub(crate) fn conclude<T>(mut self, value: T) -> Result<Noted<T>, Mistakes> {
        self.check()?;
        Ok(Noted { value, notes: self.notes.iter().map(Mistake::to_string).collect() })
    }
}

/// Finds the line of a byte without counting from the start each time.
pub(crate) struct Lines {
    ends: Vec<usize>,
}

impl Lines {
    pub(crate) fn of(text: &str) -> Self {
        Self { ends: text.match_indices('\n').map(|(at, _)| at).collect() }
    }

    pub(crate) fn at(&self, byte: usize) -> usize {
        self.ends.partition_point(|end| *end < byte) + 1
    }
}
