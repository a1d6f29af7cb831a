//! A store that isn't the hub's to use is refused with a clear sentence, and keeps no standby from recording.

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, QUICK};
use serde_json::{Value, json};
use testbed::rig::{Rig, StoreKind, eventually};
use wire::clock::wall;

use super::run::Run;
use super::stage::{CAMERA, Layout, Stage};

const MARKER: &str = "holdfast.json";
const ANOTHER_INSTALLATION: &str = "belongs to another installation";

pub(super) fn play(run: &mut Run) -> anyhow::Result<Value> {
    let mut said = run.play(Layout { kind: Some(run.server_kind()), ..Layout::ONE_NODE }, |stage, _| {
        stage.start()?;
        stage.await_acked()?;
        let (file, marker) = (stage.store.secret_file(), stage.store.read(MARKER)?);
        let secret = std::fs::read(&file)?;
        let credentials = refuse(stage, "refuses this node's credentials", |_, is_wrong| {
            Ok(std::fs::write(&file, if is_wrong { b"mistyped" } else { &secret[..] })?)
        })?;
        let theirs = try_second_hub(stage)?;
        ensure!(stage.store.read(MARKER)? == marker, "a second hub has changed {MARKER}");
        let installation = refuse(stage, ANOTHER_INSTALLATION, |stage, is_wrong| {
            stage.store.write(MARKER, if is_wrong { &theirs } else { &marker })
        })?;
        stage.finish().map(|()| json!({ "credentials": credentials, "installation": installation }))
    })?;
    said["unmounted"] =
        run.play(Layout { kind: Some(StoreKind::Directory), ..Layout::ONE_NODE }, |stage, _| {
            stage.start()?;
            stage.await_acked()?;
            let said = refuse(stage, "is it mounted", |stage, is_wrong| {
                if is_wrong { stage.store.take_away() } else { stage.store.bring_back() }
            })?;
            stage.finish().map(|()| said)
        })?;
    Ok(said)
}

/// Starts the node with a store that `set` makes wrong, and later right again. Returns the problem.
fn refuse(
    stage: &mut Stage,
    sentence: &str,
    set: impl Fn(&Stage, bool) -> anyhow::Result<()>,
) -> anyhow::Result<Value> {
    eprintln!("expecting `{sentence}`");
    await_protected(stage)?;
    stage.hubs[0].stop()?;
    set(stage, true)?;
    let objects = stage.store.objects("")?;
    stage.start_node(0)?;
    let problem = stage.await_problem(&[sentence], PATIENCE)?;
    record_on_standby(stage).with_context(|| format!("while the hub says `{sentence}`"))?;
    let written: Vec<_> =
        stage.store.objects("")?.into_iter().filter(|object| !objects.contains(object)).collect();
    ensure!(written.is_empty(), "the hub says `{sentence}`, and has written {written:?}");
    set(stage, false)?;
    stage.await_well().with_context(|| format!("after `{sentence}` was put right"))?;
    stage.await_acked()?;
    Ok(problem)
}

fn await_protected(stage: &Stage) -> anyhow::Result<()> {
    eventually("the site is at home and protected", PATIENCE, || {
        let why = stage.why(0, 0)?;
        let is_well = why["known"]["life"] == "Home" && why["verdict"]["telling"]["line"] == "Well";
        let cameras = why["protection"].as_object().filter(|cameras| !cameras.is_empty());
        let is_protected = cameras.is_some_and(|cameras| cameras.values().all(|how| how == "Protected"));
        ensure!(is_well && is_protected && why["known"]["placement"].is_string(), "{why}");
        Ok(())
    })
}

fn record_on_standby(stage: &Stage) -> anyhow::Result<()> {
    await_protected(stage)?;
    let killed = stage.sites[0].kill()?;
    let path = format!("/sites/{}/cameras/{CAMERA}/coverage?from={}", stage.sites[0].name, killed.0);
    eventually("the standby records", PATIENCE, || {
        let coverage = stage.hubs[0].get(&format!("{path}&to={}", wall().0))?;
        ensure!(coverage["recorded_s"].as_f64() >= Some(3.0), "{coverage}");
        Ok(())
    })?;
    stage.start_agent(0)?;
    await_protected(stage)
}

/// Another installation's hub is refused this store. Returns the marker that it writes into a store of its own.
fn try_second_hub(stage: &Stage) -> anyhow::Result<Vec<u8>> {
    let dir = stage.dir().join("second-hub");
    let second = Rig::new(&dir, &[], &QUICK)?;
    let (node, plain) = (&second.hubs[0], std::fs::read_to_string(second.hub_config())?);
    stage.store.configure(&second.hubs, "")?;
    node.start()?;
    let init = format!("store init --recovery-key-file {}", dir.join("refused-key").display());
    eventually("`store init` refuses another installation's store", PATIENCE, || {
        let printed = node.holdfast_of(None, &init)?;
        ensure!(!printed.succeeded && printed.json.to_string().contains(ANOTHER_INSTALLATION), "{printed:?}");
        Ok(())
    })?;
    node.stop()?;
    node.change(|_| plain)?;
    let own = testbed::rig::TestStore::start(StoreKind::Directory, &dir)?;
    own.configure(&second.hubs, "")?;
    node.start()?;
    own.init(node)?;
    own.read(MARKER)
}
