//! An alarm that no guard acknowledges goes on to an alert's channel.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually};

use super::watch::{during, play};

const AFTER: Duration = Duration::from_secs(6);

fn await_open(node: &Daemon, count: u64) -> anyhow::Result<Value> {
    eventually(&format!("{count} alarms are open"), PATIENCE, || {
        let mut list = node.holdfast("alert alarms")?;
        ensure!(list["open"] == count, "{list}");
        Ok(list["alarms"].take())
    })
}

#[test]
fn only_the_chosen_alarm_that_nobody_has_acknowledged_is_sent_on_and_it_outlives_a_restart() {
    play(1, |watch| {
        let alert = format!("[[alert]]\n{}alarms_after_s = {}\n", watch.webhook(), AFTER.as_secs());
        watch.configure(&format!("{alert}[[alarm]]\nevents = [\"door\"]\n"))?;
        let node = &watch.rig.hubs[0];
        let post = |camera: &str, kind: &str| {
            node.post(
                &format!("/sites/shop-1/cameras/{camera}/events"),
                &json!({ "kind": kind, "text": camera }),
            )
        };
        post("till-1", "intrusion")?;
        post("till-2", "door")?;
        let taken = await_open(node, 1)?[0]["id"].take();
        node.holdfast(&format!("alert alarms --acknowledge {taken} --note cleaner"))?;
        (0..3).try_for_each(|_| post("till-1", "door").map(drop))?;

        let message =
            eventually("it is sent on", PATIENCE, || watch.messages()?.pop().context("no webhook"))?;
        let events = &message["events"];
        ensure!(
            message["event"] == "unacknowledged" && events.as_array().map(Vec::len) == Some(1),
            "{message:#}"
        );
        ensure!(events[0]["kind"] == "door" && events[0]["text"] == "till-1", "{message:#}");

        node.kill()?;
        node.start()?;
        let alarms = await_open(node, 1)?;
        ensure!(
            alarms[0]["camera"] == "till-1" && alarms[1]["acknowledged"]["note"] == "cleaner",
            "{alarms:#}"
        );
        during(AFTER, || {
            let sent = watch.messages()?.into_iter().filter(|one| one["event"] == "unacknowledged");
            let other = sent.into_iter().find(|one| one["id"] != message["id"]);
            ensure!(other.is_none(), "{other:#?}");
            await_open(node, 1).map(drop)
        })
    });
}
