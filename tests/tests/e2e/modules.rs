//! Modules that work, and modules that don't, in a real agent.

use std::collections::BTreeSet;
use std::net::TcpListener;

use anyhow::ensure;
use holdfast_tests::account::stop_and_verify;
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, camera, play, site};
use serde_json::{Value, json};
use testbed::rig::eventually;

const DECODES: &str = r#"
ffmpeg -v error -xerror -probesize 32 -analyzeduration 0 -i - -frames:v 15 -f null - || exit
echo '{"kind":"decoded","text":"'$HOLDFAST_SITE/$HOLDFAST_CAMERA'"}'
exec cat >/dev/null"#;

/// Names, scripts, further keys, and the problems that they become.
const BROKEN: [[&str; 4]; 5] = [
    ["hangs", "exec sleep 600", "timeout_s = 2", "has read no video for 2 s"],
    ["crashes", "echo no model >&2; exit 3", "", "exited with status 3; its last message: no model"],
    ["floods", "exec yes {}", "", "lines a second"],
    ["shouts", "exec yes help >&2", "", "a second to standard error"],
    ["swells", "kept=$(yes | head -c 20000000); sleep 600 & wait", "memory_mb = 16", "memory_mb is 16"],
];

fn module(name: &str, script: &str, keys: &str) -> String {
    format!("\n[[module]]\nname = \"{name}\"\ncommand = {}\n{keys}\n", json!(["bash", "-c", script]))
}

/// Waits until the hub has `count` of them.
fn texts_of(scene: &Scene, kind: &str, count: usize) -> anyhow::Result<Vec<String>> {
    eventually(&format!("the hub has {count} events `{kind}`"), PATIENCE, || {
        let page = scene.rig.hub()?.get(&format!("/events?kind={kind}&order=oldest"))?;
        let events = page["events"].as_array().into_iter().flatten();
        let texts: Vec<_> = events.filter_map(|event| event["text"].as_str()).map(str::to_owned).collect();
        ensure!(texts.len() >= count, "{page:#}");
        Ok(texts)
    })
}

fn failing_detectors(status: &Value) -> BTreeSet<&str> {
    let problems = status["problems"].as_array().into_iter().flatten();
    problems
        .filter(|problem| problem["kind"] == "detector_fails")
        .filter_map(|problem| problem["message"].as_str())
        .collect()
}

#[test]
fn modules_that_hang_crash_flood_or_snoop_cost_no_frame_and_are_problems() {
    play(&[site("shop-1", vec![camera("door")])], &QUICK, |scene| {
        let agent = &scene.rig.sites[0];
        let listener = agent.beside_api(|| Ok(TcpListener::bind("127.0.0.1:0")?))?;
        listener.set_nonblocking(true)?;
        let own = scene.file("model");
        std::fs::write(&own, "weights")?;
        let files = [
            ("model", own.clone()),
            ("index", agent.archive.join("index/CURRENT")),
            ("key", agent.config.with_file_name("site-key.pem")),
            ("configuration", agent.config.clone()),
        ];
        let reads = files.iter().map(|(name, file)| format!("cat {file:?} >/dev/null && got+={name},\n"));
        let (reads, port) = (reads.collect::<String>(), listener.local_addr()?.port());
        let snoops = format!(
            r#"{reads} (exec 3<>/dev/tcp/127.0.0.1/{port}) && got+=network,
            echo '{{"kind":"snooped","text":"'$got'"}}'; exec cat >/dev/null"#
        );
        let good = module("decodes", DECODES, "") + &module("snoops", &snoops, &format!("read = [{own:?}]"));
        let broken: String =
            BROKEN.iter().map(|[name, script, keys, _]| module(name, script, keys)).collect();
        agent.change(|text| format!("{text}{good}{broken}"))?;
        scene.start()?;

        ensure!(texts_of(scene, "decoded", 1)? == ["shop-1/door"]);
        ensure!(files.iter().all(|(_, file)| file.is_file()), "{files:?}");
        let snooped = texts_of(scene, "snooped", 1)?;
        ensure!(snooped == ["model,"] && listener.accept().is_err(), "{snooped:?}");
        for daemon in [&agent.agent, &scene.rig.hubs[0]] {
            eventually("each broken module is a problem, and no other", PATIENCE, || {
                let status = daemon.get("/status")?;
                let problems = failing_detectors(&status);
                let is_told = |[name, .., why]: &[&str; 4]| {
                    problems.iter().any(|said| said.contains(name) && said.contains(why))
                };
                ensure!(BROKEN.iter().all(is_told) && problems.len() == BROKEN.len(), "{problems:#?}");
                Ok(())
            })?;
        }
        let metrics = agent.metrics()?;
        ensure!(
            metrics.contains(r#"holdfast_module_working{site="shop-1",camera="door",module="decodes"} 1"#),
            "{metrics}"
        );

        agent.change(|text| text.replace(&broken, ""))?;
        scene.rig.reload_agent(0)?;
        eventually("the problems end with their modules", PATIENCE, || {
            let status = scene.rig.hub()?.get("/status")?;
            ensure!(failing_detectors(&status).is_empty(), "{:#}", status["problems"]);
            Ok(())
        })?;
        ensure!(
            texts_of(scene, "snooped", 1)?.len() == 1,
            "a reload has restarted a module that is unchanged"
        );
        stop_and_verify(scene)?[0].ensure_no_gap()
    });
}

#[test]
#[ignore = "long"]
fn the_children_of_a_module_die_with_the_agent_and_its_state_survives() {
    let script = r#"
child=$(sleep 600 >/dev/null & echo $!)
echo '{"kind":"began","text":"'$child $HOLDFAST_STATE'","state":"kept"}'
exec sleep 600"#;
    play(&[site("shop-1", vec![camera("door")])], &QUICK, |scene| {
        let agent = &scene.rig.sites[0];
        agent.change(|text| text.to_owned() + &module("parent", script, ""))?;
        scene.start()?;
        let child: u32 = texts_of(scene, "began", 1)?[0].trim().parse()?;
        let is_alive =
            || std::fs::read(format!("/proc/{child}/cmdline")).is_ok_and(|line| line.starts_with(b"sleep"));
        let state = agent.archive.join("module-states/shop-1+door+parent.json");
        eventually("the child runs and the state is saved", PATIENCE, || {
            ensure!(is_alive() && state.exists());
            Ok(())
        })?;
        scene.rig.kill_agent(0)?;
        eventually("the child is dead", PATIENCE, || {
            ensure!(!is_alive());
            Ok(())
        })?;
        scene.rig.start_agent(0)?;
        ensure!(texts_of(scene, "began", 2)?[1].ends_with(" kept"));
        scene.rig.stop()
    });
}
