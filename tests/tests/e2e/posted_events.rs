//! A till sends events with curl, to the site and to the hub, while machines die.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{self, Cluster, Layout};
use holdfast_tests::scene::{PATIENCE, QUICK, camera, play, site};
use serde_json::{Value, json};
use testbed::rig::{Daemon, StoreKind, eventually, programs, wait_until};

const EVENTS: &str = "/sites/shop-1/cameras/till-1/events";

/// What sends events to one daemon.
#[derive(Clone, Copy)]
struct Till<'a> {
    daemon: &'a Daemon,
    token: &'a str,
    authority: &'a Path,
}

impl Till<'_> {
    fn curl(self, path: &str, arguments: &[&str]) -> anyhow::Result<(u16, Value)> {
        let mut curl = Command::new("curl");
        curl.args(["-sS", "--noproxy", "*", "-m", "30", "-w", "\n%{http_code}", "--cacert"])
            .arg(self.authority);
        curl.args(["-H", &format!("Authorization: Bearer {}", self.token)]).args(arguments);
        curl.arg(format!("{}/api/v1{path}", self.daemon.url()));
        let printed = String::from_utf8(self.daemon.beside_api(|| Ok(curl.output()?))?.stdout)?;
        let (body, status) = printed.rsplit_once('\n').context("curl has printed no status")?;
        Ok((status.parse()?, serde_json::from_str(body).unwrap_or_default()))
    }

    fn sell(self, key: &str, text: &str) -> anyhow::Result<(u16, Value)> {
        let body = json!({ "kind": "SALE", "text": text }).to_string();
        self.curl(EVENTS, &["-H", &format!("Idempotency-Key: {key}"), "-d", &body])
    }

    /// The key is also the text.
    fn expect(self, status: u16, key: &str) -> anyhow::Result<()> {
        let answer = self.sell(key, key)?;
        ensure!(answer.0 == status, "{key} at {}: {answer:?}", self.daemon.name);
        Ok(())
    }
}

fn events_token(hub: &Daemon) -> anyhow::Result<String> {
    let created = hub.holdfast("token add till --events-only --sites shop-1")?;
    Ok(created["token"].as_str().context("no token")?.to_owned())
}

/// Waits until a daemon finds each of these sales once, and no other.
fn await_sales(daemon: &Daemon, texts: &[&str]) -> anyhow::Result<()> {
    let (mut expected, mut found) = (texts.to_vec(), Value::Null);
    expected.sort_unstable();
    let waited = wait_until("it finds each sale once", PATIENCE, || {
        found = daemon.holdfast_of(None, "events --site shop-1 --kind Sale")?.json;
        let events = found["events"].as_array().context("no events")?;
        let mut texts: Vec<_> = events.iter().filter_map(|event| event["text"].as_str()).collect();
        texts.sort_unstable();
        Ok(texts == expected && found["ok"] == true)
    });
    waited.map(drop).with_context(|| format!("{} has {found}", daemon.name))
}

/// A hub that has just started refuses the question until the site has connected.
fn await_in_sync(daemon: &Daemon) -> anyhow::Result<()> {
    eventually("it is in sync", PATIENCE, || {
        let backlog = daemon.get("/sites/shop-1/reconcile")?;
        ensure!(backlog["equal"] == true, "{backlog}");
        Ok(())
    })
}

/// The first line of `holdfast events --follow` that has `text`, which `cause` sends once the command runs.
fn followed(
    daemon: &Daemon,
    text: &str,
    cause: impl FnOnce() -> anyhow::Result<()>,
) -> anyhow::Result<String> {
    let mut command = Command::new("timeout");
    command.arg("60").arg(programs::sibling_binary("holdfast")?);
    command
        .args(["events", "till-1", "--follow", "--at", &daemon.url(), "--token-file"])
        .arg(daemon.token_file());
    let mut child = daemon.beside_api(|| Ok(command.stdout(Stdio::piped()).spawn()?))?;
    let mut lines = BufReader::new(child.stdout.take().context("no output")?).lines().map_while(Result::ok);
    let line = lines
        .next()
        .context("no earlier event")
        .and_then(|_| cause())
        .map(|()| lines.find(|line| line.contains(text)));
    Command::new("kill").arg(child.id().to_string()).status()?;
    child.wait()?;
    line?.context("the event wasn't followed")
}

/// The till's token imports the first rows one by one, and an operator all of them in bulk, far beyond a till's burst.
fn import_journal(till: Till<'_>, journal: &Path, token_file: &Path) -> anyhow::Result<()> {
    let at = wire::time::rfc3339(wire::clock::wall());
    let write = |rows: usize| {
        let rows: String = (0..rows).map(|number| format!("{at},void,{number}\n")).collect();
        std::fs::write(journal, format!("time,kind,receipt\n{rows}"))
    };
    let arguments = format!("events shop-1/till-1 --import {}", journal.display());
    write(2)?;
    let mut command = Command::new(programs::sibling_binary("holdfast")?);
    command.args(arguments.split(' ')).args(["--at", &till.daemon.url(), "--token-file"]).arg(token_file);
    let output = till.daemon.beside_api(|| Ok(command.env("HOLDFAST_CA", till.authority).output()?))?;
    ensure!(output.status.success(), "{output:?}");
    write(1000)?;
    let done = till.daemon.holdfast(&arguments)?;
    ensure!(done["added"] == 998 && done["repeated"] == 2, "{done}");
    Ok(())
}

#[test]
fn a_sale_is_one_event_wherever_and_however_often_it_is_posted() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let (secret, file) = ("0123456789abcdef-of-the-till", scene.file("till.token"));
        std::fs::write(&file, format!("{secret}\n"))?;
        scene.secrets.push(secret.to_owned());
        let (rig, authority) = (&scene.rig, scene.rig.authority());
        let (hub, shop): (&Daemon, &Daemon) = (&rig.hubs[0], &rig.sites[0]);
        shop.change(|config| format!("{config}\n[[event_token]]\nname = \"till\"\ntoken_file = {file:?}\n"))?;
        scene.start()?;
        let token = events_token(hub)?;
        let at_site = Till { daemon: shop, token: secret, authority: &authority };
        let at_hub = Till { daemon: hub, token: &token, ..at_site };

        let mut statuses = std::thread::scope(|scope| {
            let sent = [(); 6].map(|()| scope.spawn(|| at_site.sell("first", "first")));
            sent.into_iter().map(|one| Ok(one.join().unwrap()?.0)).collect::<anyhow::Result<Vec<_>>>()
        })?;
        statuses.sort_unstable();
        ensure!(statuses == [200, 200, 200, 200, 200, 201], "{statuses:?}");
        await_sales(hub, &["first"])?;
        for till in [at_site, at_hub] {
            till.expect(200, "first")?;
            ensure!(till.sell("first", "other")?.0 == 409);
            for path in ["/status", "/events", EVENTS] {
                ensure!(till.curl(path, &[])?.0 == 403, "{} lets the till read {path}", till.daemon.name);
            }
            let (status, unknown) =
                till.curl(&EVENTS.replace("till-1", "door"), &["-d", r#"{"kind":"a"}"#])?;
            ensure!(status == 404 && !unknown.to_string().contains("till-1"), "{unknown}");
        }
        ensure!(at_hub.curl(&EVENTS.replace("shop-1", "shop-2"), &["-d", "{}"])?.0 == 403);
        let line = followed(hub, "followed", || at_site.expect(201, "followed"))?;
        ensure!(line.contains("sale") && line.contains("api:till"), "{line}");

        // Neither side knows of the other's "both".
        rig.kill_agent(0)?;
        at_hub.expect(201, "both")?;
        at_hub.expect(201, "at-hub")?;
        let audited = hub.get("/audit?action=postEvent")?;
        let records = audited["records"].as_array().context("no records")?;
        let own = records.iter().filter(|record| record["reported_by"].is_null());
        ensure!(own.filter(|record| record["outcome"] == "done").count() == 1, "{audited:#}");
        rig.kill_hub()?;
        rig.start_agent(0)?;
        at_site.expect(200, "first")?;
        at_site.expect(201, "both")?;
        rig.start_hub()?;
        for daemon in [hub, shop] {
            await_sales(daemon, &["first", "followed", "both", "at-hub"])?;
            await_in_sync(daemon)?;
            let coverage = daemon.get("/sites/shop-1/cameras/till-1/coverage")?.to_string();
            ensure!(!coverage.contains("takeover") && !coverage.contains("\"standby\":true"), "{coverage}");
        }
        at_site.expect(200, "at-hub")?;
        let listed = hub.holdfast("events till-1")?;
        ensure!(
            listed["events"][0]["origin"].is_string() && listed["typed_events"][3]["kind"] == "sale",
            "{listed:#}"
        );

        let late = r#"{"kind": "alarm", "text": "posted-late", "start": "-30m"}"#;
        followed(hub, "posted-late", || at_site.curl(EVENTS, &["-d", late]).map(drop))?;

        import_journal(at_site, scene.file("journal.csv").as_path(), &file)?;

        let hour = r#"{"kind": "alarm", "start": "-1h", "end": "now"}"#;
        let began = wire::clock::now();
        let statuses =
            (0..8).map(|_| Ok(at_site.curl(EVENTS, &["-d", hour])?.0)).collect::<anyhow::Result<Vec<_>>>()?;
        // An hour is 60 records. The burst of 300 is refilled at two a second, so a refusal may be followed by a success.
        let allowed = (300 + 2 * (began.elapsed().as_secs() + 1)) / 60;
        let refused = statuses.iter().filter(|status| **status == 429).count() as u64;
        ensure!(statuses[0] == 201 && refused + allowed >= 8, "480 records at once: {statuses:?}");
        rig.stop()
    });
}

/// Another till floods the camera through one node, with a key that `till` uses too.
fn share_a_camera(cluster: &Cluster, flooded: Till<'_>, till: Till<'_>) -> anyhow::Result<()> {
    let created = cluster.hubs[0].holdfast("token add flood --events-only --sites shop-1")?;
    let flood = Till { token: created["token"].as_str().context("no token")?, ..flooded };
    let post = |till: Till<'_>, key: &str, body: &str| {
        anyhow::Ok(till.curl(EVENTS, &["-H", &format!("Idempotency-Key: {key}"), "-d", body])?.0)
    };
    let (hour, mut status) = (r#"{"kind": "alarm", "start": "-1h", "end": "now"}"#, 0);
    wait_until("the node knows the token", PATIENCE, || {
        status = post(flood, "first", hour)?;
        Ok(status != 401)
    })?;
    ensure!(status == 201 && post(flood, "first", hour)? == 200, "another sender's event got {status}");
    for body in [hour, &hour.replace("-1h", "-10m")] {
        wait_until("the flood is refused", PATIENCE, || Ok(flood.curl(EVENTS, &["-d", body])?.0 == 429))?;
    }
    for key in 1..=10 {
        ensure!(post(till, &key.to_string(), r#"{"kind": "drawer"}"#)? == 201, "event {key} is refused");
    }
    till.expect(200, "first")
}

/// Through every node, and at another node while the keeper is dead.
fn post_at_three_nodes(cluster: &Cluster) -> anyhow::Result<()> {
    let (keeper, authority) = (cluster.vault_node(0)?, cluster.authority());
    let token = events_token(&cluster.hubs[keeper])?;
    let till = |node: usize| Till { daemon: &cluster.hubs[node % 3], token: &token, authority: &authority };
    till(keeper).expect(201, "first")?;
    for node in [keeper + 1, keeper + 2] {
        wait_until("the node knows the token", PATIENCE, || Ok(till(node).sell("first", "first")?.0 != 401))?;
        till(node).expect(200, "first")?;
    }
    till(keeper + 1).expect(201, "relayed")?;
    await_sales(&cluster.sites[0], &["first", "relayed"])?;
    share_a_camera(cluster, till(keeper + 1), till(keeper + 2))?;
    cluster.hubs[keeper].kill()?;
    for node in [keeper + 1, keeper + 2] {
        let is_taken = || Ok(matches!(till(node).sell("no-keeper", "no-keeper")?.0, 200 | 201));
        wait_until("a node takes the event", PATIENCE, is_taken)?;
    }
    cluster.hubs[keeper].start()?;
    for daemon in cluster.daemons() {
        await_sales(daemon, &["first", "relayed", "no-keeper"])?;
        wait_until("the keeper answers", PATIENCE, || Ok(daemon.get("/sites/shop-1/reconcile").is_ok()))?;
        await_in_sync(daemon)?;
    }
    cluster.await_home(0)?;
    cluster.stop()
}

#[test]
#[ignore = "long: three nodes, of which the keeper dies; ops/test.sh --long"]
fn an_event_that_another_node_takes_reaches_the_keeper_and_the_site() {
    cluster::play(3, 1, |cluster| post_at_three_nodes(cluster));
}

#[test]
#[ignore = "long: three nodes, of which the keeper dies; ops/test.sh --long"]
fn an_event_that_another_node_takes_reaches_the_store_and_the_site() {
    let layout = Layout { hubs: 3, sites: 1, ..Layout::default() };
    cluster::play_with_store(layout, StoreKind::Directory, "", |cluster, _| post_at_three_nodes(cluster));
}
