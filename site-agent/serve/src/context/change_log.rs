//! Recent changes, for subscribed clients.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use access::{Caller, Right};
use api::status::ProblemKind;
use axum::response::sse::Event;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::{broadcast, watch};
use wire::SiteId;

use crate::guard::rights::ExportOwner;
use crate::http::slots::Slots;

/// Changes that a client can catch up with.
const RECENT_MAX: usize = 5000;
/// Clients that listen at once.
const CLIENTS_MAX: usize = 400;
const CLIENTS_PER_CALLER_MAX: usize = 128;

/// The present things of one kind, by id.
pub type TopicSnapshotFn = Arc<dyn Fn() -> BTreeMap<String, Value> + Send + Sync>;

pub(crate) struct Changes {
    /// A restarted daemon counts from 0 again.
    pub(crate) run: String,
    pub(crate) state: Mutex<ChangeLogState>,
    pub(crate) sender: broadcast::Sender<Arc<Change>>,
    pub(crate) clients: Slots,
    /// Whether there is a state to compare with.
    pub(crate) is_loaded: watch::Sender<bool>,
}

#[derive(Default)]
pub(crate) struct ChangeLogState {
    things: BTreeMap<&'static str, BTreeMap<String, Value>>,
    recent: VecDeque<Arc<Change>>,
    /// The number of the last change.
    pub(crate) last: u64,
}

pub(crate) struct Change {
    number: u64,
    topic: &'static str,
    id: String,
    /// `None`: it is gone.
    value: Option<Value>,
    pub(crate) audience: Audience,
}

/// Who is told about a change: the same callers that may read the thing itself.
pub(crate) enum Audience {
    Everybody,
    /// With the camera that it is about.
    Viewers(SiteId, Option<String>),
    SiteAdministrators(SiteId),
    OverseersOfRequests(SiteId),
    ViewersOfAllSites,
    Exporter(ExportOwner),
    Administrators,
}

impl Default for Changes {
    fn default() -> Self {
        let run = hex::encode(&wire::clock::random_id()[..4]);
        let clients = Slots::new("event streams", CLIENTS_MAX, CLIENTS_PER_CALLER_MAX);
        Self {
            run,
            state: Mutex::default(),
            sender: broadcast::Sender::new(RECENT_MAX),
            clients,
            is_loaded: watch::Sender::new(false),
        }
    }
}

impl Changes {
    pub(crate) fn update(&self, topic: &'static str, now: BTreeMap<String, Value>) {
        let mut known = self.state.lock();
        let Some(before) = known.things.insert(topic, now) else {
            return; // clients load what is there from the lists
        };
        let now = &known.things[topic];
        let new = now.iter().filter(|(id, value)| before.get(*id) != Some(value));
        let gone = before.iter().filter(|(id, _)| !now.contains_key(*id));
        let changes: Vec<_> = new
            .map(|(id, value)| (id.clone(), Audience::of(topic, value), Some(value.clone())))
            .chain(gone.map(|(id, before)| (id.clone(), Audience::of(topic, before), None)))
            .collect();
        for (id, audience, value) in changes {
            known.last += 1;
            let change = Arc::new(Change { number: known.last, topic, id, value, audience });
            known.recent.retain_back(RECENT_MAX - 1);
            known.recent.push_back(change.clone());
            let _ = self.sender.send(change); // fails if nobody listens any more
        }
    }

    /// What a client has missed since the event with this id. `None` if that isn't known.
    pub(crate) fn since(&self, known: &ChangeLogState, id: &str) -> Option<Vec<Arc<Change>>> {
        let (run, number) = id.split_once('-')?;
        let number: u64 = number.parse().ok().filter(|_| run == self.run)?;
        let oldest = known.recent.front().map_or(known.last + 1, |change| change.number);
        (number <= known.last && number + 1 >= oldest)
            .then(|| known.recent.iter().filter(|change| change.number > number).cloned().collect())
    }

    pub(crate) fn event(&self, change: &Change) -> Event {
        let data = json!({ "id": change.id, "value": change.value });
        Event::default()
            .event(change.topic)
            .id(format!("{}-{}", self.run, change.number))
            .data(data.to_string())
    }
}

impl Audience {
    /// A topic that isn't listed is for administrators, so that a new one is never open by mistake.
    fn of(topic: &str, value: &Value) -> Self {
        match (topic, value["site"].as_str().and_then(|site| SiteId::new(site).ok())) {
            ("problem", Some(site))
                if ProblemKind::deserialize(&value["kind"]).is_ok_and(ProblemKind::is_of_approvals) =>
            {
                Self::OverseersOfRequests(site)
            }
            ("site" | "camera" | "problem" | "hold" | "fetch" | "drill" | "authority", Some(site)) => {
                Self::Viewers(site, value["camera"].as_str().map(str::to_owned))
            }
            ("camera_settings", Some(site)) => Self::SiteAdministrators(site),
            ("export", Some(_)) => {
                ExportOwner::deserialize(value).map_or(Self::Administrators, Self::Exporter)
            }
            ("problem", None) if value["kind"] == "no_majority" => Self::Everybody,
            ("problem" | "node", None) => Self::ViewersOfAllSites,
            _ => Self::Administrators,
        }
    }

    pub(crate) fn includes(&self, caller: &Caller) -> bool {
        match self {
            Self::Everybody => true,
            Self::SiteAdministrators(site) => caller.may(Right::Administer, site),
            Self::OverseersOfRequests(site) => caller.oversees_requests(site),
            Self::Viewers(site, None) => caller.may(Right::View, site),
            Self::Viewers(site, Some(camera)) => caller.may_at_camera(Right::View, site, camera),
            Self::ViewersOfAllSites => caller.has_right_globally(Right::View),
            Self::Exporter(owner) => owner.admits(caller),
            Self::Administrators => caller.has_right_globally(Right::Administer),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn things(values: &[(&str, u32)]) -> BTreeMap<String, Value> {
        let thing = |(id, value): &(&str, u32)| ((*id).to_owned(), json!({ "site": id, "value": value }));
        values.iter().map(thing).collect()
    }

    #[test]
    fn the_viewers_of_a_site_are_not_told_that_a_request_waits() {
        let is_told = |role, kind: &str| {
            let caller =
                Caller::new("vic", &[access::Grant::new(role, access::Scope::All, false)], Arc::default());
            Audience::of("problem", &json!({ "site": "shop-1", "kind": kind })).includes(&caller)
        };
        assert!(is_told(access::Role::Viewer, "not_recorded"));
        for kind in ["approval_waits", "no_approver"] {
            assert!(!is_told(access::Role::Operator, kind) && is_told(access::Role::Auditor, kind), "{kind}");
        }
    }

    #[test]
    fn a_reconnecting_client_gets_missed_changes() {
        let changes = Changes::default();
        let since = |number: u64| {
            let missed = changes.since(&changes.state.lock(), &format!("{}-{number}", changes.run))?;
            Some(missed.iter().map(|change| (change.id.clone(), change.value.is_some())).collect::<Vec<_>>())
        };
        changes.update("site", things(&[("shop-1", 1), ("shop-2", 1)]));
        assert_eq!(since(0), Some(vec![]));
        changes.update("site", things(&[("shop-1", 2), ("shop-2", 1)]));
        changes.update("site", things(&[("shop-1", 2), ("shop-3", 1)]));
        let all = [("shop-1", true), ("shop-3", true), ("shop-2", false)];
        assert_eq!(since(0), Some(all.map(|(id, is_there)| (id.to_owned(), is_there)).to_vec()));
        assert_eq!(since(1).unwrap().len(), 2);
        assert_eq!(since(4), None, "of the future");
        assert_eq!(since(u64::MAX), None);
        assert!(changes.since(&changes.state.lock(), "other-1").is_none());
    }
}
