//! Asks the archive of one other hub node, and remembers if it has failed to answer.

use std::sync::{Arc, OnceLock};

use archive::{ArchiveError, Result};
use bytes::Bytes;
use prost::Message;
use wire::{SiteId, TimeRange, UnixMicros};

use super::questions::{About, Entries, Question, SentEntry};
use crate::coverage::UnseenPeriod;

/// Carries questions to [`answer`](super::answer) at another archive.
pub trait ArchiveLink: Send + Sync {
    /// Sends a question and blocks until its answer arrives. The error completes the sentence "on hub-1, which …", for example
    /// with "is down".
    fn ask(&self, question: &[u8]) -> std::result::Result<Bytes, String>;
}

/// An archive that may have footage of a site.
pub struct OtherArchive {
    /// The name of the archive's node, as messages show it.
    pub node: String,
    /// A range of time that contains all of the site's footage in this archive.
    pub period: TimeRange,
    /// Since when the site may not have been able to upload, if this is the archive that it uploads to.
    pub uploads_stalled: Option<UnixMicros>,
    pub link: Box<dyn ArchiveLink>,
}

/// How far back an archive went when it last answered. It narrows what is unknown while that archive can't be asked.
#[derive(Clone, Copy, Debug)]
pub struct Stretch {
    /// When the first run of the site began of which it has entries.
    pub entries_since: UnixMicros,
    /// The start of its oldest footage of the site.
    pub footage_since: UnixMicros,
}

impl Stretch {
    /// Returns the two periods of which the archive may know more than the others. Those have the entries of the site's
    /// recorder for the time `told`, so in between it can only add footage.
    pub(super) fn beyond(self, told: Option<TimeRange>) -> [TimeRange; 2] {
        let told = told.unwrap_or(TimeRange::new(self.entries_since, self.entries_since));
        let later = told.end.max(self.entries_since).min(self.footage_since);
        [TimeRange::new(self.entries_since, told.start.min(later)), TimeRange::new(later, UnixMicros::MAX)]
    }
}

/// Asks one archive about a site, for the time of one request. After a failure it doesn't ask again.
pub(super) struct ArchiveClient {
    archive: OtherArchive,
    site: SiteId,
    /// Why the first question that failed has failed, as in "is down".
    failure: OnceLock<String>,
}

impl ArchiveClient {
    pub(super) fn new(archive: OtherArchive, site: &SiteId) -> Arc<Self> {
        Arc::new(Self { archive, site: site.clone(), failure: OnceLock::new() })
    }

    pub(super) fn node(&self) -> &str {
        &self.archive.node
    }

    pub(super) fn site(&self) -> &SiteId {
        &self.site
    }

    pub(super) fn has_failed(&self) -> bool {
        self.failure.get().is_some()
    }

    /// Takes over the failure of `other`, which has carried a question to the same archive for both.
    pub(super) fn share_failure_of(&self, other: &Self) {
        if let Some(why) = other.failure.get() {
            self.failure.get_or_init(|| why.clone());
        }
    }

    pub(super) fn ask(&self, about: About) -> Result<Bytes> {
        if let Some(why) = self.failure.get() {
            return Err(self.fail(why));
        }
        let question = Question { site: self.site.clone(), about };
        let encoded = serde_json::to_vec(&question).map_err(|error| self.fail_unreadable(error))?;
        self.archive.link.ask(&encoded).map_err(|why| self.fail(&why))
    }

    /// Asks a question that is answered with [`Entries`].
    pub(super) fn entries(&self, about: About) -> Result<Vec<SentEntry>> {
        Ok(Entries::decode(self.ask(about)?).map_err(|error| self.fail_unreadable(error))?.entries)
    }

    /// Counts the archive as failed because its answer can't be read, and returns the error.
    pub(super) fn fail_unreadable(&self, error: impl std::fmt::Display) -> ArchiveError {
        self.fail(&format!("gave an answer that this node can't read ({error})"))
    }

    /// Counts the archive as failed, and returns an error with the reason of its first failure.
    fn fail(&self, why: &str) -> ArchiveError {
        ArchiveError::Elsewhere(self.describe_place(self.failure.get_or_init(|| why.to_owned())))
    }

    /// Returns a text such as "on hub-1, which is down".
    pub(super) fn describe_place(&self, why: &str) -> String {
        format!("on {}, which {why}", self.archive.node)
    }

    /// Returns the parts of `range` that can't be seen because a question has failed. There are none if no question has.
    pub(super) fn unseen(&self, range: TimeRange) -> Vec<UnseenPeriod> {
        let Some(why) = self.failure.get() else { return Vec::new() };
        let TimeRange { start, end } = self.archive.period.cut_to(range);
        let stalled = self.archive.uploads_stalled.unwrap_or(end);
        let detail = self.describe_place(why);
        let later = UnseenPeriod {
            time: TimeRange::new(stalled.max(start), end),
            detail: format!("{detail}, or still at the site"),
        };
        let earlier = UnseenPeriod { time: TimeRange::new(start, stalled.min(end)), detail };
        [earlier, later].into_iter().filter(|period| !period.time.is_empty()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_is_down_hides_only_its_footage_and_the_entries_that_the_others_lack() {
        let moved_at_90 = Stretch { entries_since: UnixMicros(10), footage_since: UnixMicros(90) };
        let unknown = |told: Option<(i64, i64)>| {
            let periods = moved_at_90.beyond(told.map(|(start, end)| TimeRange::from_micros(start, end)));
            Vec::from_iter(
                periods.iter().filter(|time| !time.is_empty()).map(|time| (time.start.0, time.end.0)),
            )
        };
        assert_eq!(unknown(Some((10, 95))), [(90, UnixMicros::MAX.0)]);
        assert_eq!(unknown(Some((10, 60))), [(60, UnixMicros::MAX.0)]);
        assert_eq!(unknown(Some((40, 95))), [(10, 40), (90, UnixMicros::MAX.0)]);
        assert_eq!(unknown(None), [(10, UnixMicros::MAX.0)]);
    }
}
