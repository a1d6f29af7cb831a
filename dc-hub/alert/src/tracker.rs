//! When one rule says that a trouble has begun, has become worse, or is over.
//!
//! Every node keeps a tracker, so that a new sender knows for how long each trouble has lasted.

use std::collections::BTreeMap;
use std::time::Duration;

use api::alerts::AlertEvent;
use api::status::{Problem, ProblemKind, Severity};
use decide::control::alerts::ANNOUNCED_MAX;
use wire::backoff::Backoff;
use wire::{SiteId, UnixMicros};

use crate::reported_pace::ReportedPace;
use crate::subject::Subject;
use crate::troubles::{Trouble, Troubles};
use crate::words::{Entry, News, Told};

/// A message waits this long for another trouble to come due.
const GATHER: Duration = Duration::from_secs(2);
/// But no longer than this after the first did.
const GATHER_MAX: Duration = Duration::from_secs(6);
/// It takes along troubles that have waited half of their time, and have at most this much left.
const NEARLY_MAX: Duration = Duration::from_secs(15);
/// After a longer pause or lack of a majority, nothing that was seen before counts.
const BLIND_MAX: Duration = Duration::from_secs(15);
/// What is wrong this soon after the start may only be not known yet.
const WAKING: Duration = Duration::from_secs(3);
/// The time that sites and nodes get to make themselves known.
pub const SETTLING: Duration = Duration::from_secs(20);
/// The time that a site gets to come back after a planned outage.
const AFTER_PLAN: Duration = Duration::from_secs(5);
/// A trouble that begins again this soon after it was over has its quiet time doubled, up to this.
const RELAPSE: Duration = Duration::from_secs(15 * 60);
/// More troubles than this go into the next message.
const ENTRIES_MAX: usize = 1000;

/// By key.
pub type Announced = BTreeMap<String, Told>;

/// The part of a rule that says what is told, and when.
#[derive(Clone, Copy, Debug)]
pub struct Criteria<'a> {
    pub sites: &'a [SiteId],
    pub labels: &'a BTreeMap<String, String>,
    pub kinds: &'a [ProblemKind],
    pub severity: Severity,
    pub after: Duration,
    pub over_after: Duration,
    /// Its own channel fails, so it is no use for telling that channels fail.
    pub is_failing: bool,
}

impl Criteria<'_> {
    fn chooses(&self, problem: &Problem, troubles: &Troubles) -> bool {
        let site = problem.site.as_deref();
        let label = |name: &String| troubles.labels.get(site?)?.get(name);
        let is_chosen = |chosen: &SiteId| Some(chosen.as_str()) == site;
        // It may be about several sites, and whoever asked for it could also change their labels.
        let is_of_any_site = problem.kind == ProblemKind::DeletionWaits && site.is_none();
        let has_any_labels = problem.kind.announces_destruction();
        problem.severity <= self.severity
            && (self.kinds.is_empty() || self.kinds.contains(&problem.kind))
            && (self.sites.is_empty() || is_of_any_site || self.sites.iter().any(is_chosen))
            && (has_any_labels || self.labels.iter().all(|(name, value)| label(name) == Some(value)))
            && !(self.is_failing && problem.kind == ProblemKind::AlertsFailing)
    }
}

#[derive(Debug, Default)]
pub struct Tracker {
    woke: UnixMicros,
    last: Option<UnixMicros>,
    onsets: BTreeMap<String, Onset>,
    aftermaths: BTreeMap<String, Aftermath>,
    /// When each was last seen as planned.
    planned: BTreeMap<String, UnixMicros>,
    reported: ReportedPace,
}

/// A trouble that the rule chooses. Short pauses don't end it, so that a flapping line is told in the end.
#[derive(Debug)]
struct Onset {
    since: UnixMicros,
    seen: UnixMicros,
    /// Without its pauses.
    lasted: Duration,
    /// When it had lasted long enough.
    ripe: Option<UnixMicros>,
    /// Its present severity, and since when it has that without a pause.
    severity: (Severity, UnixMicros),
}

/// A trouble that is announced, or was a short time ago.
#[derive(Debug)]
struct Aftermath {
    /// When it was last among the announced.
    open: UnixMicros,
    /// This node has seen it, and so can tell that it is gone.
    was_seen: bool,
    gone_since: Option<UnixMicros>,
    relapses: u32,
}

struct Candidate {
    due: UnixMicros,
    /// The time that it has to wait in all.
    wait: Duration,
    entry: Entry,
}

impl Tracker {
    /// Call it about once a second. Returns the messages that are due, until they show in `announced`.
    pub fn observe(
        &mut self,
        rule: Criteria<'_>,
        troubles: &Troubles,
        announced: &Announced,
        now: UnixMicros,
    ) -> Vec<News> {
        if self.last.is_none_or(|last| now < last || now.since(last) > BLIND_MAX) {
            *self = Self { woke: now, ..Self::default() };
        }
        let (mut begun, mut worse) = (Vec::<Candidate>::new(), Vec::<Candidate>::new());
        for (key, trouble) in &troubles.by_key {
            let told = announced.get(key);
            let candidate = self.note(rule, troubles, (key, trouble), told, now);
            if told.is_some() { worse.extend(candidate) } else { begun.extend(candidate) }
        }
        let mut over = self.ending(rule, troubles, announced, now);
        self.reported.observe(announced, now);
        for candidates in [&mut begun, &mut worse, &mut over] {
            candidates.retain(|candidate| self.reported.allows(&candidate.entry.told, now));
        }
        let pause_max = rule.after.max(rule.over_after);
        self.onsets.retain(|_, onset| now.since(onset.seen) <= pause_max);
        self.planned.retain(|_, at| now.since(*at) <= AFTER_PLAN + GATHER_MAX);
        self.last = Some(now);
        let room = ANNOUNCED_MAX.saturating_sub(announced.len());
        let all = [
            gather(AlertEvent::Begun, begun, room, now),
            gather(AlertEvent::Worse, worse, ENTRIES_MAX, now),
            gather(AlertEvent::Over, over, ENTRIES_MAX, now),
        ];
        all.into_iter().flatten().collect()
    }

    /// Returns when a present trouble begins, or if it was told, when it counts as worse.
    fn note(
        &mut self,
        rule: Criteria<'_>,
        troubles: &Troubles,
        (key, trouble): (&String, &Trouble),
        told: Option<&Told>,
        now: UnixMicros,
    ) -> Option<Candidate> {
        // It doesn't pass by itself, and `after` may be longer than its wait.
        let is_deletion = matches!(trouble.subject, Subject::Single { kind: ProblemKind::DeletionWaits, .. });
        let rule = Criteria { after: if is_deletion { Duration::ZERO } else { rule.after }, ..rule };
        if trouble.is_planned {
            self.onsets.remove(key);
            self.planned.insert(key.clone(), now);
            return None;
        }
        let mut chosen = Vec::from_iter(trouble.problems.iter().filter(|one| rule.chooses(one, troubles)));
        let worst = chosen.iter().map(|problem| problem.severity).min()?;
        chosen.retain(|problem| problem.silenced.is_none());
        let severity = chosen.iter().map(|problem| problem.severity).min().unwrap_or(worst);
        let new =
            Onset { since: now, seen: now, lasted: Duration::ZERO, ripe: None, severity: (severity, now) };
        let onset = self.onsets.entry(key.clone()).or_insert(new);
        let has_lasted = Some(onset.seen) == self.last;
        if has_lasted {
            onset.lasted += now.since(onset.seen);
        }
        if !has_lasted || onset.severity.0 != severity {
            onset.severity = (severity, now);
        }
        onset.seen = now;
        let ripe = onset.ripe.unwrap_or(now + rule.after - onset.lasted);
        onset.ripe = (ripe <= now).then_some(ripe);
        let (mut due, since) = match told {
            Some(told) if severity >= told.severity => return None,
            Some(told) => (onset.severity.1 + rule.after, told.since),
            None => (ripe, onset.since),
        };
        if onset.since <= self.woke + WAKING {
            due = due.max(self.woke + SETTLING);
        }
        due = self.planned.get(key).map_or(due, |at| due.max(*at + AFTER_PLAN));
        if due > now + NEARLY_MAX {
            return None;
        }
        Some(Candidate { due, wait: rule.after, entry: Entry::of(trouble, &chosen, since)? })
    }

    fn ending(
        &mut self,
        rule: Criteria<'_>,
        troubles: &Troubles,
        announced: &Announced,
        now: UnixMicros,
    ) -> Vec<Candidate> {
        let mut ending = Vec::new();
        for (key, told) in announced {
            let new = Aftermath { open: now, was_seen: false, gone_since: None, relapses: 0 };
            let aftermath = self.aftermaths.entry(key.clone()).or_insert(new);
            if aftermath.open != now && Some(aftermath.open) != self.last {
                (aftermath.relapses, aftermath.gone_since) = (aftermath.relapses + 1, None);
            }
            aftermath.open = now;
            aftermath.was_seen |= self.onsets.get(key).is_some_and(|onset| onset.seen > self.woke + WAKING);
            aftermath.gone_since =
                troubles.is_gone(&told.subject).then(|| aftermath.gone_since.unwrap_or(now));
            let Some(gone_since) = aftermath.gone_since else { continue };
            let wait = quiet_time(rule.over_after, aftermath.relapses);
            let known_from =
                if aftermath.was_seen { gone_since } else { gone_since.max(self.woke + SETTLING) };
            ending.push(Candidate { due: known_from + wait, wait, entry: Entry::over(told, gone_since) });
        }
        // What begins again has to last again.
        for (key, _) in
            self.aftermaths.iter().filter(|(_, past)| past.open != now && Some(past.open) == self.last)
        {
            self.onsets.remove(key);
        }
        self.aftermaths.retain(|_, aftermath| now.since(aftermath.open) <= RELAPSE + rule.after);
        ending
    }
}

fn quiet_time(over_after: Duration, relapses: u32) -> Duration {
    if relapses == 0 {
        return over_after;
    }
    Backoff::new(over_after.max(GATHER), RELAPSE).after(relapses).max(over_after)
}

fn gather(event: AlertEvent, mut candidates: Vec<Candidate>, room: usize, now: UnixMicros) -> Option<News> {
    let last_call = candidates.iter().map(|candidate| candidate.due).min()? + GATHER_MAX;
    if now < last_call && candidates.iter().any(|one| one.due + GATHER > now && one.due <= last_call) {
        return None;
    }
    candidates.retain(|candidate| candidate.due <= now + (candidate.wait / 2).min(NEARLY_MAX));
    // If there isn't room for all, what sites report comes last.
    candidates.sort_by_key(|one| (one.entry.told.reported_kind.is_some(), one.entry.told.severity));
    let entries = Vec::from_iter(candidates.into_iter().take(room.min(ENTRIES_MAX)).map(|one| one.entry));
    (!entries.is_empty()).then_some(News { event, entries })
}
