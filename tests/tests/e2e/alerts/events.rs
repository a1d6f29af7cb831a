//! An event gives one message with its picture, from the whole hub, and only in the stated hours.

use std::time::Duration;

use anyhow::{Context, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::eventually;
use wire::clock::wall;

use super::watch::{Watch, during, play};

const TEXT: &str = "<b>back</b> door";

/// `door` at any time, and `sale` only in hours that begin in two.
fn configure(watch: &Watch) -> anyhow::Result<()> {
    let hour = |later: i64| (wall().0 / 3_600_000_000 + later) % 24;
    let channels =
        format!("[[alert]]\nmail = [\"ops@example.com\"]\n{}time_zone = \"UTC\"\n", watch.webhook());
    let now = format!("{channels}events = [\"door\"]\nhours = [\"{}:00-{}:00\"]\n", hour(23), hour(2));
    let later = format!("{channels}events = [\"sale\"]\nhours = [\"{}:00-{}:00\"]\n", hour(2), hour(4));
    watch.configure(&(now + &later))
}

fn post(watch: &Watch, node: usize, camera: &str, kind: &str) -> anyhow::Result<Value> {
    let path = format!("/sites/shop-1/cameras/{camera}/events");
    watch.rig.hubs[node].post(&path, &json!({ "kind": kind, "text": TEXT }))
}

fn expect_door(watch: &Watch, number: usize, camera: &str) -> anyhow::Result<()> {
    let (message, mail) = eventually("the event is told", PATIENCE, || {
        let message = watch.messages()?.get(number).cloned().context("no webhook")?;
        Ok((message, watch.mail.mails()?.get(number).cloned().context("no mail")?))
    })?;
    let picture = STANDARD.decode(message["picture"].as_str().context("it has no picture")?)?;
    ensure!(picture.starts_with(b"\xff\xd8") && picture.len() > 1000, "{} bytes", picture.len());
    let events = &message["events"];
    ensure!(message["event"] == "detected" && events.as_array().map(Vec::len) == Some(1), "{events:#}");
    ensure!(
        events[0]["camera"] == camera && events[0]["kind"] == "door" && events[0]["text"] == TEXT,
        "{events:#}"
    );
    ensure!(
        mail.subject.starts_with(&format!("Event: door at shop-1, camera {camera}, ")),
        "{}",
        mail.subject
    );
    let link = events[0]["link"].as_str().context("it has no link")?;
    ensure!(link.contains(&format!("/timeline?site=shop-1&camera={camera}&at=")), "{link}");
    ensure!(mail.text.contains(link), "{}", mail.text);
    ensure!(
        mail.html.contains("&lt;b&gt;back") && mail.attachments.contains_key("picture.jpg"),
        "{}",
        mail.html
    );
    Ok(())
}

/// For longer than the time between two messages of a rule.
fn expect_no_more(watch: &Watch, count: usize) -> anyhow::Result<()> {
    during(Duration::from_secs(12), || {
        let counts = [watch.messages()?.len(), watch.mail.mails()?.len()];
        ensure!(counts == [count; 2], "{counts:?} webhooks and mails instead of {count}");
        Ok(())
    })
}

#[test]
fn an_event_is_told_once_with_its_picture_in_the_stated_hours() {
    play(1, |watch| {
        configure(watch)?;
        post(watch, 0, "till-2", "sale")?;
        post(watch, 0, "till-1", "door")?;
        expect_door(watch, 0, "till-1")?;
        post(watch, 0, "till-1", "door")?;
        watch.rig.hubs[0].holdfast("alert silence shop-1/till-2 --for 1h")?;
        post(watch, 0, "till-2", "door")?;
        expect_no_more(watch, 1)
    });
}

#[test]
#[ignore = "long: three nodes, of which one dies; ops/test.sh --long"]
fn three_nodes_tell_of_an_event_once_also_with_one_dead() {
    play(3, |watch| {
        configure(watch)?;
        let (leader, keeper) = (watch.rig.leader()?, watch.rig.keeper(0)?);
        let other = (0..3).find(|node| ![leader, keeper].contains(node)).context("there are three")?;
        post(watch, other, "till-1", "door")?;
        expect_door(watch, 0, "till-1")?;
        expect_no_more(watch, 1)?;
        watch.rig.hubs[if leader == keeper { other } else { leader }].kill()?;
        post(watch, keeper, "till-2", "door")?;
        expect_door(watch, 1, "till-2")?;
        expect_no_more(watch, 2)
    });
}
