//! Recorded footage: served alike by every node where it can be, and never called missing where it can't.

use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use holdfast_tests::cluster::CAMERA;
use media::export::read_export_fragments;
use media::proof::verify_export;
use media::seekable::read_fragmented;
use serde_json::Value;
use testbed::oracle::{self, Hash};
use testbed::rig::Daemon;

use super::findings::Findings;
use super::stage::{MOVED, Period, Piece, Stage};
use crate::ask::{self, Reply, at_once, list};

const ELSEWHERE: &str = "elsewhere";

/// Each of `nodes` has the whole piece in its coverage, exports it as the camera sent it, plays it and shows a still.
pub(super) fn check_served(stage: &Stage, nodes: &[&Daemon], piece: &Piece, findings: &Findings) {
    let (camera, range) = (stage.camera_path(piece.site), piece.period.query());
    findings.check("footage on living nodes is recorded in the coverage", || {
        nodes.iter().try_for_each(|node| {
            let reply = ask::get(node, &format!("{camera}/coverage?{range}"))?.succeeded()?;
            let coverage = reply.json()?;
            let spans = list(&coverage["spans"]);
            let odd: Vec<_> = spans.iter().filter(|span| span["state"] != "recorded").collect();
            ensure!(!spans.is_empty() && odd.is_empty(), "{} has {}", reply.request, serde_json::json!(odd));
            Ok(())
        })
    });
    findings.check("exports verify, and agree frame for frame", || {
        let path = format!("{camera}/export.mp4?{range}");
        alike(nodes, &path, |node| whole_export(stage, piece, &ask::get(node, &path)?))
    });
    findings.check("playlists and their segments agree", || {
        let path = format!("{camera}/hls.m3u8?{range}");
        alike(nodes, &path, |node| play(node, &camera, &path))
    });
    findings.check("stills agree", || {
        let path = format!("{camera}/still?at={}", (piece.period.from + Duration::from_secs(1)).0);
        alike(nodes, &path, |node| Ok(ask::get(node, &path)?.succeeded()?.body))
    });
}

/// The file of the export job, which has footage of two nodes, is whole at every node.
pub(super) fn check_export_job(stage: &Stage, nodes: &[&Daemon], findings: &Findings) {
    findings.check("the file of an export job verifies, and agrees frame for frame", || {
        let [id, file] = [&stage.export["id"], &stage.export["files"][0]["name"]].map(Value::as_str);
        let (id, file) = id.zip(file).with_context(|| format!("the job has no file: {}", stage.export))?;
        let path = format!("/exports/{id}/files/{file}");
        alike(nodes, &path, |node| whole_export(stage, &stage.pieces[MOVED], &ask::get(node, &path)?))
    });
}

/// `node` can't reach `away`, where some or all of the piece lies.
pub(super) fn check_unreachable(
    stage: &Stage,
    node: &Daemon,
    piece: &Piece,
    away: &[&str],
    findings: &Findings,
) {
    let (camera, range) = (stage.camera_path(piece.site), piece.period.query());
    let is_partly_here = piece.nodes.iter().any(|node| !away.contains(&stage.hubs[*node].name.as_str()));
    findings.check("footage on a node that is down is said to be there", || {
        let reply = ask::get(node, &format!("{camera}/coverage?{range}"))?.succeeded()?;
        let coverage = reply.json()?;
        let (there, here): (Vec<_>, Vec<_>) =
            list(&coverage["spans"]).iter().partition(|span| is_on(span, away));
        let is_right =
            here.iter().all(|span| span["state"] == "recorded") && here.is_empty() != is_partly_here;
        ensure!(is_right && !there.is_empty() && coverage["gaps_s"] == 0.0, "{reply}");
        Ok(())
    });
    findings.check("its export is refused", || {
        let reply = ask::get(node, &format!("{camera}/export.mp4?{range}"))?;
        ensure!(reply.blames(away), "{reply}");
        Ok(())
    });
    findings.check("its export with `incomplete` has what can be reached, and says what it lacks", || {
        let reply = ask::get(node, &format!("{camera}/export.mp4?{range}&incomplete=true"))?;
        if !is_partly_here {
            ensure!(reply.blames(away), "{reply}");
            return Ok(());
        }
        let reply = reply.succeeded()?;
        let report = verify_export(reply.body.as_slice());
        let is_told =
            |gap: &media::proof::DeclaredGap| gap.state == ELSEWHERE && names_down(&gap.detail, away);
        let is_right = report.frames > 0 && !report.gaps.is_empty() && report.gaps.iter().all(is_told);
        ensure!(is_right && report.problems.is_empty(), "{}: {report:?}", reply.request);
        Ok(())
    });
    if !is_partly_here {
        // Not the one from before, which a node may have kept.
        let still = format!("still?at={}", (piece.period.from + Duration::from_secs(2)).0);
        for path in [format!("hls.m3u8?{range}"), still] {
            findings.check("playing it is refused with the node's name", || {
                let reply = ask::get(node, &format!("{camera}/{path}"))?;
                ensure!(reply.blames(away), "{reply}");
                Ok(())
            });
        }
    }
}

/// The cameras were recorded throughout `period`, so no timeline has a gap in it.
pub(super) fn check_no_gap(stage: &Stage, node: &Daemon, period: Period, findings: &Findings) {
    let range = period.query();
    for site in 0..stage.sites.len() {
        findings.check("coverage has no gap", || {
            let reply =
                ask::get(node, &format!("{}/coverage?{range}", stage.camera_path(site)))?.succeeded()?;
            let coverage = reply.json()?;
            let is_gap = |span: &&Value| span["state"] == "gap" || !span["cause"].is_null();
            let gap = list(&coverage["spans"]).iter().find(is_gap);
            ensure!(gap.is_none(), "{} has {}", reply.request, gap.unwrap_or(&Value::Null));
            Ok(())
        });
    }
    findings.check("the list of gaps is empty", || {
        let reply = ask::get(node, &format!("/gaps?{range}"))?.succeeded()?;
        let gaps = reply.json()?;
        let is_empty = ["gaps", "not_scheduled"].iter().all(|key| list(&gaps[key]).is_empty());
        ensure!(is_empty && gaps["missing_s"] == 0.0 && gaps["cameras"] == stage.sites.len(), "{reply}");
        Ok(())
    });
    findings.check("no bar of the timeline shows a gap", || {
        let cameras: Vec<_> = stage.sites.iter().map(|site| format!("{}/{CAMERA}", site.name)).collect();
        let reply =
            ask::get(node, &format!("/coverage?cameras={}&{range}", cameras.join(",")))?.succeeded()?;
        let bars = reply.json()?;
        let mut spans = list(&bars["cameras"]).iter().flat_map(|camera| list(&camera["spans"]));
        let has_gap =
            spans.any(|span| ["missing", "not_scheduled", "expired"].iter().any(|gap| span["state"] == *gap));
        ensure!(!has_gap && list(&bars["cameras"]).len() == cameras.len(), "{reply}");
        Ok(())
    });
}

fn is_on(span: &Value, away: &[&str]) -> bool {
    span["state"] == ELSEWHERE && names_down(span["detail"].as_str().unwrap_or_default(), away)
}

fn names_down(detail: &str, away: &[&str]) -> bool {
    let is_named = |node: &&str| detail.contains(&format!("on {node}, which is down"));
    // To a node that is cut off, two are down.
    away.iter().any(is_named) || (away.len() > 1 && away.iter().all(|node| detail.contains(node)))
}

fn alike<T: PartialEq + Send>(
    nodes: &[&Daemon],
    path: &str,
    read: impl Fn(&Daemon) -> anyhow::Result<T> + Sync,
) -> anyhow::Result<()> {
    let answers = at_once(nodes, |node| read(node)).into_iter().collect::<anyhow::Result<Vec<_>>>()?;
    for (answer, node) in answers.iter().zip(nodes) {
        ensure!(*answer == answers[0], "GET {path} differs between {} and {}", nodes[0].name, node.name);
    }
    Ok(())
}

/// The frames of an export, if it is proven, covers the piece, and is what the camera sent, in its order.
fn whole_export(stage: &Stage, piece: &Piece, reply: &Reply) -> anyhow::Result<Vec<Hash>> {
    ensure!(reply.status == 200, "{reply}");
    let report = verify_export(reply.body.as_slice());
    let covers = report.from_us <= piece.period.from.0 && piece.period.to.0 <= report.to_us;
    let is_proven = report.ok && report.proven == report.fragments;
    ensure!(is_proven && covers && report.gaps.is_empty(), "{}: {report:?}", reply.request);
    let mut frames = Vec::new();
    let mut fragmented = Vec::new();
    read_fragmented(reply.body.as_slice(), |export| export.read_to_end(&mut fragmented)).checked?;
    for fragment in read_export_fragments(&Bytes::from(fragmented))? {
        let fragment = fragment?;
        frames.extend(fragment.video.iter().map(|sample| oracle::frame_hash(fragment.codec, &sample.data)));
    }
    let log = oracle::read_log(&stage.sites[piece.site].camera_logs.join(format!("{CAMERA}.log")))?;
    let sent = oracle::video_hashes(&log)?;
    let is_as_sent = !frames.is_empty() && sent.windows(frames.len()).any(|run| run == frames);
    ensure!(is_as_sent, "{}: its {} frames aren't the camera's, in its order", reply.request, frames.len());
    Ok(frames)
}

/// A playlist and all that it refers to.
fn play(node: &Daemon, camera: &str, path: &str) -> anyhow::Result<Vec<Vec<u8>>> {
    let playlist = ask::get(node, path)?.succeeded()?;
    let text = playlist.text();
    let files = testbed::playlist::files(&text);
    ensure!(files.len() > 1 && text.contains("#EXT-X-ENDLIST"), "{playlist}");
    let files = files.iter().map(|file| Ok(ask::get(node, &format!("{camera}/{file}"))?.succeeded()?.body));
    files.chain([Ok(playlist.body.clone())]).collect()
}
