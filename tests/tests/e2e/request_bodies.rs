//! No body of a request ends a daemon that has 1 GiB of memory, or keeps a caller who is signed in waiting.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, camera, play, site};
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually, programs};

const MEMORY_MAX: u64 = 1 << 30;
const TINY_OBJECT: &str = r#"{"":0},"#;

/// From now on, an allocation beyond [`MEMORY_MAX`] ends the daemon. This is stricter than a limit of real memory: it also
/// counts stacks, untouched pages, and pages that the allocator has given back.
fn cap_memory(daemon: &Daemon) -> anyhow::Result<()> {
    let arguments = [format!("--pid={}", daemon.process_id()?), format!("--data={MEMORY_MAX}")];
    ensure!(Command::new("prlimit").args(arguments).status()?.success(), "prlimit has failed");
    Ok(())
}

/// The most memory that the daemon has ever had.
fn peak_mib(daemon: &Daemon) -> anyhow::Result<u64> {
    let status = std::fs::read_to_string(format!("/proc/{}/status", daemon.process_id()?))?;
    let kib = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.trim().strip_suffix(" kB"));
    Ok(kib.context("the daemon has ended")?.parse::<u64>()? >> 10)
}

fn capped_hub(scene: &Scene) -> anyhow::Result<&Daemon> {
    let hub = deciding_hub(scene)?;
    cap_memory(hub).map(|()| hub)
}

fn deciding_hub(scene: &Scene) -> anyhow::Result<&Daemon> {
    scene.rig.start_hub()?;
    let hub = &scene.rig.hubs[0];
    eventually("the hub plans", PATIENCE, || hub.post("/fleet", &json!({ "fleet": {}, "dry_run": true })))?;
    Ok(hub)
}

#[derive(Clone, Copy)]
enum Sender {
    Stranger,
    Administrator,
}

trait Stream: Read + Write {}

impl<T: Read + Write> Stream for T {}

struct Connection {
    socket: TcpStream,
    stream: Box<dyn Stream>,
}

/// The hub of a scene serves HTTP, and its sites HTTPS.
fn connect(daemon: &Daemon) -> anyhow::Result<Connection> {
    use rustls::pki_types::pem::PemObject;
    use rustls::pki_types::{CertificateDer, ServerName};

    let socket = daemon.beside_api(|| Ok(TcpStream::connect(daemon.http())?))?;
    socket.set_read_timeout(Some(5 * PATIENCE))?;
    let plain = socket.try_clone()?;
    if !daemon.url().starts_with("https") {
        return Ok(Connection { socket, stream: Box::new(plain) });
    }
    let authority = daemon.config.ancestors().map(|dir| dir.join("ca/ca.pem")).find(|file| file.exists());
    let mut roots = rustls::RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(authority.context("there is no authority")?)?)?;
    let config = rustls::ClientConfig::builder_with_provider(wire::crypto_provider())
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    let name = ServerName::from(std::net::IpAddr::from(*daemon.http().ip()));
    let client = rustls::ClientConnection::new(config.into(), name)?;
    Ok(Connection { socket, stream: Box::new(rustls::StreamOwned::new(client, plain)) })
}

struct Answer {
    status: u16,
    body: Value,
}

impl Answer {
    fn read(mut connection: Connection) -> anyhow::Result<Self> {
        let mut text = String::new();
        connection.stream.read_to_string(&mut text).context("read the answer")?;
        let (head, body) = text.split_once("\r\n\r\n").context("there is no answer")?;
        Ok(Self { status: head[9..12].parse()?, body: serde_json::from_str(body)? })
    }

    fn ensure(&self, status: u16, words: &str) -> anyhow::Result<()> {
        let body = self.body.to_string();
        ensure!(
            self.status == status && body.contains(words),
            "{} {body:.300}, not {status} {words}",
            self.status
        );
        Ok(())
    }
}

/// Sends the head of a POST.
fn announce(daemon: &Daemon, sender: Sender, path: &str, length: usize) -> anyhow::Result<Connection> {
    let token = match sender {
        Sender::Stranger => String::new(),
        Sender::Administrator => {
            format!("Authorization: Bearer {}\r\n", std::fs::read_to_string(daemon.token_file())?.trim())
        }
    };
    let mut connection = connect(daemon)?;
    let head = format!(
        "POST /api/v1{path} HTTP/1.0\r\n{token}Content-Type: application/json\r\nContent-Length: {length}\r\n\r\n"
    );
    connection.stream.write_all(head.as_bytes())?;
    Ok(connection)
}

/// Like most clients, it reads the answer only when it has sent all.
fn post(daemon: &Daemon, sender: Sender, path: &str, body: &str) -> anyhow::Result<Answer> {
    let mut connection = announce(daemon, sender, path, body.len())?;
    connection.stream.write_all(body.as_bytes()).with_context(|| format!("send to {path}"))?;
    Answer::read(connection).with_context(|| format!("POST {path}"))
}

/// Sends the same request `count` times at once, and has the daemon serve an administrator until all are answered.
fn crowd(daemon: &Daemon, count: usize, send: impl Fn() -> anyhow::Result<()> + Sync) -> anyhow::Result<()> {
    std::thread::scope(|scope| {
        let senders = Vec::from_iter((0..count).map(|_| scope.spawn(&send)));
        while !senders.iter().all(|sender| sender.is_finished()) {
            ensure_served(daemon)?;
            std::thread::sleep(std::time::Duration::from_millis(200));
        }
        senders.into_iter().try_for_each(|sender| sender.join().ok().context("a sender has panicked")?)
    })
}

/// The request has a body, which only the handler can find fault with.
fn ensure_served(daemon: &Daemon) -> anyhow::Result<()> {
    let answer = post(daemon, Sender::Administrator, "/disks/lost", r#"{"disk": "no-such-disk"}"#)?;
    ensure!(
        answer.body["detail"].as_str().is_some_and(|why| why.contains("no-such-disk")),
        "{}",
        answer.body
    );
    daemon.get("/session").map(drop)
}

fn list_of(part: &str, bytes: usize) -> String {
    format!("[{}0]", part.repeat(bytes / part.len() - 1))
}

#[test]
fn a_crowd_without_an_account_neither_ends_a_daemon_nor_blocks_who_is_signed_in() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let hub = capped_hub(scene)?;
        scene.rig.start_agent(0)?;
        let agent: &Daemon = &scene.rig.sites[0];
        cap_memory(agent)?;
        let (large, small) = (list_of(TINY_OBJECT, 2 << 20), list_of(TINY_OBJECT, 16 << 10));
        for (daemon, path) in [(hub, "/sign-in"), (hub, "/welcome"), (hub, "/join"), (agent, "/sign-in")] {
            crowd(daemon, 20, || post(daemon, Sender::Stranger, path, &large)?.ensure(413, " KiB"))?;
            post(daemon, Sender::Stranger, path, &small)?.ensure(413, "at most 100 parts")?;
        }

        // The answer comes although no body does, so nothing has waited to parse it.
        for path in ["/nodes", "/sites/shop-1/actions", "/fleet", "/fleet/import"] {
            Answer::read(announce(hub, Sender::Stranger, path, 1000)?)?.ensure(401, "sign in")?;
        }

        let silent = |daemon| (0..100).map(move |_| announce(daemon, Sender::Stranger, "/sign-in", 16 << 10));
        let mut silent = silent(hub).chain(silent(agent)).collect::<anyhow::Result<Vec<_>>>()?;
        [hub, agent].into_iter().try_for_each(ensure_served)?;
        for connection in &mut silent {
            connection.socket.set_nonblocking(true)?;
            ensure!(
                connection.stream.read(&mut [0]).is_err(),
                "the administrator was served only after the crowd"
            );
            connection.socket.set_nonblocking(false)?;
        }
        let answers = silent.into_iter().map(Answer::read).collect::<anyhow::Result<Vec<_>>>()?;
        for answer in &answers {
            answer
                .ensure(400, "arrives too slowly")
                .or_else(|_| answer.ensure(429, "memory for requests"))?;
        }
        ensure!([400, 429].iter().all(|status| answers.iter().any(|answer| answer.status == *status)));
        let wrong = r#"{"user": "nobody", "password": "a wrong password"}"#;
        post(hub, Sender::Stranger, "/sign-in", wrong)?.ensure(401, "password is wrong")?;
        scene.rig.stop_daemons()
    });
}

#[test]
fn a_fleet_of_tiny_parts_is_refused_in_every_format() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let hub = capped_hub(scene)?;
        let json = format!(r#"{{"fleet": {{"sites": {}}}}}"#, list_of(TINY_OBJECT, 30 << 20));
        crowd(hub, 20, || post(hub, Sender::Administrator, "/fleet", &json)?.ensure(413, "10000 parts"))?;
        let toml = format!("[[site]]\nid = {}", list_of("{a=0},", 30 << 20));
        let sheet = |filler: &str| format!("site,camera,url\n{}", filler.repeat(30 << 20));
        for (file, limit) in [(&toml, "5000000 parts"), (&sheet(","), "cells"), (&sheet("\n"), "lines")] {
            crowd(hub, 1, || post(hub, Sender::Administrator, "/fleet/import", file)?.ensure(200, limit))?;
        }
        post(hub, Sender::Administrator, "/fleet/import", &json)?.ensure(200, "is a header")?;
        post(hub, Sender::Administrator, "/silences", &json)?.ensure(413, "at most 128 KiB")?;
        println!("the hub had at most {} MiB", peak_mib(hub)?);
        scene.rig.stop_hub()
    });
}

#[test]
#[ignore = "parses the largest bodies that are allowed, which takes more than a minute"]
fn the_costliest_bodies_within_the_limits_fit_and_a_fleet_of_2000_sites_applies() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        // The cap would add up what each request has given back, so the peak of real memory is judged.
        let hub = deciding_hub(scene)?;
        let send = |path: &str, body: &str, status: u16, words: &str| {
            crowd(hub, 1, || post(hub, Sender::Administrator, path, body)?.ensure(status, words))?;
            let peak = peak_mib(hub)?;
            println!("after `{words}` the hub had at most {peak} MiB");
            ensure!(peak < (MEMORY_MAX >> 20), "{peak} MiB for {body:.60}");
            anyhow::Ok(())
        };
        let with_cameras = |count: usize, settings: Value| {
            let cameras = Value::from_iter((0..count).map(|camera| (format!("c{camera}"), settings.clone())));
            json!({ "site": { "cameras": cameras } })
        };
        let fleet = |profiles: Value, count: usize, settings: &Value| {
            let settings = settings.to_string();
            let sites =
                Vec::from_iter((0..count).map(|id| format!(r#"{{"id":"s{id}","settings":{settings}}}"#)));
            format!(r#"{{"dry_run":true,"fleet":{{"profiles":{profiles},"sites":[{}]}}}}"#, sites.join(","))
        };
        send("/fleet", &fleet(json!([]), 10_000, &with_cameras(35, json!({}))), 400, "10000 sites")?;
        let texts = with_cameras(1, json!({ "event_kinds": vec!["a-kind-of-thirty-bytes-or-so"; 9900] }));
        send("/fleet", &fleet(json!([]), 200, &texts), 400, "event_kinds")?;
        let profile = json!([{ "name": "all", "settings": with_cameras(250, json!({ "card": true })) }]);
        send("/fleet", &fleet(profile, 5000, &json!({})), 400, "more than 60000 cameras")?;

        let toml = |part: &str, count: usize| format!("[[site]]\nid = [{}]", part.repeat(count));
        for file in [toml("{a=0},", 290_000), toml("0,", 2_490_000), toml("[[[0]]],", 350_000)] {
            send("/fleet/import", &file, 200, "id must be text")?;
        }
        send("/fleet/import", &format!("[[site]]\n#{}", "\u{1}".repeat(30 << 20)), 200, "isn't TOML")?;
        send("/fleet/import", &format!("site,camera,url\n{}", ",".repeat(15_999_000)), 200, "no camera")?;

        let camera = |camera| {
            format!(
                "\n[[site.camera]]\nid = \"till-{camera}\"\nname = \"Till {camera}\"\nkeep_days_max = 30\n\
                 url = \"rtsp://10.1.0.{camera}/main\"\nsub_url = \"rtsp://10.1.0.{camera}/sub\"\n"
            )
        };
        let cameras: String = (1..=16).map(camera).collect();
        let site =
            |site| format!("\n[[site]]\nid = \"store-{site}\"\nlabels = {{ wave = \"first\" }}\n{cameras}");
        let read =
            post(hub, Sender::Administrator, "/fleet/import", &String::from_iter((0..2000).map(site)))?;
        send(
            "/fleet",
            &json!({ "fleet": read.body["fleet"], "accept_deletion": true }).to_string(),
            200,
            "revision 1",
        )?;
        let sites = hub.get("/fleet")?["sites"].as_array().map(Vec::len);
        ensure!(sites >= Some(2000), "the hub has {sites:?} sites");
        scene.rig.stop_hub()
    });
}

#[test]
fn a_stored_label_of_any_length_can_be_sent_back() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let (hub, long) = (capped_hub(scene)?, "門".repeat(3000));
        let set_labels = |labels: Value| hub.ask(|client| client.put("/sites/shop-1/labels", &labels));
        hub.post(
            "/fleet",
            &json!({ "fleet": { "sites": [{ "id": "shop-1", "labels": { "note": "to-be-long" } }] } }),
        )?;
        // No present request stores such a label, so it comes from a backup, as release 4acab18f would have written it.
        let backup = scene.file("backup.json");
        std::fs::write(&backup, hub.get("/control/export")?.to_string().replace("to-be-long", &long))?;
        scene.rig.stop_hub()?;
        std::fs::remove_dir_all(scene.rig.control_dir(0))?;
        hub.change(|config| config.replace("\nnode = 1\n", "\nnode = 2\n"))?;
        let mut restore = Command::new(programs::sibling_binary("dc-hub")?);
        let restored =
            restore.arg("restore").arg("--config").arg(&hub.config).arg("--from").arg(&backup).output()?;
        ensure!(restored.status.success(), "{}", String::from_utf8_lossy(&restored.stderr));
        scene.rig.start_hub()?;

        let mut labels = eventually("the label is there", PATIENCE, || {
            Some(hub.get("/sites/shop-1/labels")?).filter(|labels| labels["note"] == long).context("not yet")
        })?;
        labels["region"] = "north".into();
        eventually("the labels are taken back", PATIENCE, || set_labels(labels.clone()))?;
        ensure!(hub.get("/sites/shop-1/labels")? == labels);
        let plan = hub.post("/fleet", &json!({ "fleet": hub.get("/fleet")? }))?;
        ensure!(plan["changes"] == json!([]), "{plan}");
        let refusal =
            set_labels(json!({ "note": format!("{long}x") })).err().map(|error| format!("{error:#}"));
        ensure!(refusal.as_ref().is_some_and(|why| why.contains("more than 1024")), "{refusal:?}");
        scene.rig.stop_hub()
    });
}
