//! What the attempts of one rule, or of the report, have left open. The control log keeps it for the next sender.

use std::collections::BTreeMap;
use std::time::Duration;

use api::status::{AlertFailure, human};
use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use super::pacing::{AskedWait, Pacing};
use crate::channel::{Addresses, Outcome, Route, Setback};

/// A message that was set aside is a problem for at least this long, so that the rules tell of it.
const SET_ASIDE_SHOWN: Duration = Duration::from_secs(3600);

/// As the log has it.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct KeptProgress {
    /// Rises with each change, so that a node can tell whether it knows more than the log.
    pub revision: u64,
    pub progress: Progress,
}

/// It stays empty for as long as every message gets through at its first attempt.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Progress {
    /// By the id of a message that some addresses are done with: those that aren't.
    owed: BTreeMap<String, Addresses>,
    /// The addresses that the server didn't take at their last attempt.
    unreached: BTreeMap<String, Unreached>,
    set_aside: Option<SetAside>,
    asked_wait: Option<AskedWait>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Unreached {
    since: UnixMicros,
    is_refused: bool,
    why: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct SetAside {
    count: u64,
    first: UnixMicros,
    last: UnixMicros,
    /// Of the last.
    why: String,
    /// A later message has got through.
    is_followed: bool,
}

/// A message in a queue.
#[derive(Clone, Debug)]
pub struct Waiting {
    pub id: String,
    /// Whether it may stay in the queue for some addresses once others have it.
    pub may_linger: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    Idle,
    Send(Attempt),
    /// Take the message with this id out of the queue.
    Close(String),
    Wait {
        why: String,
        /// A message waits that has reached nobody.
        is_stuck: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attempt {
    pub id: String,
    pub to: Addresses,
}

impl KeptProgress {
    pub fn read(text: Option<&str>) -> Self {
        text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
    }
}

impl Progress {
    /// Each address gets the messages in the order of `queue`, and none waits for another address.
    pub fn next(&mut self, route: &Route, queue: &[Waiting], pacing: &Pacing, now: UnixMicros) -> Step {
        self.tidy(route, queue, pacing, now);
        for waiting in queue {
            let Some(owed) = self.owed.get_mut(&waiting.id) else { continue };
            if !waiting.may_linger && !owed.is_empty() {
                let to = Vec::from_iter(std::mem::take(owed)).join(", ");
                self.put_aside(
                    format!("one that could wait no longer for {}", wire::text::excerpt(&to)),
                    now,
                );
            }
            if self.owed[&waiting.id].is_empty() {
                return Step::Close(waiting.id.clone());
            }
        }
        let is_stuck = queue.iter().any(|waiting| !self.owed.contains_key(&waiting.id));
        if let Some(why) = pacing.pause(route, now).filter(|_| !queue.is_empty()) {
            return Step::Wait { why: why.to_owned(), is_stuck };
        }
        let (mut behind, mut why) = (Addresses::new(), None);
        for waiting in queue {
            let mut to = Addresses::new();
            for address in self.owed.get(&waiting.id).unwrap_or(&route.addresses) {
                if behind.insert(address.clone()) {
                    match pacing.pause_of_address(route, address, now) {
                        Some(reason) => why = Some(reason.to_owned()),
                        None => to.extend([address.clone()]),
                    }
                }
            }
            if !to.is_empty() {
                return Step::Send(Attempt { id: waiting.id.clone(), to });
            }
        }
        why.map_or(Step::Idle, |why| Step::Wait { why, is_stuck })
    }

    /// Returns whether the message is done with, and must leave the queue. `title` names it in a problem.
    pub fn note(
        &mut self,
        route: &Route,
        attempt: &Attempt,
        title: &str,
        mut outcome: Outcome,
        pacing: &mut Pacing,
        now: UnixMicros,
    ) -> bool {
        if let Ok(missed) = &outcome {
            for address in &attempt.to {
                let known = self.unreached.remove(address);
                let Some(error) = missed.get(address) else { continue };
                let is_refused = error.setback == Setback::AddressRefused;
                // The words of a reply may differ each time, which isn't worth an entry in the log.
                let since = known.as_ref().map_or(now, |known| known.since);
                let same = known.filter(|known| known.is_refused == is_refused);
                let unreached =
                    same.unwrap_or_else(|| Unreached { since, is_refused, why: error.why.clone() });
                self.unreached.insert(address.clone(), unreached);
            }
            // A server that refuses to relay says so for each address. The message must wait for the remedy.
            let refused =
                Vec::from_iter(missed.values().filter(|error| error.setback == Setback::AddressRefused));
            if let Some(first) = refused.first().filter(|_| refused.len() == route.addresses.len()) {
                outcome = Err((*first).clone());
            }
        }
        pacing.note(route, &attempt.to, &outcome, now);
        self.asked_wait = pacing.asked_wait(route).filter(|asked| asked.lasts(now)).cloned();
        let mut owed = self.owed.get(&attempt.id).unwrap_or(&route.addresses).clone();
        match &outcome {
            Ok(missed) => {
                let is_put_off = |address: &String| {
                    missed.get(address).is_some_and(|error| error.setback == Setback::Later)
                };
                owed.retain(|address| !attempt.to.contains(address) || is_put_off(address));
                if let Some(set_aside) = self.set_aside.as_mut().filter(|_| missed.len() < attempt.to.len()) {
                    set_aside.is_followed = true;
                }
            }
            Err(error) if error.setback == Setback::MessageRefused => {
                owed.clear();
                self.put_aside(format!("{title}: {error}"), now);
            }
            Err(_) => {}
        }
        let is_done = owed.is_empty();
        if self.owed.contains_key(&attempt.id) || !is_done && owed != route.addresses {
            self.owed.insert(attempt.id.clone(), owed);
        }
        is_done
    }

    /// Makes this node keep a wait that was asked of another, or of itself before a restart.
    pub fn restrain(&self, pacing: &mut Pacing, now: UnixMicros) {
        if let Some(asked) = &self.asked_wait {
            pacing.obey(asked.clone(), now);
        }
    }

    /// `messages` is the subject of its sentence, in the plural.
    pub fn unreached(&self, messages: &str) -> Option<AlertFailure> {
        let (address, first) = self.unreached.iter().min_by_key(|(_, unreached)| unreached.since)?;
        let others = self.unreached.len() - 1;
        let others = if others > 0 { format!(" and {others} more") } else { String::new() };
        let why = format!("{address}{others}: {}", first.why);
        Some(AlertFailure { what: format!("{messages} don't reach everybody"), why, since_us: first.since })
    }

    /// `messages` is the subject of its sentence, in the plural.
    pub fn set_aside(&self, messages: &str) -> Option<AlertFailure> {
        let SetAside { count, first, why, .. } = self.set_aside.as_ref()?;
        let why = format!("{}; the last was {why}", human::count(*count, "message"));
        Some(AlertFailure { what: format!("{messages} were set aside"), why, since_us: *first })
    }

    fn put_aside(&mut self, why: String, now: UnixMicros) {
        let (count, first) = self.set_aside.as_ref().map_or((0, now), |known| (known.count, known.first));
        self.set_aside = Some(SetAside { count: count + 1, first, last: now, why, is_followed: false });
    }

    fn tidy(&mut self, route: &Route, queue: &[Waiting], pacing: &Pacing, now: UnixMicros) {
        self.owed.retain(|id, _| queue.iter().any(|waiting| waiting.id == *id));
        self.owed.values_mut().for_each(|owed| owed.retain(|address| route.addresses.contains(address)));
        let passed = pacing.passed_test(route);
        self.unreached
            .retain(|address, known| route.addresses.contains(address) && passed <= Some(known.since));
        self.set_aside.take_if(|known| {
            passed > Some(known.last) || known.is_followed && now.since(known.last) >= SET_ASIDE_SHOWN
        });
        self.asked_wait.take_if(|asked| !asked.lasts(now));
    }
}
