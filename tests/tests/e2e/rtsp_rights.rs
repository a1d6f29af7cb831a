//! RTSP has the rights and the audit log of the API, at site and hub, and recording doesn't depend on it.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::process::Command;

use anyhow::{Context, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use holdfast_tests::player::{Player, Watch};
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, play, site};
use serde_json::json;
use testbed::rig::{Daemon, RtspServer, eventually, programs, wait_until};
use wan::netns::Netns;

const STREAM: &str = "shop-1/till-1/main";

#[test]
fn rtsp_clients_need_a_token_are_audited_and_lose_their_stream_with_it() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let (hub, shop): (&Daemon, &Daemon) = (&scene.rig.hubs[0], &scene.rig.sites[0]);
        let servers = serve_to_others(scene)?;
        scene.start()?;
        let began = wire::clock::wall();
        let grants = json!([{ "role": "viewer", "scope": { "sites": ["shop-1"] } }]);
        let created = hub.post("/tokens", &json!({ "name": "wall", "days": 1, "grants": grants }))?;
        let tokens = [created["token"].as_str().context("no token")?.to_owned(), shop.viewer_token("wall")?];
        let start = |at: usize| Player::start(&servers[at], &Watch::new(&tokens[at], STREAM));
        let players = [start(0)?, start(1)?];
        scene.await_recorded(Side::Hub, 0, began, 2.0)?;

        for (at, daemon) in [hub, shop].into_iter().enumerate() {
            let (server, token) = (&servers[at], tokens[at].as_str());
            let own = std::fs::read_to_string(daemon.token_file())?;
            let replay = format!("{STREAM}?from={}", began.0);
            for (token, path, status) in [
                (None, STREAM, 401),
                (Some("0123456789abcdef-unknown"), STREAM, 401),
                (Some(own.trim()), STREAM, 403),
                (Some(token), "shop-2/till-2/main", 403),
                (Some(token), "shop-1/door/main", 404),
                (Some(token), "shop-1/till-1", 200),
                (Some(token), &replay, 200),
            ] {
                let answer = describe(server, token, path)?;
                ensure!(
                    answer.starts_with(&format!("RTSP/1.0 {status} ")),
                    "{}: {path}: {answer}",
                    daemon.name
                );
            }
            players[at].await_video(5)?;
            let replaying = Player::start(server, &Watch::new(token, &replay))?;
            replaying.await_video(5)?;
            check_audit_log(daemon, began.0).with_context(|| daemon.name.clone())?;
            let shown = daemon.get("/rtsp")?;
            ensure!(shown.to_string().contains(&format!("\"rtsp://{}\"", server.plain)), "{shown}");
            ensure!(daemon.metrics()?.contains("holdfast_rtsp_sessions"));
        }

        for player in &players {
            ensure!(!player.seen()?.ended, "{player} has ended with a valid token");
        }
        hub.client()?.delete("/tokens/wall")?;
        shop.change(|text| text.split("[[watch_token]]").next().unwrap_or_default().to_owned())?;
        shop.signal("HUP")?;
        for at in 0..2 {
            players[at].await_end()?;
            let answer = describe(&servers[at], Some(&tokens[at]), STREAM)?;
            ensure!(answer.starts_with("RTSP/1.0 401 "), "{answer}");
        }
        scene.secrets.extend(tokens);
        scene.rig.stop()
    });
}

#[test]
#[ignore = "a whole installation for a rare failure"]
fn plain_text_must_be_allowed_and_a_taken_port_is_a_problem_that_stops_no_recording() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let daemons: [&Daemon; 2] = [&scene.rig.hubs[0], &scene.rig.sites[0]];
        let mut taken = Vec::new();
        let namespaces = [Netns::Own, Netns::Named(scene.rig.sites[0].cable.namespace.clone())];
        for (at, server) in serve_to_others(scene)?.into_iter().enumerate() {
            let (daemon, program, namespace) = (daemons[at], ["dc-hub", "site-agent"][at], &namespaces[at]);
            daemon.change(|text| text.replace("allow_plain_text = true", "allow_plain_text = false"))?;
            for command in ["check", "run"] {
                let said = namespace.inside(|| refusal(daemon, program, command))??;
                ensure!(said.contains("rtsp.allow_plain_text"), "{program} {command}: {said}");
            }
            daemon.change(|text| text.replace("allow_plain_text = false", "allow_plain_text = true"))?;
            taken.push(namespace.inside(|| TcpListener::bind(server.plain))??);
            let said = namespace.inside(|| refusal(daemon, program, "check"))??;
            ensure!(said.contains("can't listen for RTSP"), "{program}: {said}");
        }
        scene.start()?;
        scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 2.0)?;
        let is_reported = |daemon: &Daemon| Ok(daemon.get("/problems")?.to_string().contains("RTSP server"));
        for daemon in daemons {
            wait_until("the taken port is a problem", PATIENCE, || is_reported(daemon))?;
            let why = daemon.get("/rtsp").err().context("a server that can't listen has a URL")?;
            ensure!(format!("{why:#}").contains("in use"), "{why:#}");
        }
        drop(taken);
        for daemon in daemons {
            eventually("the server listens", PATIENCE, || daemon.get("/rtsp"))?;
            wait_until("the problem is gone", PATIENCE, || is_reported(daemon).map(|is| !is))?;
        }
        scene.rig.stop()
    });
}

/// At hub and site. Not on a loopback address, where any token is accepted.
fn serve_to_others(scene: &Scene) -> anyhow::Result<[RtspServer; 2]> {
    let (hub, shop) = (&scene.rig.hubs[0], &scene.rig.sites[0]);
    let mut server = hub.serve_rtsp()?;
    let local = server.plain.to_string();
    server.plain.set_ip(shop.cable.hub_address);
    hub.change(|text| text.replace(&local, &server.plain.to_string()) + "allow_plain_text = true\n")?;
    Ok([server, shop.serve_rtsp()?])
}

/// What a command of the daemon's program prints when it fails.
fn refusal(daemon: &Daemon, program: &str, command: &str) -> anyhow::Result<String> {
    let mut run = Command::new("timeout");
    run.arg("60").arg(programs::sibling_binary(program)?).args([command, "--config"]).arg(&daemon.config);
    let output = run.output()?;
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    ensure!(!output.status.success(), "{program} {command} has succeeded: {said}");
    Ok(said)
}

/// The status line of the answer.
pub(super) fn describe(server: &RtspServer, token: Option<&str>, path: &str) -> anyhow::Result<String> {
    let login = |token| format!("Authorization: Basic {}\r\n", STANDARD.encode(format!("token:{token}")));
    let (login, address) = (token.map(login).unwrap_or_default(), server.plain);
    let mut connection = server.connect()?;
    connection.set_read_timeout(Some(PATIENCE))?;
    write!(connection, "DESCRIBE rtsp://{address}/{path} RTSP/1.0\r\nCSeq: 1\r\n{login}\r\n")?;
    let mut line = String::new();
    BufReader::new(connection.take(1000)).read_line(&mut line)?;
    Ok(line)
}

fn check_audit_log(daemon: &Daemon, replayed_from_us: i64) -> anyhow::Result<()> {
    let log = daemon.get("/audit")?;
    let records = log["records"].as_array().context("no records")?.iter();
    let of_rtsp: Vec<_> = records
        .filter(|record| record["reported_by"].is_null())
        .filter(|record| record["detail"].as_str().is_some_and(|text| text.starts_with("over RTSP")))
        .collect();
    for expected in [
        json!({ "who": "token", "action": "signIn", "outcome": "refused" }),
        json!({ "who": "root", "action": "signIn", "outcome": "refused" }),
        json!({ "who": "token wall", "action": "watchLive", "outcome": "refused", "site": "shop-2" }),
        json!({ "who": "token wall", "action": "watchLive", "outcome": "done", "camera": "till-1" }),
        json!({ "who": "token wall", "action": "play", "outcome": "done", "open": true }),
    ] {
        let fields = expected.as_object().context("not an object")?;
        let found = of_rtsp.iter().filter(|record| fields.iter().all(|(key, value)| record[key] == *value));
        ensure!(found.count() == 1, "not once: {expected} in {log:#}");
    }
    let replayed = of_rtsp
        .iter()
        .find(|record| record["action"] == "play")
        .and_then(|record| record["footage_from_us"].as_i64());
    ensure!(
        replayed.is_some_and(|from| from.abs_diff(replayed_from_us) < 2_000_000),
        "not from the keyframe before: {log:#}"
    );
    ensure!(of_rtsp.iter().all(|record| record["from"].is_string()), "{log:#}");
    Ok(())
}
