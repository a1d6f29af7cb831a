//! Which recorder's footage is exported. Pure.

use std::fmt;
use std::str::FromStr;

use media::proof::{DeclaredRecorder, RecorderKind};

const BYTES_MAX: usize = 64;
const RUN_DIGITS_MIN: usize = 8;
/// In an error message.
const LISTED_MAX: usize = 10;
const KINDS: [RecorderKind; 4] =
    [RecorderKind::Site, RecorderKind::Standby, RecorderKind::Partner, RecorderKind::Card];

/// `site`, `standby`, `partner` or `card`, the name of a machine, or the id of a run or its beginning.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecorderChoice(String);

impl FromStr for RecorderChoice {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let is_name = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
        if !is_name || !(1..=BYTES_MAX).contains(&text.len()) {
            return Err(
                "expected site, standby, partner, card, the name of a machine, or the id of a run".to_owned()
            );
        }
        Ok(Self(text.to_ascii_lowercase()))
    }
}

impl fmt::Display for RecorderChoice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl RecorderChoice {
    /// Sets `chosen`. The error says what could be chosen instead.
    pub(super) fn mark(&self, recorders: &mut [DeclaredRecorder]) -> Result<(), String> {
        let kind = KINDS.into_iter().find(|kind| name_of(*kind) == self.0);
        for recorder in recorders.iter_mut() {
            // A card's footage is signed by the machine that has fetched it.
            let machine = recorder.machine.as_ref().filter(|_| recorder.kind != RecorderKind::Card);
            recorder.chosen = kind.map_or(machine == Some(&self.0), |kind| kind == recorder.kind);
        }
        if recorders.iter().any(|recorder| recorder.chosen) {
            return Ok(());
        }
        let is_run = |one: &DeclaredRecorder| {
            self.0.len() >= RUN_DIGITS_MIN && one.origin.to_string().starts_with(&self.0)
        };
        match recorders.iter().filter(|one| is_run(one)).count() {
            0 => Err(format!("`{self}` has recorded nothing in this range; {}", list(recorders))),
            1 => {
                recorders.iter_mut().for_each(|recorder| recorder.chosen = is_run(recorder));
                Ok(())
            }
            _ => Err(format!("the ids of several runs begin with `{self}`; {}", list(recorders))),
        }
    }
}

fn name_of(kind: RecorderKind) -> &'static str {
    match kind {
        RecorderKind::Site => "site",
        RecorderKind::Standby => "standby",
        RecorderKind::Partner => "partner",
        RecorderKind::Card => "card",
    }
}

fn list(recorders: &[DeclaredRecorder]) -> String {
    let describe = |one: &DeclaredRecorder| match &one.machine {
        Some(machine) => format!("{} ({machine}, run {})", name_of(one.kind), one.origin),
        None => format!("{} (run {})", name_of(one.kind), one.origin),
    };
    let listed = Vec::from_iter(recorders.iter().take(LISTED_MAX).map(describe)).join(", ");
    match recorders.len().saturating_sub(LISTED_MAX) {
        0 => format!("its recorders are: {listed}"),
        more => format!("its recorders are: {listed}, and {more} more"),
    }
}
