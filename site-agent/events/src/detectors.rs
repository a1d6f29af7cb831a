//! Which detectors a stream has, and whether they work.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::events::{DetectorStatus, EventSource};
use parking_lot::Mutex;
use wire::clock;

/// Further ones are left out.
const UNKNOWN_TOPICS_MAX: usize = 64;

/// The board of one stream. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Detectors(Arc<Mutex<Board>>);

#[derive(Debug, Default)]
struct Board {
    statuses: BTreeMap<EventSource, DetectorStatus>,
    changed: Option<Instant>,
    unknown_topics: BTreeSet<String>,
}

impl Detectors {
    /// Cheap if nothing has changed.
    pub fn set(&self, status: DetectorStatus) {
        let mut board = self.0.lock();
        if board.statuses.get(&status.source) != Some(&status) {
            board.statuses.insert(status.source.clone(), status);
            board.changed = Some(clock::now());
        }
    }

    pub fn remove(&self, source: &EventSource) {
        let mut board = self.0.lock();
        if board.statuses.remove(source).is_some() {
            board.changed = Some(clock::now());
        }
    }

    pub fn all(&self) -> Vec<DetectorStatus> {
        self.0.lock().statuses.values().cloned().collect()
    }

    /// What a detector has reported without being understood.
    pub fn add_unknown_topics(&self, topics: &[String]) {
        for topic in topics {
            let known = &mut self.0.lock().unknown_topics;
            if known.len() < UNKNOWN_TOPICS_MAX {
                known.insert(topic.clone());
            }
        }
    }

    pub fn unknown_topics(&self) -> Vec<String> {
        self.0.lock().unknown_topics.iter().cloned().collect()
    }

    pub fn has_changed_within(&self, period: Duration) -> bool {
        self.0.lock().changed.is_some_and(|at| clock::now().saturating_duration_since(at) < period)
    }
}

#[cfg(test)]
mod tests {
    use api::events::DetectorState;

    use super::*;

    #[test]
    fn a_source_has_one_status() {
        let (board, hour) = (Detectors::default(), Duration::from_secs(3600));
        let status = |state| DetectorStatus {
            source: EventSource::Camera,
            state,
            detail: String::new(),
            tamper: None,
        };
        board.remove(&EventSource::Camera);
        assert!(!board.has_changed_within(hour));
        board.set(status(DetectorState::Waiting));
        board.clone().set(status(DetectorState::Working));
        assert_eq!(board.all(), [status(DetectorState::Working)]);
        assert!(board.has_changed_within(hour) && !board.has_changed_within(Duration::ZERO));
        board.remove(&EventSource::Camera);
        assert_eq!(board.all(), []);
    }

    #[test]
    fn unknown_topics_are_listed_once_and_up_to_a_limit() {
        let board = Detectors::default();
        board.add_unknown_topics(&["b", "a", "b"].map(str::to_owned));
        assert_eq!(board.unknown_topics(), ["a", "b"]);
        board.add_unknown_topics(&(0..1000).map(|number| number.to_string()).collect::<Vec<_>>());
        assert_eq!(board.unknown_topics().len(), UNKNOWN_TOPICS_MAX);
    }
}
