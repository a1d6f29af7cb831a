//! What a planner has to say besides the changes.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Display;

/// In one note.
const NAMES_MAX: usize = 10;
const ERRORS_MAX: usize = 1_000;

/// One note of each kind, however many sites it is about.
#[derive(Debug, Default)]
pub(super) struct Notes(BTreeMap<Cow<'static, str>, Names>);

#[derive(Debug, Default)]
struct Names {
    first: Vec<String>,
    count: usize,
}

impl Names {
    fn add(&mut self, name: impl Display, most: usize) {
        self.count += 1;
        if self.first.len() < most {
            self.first.push(name.to_string());
        }
    }

    fn joined(&self, separator: &str) -> String {
        match self.count - self.first.len() {
            0 => self.first.join(separator),
            more => format!("{}{separator}and {more} more", self.first.join(separator)),
        }
    }
}

impl Notes {
    pub(super) fn add(&mut self, kind: impl Into<Cow<'static, str>>, name: impl Display) {
        self.0.entry(kind.into()).or_default().add(name, NAMES_MAX);
    }

    pub(super) fn lines(&self) -> Vec<String> {
        self.0.iter().map(|(kind, names)| format!("{kind}: {}", names.joined(", "))).collect()
    }
}

/// All that is wrong with a request.
#[derive(Debug, Default)]
pub(super) struct Errors(Names);

impl Errors {
    /// `place` names the profile, or the site.
    pub(super) fn add(&mut self, place: &str, what: impl Display) {
        self.0.add(format_args!("{place}: {what}"), ERRORS_MAX);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.count == 0
    }

    /// One error a line.
    pub(super) fn check(&self) -> Result<(), String> {
        if self.is_empty() { Ok(()) } else { Err(self.0.joined("\n")) }
    }
}
