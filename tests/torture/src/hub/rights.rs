//! A request that another node answers has the caller's rights, and leaves one record in the audit log.

use anyhow::{Context, ensure};
use serde_json::{Value, json};

use super::findings::{Findings, SETTLING};
use super::stage::{MOVED, Stage};
use crate::ask::{self, list};

/// A viewer of the moved site asks the node that has none of its footage.
pub(super) fn check(stage: &Stage, findings: &Findings) -> anyhow::Result<()> {
    let (node, site) = (&stage.hubs[stage.bystander()], &stage.sites[MOVED].name);
    let grant = json!({ "role": "viewer", "scope": { "sites": [site] } });
    let created = node.post("/tokens", &json!({ "name": "wall", "days": 1, "grants": [grant] }))?;
    let token = created["token"].as_str().context("a new token is shown")?;
    let get = |path: &str| ask::open_as(token, node, &format!("/api/v1{path}"))?.read();
    let (own, foreign, range) = (stage.camera_path(MOVED), stage.camera_path(2), stage.past.query());
    findings.check("a viewer plays footage of other nodes", || {
        get(&format!("{own}/hls.m3u8?{range}"))?.succeeded()
    });
    let forbidden = [
        format!("{own}/export.mp4?{range}"),
        format!("{foreign}/coverage?{range}"),
        format!("{foreign}/hls.m3u8?{range}"),
        format!("{foreign}/live.mp4"),
        format!("/events?site={}", stage.sites[2].name),
        format!("/sites/{}/event-marks", stage.sites[2].name),
    ];
    for path in forbidden {
        findings.check("a viewer neither exports nor sees another site", || {
            let opened = ask::open_as(token, node, &format!("/api/v1{path}"))?;
            ensure!(opened.status == 403, "{} answers {}", opened.request, opened.status);
            Ok(())
        });
    }
    for path in ["/sites", "/cameras", "/status", "/drills", "/gaps"] {
        findings.check("a viewer's lists have no other site", || {
            let reply = get(path)?.succeeded()?;
            ensure!(stage.sites[1..].iter().all(|other| !reply.text().contains(&other.name)), "{reply}");
            Ok(())
        });
    }
    let deadline = wire::clock::now() + SETTLING;
    let expected = json!([["export", "refused", "127.0.0.1"], ["play", "done", "127.0.0.1"]]);
    for node in &stage.hubs {
        findings.check_by(deadline, "a relayed view has one audit record", || {
            let reply = ask::get(node, &format!("/audit?who=token%20wall&site={site}"))?.succeeded()?;
            let brief = |record: &Value| json!([record["action"], record["outcome"], record["from"]]);
            let records: Value = list(&reply.json()?["records"]).iter().map(brief).collect();
            ensure!(records == expected, "{} has {records}, not {expected}", reply.request);
            Ok(())
        });
    }
    Ok(())
}
