//! Alerts with a real mail server and a real receiver of webhooks: exactly the messages promised, each within 10 s of its
//! due time. That is `after_s` or `over_after_s` after the status has changed.

mod alarms;
mod events;
mod refusals;
mod watch;

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{eventually, wait_until};
use wire::clock::wall;

use watch::{AFTER, CAMERA, HOOK, LATE_MAX, OVER_AFTER, SITE, Watch, during, in_time, keys, play, rule};

fn of_camera(problem: &Value) -> bool {
    problem["camera"] == "till-2"
}

fn of_site(problem: &Value) -> bool {
    problem["site"] == "shop-1"
}

fn camera_dies(watch: &mut Watch) -> anyhow::Result<Value> {
    let fault = watch.kill_camera()?;
    watch.expect_begun(CAMERA, fault, watch.await_problem(of_camera)?)
}

fn camera_returns(watch: &mut Watch) -> anyhow::Result<()> {
    watch.start_camera()?;
    watch.expect_over(CAMERA, watch.await_well(of_camera)?)
}

#[test]
fn a_dead_camera_is_announced_acknowledged_and_over() {
    play(1, |watch| {
        let without = watch.rig.hubs[0].holdfast_of(None, "alert test")?;
        ensure!(!without.succeeded && without.json["ok"] == false, "{without:?}");
        watch.tell_of_everything()?;
        let (asked, test) = (wall(), watch.rig.hubs[0].holdfast("alert test")?);
        ensure!(test["channels"].as_array().map(Vec::len) == Some(2), "{test:#}");
        ensure!(!test.to_string().contains(HOOK), "it shows the address: {test:#}");
        watch.expect("test", None, asked)?;

        let message = camera_dies(watch)?;
        ensure!(
            message["severity"] == "critical" && message["items"][0]["kind"] == "not_recorded",
            "{message:#}"
        );
        watch.rig.hubs[0].holdfast("alert acknowledge shop-1/till-2 --note technician --by ada")?;
        eventually("the acknowledgement is in the audit log", PATIENCE, || {
            let audit = watch.rig.hubs[0].holdfast("audit --from -5m")?;
            let is_it = |record: &Value| {
                record["outcome"] == "done"
                    && ["technician", "ada"].iter().all(|word| record.to_string().contains(word))
            };
            ensure!(audit["records"].as_array().into_iter().flatten().any(is_it), "{audit:#}");
            Ok(())
        })?;
        camera_returns(watch)?;
        watch.expect_nothing_for(Duration::from_secs(1))?;

        watch.mail.stop()?;
        let test = watch.rig.hubs[0].holdfast_of(None, "alert test")?;
        ensure!(!test.succeeded && test.json.to_string().contains("can't reach the mail server"), "{test:?}");
        Ok(())
    });
}

#[test]
#[ignore = "long: a takeover and a failback; ops/test.sh --long"]
fn a_dead_recorder_is_one_message_for_all_its_cameras() {
    play(1, |watch| {
        watch.tell_of_everything()?;
        let fault = watch.rig.sites[0].kill()?;
        watch.expect_begun(SITE, fault, watch.await_problem(of_site)?)?;
        watch.await_problem(|problem| problem["kind"] == "site_away")?;
        let why = watch.rig.why(0, 0)?;
        ensure!(why["recording"]["recorder_down"] == true, "{why:#}");
        ensure!(why["no_standby"] == json!({ "hub-1": "it records the site already" }), "{why:#}");
        ensure!(
            why["standby_cameras"]["shop-1/till-1"]["description"] == "recorded by the standby",
            "{why:#}"
        );
        watch.expect_nothing_for(AFTER + LATE_MAX)?;
        watch.rig.start_agent(0)?;
        watch.expect_over(SITE, watch.await_well(of_site)?)?;
        watch.expect_nothing_for(AFTER + LATE_MAX)
    });
}

#[test]
#[ignore = "long: a cut of half a minute; ops/test.sh --long"]
fn a_cut_line_is_one_message() {
    play(1, |watch| {
        watch.tell_of_everything()?;
        let fault = wall();
        watch.rig.sites[0].cable.cut()?;
        watch.expect_begun(SITE, fault, watch.await_problem(of_site)?)?;
        watch.await_problem(|problem| problem["kind"] == "site_away")?;
        watch.expect_nothing_for(AFTER + LATE_MAX)?;
        watch.rig.sites[0].cable.heal()?;
        watch.expect_over(SITE, watch.await_well(of_site)?)?;
        watch.expect_nothing_for(AFTER + LATE_MAX)
    });
}

#[test]
#[ignore = "long: two nodes die and return; ops/test.sh --long"]
fn three_nodes_speak_as_one_also_when_the_leader_dies_in_the_middle() {
    play(3, |watch| {
        watch.tell_of_everything()?;
        let (leader, keeper) = (watch.rig.leader()?, watch.rig.keeper(0)?);
        let other = (0..3).find(|node| ![leader, keeper].contains(node)).context("there are three")?;
        node_dies_and_returns(watch, other)?;

        camera_dies(watch)?;
        // A sender that dies before it has noted a delivery may repeat it.
        watch.expect_nothing_for(Duration::from_secs(2))?;
        node_dies_and_returns(watch, watch.rig.leader()?)?;
        camera_returns(watch)?;
        watch.expect_nothing_for(AFTER + LATE_MAX)?;

        let test = watch.rig.hubs[other].holdfast("alert test")?;
        ensure!(test["channels"].as_array().map(Vec::len) == Some(6), "two channels at each node: {test:#}");
        Ok(())
    });
}

fn node_dies_and_returns(watch: &mut Watch, node: usize) -> anyhow::Result<()> {
    let name = watch.rig.hubs[node].name.clone();
    let fault = watch.rig.hubs[node].kill()?;
    let key = format!("node/{name}");
    watch.expect_begun(&key, fault, watch.await_problem(|problem| problem["kind"] == "node_down")?)?;
    watch.rig.hubs[node].start()?;
    watch.expect_over(&key, watch.await_well(|problem| !of_camera(problem))?)
}

#[test]
#[ignore = "long: retries for half a minute; ops/test.sh --long"]
fn mail_that_a_dead_server_missed_is_a_problem_and_arrives_afterwards() {
    play(1, |watch| {
        let by_mail = rule("mail = [\"ops@example.com\"]\nsites = [\"shop-1\"]\n");
        watch.configure(&(by_mail + &rule(&format!("{}kinds = [\"alerts_failing\"]\n", watch.webhook()))))?;
        let is_failure = |problem: &Value| problem["kind"] == "alerts_failing";
        let webhook = |watch: &Watch, at: usize| {
            eventually("a webhook arrives", PATIENCE, || {
                Ok(watch.receiver.requests(HOOK).get(at).context("none")?.at)
            })
        };
        watch.mail.stop()?;
        watch.kill_camera()?;
        let shown = watch.await_problem(is_failure)?;
        in_time("begun alerts_failing", webhook(watch, 0)?, shown + AFTER)?;
        watch.start_camera()?;
        watch.await_well(of_camera)?;
        during(OVER_AFTER + LATE_MAX, || watch.await_problem(is_failure).map(drop))?;

        watch.mail.restart()?;
        let back = wall();
        let gone = watch.await_well(is_failure)?;
        in_time("over alerts_failing", webhook(watch, 1)?, gone + OVER_AFTER)?;
        during(AFTER + LATE_MAX, || {
            let (mails, messages) = (watch.mail.mails()?, watch.messages()?);
            let is_over: Vec<_> = mails.iter().map(|mail| mail.text.contains("\nover: ")).collect();
            ensure!(
                is_over == [false, true] && mails.iter().all(|mail| mail.text.contains("till-2")),
                "wrong mails"
            );
            let events: Vec<_> = messages.iter().map(|message| &message["event"]).collect();
            ensure!(
                events == ["begun", "over"] && messages[0]["items"][0]["kind"] == "alerts_failing",
                "wrong webhooks"
            );
            Ok(())
        })?;
        watch.mail.mails()?.iter().try_for_each(|mail| in_time(&mail.subject, mail.at_us, back))
    });
}

#[test]
#[ignore = "long: half a minute of silence; ops/test.sh --long"]
fn maintenance_is_quiet_and_what_is_left_of_it_is_announced() {
    play(1, |watch| {
        watch.tell_of_everything()?;
        watch.rig.hubs[0].holdfast("maintenance on shop-1")?;
        watch.rig.sites[0].cable.cut()?;
        watch.kill_camera()?;
        watch.await_problem(of_site)?;
        watch.expect_nothing_for(AFTER + LATE_MAX)?;
        watch.rig.sites[0].cable.heal()?;
        watch.await_well(|problem| problem["camera"] == "till-1" || problem["kind"] == "site_away")?;
        watch.await_problem(of_camera)?;
        watch.expect_nothing_for(AFTER + LATE_MAX)?;

        watch.rig.hubs[0].holdfast("maintenance off shop-1")?;
        watch.expect("begun", Some(CAMERA), wall() + AFTER)?;
        camera_returns(watch)
    });
}

#[test]
#[ignore = "long: two nodes die; ops/test.sh --long"]
fn one_node_pings_for_as_long_as_the_hub_has_a_majority() {
    play(3, |watch| {
        watch.configure(&format!("[ping]\nurl = \"{}\"\nevery_s = 2\n", watch.receiver.url("/ping")))?;
        let count = || watch.receiver.requests("/ping").len();
        let pings_regularly = |due| {
            let before = count();
            wait_until("a ping arrives", PATIENCE, || Ok(count() > before))?;
            in_time("a ping", wall(), due)?;
            let first = count();
            let took = wait_until("five more arrive", PATIENCE, || Ok(count() >= first + 5))?;
            ensure!((8.0..18.0).contains(&took.as_secs_f64()), "five pings, one every 2 s, took {took:?}");
            anyhow::Ok(())
        };
        pings_regularly(wall())?;
        watch.rig.hubs[watch.rig.leader()?].kill()?;
        let leader = eventually("another node leads", PATIENCE, || watch.rig.leader())?;
        pings_regularly(wall())?;

        let follower = (0..3).find(|node| *node != leader && watch.rig.hubs[*node].is_running());
        let lost = watch.rig.hubs[follower.context("two nodes run")?].kill()?;
        during(2 * LATE_MAX, || {
            let last = watch.receiver.requests("/ping").pop().context("no ping")?;
            ensure!(last.at <= lost + LATE_MAX, "a node without a majority has pinged");
            Ok(())
        })
    });
}

/// The hub notices a cut after 5 s. So every fifth lasts until it does, and the others are blips.
#[test]
#[ignore = "long: fifty cuts; ops/test.sh --long"]
fn a_line_that_flaps_fifty_times_gives_a_handful_of_messages() {
    const BLIP: Duration = Duration::from_millis(400);
    play(1, |watch| {
        watch.configure(&format!("[[alert]]\n{}after_s = 0\nover_after_s = 5\n", watch.webhook()))?;
        let await_last = |event: &str| {
            wait_until(&format!("the last message is `{event}`"), PATIENCE, || {
                Ok(watch.messages()?.last().is_some_and(|last| last["event"] == event))
            })
        };
        let cable = &watch.rig.sites[0].cable;
        for cut in 1..=50 {
            cable.cut()?;
            if cut % 5 == 0 {
                watch.await_problem(of_site)?;
                if [5, 50].contains(&cut) {
                    await_last("begun")?;
                }
                cable.heal()?;
                watch.await_well(|problem| problem["kind"] == "unknown")?;
            } else {
                std::thread::sleep(BLIP);
                cable.heal()?;
                std::thread::sleep(BLIP);
            }
        }
        await_last("over")?;
        let messages = watch.messages()?;
        println!("50 cuts gave {} messages", messages.len());
        let is_pair = |pair: &[Value]| {
            pair.iter().map(|one| &one["event"]).eq(["begun", "over"].map(Value::from).iter())
        };
        ensure!(messages.len() <= 6 && messages.chunks(2).all(is_pair), "{} messages", messages.len());
        ensure!(messages.iter().all(|message| keys(message) == [SITE]), "not all are about the site");
        Ok(())
    });
}
