//! Footage that an export lacks although it was recorded, or may have been. A time in which nothing was recorded is only a gap.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::{TimeRange, UnixMicros};

/// Why footage isn't in an export.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Omission {
    AtSite,
    Arriving,
    /// Its segment isn't closed, or its time hasn't come.
    Unfinished,
    /// The recorder hasn't said yet whether it has recorded this time.
    Unreported,
    /// A hub node that is down has it, or may have it.
    Elsewhere,
    Damaged,
    /// It was deleted or lost.
    Gone,
    /// It is stored together with footage that the exporter may not see.
    Withheld,
    /// It follows a change of format, which one file can't have.
    Stopped,
    /// A wrong clock has stored it under another time.
    Misdated,
    /// It is here, but no file could be made of it.
    NoFile,
}

impl Omission {
    /// Reads the state and the cause of a timeline's span or of a proof's gap. Returns `None` if nothing is left out: the time
    /// is recorded and here, was never recorded, or only by a recorder that wasn't chosen.
    pub fn of(state: &str, cause: Option<&str>) -> Option<Self> {
        Some(match (state, cause) {
            ("damaged", _) | ("gap", Some("corrupt")) => Self::Damaged,
            ("gap", Some("expired" | "lost_before_replication" | "disk_lost")) => Self::Gone,
            ("gap", Some("clock")) => Self::Misdated,
            ("gap" | "recorded" | "not_chosen", _) => return None,
            ("at_site", _) => Self::AtSite,
            ("arriving" | "restoring", _) => Self::Arriving,
            ("tail" | "future", _) => Self::Unfinished,
            ("elsewhere", _) => Self::Elsewhere,
            ("withheld", _) => Self::Withheld,
            ("stopped", _) => Self::Stopped,
            ("undecodable", _) => Self::NoFile,
            _ => Self::Unreported,
        })
    }

    /// Completes the sentence "This time is …".
    pub fn description(self) -> &'static str {
        match self {
            Self::AtSite => "still at the site",
            Self::Arriving => "on its way here",
            Self::Unfinished => "not finished yet",
            Self::Unreported => "not reported by its recorder yet",
            Self::Elsewhere => "on a hub node that can't be asked",
            Self::Damaged => "recorded, but damaged here",
            Self::Gone => "recorded, but deleted or lost here",
            Self::Withheld => "stored together with footage that the exporter may not see",
            Self::Stopped => "after a change of format",
            Self::Misdated => "stored under another time",
            Self::NoFile => "recorded, but in no file",
        }
    }

    /// How to get the footage, as a sentence.
    pub fn advice(self) -> &'static str {
        match self {
            Self::AtSite => "Fetch it and export again, or export it at the site.",
            Self::Arriving | Self::Unfinished => "Export again in a few minutes.",
            Self::Unreported => "Export again once the site has reported it, or export it at the site.",
            Self::Elsewhere => "Export again when that node is back.",
            Self::Damaged | Self::Gone => {
                "Export it from the other side, site or hub, if that still has a copy."
            }
            Self::Withheld => "Ask for an approval that begins and ends half a minute further out.",
            Self::Stopped | Self::Misdated | Self::NoFile => "Export just this time by itself.",
        }
    }
}

/// What the gaps of a file don't tell by themselves.
#[derive(Clone, Copy, Debug)]
pub struct FileFacts {
    /// Whether a node that is down may have frames of its range. Otherwise `elsewhere` is only the moment between two frames.
    pub lacks_unseen: bool,
    /// Whether it has footage that a wrong clock has dated. The true time of that footage is then listed as a gap all the same.
    pub has_misdated: bool,
}

impl FileFacts {
    /// Like [`Omission::of`], for a gap of this file.
    pub fn omission(self, state: &str, cause: Option<&str>) -> Option<Omission> {
        Omission::of(state, cause).filter(|reason| match reason {
            Omission::Elsewhere => self.lacks_unseen,
            Omission::Misdated => !self.has_misdated,
            _ => true,
        })
    }
}

/// A time of a camera that none of an export's files has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LeftOut {
    pub camera: String,
    /// Its place among the export's `clips`, from 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clip: Option<usize>,
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    pub reason: Omission,
    /// The reason, for people.
    pub why: String,
    /// How to get it, for people.
    pub advice: String,
}

impl LeftOut {
    /// `detail` adds to the reason's description, and may be empty.
    pub fn new(camera: &str, time: TimeRange, reason: Omission, detail: &str) -> Self {
        let why = match detail {
            "" => reason.description().to_owned(),
            detail => format!("{} ({detail})", reason.description()),
        };
        Self {
            camera: camera.to_owned(),
            clip: None,
            from_us: time.start,
            to_us: time.end,
            reason,
            why,
            advice: reason.advice().to_owned(),
        }
    }

    /// Joins adjoining times of one camera that have the same explanation, since a timeline has a span for each segment.
    pub fn joined(in_order: impl IntoIterator<Item = Self>) -> Vec<Self> {
        let mut joined: Vec<Self> = Vec::new();
        for one in in_order {
            match joined.last_mut() {
                Some(last) if last.why == one.why && last.to_us >= one.from_us => {
                    last.to_us = last.to_us.max(one.to_us);
                }
                _ => joined.push(one),
            }
        }
        joined
    }

    pub fn time(&self) -> TimeRange {
        TimeRange::new(self.from_us, self.to_us)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_was_never_recorded_or_not_chosen_is_no_omission() {
        for cause in [None, Some("camera_down"), Some("host_down"), Some("not_scheduled"), Some("stopped")] {
            assert_eq!(Omission::of("gap", cause), None, "{cause:?}");
        }
        assert_eq!(Omission::of("not_chosen", None), None);
        assert_eq!(Omission::of("gap", Some("expired")), Some(Omission::Gone));
        assert_eq!(Omission::of("at_site", None), Some(Omission::AtSite));
        assert_eq!(Omission::of("a_later_state", None), Some(Omission::Unreported));
    }
}
