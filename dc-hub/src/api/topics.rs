//! What a hub adds to the stream of changes.

use std::collections::BTreeMap;
use std::sync::Arc;

use control_log::ControlLog;
use custody::holds;
use decide::control::ControlState;
use fleet::fetch_requests::{self, FetchRequests};
use serde_json::{Value, json};
use serve::TopicSnapshotFn;

use crate::overview::HubView;

type ById = BTreeMap<String, Value>;

pub(crate) fn all(
    log: &ControlLog,
    hub: HubView,
    fetches: Arc<FetchRequests>,
) -> Vec<(&'static str, TopicSnapshotFn)> {
    let from_log = |read: fn(&ControlLog) -> ById| -> TopicSnapshotFn {
        let log = log.clone();
        Arc::new(move || read(&log))
    };
    vec![
        ("authority", from_log(|log| authorities(&log.state()))),
        ("drill", from_log(|log| drills(&log.state()))),
        ("hold", from_log(|log| holds::views_by_id(&log.state()))),
        ("fetch", Arc::new(move || fetch_requests::http::views_by_id(&fetches))),
        ("camera_settings", from_log(|log| camera_settings(&log.state()))),
        ("join_token", from_log(|log| join_tokens(&log.state()))),
        ("node", Arc::new(move || nodes(&hub))),
        ("user", from_log(|log| users(&log.state()))),
        ("token", from_log(|log| tokens(&log.state()))),
    ]
}

fn authorities(state: &ControlState) -> ById {
    let sites = state.sites().iter().map(|(name, site)| {
        let value = json!({
            "site": name, "stage": site.authority.stage(), "holder": site.holder(), "placement": site.placement,
            "prefer": site.spec.prefer, "plan": site.planned_outage, "pinned": site.pinned, "revision": site.revision,
            "revoked": site.revoked, "revoked_until_us": site.revoked_until, "restore": site.restore_approval,
        });
(name.to_string(), value)
});
    sites.collect()
}

/// The latest drill of each site and kind.
fn drills(state: &ControlState) -> ById {
    let mut drills = ById::new();
    for (name, site) in state.sites() {
        for (kind, last) in &site.last_drills {
            let id = last.order.as_ref().map(|order| &order.id);
            let running = site.drill.as_ref().is_some_and(|drill| drill.index == last.index);
            let value = json!({ "site": name, "drill": id, "running": running, "ok": last.passed });
            drills.insert(format!("{name}/{}", kind.name()), value);
        }
    }
    drills
}

fn nodes(hub: &HubView) -> ById {
    let nodes = hub.nodes(None).into_iter().map(|node| {
        let value = json!({
            "node": node.id, "voter": node.voter, "leader": node.leader, "state": node.state,
            "sites_kept": node.sites_kept, "draining": node.draining,
        });
        (node.name, value)
    });
    nodes.collect()
}

fn users(state: &ControlState) -> ById {
    let users = state.accounts().users().iter();
    users.map(|(name, user)| (name.to_string(), json!({ "grants": user.grants }))).collect()
}

fn tokens(state: &ControlState) -> ById {
    let tokens = state.accounts().tokens().iter();
    tokens.map(|(name, token)| (name.to_string(), json!({ "grants": token.grants }))).collect()
}

fn camera_settings(state: &ControlState) -> ById {
    let sites = state.camera_catalogs().iter().map(|(site, mirror)| {
        let (revision, waiting) = (mirror.catalog.revision(), mirror.waiting.len());
        (site.to_string(), json!({ "site": site, "revision": revision, "waiting": waiting }))
    });
    sites.collect()
}

/// The latest token of each site or node.
fn join_tokens(state: &ControlState) -> ById {
    let tokens = state.joins().tokens.iter().map(|token| {
        let value =
            json!({ "expires_us": token.expires, "used_us": token.used, "cancelled": token.cancelled });
        (token.invitation.name().into_owned(), value)
    });
    tokens.collect()
}
