//! The versions of one object, and what they were at an earlier time. Pure.

use std::cmp::Reverse;

use wire::UnixMicros;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Version {
    pub id: String,
    /// By the store's clock.
    pub modified: UnixMicros,
    /// It has no content, and says that the object is deleted.
    pub is_marker: bool,
    pub(super) is_latest: bool,
    pub bytes: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct History {
    pub name: String,
    /// The newest first.
    pub versions: Vec<Version>,
}

/// What makes an object as it was.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Undoing<'a> {
    Nothing,
    Hide,
    /// Only these markers lie over the version.
    Uncover(&'a Version, &'a [Version]),
    /// What was written over it may be locked.
    Copy(&'a Version),
}

impl History {
    /// Of versions with the same time, those that come first count as newer.
    pub(super) fn sorted(mut self) -> Self {
        self.versions.sort_by_key(|version| (!version.is_latest, Reverse(version.modified)));
        self
    }

    /// What a GET returns.
    pub fn current(&self) -> Option<&Version> {
        self.versions.first().filter(|version| !version.is_marker)
    }

    /// What it returned just before `time`. Servers cut times to whole seconds, so a version of that very time may be later.
    pub fn before(&self, time: UnixMicros) -> Option<&Version> {
        self.versions.iter().find(|version| version.modified < time).filter(|version| !version.is_marker)
    }

    pub fn contents(&self) -> impl DoubleEndedIterator<Item = &Version> {
        self.versions.iter().filter(|version| !version.is_marker)
    }

    pub(super) fn undoing(&self, time: UnixMicros) -> Undoing<'_> {
        let later = &self.versions[..self.versions.iter().take_while(|one| one.modified >= time).count()];
        match (self.before(time), self.current()) {
            (None, None) => Undoing::Nothing,
            (None, Some(_)) => Undoing::Hide,
            (Some(then), Some(now)) if then == now => Undoing::Nothing,
            (Some(then), _) if later.iter().all(|version| version.is_marker) => Undoing::Uncover(then, later),
            (Some(then), _) => Undoing::Copy(then),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One letter for each second: the content, or `-` for a marker.
    fn history(written: &str) -> History {
        let version = |(at, letter): (usize, char)| Version {
            id: letter.to_string(),
            modified: UnixMicros(at.try_into().unwrap()),
            is_marker: letter == '-',
            ..Version::default()
        };
        History { name: String::new(), versions: written.chars().enumerate().map(version).collect() }.sorted()
    }

    #[test]
    fn whatever_happened_after_a_time_is_undone() {
        let undone = |written: &str, time| match history(written).undoing(UnixMicros(time)) {
            Undoing::Nothing => "nothing".to_owned(),
            Undoing::Hide => "hide".to_owned(),
            Undoing::Uncover(then, markers) => format!("uncover {} under {}", then.id, markers.len()),
            Undoing::Copy(then) => format!("copy {}", then.id),
        };
        for (written, time, expected) in [
            ("a", 1, "nothing"),
            ("a", 0, "hide"),
            ("a-", 0, "nothing"),
            ("a--", 1, "uncover a under 2"),
            ("a-", 2, "nothing"),
            ("a-x", 2, "hide"),
            ("abx", 2, "copy b"),
            ("ax-", 1, "copy a"),
        ] {
            assert_eq!(undone(written, time), expected, "{written} before {time}");
        }
    }
}
