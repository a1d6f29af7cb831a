//! A hub whose channels all have something to object, at once.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::PATIENCE;
use serde_json::json;
use testbed::rig::{eventually, wait_until};
use wire::clock::wall;

use super::watch::{Watch, play, rule};

const FULL: (&str, &str) = ("RCPT full@example.com", "450 4.2.2 mailbox is full");
const SET_ASIDE: &str = "rule `picky` were set aside";
const UNREACHED: &str = "rule `team` don't reach everybody: full@example.com";
const GONE: &str = "rule `gone` aren't delivered";

/// Makes two messages, of which the second leaves 10 s after the first.
fn object(watch: &Watch, retry_after: Duration) -> anyhow::Result<()> {
    let of_events = |name: &str, channel: String| {
        format!("[[alert]]\nname = \"{name}\"\n{channel}\nevents = [\"door\"]\npicture = false\n")
    };
    let hook =
        |name: &str| of_events(name, format!("webhook = \"{}\"", watch.receiver.url(&format!("/{name}"))));
    let sections = [
        hook("picky"),
        hook("busy"),
        hook("gone"),
        of_events("team", r#"mail = ["ops@example.com", "full@example.com"]"#.to_owned()),
        of_events("slow", r#"mail = ["slow@example.com"]"#.to_owned()),
        rule(&format!("{}kinds = [\"alerts_failing\"]\n", watch.webhook())),
        format!("[ping]\nurl = \"{}\"\nevery_s = 2\n", watch.receiver.url("/ping")),
    ];
    watch.configure(&sections.concat())?;
    let too_fast = format!("429 Too Many Requests\r\nRetry-After: {}", retry_after.as_secs());
    watch.receiver.answer("/picky", &["400 Bad Request", "200 OK"]);
    watch.receiver.answer("/busy", &[&too_fast, "200 OK"]);
    watch.receiver.answer("/gone", &["404 Not Found"]);
    watch.mail.reply(&[FULL, ("confirm slow@example.com", "hold")])?;
    for (camera, count) in [("till-1", 1), ("till-2", 2)] {
        watch.rig.hubs[0]
            .post(&format!("/sites/shop-1/cameras/{camera}/events"), &json!({ "kind": "door" }))?;
        eventually("the channels that can take a message have it", PATIENCE, || {
            let counts =
                [watch.receiver.requests("/picky").len(), mails(watch, "ops")?, mails(watch, "slow")?];
            ensure!(counts == [count, count, 1], "{counts:?}");
            // Or else the rules that are slower to announce would put both events into one message.
            ensure!(
                ["/busy", "/gone"].iter().all(|path| !watch.receiver.requests(path).is_empty()),
                "not all were tried"
            );
            Ok(())
        })?;
    }
    await_shown(watch, &[SET_ASIDE, UNREACHED, GONE])?;
    let listed = watch.rig.hubs[0].get("/alerts/channels")?;
    let channels = listed["channels"].as_array().context("no channels")?;
    for (id, words) in [("rule:picky", SET_ASIDE), ("rule:team", UNREACHED), ("rule:gone", GONE)] {
        let told = channels.iter().filter(|channel| channel["failures"].to_string().contains(words));
        ensure!(told.map(|channel| channel["id"].as_str()).eq([Some(id)]), "{listed:#}");
    }
    ensure!(channels.len() == 7 && !listed.to_string().contains("/gone"), "{listed:#}");
    eventually("the channel that works is told of the others", PATIENCE, || {
        let told = serde_json::to_string(&watch.messages()?)?;
        ensure!([SET_ASIDE, UNREACHED, GONE].iter().all(|words| told.contains(words)), "{told}");
        Ok(())
    })
}

fn mails(watch: &Watch, name: &str) -> anyhow::Result<usize> {
    Ok(watch.mail.mails_to(&format!("{name}@example.com"))?.len())
}

/// At every node that runs.
fn await_shown(watch: &Watch, all: &[&str]) -> anyhow::Result<()> {
    watch.rig.hubs.iter().filter(|node| node.is_running()).try_for_each(|node| {
        eventually("a node shows what the channels have missed", PATIENCE, || {
            let problems = node.get("/problems")?.to_string();
            ensure!(all.iter().all(|words| problems.contains(words)), "{}: {problems}", node.name);
            Ok(())
        })
    })
}

fn await_obeyed(watch: &Watch, retry_after: Duration) -> anyhow::Result<()> {
    wait_until("the wait is over", retry_after + PATIENCE, || {
        Ok(watch.receiver.requests("/busy").len() == 3)
    })?;
    let requests = watch.receiver.requests("/busy");
    let waited = requests[1].at.since(requests[0].at);
    ensure!(waited >= retry_after, "it waited only {waited:?}");
    Ok(())
}

#[test]
fn no_objection_of_a_channel_loses_a_message_in_silence_or_holds_up_another() {
    const RETRY_AFTER: Duration = Duration::from_secs(11);
    play(1, |watch| {
        object(watch, RETRY_AFTER)?;
        await_obeyed(watch, RETRY_AFTER)?;
        let tries = watch.receiver.requests("/gone");
        ensure!(tries.windows(2).all(|two| two[1].at.since(two[0].at).as_secs() >= 60), "{tries:#?}");

        watch.mail.reply(&[])?;
        watch.receiver.answer("/gone", &[]);
        watch.rig.hubs[0].holdfast("alert test")?;
        watch.await_well(|problem| problem["kind"] == "alerts_failing")?;
        eventually("everybody has both messages and the test", PATIENCE, || {
            let counts = [mails(watch, "ops")?, mails(watch, "full")?, mails(watch, "slow")?];
            ensure!(
                counts == [3; 3] && watch.receiver.requests("/gone").len() >= tries.len() + 3,
                "{counts:?}"
            );
            Ok(())
        })
    });
}

#[test]
#[ignore = "long: three nodes, of which the sender dies during a wait of 2 minutes; ops/test.sh --long"]
fn the_next_sender_knows_what_the_channels_have_said() {
    const RETRY_AFTER: Duration = Duration::from_secs(120);
    const NO_REPORT: &str = "reports don't reach everybody: full@example.com";
    const NO_PING: &str = "the ping isn't delivered";
    play(3, |watch| {
        object(watch, RETRY_AFTER)?;
        await_shown(watch, &["rule `slow` aren't delivered: the other side has not answered"])?;
        watch.mail.reply(&[FULL])?;
        watch.receiver.answer("/ping", &["404 Not Found"]);
        let hour = (wall().0 / 3_600_000_000 + 23) % 24;
        let report = format!(
            "[report]\nmail = [\"boss@example.com\", \"full@example.com\"]\nat = \"{hour:02}:00\"\ntime_zone = \"UTC\"\n"
        );
        for node in &watch.rig.hubs {
            node.change(|text| format!("{text}{report}"))?;
            node.signal("HUP")?;
        }
        await_shown(watch, &[NO_REPORT, NO_PING])?;
        wait_until("the slow server has both messages", PATIENCE, || Ok(mails(watch, "slow")? == 2))?;

        let (leader, pings) = (watch.rig.leader()?, watch.receiver.requests("/ping").len());
        watch.rig.hubs[leader].kill()?;
        eventually("another node leads", PATIENCE, || watch.rig.leader())?;
        wait_until("it has pinged", PATIENCE, || Ok(watch.receiver.requests("/ping").len() > pings))?;
        watch.rig.hubs[leader].start()?;
        await_shown(watch, &[SET_ASIDE, UNREACHED, GONE, NO_REPORT, NO_PING])?;

        watch.mail.reply(&[])?;
        wait_until("the full mailbox has the alerts and the report", PATIENCE, || {
            Ok(mails(watch, "full")? == 3)
        })?;
        await_obeyed(watch, RETRY_AFTER)?;
        let counts = [
            mails(watch, "ops")?,
            mails(watch, "boss")?,
            mails(watch, "full")?,
            watch.receiver.requests("/picky").len(),
        ];
        ensure!(counts == [2, 1, 3, 2], "somebody got a copy: {counts:?}");
        let pings = watch.receiver.requests("/ping").split_off(pings);
        let length = pings.last().context("no ping")?.at.since(pings[0].at);
        ensure!(pings.len() as u64 <= 2 + length.as_secs() / 60, "{} pings in {length:?}", pings.len());
        watch
            .await_well(|problem| problem["message"].as_str().is_some_and(|text| text.contains("everybody")))
            .map(drop)
    });
}
