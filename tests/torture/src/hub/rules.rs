//! For each read operation of the API: how the nodes' answers are compared. An operation without a rule fails the run.

use std::collections::BTreeSet;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::CAMERA;

use super::findings::Findings;
use super::stage::Stage;
use crate::ask;

/// Operations that are about the node that is asked, and why.
const ABOUT_ONE_NODE: &[(&str, &str)] = &[
    ("/disks", "its own disks; `/nodes` has those of all"),
    ("/rtsp", "its own RTSP server"),
    ("/scrub", "the re-reading of its own vault"),
    ("/openid/sign-in", "a step of one browser's sign-in"),
    ("/openid/callback", "a step of one browser's sign-in"),
    ("/report.csv", "has its figure for the storage left as text; `/report` has the same rows"),
    ("/session/identity", "needs a person's session; `/users` has the same account"),
];

/// Operations that the modules `footage` and `streams` check, since their answers aren't JSON.
const NOT_JSON: &[&str] = &[
    "/changes",
    "/live",
    "/exports/{id}/files/{name}",
    "/sites/{site}/cameras/{camera}/export.mp4",
    "/sites/{site}/cameras/{camera}/hls.m3u8",
    "/sites/{site}/cameras/{camera}/live.mp4",
    "/sites/{site}/cameras/{camera}/segments/{origin}/{file}",
    "/sites/{site}/cameras/{camera}/segments/{origin}/{number}/header.mp4",
    "/sites/{site}/cameras/{camera}/still",
];

/// Operations that the stage has no answer for, and what it lacks.
const NOT_STAGED: &[(&str, &str)] = &[
    ("/ca.pem", "a reader for it; `/ca` has the same text"),
    ("/drills/{id}/{picture}", "a reader for it; it is drawn from the answer of `/drills/{id}`"),
    ("/links/{secret}", "a case with a link"),
    ("/links/{secret}/files/{name}", "a case with a link"),
    ("/links/{secret}/videos/{name}", "a case with a link"),
    ("/sites/{site}/cameras/{camera}/multicast.sdp", "a camera with multicast"),
    ("/updates/{id}", "a signed package; `e2e::updates` compares the nodes' answers"),
];

/// Members of reports on the present that move by themselves. Nodes tell each other once a second.
const MOVING: &[&str] = &[
    "also_at_hub_bytes",
    "backlog_bytes",
    "bytes",
    "bytes_in",
    "clock_offset_us",
    "delay_s",
    "fps",
    "free_bytes",
    "free_inodes",
    "last",
    "last_beat_us",
    "last_durable_us",
    "last_recorded_us",
    "line",
    "lines",
    "live_lag_ms_p50",
    "live_lag_ms_p99",
    "only_at_site_bytes",
    "open_segments",
    "rate_bps",
    "scrub",
    "since_us",
    "single_copy",
    "storage",
    "storage_days",
    "unacked",
    "used",
];

/// An operation whose JSON must be the same at all nodes.
pub(super) struct Rule {
    operation: &'static str,
    query: &'static str,
    /// Members that move by themselves or are the asked node's own: `name` at any depth, `.name` at the top.
    left_out: &'static [&'static str],
    /// Whether [`MOVING`] is left out too.
    is_live: bool,
    pub(super) outage: InOutage,
}

/// What the remaining majority answers while a node is away.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum InOutage {
    /// The same as before, since all nodes have it.
    Unchanged,
    /// The same as before, or it names the node if that has or had the site.
    UnchangedOrNamesNode,
    /// Likewise. For any other site it has the same content, but may name the node too, since every node can take events.
    OfEvents,
    /// It tells of the outage, alike at both. The module `outage` checks what.
    Changed,
}

use InOutage::{Changed, OfEvents, Unchanged, UnchangedOrNamesNode};

const fn rule(operation: &'static str, outage: InOutage) -> Rule {
    Rule { operation, query: "", left_out: &[], is_live: false, outage }
}

const RULES: &[Rule] = &[
    rule("/about", Unchanged).without(&["now_us"]),
    rule("/alarms", Unchanged),
    rule("/alerts/channels", Changed),
    rule("/approvals", Unchanged),
    // The module `outage` checks that `missing` names the node.
    rule("/audit", Unchanged).with("to={to}").without(&[".missing"]),
    rule("/authority", Unchanged),
    rule("/ca", Unchanged),
    rule("/camera-networks/{site}", Unchanged),
    rule("/cameras", Changed).live(),
    rule("/control", Changed).without(&["node", "own_term", "has", "silent_for", "applied", "last"]),
    rule("/control/export", Changed).without(&[".node"]),
    rule("/coverage", Changed).with("cameras={cameras}&{past}"),
    rule("/deletions", Unchanged),
    rule("/drills", UnchangedOrNamesNode),
    rule("/drills/{id}", UnchangedOrNamesNode),
    rule("/events", Changed).with("{past}"),
    rule("/exports", UnchangedOrNamesNode),
    rule("/exports/{id}", UnchangedOrNamesNode),
    rule("/fetches", UnchangedOrNamesNode),
    rule("/fetches/{id}", UnchangedOrNamesNode),
    rule("/fleet", Unchanged),
    rule("/fleet/history", Unchanged),
    rule("/fleet/status", Unchanged),
    rule("/gaps", Changed).with("{past}"),
    rule("/holds", UnchangedOrNamesNode),
    rule("/hub-names", Unchanged),
    rule("/join-tokens", Unchanged),
    rule("/nodes", Changed).live(),
    rule("/nodes/{name}/drain", Changed),
    rule("/pairs", Unchanged),
    rule("/plan", Changed),
    rule("/problems", Changed).without(&["since_us"]),
    rule("/report", Changed).with("{past}").without(&["storage_days", "oldest_us", "off_site_s"]),
    rule("/retention", Unchanged),
    rule("/review", Unchanged),
    rule("/encryption", Unchanged),
    rule("/session", Unchanged),
    rule("/silences", Unchanged),
    rule("/sites", Changed).live(),
    rule("/sites/{site}/camera-revisions", UnchangedOrNamesNode),
    rule("/sites/{site}/camera-settings", UnchangedOrNamesNode),
    rule("/sites/{site}/cameras/{camera}/coverage", UnchangedOrNamesNode).with("{past}"),
    rule("/sites/{site}/cameras/{camera}/diagnosis", UnchangedOrNamesNode)
        .without(&["fps", "rate_bps", "lines"]),
    rule("/sites/{site}/cameras/{camera}/events", OfEvents).with("{past}"),
    rule("/sites/{site}/event-marks", OfEvents).with("{past}"),
    rule("/sites/{site}/holds", UnchangedOrNamesNode),
    rule("/sites/{site}/labels", Unchanged),
    rule("/sites/{site}/reconcile", UnchangedOrNamesNode)
        .with("before_us={to}")
        .without(&["lag_s", "rate_bps", "to_site"]),
    rule("/sites/{site}/scrub", UnchangedOrNamesNode),
    rule("/sites/{site}/settings", Unchanged),
    // What a node has heard and seen since its start is its own evidence.
    rule("/sites/{site}/why", Changed).without(&[
        "decided",
        "evidence",
        "verdict",
        "beside",
        "line",
        "vault_here",
        "last_recorded_us",
        "since_us",
    ]),
    rule("/status", Changed)
        .without(&[".name", ".vault", ".workers", ".certificates", ".standbys", "vault_here"])
        .live(),
    rule("/store", Unchanged),
    rule("/store/verify", UnchangedOrNamesNode),
    rule("/tokens", Unchanged),
    rule("/updates", Unchanged),
    rule("/users", Unchanged),
];

/// A request that follows from a rule.
pub(super) struct Question {
    pub(super) rule: &'static Rule,
    /// Below `/api/v1`.
    pub(super) path: String,
    /// The site that it is about, if only one.
    pub(super) site: Option<usize>,
}

impl Rule {
    const fn with(self, query: &'static str) -> Self {
        Self { query, ..self }
    }

    const fn without(self, left_out: &'static [&'static str]) -> Self {
        Self { left_out, ..self }
    }

    const fn live(self) -> Self {
        Self { is_live: true, ..self }
    }

    /// `place` is such as `.sites[1].state`.
    pub(super) fn leaves_out(&self, place: &str) -> bool {
        let member = place.rsplit('.').next().unwrap_or_default();
        self.left_out.contains(&place)
            || self.left_out.contains(&member)
            || (self.is_live && MOVING.contains(&member))
    }

    fn question(&'static self, stage: &Stage, site: Option<usize>) -> Question {
        let id = match self.operation {
            "/drills/{id}" => &stage.drill,
            "/fetches/{id}" => &stage.fetch,
            _ => stage.export["id"].as_str().unwrap_or_default(),
        };
        let cameras: Vec<_> = stage.sites.iter().map(|site| format!("{}/{CAMERA}", site.name)).collect();
        let path = format!("{}?{}", self.operation, self.query)
            .replace("{site}", site.map_or("", |site| &stage.sites[site].name))
            .replace("{camera}", CAMERA)
            .replace("{cameras}", &cameras.join(","))
            .replace("{id}", id)
            .replace("{name}", &stage.hubs[stage.former].name)
            .replace("{past}", &stage.past.query())
            .replace("{to}", &stage.past.to.0.to_string());
        Question { rule: self, path: path.trim_end_matches('?').to_owned(), site }
    }
}

/// Each operation once, or once for each site.
pub(super) fn questions(stage: &Stage) -> Vec<Question> {
    let sites = |rule: &Rule| match rule.operation.contains("{site}") {
        true => (0..stage.sites.len()).map(Some).collect(),
        false => vec![None],
    };
    RULES
        .iter()
        .flat_map(|rule| sites(rule).into_iter().map(move |site| rule.question(stage, site)))
        .collect()
}

/// Compares the rules with the description that the running hub gives of its API.
pub(super) fn check_completeness(stage: &Stage, findings: &Findings) -> anyhow::Result<()> {
    let description = ask::json(&stage.hubs[0], "/openapi.json")?;
    let paths = description["paths"].as_object().context("the description has paths")?;
    let reads = paths.iter().filter(|(_, methods)| methods.get("get").is_some());
    let offered: BTreeSet<_> = reads.map(|(path, _)| path.as_str()).collect();
    let exempt =
        ABOUT_ONE_NODE.iter().chain(NOT_STAGED).map(|(operation, _)| operation).chain(NOT_JSON).copied();
    let known: BTreeSet<_> = RULES.iter().map(|rule| rule.operation).chain(exempt).collect();
    findings.check("each read operation has a rule", || {
        let odd: Vec<_> = offered.symmetric_difference(&known).collect();
        ensure!(odd.is_empty(), "the API and {} differ in {odd:?}", file!());
        Ok(())
    });
    Ok(())
}
