//! Decides when to log whether a camera is recorded: on each change, but for a flapping camera only a few lines and then a
//! summary. Pure.

use std::time::{Duration, Instant};

use crate::recording::camera::CameraFailureKind;

/// Maximum number of lines about one stream per [`WINDOW`]. Further changes are counted and summarized.
const LINES_MAX: u32 = 6;
pub(super) const WINDOW: Duration = Duration::from_secs(600);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Recorded,
    NotRecorded(CameraFailureKind),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Line {
    /// The state has changed.
    Changed,
    /// The state has changed, and further changes won't be logged immediately.
    ChangesTooOften,
    /// Number of changes that were not logged.
    Summary { unlogged: u32 },
}

#[derive(Debug)]
pub(super) struct StateLog {
    state: Option<State>,
    window_began: Instant,
    lines: u32,
    unlogged: u32,
}

impl StateLog {
    pub(super) fn new(now: Instant) -> Self {
        Self { state: None, window_began: now, lines: 0, unlogged: 0 }
    }

    pub(super) fn is_recorded(&self) -> bool {
        self.state == Some(State::Recorded)
    }

    /// Called whenever the state is determined, even if it is unchanged.
    pub(super) fn handle_state(&mut self, now: Instant, state: State) -> Option<Line> {
        if self.state == Some(state) {
            return self.handle_tick(now);
        }
        self.state = Some(state);
        self.unlogged += 1;
        if let Some(line) = self.handle_tick(now) {
            return Some(line);
        }
        if self.lines == LINES_MAX {
            return None;
        }
        (self.lines, self.unlogged) = (self.lines + 1, 0);
        Some(if self.lines == LINES_MAX { Line::ChangesTooOften } else { Line::Changed })
    }

    pub(super) fn handle_tick(&mut self, now: Instant) -> Option<Line> {
        if now.saturating_duration_since(self.window_began) < WINDOW {
            return None;
        }
        let unlogged = std::mem::take(&mut self.unlogged);
        let was_full = self.lines == LINES_MAX;
        (self.window_began, self.lines) = (now, 0);
        if unlogged == 0 {
            return None;
        }
        self.lines = 1;
        Some(if was_full { Line::Summary { unlogged } } else { Line::Changed })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REFUSED: State = State::NotRecorded(CameraFailureKind::LogInRefused);
    const DOWN: State = State::NotRecorded(CameraFailureKind::Down);

    fn log() -> (StateLog, impl Fn(u64) -> Instant) {
        let began = wire::clock::now();
        (StateLog::new(began), move |s| began + Duration::from_secs(s))
    }

    #[test]
    fn each_state_is_logged_once_despite_retries() {
        let (mut log, at) = log();
        assert_eq!(log.handle_state(at(0), REFUSED), Some(Line::Changed));
        for second in 1..2_000 {
            assert_eq!(log.handle_state(at(second), REFUSED), None, "after {second} s");
        }
        assert_eq!(log.handle_state(at(2_000), DOWN), Some(Line::Changed), "another reason");
        assert_eq!(log.handle_state(at(2_001), State::Recorded), Some(Line::Changed));
        assert_eq!(log.handle_tick(at(9_000)), None);
    }

    #[test]
    fn a_flapping_camera_is_logged_as_periodic_summaries() {
        let (mut log, at) = log();
        let mut lines = Vec::new();
        for second in 0..1_300 {
            let state = if second % 2 == 0 { State::Recorded } else { DOWN };
            lines.extend(log.handle_state(at(second), state).map(|line| (second, line)));
        }
        let (first, rest) = lines.split_at(6);
        assert!(first[..5].iter().all(|(_, line)| *line == Line::Changed), "{lines:?}");
        assert_eq!(first[5], (5, Line::ChangesTooOften));
        assert_eq!(rest[0], (600, Line::Summary { unlogged: 595 }));
        assert_eq!(rest.len(), 12, "six lines in ten minutes: {lines:?}");
    }

    #[test]
    fn the_last_state_is_eventually_logged() {
        let (mut log, at) = log();
        for second in 0..8 {
            let state = if second % 2 == 0 { State::Recorded } else { DOWN };
            log.handle_state(at(second), state);
        }
        assert_eq!(log.handle_tick(at(599)), None);
        assert_eq!(log.handle_tick(at(600)), Some(Line::Summary { unlogged: 2 }));
        assert_eq!(log.handle_tick(at(1_200)), None);
    }
}
