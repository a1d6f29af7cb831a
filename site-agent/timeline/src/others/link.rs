//! One other archive, and how it is asked.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use prost::Message;
use wire::{SiteId, TimeRange, UnixMicros};

use super::questions::{About, Entries, Question, SentEntry};
use crate::coverage::UnseenPeriod;
use archive::{ArchiveError, Result};

/// Carries questions to [`answer`](super::answer) at another archive.
pub trait ArchiveLink: Send + Sync {
    /// Blocks. The error completes the sentence "on hub-1, which …", for example with "is down".
    fn ask(&self, question: &[u8]) -> std::result::Result<Bytes, String>;
}

/// An archive that may have footage of a site.
pub struct OtherArchive {
    pub node: String,
    /// Contains all of that footage.
    pub period: TimeRange,
    /// If the site uploads there: since when it may not have been able to.
    pub uploads_stalled: Option<UnixMicros>,
    pub link: Box<dyn ArchiveLink>,
}

/// An archive for the time of one request. After a failure it isn't asked again.
pub(super) struct Asked {
    archive: OtherArchive,
    site: SiteId,
    failure: OnceLock<String>,
}

impl Asked {
    pub(super) fn new(archive: OtherArchive, site: &SiteId) -> Arc<Self> {
        Arc::new(Self { archive, site: site.clone(), failure: OnceLock::new() })
    }

    pub(super) fn node(&self) -> &str {
        &self.archive.node
    }

    pub(super) fn site(&self) -> &SiteId {
        &self.site
    }

    /// For a question that `other` has carried to the same archive.
    pub(super) fn share_failure_of(&self, other: &Self) {
        if let Some(why) = other.failure.get() {
            self.failure.get_or_init(|| why.clone());
        }
    }

    pub(super) fn ask(&self, about: About) -> Result<Bytes> {
        if let Some(why) = self.failure.get() {
            return Err(self.fail(why));
        }
        let question = serde_json::to_vec(&Question { site: self.site.clone(), about });
        self.archive.link.ask(&question.map_err(|error| self.garbled(error))?).map_err(|why| self.fail(&why))
    }

    pub(super) fn entries(&self, about: About) -> Result<Vec<SentEntry>> {
        Ok(Entries::decode(self.ask(about)?).map_err(|error| self.garbled(error))?.entries)
    }

    pub(super) fn garbled(&self, error: impl std::fmt::Display) -> ArchiveError {
        self.fail(&format!("gave an answer that this node can't read ({error})"))
    }

    fn fail(&self, why: &str) -> ArchiveError {
        ArchiveError::Elsewhere(self.place(self.failure.get_or_init(|| why.to_owned())))
    }

    pub(super) fn place(&self, why: &str) -> String {
        format!("on {}, which {why}", self.archive.node)
    }

    /// The parts of `from..to` that can't be seen; none unless a question has failed.
    pub(super) fn unseen(&self, range: TimeRange) -> Vec<UnseenPeriod> {
        let Some(why) = self.failure.get() else { return Vec::new() };
        let TimeRange { start, end } = self.archive.period.cut_to(range);
        let stalled = self.archive.uploads_stalled.unwrap_or(end);
        let detail = self.place(why);
        let later = UnseenPeriod {
            time: TimeRange::new(stalled.max(start), end),
            detail: format!("{detail}, or still at the site"),
        };
        let earlier = UnseenPeriod { time: TimeRange::new(start, stalled.min(end)), detail };
        [earlier, later].into_iter().filter(|period| !period.time.is_empty()).collect()
    }
}
