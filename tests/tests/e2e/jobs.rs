//! The background jobs of a hub node.

use anyhow::ensure;
use holdfast_tests::cluster::play;
use holdfast_tests::scene::PATIENCE;
use serde_json::Value;
use testbed::rig::{Daemon, eventually};

fn failed_jobs(node: &Daemon) -> anyhow::Result<Vec<String>> {
    let all: Vec<Value> = serde_json::from_value(node.get("/problems")?["problems"].take())?;
    let failed = all.iter().filter(|problem| problem["kind"] == "worker_failed");
    Ok(failed.map(|problem| problem["message"].to_string()).collect())
}

#[test]
#[ignore = "long: a job fails for 25 s; ops/test.sh --long"]
fn a_job_that_keeps_failing_is_a_problem_at_the_living_nodes_until_its_cause_is_gone() {
    play(3, 1, |cluster| {
        let [failing, other, dead] = [0, 1, 2].map(|node| &cluster.hubs[node]);
        let copy = failing.store.join("control-copy.zst");
        other.holdfast("token add ada --role viewer")?;
        eventually("a folder is in the file's place", PATIENCE, || {
            std::fs::remove_file(&copy)?;
            Ok(std::fs::create_dir(&copy)?)
        })?;
        other.holdfast("token remove ada")?;
        dead.kill()?;
        for node in [failing, other] {
            eventually("the node names the job", 2 * PATIENCE, || {
                let found = failed_jobs(node)?;
                let words = ["copy for a restore", "tried again", "control-copy.zst"];
                ensure!(found.len() == 1 && words.iter().all(|word| found[0].contains(word)), "{found:?}");
                Ok(())
            })?;
        }

        std::fs::remove_dir(&copy)?;
        eventually("the job is done without a further change", PATIENCE, || {
            let found = [failed_jobs(failing)?, failed_jobs(other)?].concat();
            ensure!(found.is_empty() && copy.is_file(), "{found:?}");
            Ok(())
        })
    });
}
