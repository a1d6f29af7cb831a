//! A thief has the hub's keys and all rights at a locked bucket. As in `docs/guide/break-in.md`, the hub comes back as it was before.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{BucketKind, Daemon, eventually};
use wire::UnixMicros;
use wire::clock::wall;

use super::acked::list;
use super::run::Run;
use super::stage::{CAMERA, Layout, Stage, USER};

const LOCK: &str = "lock_days = 1";

/// What operators have made before the break-in.
struct Made {
    hold: Value,
    case: String,
    video: (String, Vec<u8>),
}

pub(super) fn play(run: &mut Run) -> anyhow::Result<Value> {
    let layout =
        Layout { sites: 2, store: Some(LOCK), bucket: Some(BucketKind::Lockable), ..Layout::THREE_NODES };
    run.play(layout, |stage, _| {
        stage.start()?;
        stage.await_acked()?;
        let made = make(stage)?;
        await_protected(stage)?;
        stage.await_acked()?;
        stage.delete_at_sites()?;
        let before = wall();

        // The sites know it as acknowledged, and it isn't noted yet.
        stage.acked.await_all(stage, before + Duration::from_secs(2))?;
        break_in(stage)?;
        let node = &stage.hubs[0];
        ensure!(stage.store.rebuild(node).is_err(), "the thief has done no harm");
        let too_early = stage.store.rebuild_with(node, LOCK, &["--as-of", "2020-01-01 00:00Z"]);
        ensure!(too_early.is_err_and(|error| error.to_string().contains("as it was at 2020-01-01")), "it was empty");

        let as_of = format!("@{}", before.0);
        let rebuilt = stage.store.rebuild_with(node, LOCK, &["--as-of", &as_of])?;
        for site in &stage.sites {
            let left_out = &rebuilt["left_out"][&site.name];
            ensure!(left_out["to_us"].as_i64() > Some(before.0) && left_out["bytes"].as_u64() > Some(0), "{rebuilt}");
        }
        ensure_whole(stage, &made).context("after the rebuild as of that time")?;

        stage.hubs[0].kill()?;
        stage.hubs[0].wipe()?;
        stage.store.rebuild_with(&stage.hubs[0], LOCK, &[])?;
        ensure_whole(stage, &made).context("after a later rebuild without the option")?;

        for site in 0..stage.sites.len() {
            stage.start_agent(site)?;
        }
        stage.await_well()?;
        let until = wall();
        for site in &stage.sites {
            let path = format!("/sites/{}/cameras/{CAMERA}/coverage?from={}&to={}", site.name, before.0, before.0 + 2_000_000);
            eventually(&format!("{} has sent again what was left out", site.name), PATIENCE, || {
                let coverage = stage.hubs[0].get(&path)?;
                ensure!(coverage["recorded_s"].as_f64() > Some(1.99), "{coverage}");
                Ok(())
            })?;
        }
        stage.hubs[0].await_stored(until)?;
        stage.finish()?;
        Ok(json!({ "restored_objects": rebuilt["restored_objects"], "hidden_objects": rebuilt["hidden_objects"] }))
    })
}

fn make(stage: &Stage) -> anyhow::Result<Made> {
    let (node, site, from) = (&stage.hubs[0], &stage.sites[0].name, stage.acked.began());
    let to =
        stage.acked.latest_start().context("nothing is acknowledged")?.max(from + Duration::from_millis(200));
    let until = wall() + Duration::from_secs(3600);
    let hold =
        json!({ "from_us": from, "to_us": to, "until_us": until, "reason": "a theft", "by": "tester" });
    let hold = node.post(&format!("/sites/{site}/holds"), &hold)?["hold"].take();
    let create = format!(
        "case create {site} --camera {CAMERA} --from @{} --to @{} --number 7 --reason theft",
        from.0, to.0
    );
    let made = eventually("a case is made", PATIENCE, || node.holdfast(&create))?;
    let text = |value: &Value| value.as_str().map(str::to_owned).with_context(|| made.to_string());
    let case = format!("/exports/{}", text(&made["id"])?);
    eventually("the case is in the store", PATIENCE, || {
        let copies = node.get(&case)?["copies"].take();
        ensure!(copies["store"] == true, "{copies}");
        Ok(())
    })?;
    let file = format!("{case}/files/{}", text(&made["files"][0]["name"])?);
    // That includes a backup.
    node.await_stored(wall())?;
    Ok(Made { hold, video: (file.clone(), node.download(&file)?), case })
}

fn await_protected(stage: &Stage) -> anyhow::Result<()> {
    stage.hubs.iter().filter(|node| node.is_running()).try_for_each(|node| {
        eventually(&format!("{} calls the store protected", node.name), PATIENCE, || {
            let status = node.store_status()?;
            ensure!(
                status["protection"]["state"] == "protected" && list(&status["problems"]).is_empty(),
                "{status}"
            );
            Ok(())
        })
    })
}

/// Afterwards no node has anything left, and no site runs.
fn break_in(stage: &Stage) -> anyhow::Result<()> {
    stage.store.forge_expiry()?;
    let (site, began) = (&stage.sites[0].name, stage.acked.began());
    let path = format!("/sites/{site}/cameras/{CAMERA}/coverage?from={}&to={}", began.0, began.0 + 200_000);
    eventually("the hub believes the forgery", PATIENCE, || {
        let coverage = stage.hubs[0].get(&path)?;
        ensure!(coverage["recorded_s"] == 0.0, "{coverage}");
        Ok(())
    })?;
    stage.daemons().try_for_each(|daemon| daemon.kill().map(drop))?;
    stage.hubs.iter().try_for_each(Daemon::wipe)?;
    let removed = stage.store.destroy()?;
    let is_probe = |name: &String| name.starts_with("probes/") || name.starts_with("clock/");
    ensure!(removed.iter().all(is_probe), "the thief has removed {removed:?}");
    Ok(())
}

/// No site runs, so all of it comes from the store.
fn ensure_whole(stage: &mut Stage, made: &Made) -> anyhow::Result<()> {
    stage.start_node(0)?;
    await_protected(stage)?;
    stage.check_plays(0, UnixMicros(0))?;
    let node = &stage.hubs[0];
    let holds = node.get("/holds")?;
    ensure!(
        list(&holds["holds"]).iter().any(|one| one["hold"] == made.hold),
        "the hold is forgotten: {holds}"
    );
    ensure!(node.get("/users")?.to_string().contains(USER), "{USER} is forgotten");
    node.get(&made.case)?;
    let video = eventually("the case's video is served", PATIENCE, || node.download(&made.video.0))?;
    ensure!(video == made.video.1, "the case has another video");
    let report = node.holdfast("store verify --all")?;
    ensure!(report["found"] == 0, "{report}");
    Ok(())
}
