//! Exports, cases and stills of a camera of which the hub has only the sub stream, while one of three nodes is dead.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{CAMERA, Cluster, play_in};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{CameraPlan, Daemon, eventually, programs};
use wire::clock::wall;
use wire::time::rfc3339;
use wire::{ReplicationMode, UnixMicros};

use super::case_copies::{maker_first, three_nodes};
use super::cases::{text, visit};

/// Three nodes and a camera whose sub stream is sent live, and whose main stream only when it is fetched.
pub(super) fn shop_with_sub_stream() -> anyhow::Result<Cluster> {
    let main = CameraPlan::new(CAMERA, "codec=h264,size=320x176,fps=10,gop=10,kbit=1500");
    let main = CameraPlan { replicate: ReplicationMode::OnDemand, ..main };
    let small = CameraPlan::new("small", "codec=h264,size=160x88,fps=10,gop=10,kbit=60");
    let cluster = Cluster::with_cameras(three_nodes(), &[main, small])?;
    // The second camera's stream becomes the sub stream of the first.
    cluster.sites[0].change(|config| {
        let (first, second) = config.rsplit_once("\n[[camera]]").unwrap_or_default();
        let (_, url) = second.split_once("name = \"main\"").unwrap_or_default();
        format!("{first}\n[[camera.stream]]\nname = \"sub\"{url}")
    })?;
    Ok(cluster)
}

#[test]
fn what_only_the_sub_stream_has_is_named_by_an_export_and_taken_by_a_case() -> anyhow::Result<()> {
    play_in(shop_with_sub_stream()?.without_standbys()?, |cluster| {
        let [_, dead, node] = maker_first(cluster)?;
        dead.kill()?;
        let (from, to) = eventually("the hub knows of both streams", PATIENCE, || recent_range(node))?;
        let range = format!("--from {} --to {}", rfc3339(from), rfc3339(to));
        let file = cluster.dir().join("export.mp4");
        let export = format!("export {CAMERA} {range} --force -o {}", file.display());
        let (succeeded, said) = run(node, &export)?;
        ensure!(!succeeded && !file.exists(), "another stream was exported unasked");
        ensure!(
            said.contains("--stream sub") && said.contains("holdfast fetch shop-1/till-1/main"),
            "{said}"
        );
        node.holdfast(&format!("{export} --stream sub"))?;
        std::fs::remove_file(&file)?;

        let still = format!("/sites/shop-1/cameras/{CAMERA}/still?at={}", to.0 - 500_000);
        ensure!(node.download(&still).is_err(), "another stream was shown unasked");
        node.download(&format!("{still}&other_streams=1"))?;

        node.holdfast(&format!("fetch {CAMERA} --from {} --to +1s", rfc3339(from)))?;
        let (succeeded, said) = run(node, &export)?;
        ensure!(!succeeded && file.exists(), "{said}");
        ensure!(
            ["still at the site", "--stream sub", "holdfast fetch"].iter().all(|part| said.contains(part)),
            "{said}"
        );
        let exported = node.holdfast_of(None, &export)?.json;
        ensure!(exported["ok"] == false && exported["complete"] == false, "{exported}");
        ensure!(exported["left_out"][0]["reason"] == "at_site", "{exported}");
        let refused = node.download(&still).err().context("it has no picture")?;
        ensure!(format!("{refused:#}").contains("still at the site"), "{refused:#}");

        // The rest of the main stream can't be fetched any more.
        cluster.sites[0].stop()?;
        let create = format!("case create shop-1 --camera {CAMERA} {range} --reason theft --number");
        let only_main = json!({
            "cameras": [CAMERA], "from_us": from, "to_us": to, "other_streams": false,
            "case": { "number": "1", "reason": "theft" },
        });
        node.post("/sites/shop-1/exports", &only_main)?;
        let case = eventually("the case is done", PATIENCE, || {
            let case = node.holdfast("case show 1")?;
            ensure!(case["state"] == "done", "{case}");
            Ok(case)
        })?;
        ensure!(files(&case) == json!([[null, "verified", false]]), "{case}");
        ensure!(case["complete"] == false && case["left_out"][0]["reason"] == "at_site", "{case}");
        let zip = cluster.dir().join("case.zip");
        let (succeeded, said) = run(node, &format!("case download 1 -o {}", zip.display()))?;
        ensure!(!succeeded && zip.exists() && said.contains("incomplete"), "{said}");
        let link = node.holdfast_of(None, "case link 1 --recipient police")?;
        ensure!(!link.succeeded, "{}", link.json);
        visit(node, text(&link.json["path"])?)?.says(200, "Incomplete: it lacks footage")?;

        let case = node.holdfast(&format!("{create} 2"))?;
        ensure!(case["complete"] == true, "{case}");
        ensure!(files(&case) == json!([[null, "verified", false], ["sub", "verified", true]]), "{case}");
        let report = node.download(&format!("/exports/{}/files/report.html", text(&case["id"])?))?;
        ensure!(
            String::from_utf8(report)?.contains("lower quality"),
            "the report doesn't mark the sub stream"
        );
        Ok(())
    });
    Ok(())
}

/// Eight seconds that are here in the sub stream, and at the site in the main stream.
fn recent_range(node: &Daemon) -> anyhow::Result<(UnixMicros, UnixMicros)> {
    let to = wall() - Duration::from_secs(2);
    let from = to - Duration::from_secs(8);
    for (stream, state) in [("main", "at_site"), ("sub", "recorded")] {
        let query = format!("stream={stream}&from={}&to={}", from.0, to.0);
        let coverage = node.get(&format!("/sites/shop-1/cameras/{CAMERA}/coverage?{query}"))?;
        let spans = coverage["spans"].as_array().context("its spans")?;
        ensure!(spans.iter().all(|span| span["state"] == state), "{coverage}");
    }
    Ok((from, to))
}

/// For each file of a case: the stream if it stands in, its verdict, and whether it has the whole range.
fn files(case: &Value) -> Value {
    let files = case["files"].as_array().into_iter().flatten();
    files.map(|file| json!([file["stand_in"], file["check"]["verdict"], file["gaps"] == 0])).collect()
}

/// Returns whether the command succeeded, and its standard error.
fn run(node: &Daemon, arguments: &str) -> anyhow::Result<(bool, String)> {
    let mut command = Command::new(programs::sibling_binary("holdfast")?);
    command.args(arguments.split(' ')).args(["--at", &node.url(), "--token-file"]).arg(node.token_file());
    let output = node.beside_api(|| command.output().context("start holdfast"))?;
    Ok((output.status.success(), String::from_utf8(output.stderr)?))
}
