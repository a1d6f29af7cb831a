//! The output of `holdfast status --json`. Scripts rely on its keys.

use std::collections::{BTreeMap, BTreeSet};

use api::status::{AgentStatus, CardStatus, HubStatus, ReportedStream, Status};
use serde::Serialize;
use serde_json::Value;

use super::super::recording::{ScriptCamera, for_scripts};

#[derive(Serialize)]
struct Output<'a> {
    ok: bool,
    at: &'a str,
    sites: Vec<Site>,
    /// By `SITE/CAMERA`.
    cards: BTreeMap<String, CardStatus>,
    #[serde(flatten)]
    status: Value,
}

#[derive(Serialize)]
struct Site {
    id: String,
    clock_offset_s: Option<f64>,
    cameras: Vec<ScriptCamera>,
    #[serde(skip_serializing_if = "Option::is_none")]
    streams: Option<Vec<ReportedStream>>,
    #[serde(flatten)]
    link: Option<Value>,
}

pub(super) fn to_json(mut status: Status, at: &str) -> serde_json::Result<String> {
    let cards =
        super::cards::by_camera(&status).into_iter().map(|(name, card)| (name, card.clone())).collect();
    let sites = match &mut status {
        Status::Hub(hub) => take_sites(hub)?,
        Status::Site(agent) => vec![take_own_site(agent)],
    };
    let ok = status.problems().is_empty();
    serde_json::to_string(&Output { ok, at, sites, cards, status: without(status, &["sites", "recording"])? })
}

fn take_sites(hub: &mut HubStatus) -> serde_json::Result<Vec<Site>> {
    let names: BTreeSet<String> = hub.recording.keys().chain(hub.sites.keys()).cloned().collect();
    let site = |id: String| {
        let mut link = hub.sites.remove(&id).unwrap_or_default();
        Ok(Site {
            clock_offset_s: link.clock_offset_us.map(|us| us as f64 / 1e6),
            cameras: for_scripts(hub.recording.remove(&id).unwrap_or_default()),
            streams: Some(std::mem::take(&mut link.cameras)),
            link: Some(without(link, &["cameras"])?),
            id,
        })
    };
    names.into_iter().map(site).collect()
}

fn take_own_site(agent: &mut AgentStatus) -> Site {
    Site {
        id: agent.site.clone(),
        clock_offset_s: agent.clock.as_ref().and_then(|clock| clock.offset_s),
        cameras: for_scripts(agent.recording.remove(&agent.site).unwrap_or_default()),
        streams: None,
        link: None,
    }
}

fn without(object: impl Serialize, members: &[&str]) -> serde_json::Result<Value> {
    let mut value = serde_json::to_value(object)?;
    if let Value::Object(object) = &mut value {
        for member in members {
            object.remove(*member);
        }
    }
    Ok(value)
}
