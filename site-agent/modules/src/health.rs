//! Whether a module works, and when it is started again. Pure.

use std::time::{Duration, Instant};

use api::events::DetectorState;

const RETRY_FIRST: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(60);
/// After a process that has lived this long, the next starts as soon as the second did.
const STABLE: Duration = Duration::from_secs(300);
/// A failure is over once the next process has worked this much longer than the failed one lived, or for `PROOF_MAX`.
const PROOF_MARGIN: Duration = Duration::from_secs(10);
const PROOF_MAX: Duration = Duration::from_secs(120);
/// How long missed video or a refused line counts.
const COMPLAINT: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(crate) struct Health {
    failure: Option<Failure>,
    complaint: Option<(String, Instant)>,
    working_since: Option<Instant>,
    retry: Duration,
}

struct Failure {
    why: String,
    proof: Duration,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Activity {
    NoVideo,
    Starting,
    Reading,
}

impl Health {
    /// Returns how long to wait before the next start.
    pub(crate) fn fail(&mut self, why: String, lived: Duration) -> Duration {
        self.failure = Some(Failure { why, proof: (lived + PROOF_MARGIN).min(PROOF_MAX) });
        self.working_since = None;
        self.retry =
            if lived >= STABLE { RETRY_FIRST } else { (2 * self.retry).clamp(RETRY_FIRST, RETRY_MAX) };
        self.retry
    }

    /// The module runs on, but events may be missing.
    pub(crate) fn complain(&mut self, why: String, now: Instant) {
        self.complaint = Some((why, now + COMPLAINT));
    }

    pub(crate) fn judge(&mut self, activity: Activity, now: Instant) -> (DetectorState, &str) {
        self.working_since = (activity == Activity::Reading).then(|| self.working_since.unwrap_or(now));
        self.failure.take_if(|failure| self.working_since.is_some_and(|since| now >= since + failure.proof));
        self.complaint.take_if(|(_, until)| now >= *until);
        match (&self.failure, &self.complaint, activity) {
            (Some(Failure { why, .. }), ..) | (_, Some((why, _)), _) => (DetectorState::Failing, why),
            (.., Activity::NoVideo) => (DetectorState::Waiting, "there is no video"),
            (.., Activity::Starting) => (DetectorState::Waiting, "it is starting"),
            (.., Activity::Reading) => (DetectorState::Working, ""),
        }
    }
}

/// Notices a process that is alive, but makes no headway.
pub(crate) struct Progress {
    timeout: Duration,
    read_bytes: u64,
    read: Instant,
    seen: Option<Seen>,
}

struct Seen {
    time: Duration,
    said: Instant,
    /// How much video it had been given then.
    given: Duration,
}

impl Progress {
    pub(crate) fn new(timeout: Duration, now: Instant) -> Self {
        Self { timeout, read_bytes: 0, read: now, seen: None }
    }

    pub(crate) fn note_input(&mut self, written_bytes: u64, unread_bytes: u64, now: Instant) {
        let read_bytes = written_bytes.saturating_sub(unread_bytes);
        if std::mem::replace(&mut self.read_bytes, read_bytes) != read_bytes || unread_bytes == 0 {
            self.read = now;
        }
    }

    pub(crate) fn note_seen(&mut self, time: Duration, given: Duration, now: Instant) {
        if self.seen.as_ref().is_none_or(|seen| time > seen.time) {
            self.seen = Some(Seen { time, said: now, given });
        }
    }

    pub(crate) fn has_read(&self) -> bool {
        self.read_bytes > 0
    }

    /// Why it counts as hung.
    pub(crate) fn hang(&self, given: Duration, now: Instant) -> Option<String> {
        let (seconds, is_long) = (self.timeout.as_secs(), |since: Instant| now > since + self.timeout);
        if is_long(self.read) {
            return Some(format!("hangs: it has read no video for {seconds} s"));
        }
        let is_stuck =
            self.seen.as_ref().is_some_and(|seen| is_long(seen.said) && given > seen.given + self.timeout);
        is_stuck.then(|| format!("hangs: its `seen` hasn't advanced for {seconds} s"))
    }
}

#[cfg(test)]
mod tests {
    use DetectorState::{Failing, Waiting, Working};

    use super::*;

    const fn seconds(count: u64) -> Duration {
        Duration::from_secs(count)
    }

    #[test]
    fn a_module_that_keeps_crashing_never_counts_as_working() {
        let (mut health, start) = (Health::default(), wire::clock::now());
        assert_eq!(health.judge(Activity::Starting, start).0, Waiting);
        let delays: Vec<_> =
            (0..8).map(|_| health.fail("crashed".to_owned(), seconds(20)).as_secs()).collect();
        assert_eq!(delays, [1, 2, 4, 8, 16, 32, 60, 60]);
        assert_eq!(health.judge(Activity::NoVideo, start + seconds(500)), (Failing, "crashed"));
        let states = [600, 625, 630].map(|second| health.judge(Activity::Reading, start + seconds(second)).0);
        assert_eq!(states, [Failing, Failing, Working]);
        assert_eq!(health.fail("crashed".to_owned(), STABLE), RETRY_FIRST);
    }

    #[test]
    fn a_complaint_lasts_a_minute() {
        let (mut health, start) = (Health::default(), wire::clock::now());
        health.complain("slow".to_owned(), start);
        assert_eq!(
            [59, 60].map(|second| health.judge(Activity::Reading, start + seconds(second)).0),
            [Failing, Working]
        );
    }

    #[test]
    fn only_a_module_that_has_video_can_hang() {
        let start = wire::clock::now();
        let (mut progress, at) = (Progress::new(seconds(5), start), |second| start + seconds(second));
        progress.note_seen(seconds(1), seconds(1), at(1));
        progress.note_input(100, 0, at(100));
        assert_eq!(progress.hang(seconds(1), at(100)), None);
        progress.note_seen(seconds(1), seconds(7), at(100));
        assert!(progress.hang(seconds(7), at(100)).unwrap().contains("`seen`"));
        progress.note_input(200, 100, at(106));
        assert!(progress.hang(seconds(1), at(106)).unwrap().contains("no video for 5 s"));
    }
}
