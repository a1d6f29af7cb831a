//! Compares one camera's actual and reported state over time.
//!
//! An answer may be wrong for at most 10 s.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

/// How long an answer may be wrong.
const WRONG_MAX: Duration = Duration::from_secs(10);
/// Files grow once a second while recording. After this long without growth, recording has stopped.
const APART_MAX: Duration = Duration::from_secs(3);
/// Uncertainty of a recording's start and end: one fragment.
const BLUR: Duration = Duration::from_secs(1);

/// Time since the observation began.
pub(super) type At = Duration;

/// Where an answer comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// `holdfast status`
    Status,
    /// `holdfast why`
    Why,
    /// `holdfast coverage`
    Coverage,
    /// The Prometheus metrics.
    Metrics,
}

impl Source {
    pub const ALL: [Self; 4] = [Self::Status, Self::Why, Self::Coverage, Self::Metrics];
}

/// Who can record a camera.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Recorder {
    /// The site's own recorder.
    Site,
    Standby,
}

/// Whether a camera is reported as being recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// Recorded by this recorder.
    By(Recorder),
    /// Recorded by an unspecified recorder.
    Recorded,
    No,
    Unknown,
}

impl Answer {
    /// Whether two answers are consistent, given that one may be less specific.
    pub fn agrees_with(self, other: Self) -> bool {
        match (self, other) {
            (Self::Recorded, Self::By(_)) | (Self::By(_), Self::Recorded) => true,
            _ => self == other,
        }
    }
}

/// Observations of one camera.
#[derive(Clone, Debug, Default)]
pub struct History {
    grew: BTreeMap<Recorder, Vec<At>>,
    /// When the hub could not hear the site's recorder.
    unheard: Vec<At>,
    answers: Vec<(At, Source, Answer)>,
}

/// An answer that was wrong for too long.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrongAnswer {
    pub(super) source: Source,
    pub(super) answer: Answer,
    since: At,
    until: At,
    recorders: Vec<Recorder>,
}

impl fmt::Display for WrongAnswer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { source, answer, since, until, recorders } = self;
        let (since, until) = (since.as_secs_f64(), until.as_secs_f64());
        write!(
            f,
            "{source:?} was wrong from {since:.1} to {until:.1} s: it said {answer:?} at last, recorded by {recorders:?}"
        )
    }
}

impl History {
    /// A recorder's files of the camera have grown.
    pub fn note_growth(&mut self, at: At, recorder: Recorder) {
        self.grew.entry(recorder).or_default().push(at);
    }

    /// The hub can't hear the site's recorder.
    pub fn note_unreachable(&mut self, at: At) {
        self.unheard.push(at);
    }

    /// Records a source's answer.
    pub fn add_answer(&mut self, at: At, source: Source, answer: Answer) {
        self.answers.push((at, source, answer));
    }

    /// Each source's latest answer.
    pub fn latest_answers(&self) -> BTreeMap<Source, Answer> {
        self.answers.iter().map(|(_, source, answer)| (*source, *answer)).collect()
    }

    /// The recorders that are active at `now`.
    pub fn recorders(&self, now: At) -> Vec<Recorder> {
        let recent = |(recorder, grew): (&Recorder, &Vec<At>)| {
            grew.last().is_some_and(|last| now.saturating_sub(*last) <= APART_MAX).then_some(*recorder)
        };
        self.grew.iter().filter_map(recent).collect()
    }

    /// Answers that were wrong for too long. `now` is the time of the last observation.
    pub fn wrong_answers(&self, now: At) -> Vec<WrongAnswer> {
        let truth = Truth::new(self, now);
        let mut wrong: BTreeMap<Source, WrongAnswer> = BTreeMap::new();
        let mut untrue = Vec::new();
        for (at, source, answer) in &self.answers {
            if truth.allows(*at, *answer) {
                untrue.extend(wrong.remove(source));
                continue;
            }
            let (at, source, answer) = (*at, *source, *answer);
            let since = wrong.get(&source).map_or(at, |known| known.since);
            let recorders = truth.recorders(at);
            wrong.insert(source, WrongAnswer { source, answer, since, until: at, recorders });
        }
        untrue.extend(wrong.into_values());
        untrue.retain(|one| one.until - one.since > WRONG_MAX - BLUR);
        untrue
    }
}

/// The actual state over time.
struct Truth {
    site: Vec<RangeInclusive<At>>,
    standby: Vec<RangeInclusive<At>>,
    nobody: Vec<RangeInclusive<At>>,
    unheard: Vec<RangeInclusive<At>>,
}

impl Truth {
    fn new(history: &History, now: At) -> Self {
        let recorded = |recorder| merged(history.grew.get(&recorder).map_or(&[][..], Vec::as_slice));
        let (site, standby) = (recorded(Recorder::Site), recorded(Recorder::Standby));
        let nobody = between(site.iter().chain(&standby), now);
        Self { site, standby, nobody, unheard: merged(&history.unheard) }
    }

    fn allows(&self, at: At, answer: Answer) -> bool {
        match answer {
            Answer::By(Recorder::Site) => was(&self.site, at),
            Answer::By(Recorder::Standby) => was(&self.standby, at),
            Answer::Recorded => was(&self.site, at) || was(&self.standby, at),
            Answer::No => was(&self.nobody, at),
            Answer::Unknown => was(&self.unheard, at),
        }
    }

    fn recorders(&self, at: At) -> Vec<Recorder> {
        let recorders = [(Recorder::Site, &self.site), (Recorder::Standby, &self.standby)];
        recorders.into_iter().filter(|(_, times)| was(times, at)).map(|(recorder, _)| recorder).collect()
    }
}

fn was(times: &[RangeInclusive<At>], at: At) -> bool {
    times.iter().any(|time| *time.start() <= at + BLUR && at.saturating_sub(BLUR) <= *time.end())
}

/// Merges observation times into continuous intervals.
fn merged(seen: &[At]) -> Vec<RangeInclusive<At>> {
    let mut stretches: Vec<RangeInclusive<At>> = Vec::new();
    for at in seen {
        match stretches.last_mut() {
            Some(last) if at.saturating_sub(*last.end()) <= APART_MAX => *last = *last.start()..=*at,
            _ => stretches.push(*at..=*at),
        }
    }
    stretches
}

/// The intervals up to `now` that `stretches` don't cover.
fn between<'a>(stretches: impl Iterator<Item = &'a RangeInclusive<At>>, now: At) -> Vec<RangeInclusive<At>> {
    let mut sorted: Vec<_> = stretches.cloned().collect();
    sorted.sort_by_key(|stretch| *stretch.start());
    let (mut free, mut gaps) = (At::ZERO, Vec::new());
    for stretch in sorted {
        if *stretch.start() > free {
            gaps.push(free..=*stretch.start());
        }
        free = free.max(*stretch.end());
    }
    if now.saturating_sub(free) > APART_MAX {
        gaps.push(free..=now);
    }
    gaps
}

#[cfg(test)]
mod tests {
    use super::*;

    fn s(seconds: u64) -> At {
        Duration::from_secs(seconds)
    }

    /// The site recorded from 0 to 20 s, a standby from 24 to 40 s; `answer` was given every second of `answers`.
    fn wrong_answers(answers: RangeInclusive<u64>, answer: Answer) -> Vec<String> {
        let mut history = History::default();
        (0..=20).for_each(|at| history.note_growth(s(at), Recorder::Site));
        (24..=40).for_each(|at| history.note_growth(s(at), Recorder::Standby));
        (21..=45).for_each(|at| history.note_unreachable(s(at)));
        answers.for_each(|at| history.add_answer(s(at), Source::Status, answer));
        history.wrong_answers(s(60)).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn an_answer_may_be_wrong_for_ten_seconds_and_no_longer() {
        let (site, standby) = (Answer::By(Recorder::Site), Answer::By(Recorder::Standby));
        assert_eq!(wrong_answers(0..=31, site), [""; 0]);
        let expected =
            "Status was wrong from 22.0 to 32.0 s: it said By(Site) at last, recorded by [Standby]";
        assert_eq!(wrong_answers(0..=32, site), [expected]);
        assert_eq!(wrong_answers(13..=51, standby), [""; 0]);
        assert_eq!(wrong_answers(12..=52, standby).len(), 2);
        assert_eq!(
            (wrong_answers(0..=51, Answer::Recorded).len(), wrong_answers(0..=52, Answer::Recorded).len()),
            (0, 1)
        );
    }

    #[test]
    fn not_recorded_is_correct_from_the_last_frame_until_the_next() {
        assert_eq!(wrong_answers(10..=34, Answer::No), [""; 0]);
        assert_eq!(wrong_answers(8..=36, Answer::No).len(), 2);
        assert_eq!(wrong_answers(39..=60, Answer::No), [""; 0]);
    }

    #[test]
    fn unknown_is_wrong_while_the_recorder_is_reachable() {
        assert_eq!(wrong_answers(11..=56, Answer::Unknown), [""; 0]);
        assert_eq!(wrong_answers(9..=57, Answer::Unknown).len(), 2);
    }
}
