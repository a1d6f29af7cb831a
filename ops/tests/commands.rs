//! The real `holdfast` against a real archive with real video, served as the daemons serve it.

#![allow(clippy::unwrap_used)] // also in what the tests share

#[path = "../../site-agent/serve/tests/all/clip.rs"]
#[allow(dead_code)]
mod clip;
#[path = "../../site-agent/serve/tests/all/scene.rs"]
#[allow(dead_code)]
mod scene;

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;

use api::status::{HubStatus, Status};
use archive::TombstoneDestination;
use archive::unfinished::NoUnfinishedSegments;
use cluster::config::defaults as hub_defaults;
use serde_json::{Value, json};
use serve::{
    ApiSources, CameraInfo, CameraInfoSource, DaemonRole, DaemonRoutes, SiteStatus, StreamInfo, Token,
};
use service::workers::{Thread, Workers};
use site_agent::config::defaults;
use tokio::process::Command;
use tokio_util::sync::CancellationToken;
use wire::SiteId;
use wire::signing::testing::Installation;

use scene::{BEGIN_S, Scene, site, stream};

/// The result of running `holdfast`.
struct CommandOutput {
    ok: bool,
    out: String,
    err: String,
}

impl CommandOutput {
    /// The last line of the output.
    fn json(&self) -> Value {
        let last = self.out.lines().last().unwrap_or_default();
        serde_json::from_str(last).unwrap_or_else(|_| panic!("no JSON: {}{}", self.out, self.err))
    }
}

fn holdfast(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_holdfast"));
    command.args(arguments).env("TZ", "UTC").env_remove("HOLDFAST_AT").env_remove("HOLDFAST_TOKEN");
    command
}

async fn run(arguments: &[&str]) -> CommandOutput {
    let output = holdfast(arguments).output().await.unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    let ran =
        CommandOutput { ok: output.status.success(), out: text(output.stdout), err: text(output.stderr) };
    assert!(!ran.err.contains("panicked"), "{}", ran.err);
    ran
}

/// Serves the scene as a hub with two sites whose cameras have the same name. Only one site has footage.
struct Hub {
    scene: Scene,
    at: String,
    token: PathBuf,
    stop: CancellationToken,
    workers: Workers,
    _scrub: Thread,
}

struct TwoSites;

impl CameraInfoSource for TwoSites {
    fn site_statuses(&self) -> BTreeMap<SiteId, SiteStatus> {
        BTreeMap::new()
    }

    fn figures(&self, _: &SiteId) -> api::footage::SiteFigures {
        let time_zone = Some("Europe/Berlin".to_owned());
        api::footage::SiteFigures {
            outlook: api::status::SiteOutlook { time_zone, ..Default::default() },
            ..Default::default()
        }
    }

    fn cameras(&self) -> Vec<CameraInfo> {
        let camera = |site, name: &str| CameraInfo {
            site,
            camera: name.to_owned(),
            name: String::new(),
            streams: vec![StreamInfo {
                findings: Default::default(),
                stream: format!("{name}/main").parse().unwrap(),
                state: "recording".into(),
                detail: String::new(),
                not_recording: None,
            }],
        };
        let other = SiteId::new("shop-8").unwrap();
        vec![camera(site(), stream().camera()), camera(site(), "door"), camera(other, "door")]
    }
}

impl Hub {
    async fn new() -> Self {
        let scene = Scene::new().await;
        let token = Token::load_or_generate(scene.dir.path()).unwrap();
        let only_footage = vec!["shop-7".to_owned(), "shop-8".to_owned()];
        let status = HubStatus { name: "hub-1".to_owned(), only_footage, ..HubStatus::default() };
        let status_of_scrub = Arc::<scrub::ScrubStatus>::default();
        let nobody = scrub::RepairSource::Nobody(TombstoneDestination::Vault(archive::random_origin_id()));
        let settings = scrub::ScrubSettings { period: None, repair_source: nobody };
        let workers = Workers::default();
        let scrub = scrub::start(&scene.archive, settings, status_of_scrub.clone(), &workers).unwrap();
        let listed = workers.clone();
        let served = ApiSources {
            archive: scene.archive.clone(),
            live: scene.live.clone(),
            tails: Arc::new(NoUnfinishedSegments),
            status: Arc::new(move || {
                Status::Hub(Box::new(HubStatus { workers: listed.list(), ..status.clone() }))
            }),
            unhealthy: Arc::new(|| None),
            metrics: Default::default(),
            scrub: status_of_scrub,
            cameras: Arc::new(TwoSites),
            role: DaemonRole::Hub,
        };
        let listener = serve::bind(([127, 0, 0, 1], 0).into()).await.unwrap();
        let at = format!("http://{}", listener.local_addr().unwrap());
        let stop = CancellationToken::new();
        tokio::spawn(serve::serve(
            listener,
            None,
            serve::router(served, DaemonRoutes::new(token)),
            stop.clone(),
        ));
        let token = scene.dir.path().join("http-token");
        Self { scene, at, token, stop, workers, _scrub: scrub }
    }

    async fn run(&self, arguments: &[&str]) -> CommandOutput {
        let target = ["--at", &self.at, "--token-file", self.token.to_str().unwrap()];
        run(&[arguments, &target].concat()).await
    }

    /// Runs `coverage` or `export` for the scene's camera.
    async fn ask(&self, what: &str, from: i64, to: i64, more: &[&str]) -> CommandOutput {
        let time = |seconds| jiff::Timestamp::from_second(BEGIN_S + seconds).unwrap().to_string();
        self.run(&[&[what, "till-1", "--from", &time(from), "--to", &time(to)], more].concat()).await
    }

    fn file(&self, name: &str) -> PathBuf {
        self.scene.dir.path().join(name)
    }
}

impl Drop for Hub {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn files_created_by_init_load() {
    let dir = tempfile::tempdir().unwrap();
    let to = dir.path().join("estate");
    let ran = run(&["init", text(&to), "--site", "shop-1", "--hub-address", "hub.example:7443"]).await;
    assert!(ran.ok && ran.out.contains("dc-hub run --config hub.toml"), "{}{}", ran.out, ran.err);
    cluster::config::load_hub(&to.join("hub/hub.toml")).unwrap();
    let (site, _) = site_agent::config::load_site(&to.join("sites/shop-1/site.toml")).unwrap();
    assert_eq!(site.site.id.as_str(), "shop-1");
    let again = run(&["init", text(&to), "--site", "shop-1"]).await;
    assert!(!again.ok && again.err.contains("exist already"), "{}", again.err);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connection_error_names_the_address() {
    // Bind and release a port, so that nothing listens on it.
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let at = format!("http://{address}");
    let ran = run(&["status", "--at", &at, "--token", "0123456789abcdef", "--json"]).await;
    assert!(!ran.ok);
    for part in [at.as_str(), "connection refused", "systemctl status", "--at"] {
        assert!(ran.err.contains(part), "{part}: {}", ran.err);
    }
    let response = ran.json();
    assert!(response["ok"] == false && response["error"].as_str().unwrap().contains(&at), "{response}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_error_names_the_source_of_the_token() {
    let hub = Hub::new().await;
    let wrong = hub.file("wrong");
    std::fs::write(&wrong, "0123456789abcdef\n").unwrap();
    let ran = run(&["coverage", "till-1", "--at", &hub.at, "--token-file", text(&wrong)]).await;
    assert!(!ran.ok && ran.err.contains("rejected the token from"), "{}", ran.err);
    for part in [text(&wrong), &hub.at, "/var/lib/holdfast/hub/http-token", "HOLDFAST_TOKEN"] {
        assert!(ran.err.contains(part), "{part}: {}", ran.err);
    }
    let missing = hub.file("missing");
    let ran = run(&["status", "--at", &hub.at, "--token-file", text(&missing)]).await;
    assert!(
        !ran.ok && ran.err.contains(&format!("the token {} can't be read", text(&missing))),
        "{}",
        ran.err
    );
    // The token is accepted from the environment.
    let token = std::fs::read_to_string(&hub.token).unwrap();
    let asked =
        holdfast(&["coverage", "till-1"]).env("HOLDFAST_AT", &hub.at).env("HOLDFAST_TOKEN", token).output();
    assert!(asked.await.unwrap().status.success());
}

#[tokio::test(flavor = "multi_thread")]
async fn status_shows_the_state_of_a_hub() {
    let hub = Hub::new().await;
    let ran = hub.run(&["status", "--json"]).await;
    let response = ran.json();
    assert_eq!((response["ok"].as_bool(), &response["name"]), (Some(false), &json!("hub-1")));
    let problems = response["problems"].as_array().unwrap();
    let problems: Vec<_> = problems.iter().map(|problem| (&problem["kind"], &problem["site"])).collect();
    let away = json!("site_away");
    assert_eq!(problems, [(&away, &json!("shop-7")), (&away, &json!("shop-8"))], "{response}");
    assert!(!ran.ok, "sites that recorded have not come since");
    let ran = hub.run(&["status"]).await;
    assert!(ran.out.starts_with("hub     hub-1 at http://127.0.0.1:"), "{}", ran.out);
    assert!(
        ran.out.contains(
            "not connected since the hub started\n\n! site shop-7 is disconnected\n! site shop-8 is disconnected\n"
        ),
        "{}",
        ran.out
    );
    // A server that isn't Holdfast.
    let listener = serve::bind(([127, 0, 0, 1], 0).into()).await.unwrap();
    let at = format!("http://{}", listener.local_addr().unwrap());
    let other = axum::Router::new().fallback(|| async { r#"{"software":"other"}"# });
    tokio::spawn(serve::serve(listener, None, other, Default::default()));
    let ran = run(&["status", "--at", &at, "--token", "0123456789abcdef"]).await;
    assert!(!ran.ok && ran.err.contains("Is --at the address"), "{}", ran.err);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_worker_is_shown_with_its_error() {
    let hub = Hub::new().await;
    hub.workers.add("uplink").set_waiting("a connection to the hub");
    let ran = hub.run(&["status", "--workers"]).await;
    assert!(ran.ok && ran.out.starts_with("WORKER  STATE"), "{}{}", ran.out, ran.err);
    assert!(ran.out.contains("\nuplink  waiting for a connection to the hub  "), "{}", ran.out);

    hub.workers.spawn("retention", |_| async { panic!("index 7 out of range") }).ended().await;
    let ran = hub.run(&["status", "--workers"]).await;
    let failed = ran.out.lines().find(|line| line.starts_with("retention")).unwrap();
    assert!(!ran.ok && failed.contains("  FAILED  "), "{}", ran.out);
    assert!(failed.ends_with(" ago: panicked: index 7 out of range"), "{}", ran.out);
    let shown = hub.run(&["status", "--workers", "--json"]).await.json();
    assert_eq!((&shown["ok"], &shown["workers"][2]["state"]), (&json!(false), &json!("failed")), "{shown}");
    let ran = hub.run(&["status"]).await;
    assert!(ran.out.contains("\n! background worker `retention` has failed"), "{}", ran.out);
}

#[tokio::test(flavor = "multi_thread")]
async fn coverage_names_every_gap() {
    let hub = Hub::new().await;
    let ran = hub.ask("coverage", -5, 65, &[]).await;
    assert!(ran.ok, "{}", ran.err);
    assert!(
        ran.out.starts_with("shop-7/till-1/main   2023-11-14 22:13:15.000 – 22:14:25.000   (UTC)\n"),
        "{}",
        ran.out
    );
    assert!(
        ran.out.contains("22:13:31.960  22:13:37.000  5.0 s  gap: camera down       no answer\n"),
        "{}",
        ran.out
    );
    assert!(ran.out.ends_with("every gap has a known cause\n"), "{}", ran.out);
    let response = hub.ask("coverage", -5, 65, &["--json"]).await.json();
    assert_eq!(
        (&response["ok"], &response["site"], &response["camera"]),
        (&json!(true), &json!("shop-7"), &json!("till-1"))
    );
    assert_eq!(response["spans"].as_array().unwrap().len(), 7);
    // The reader closes the pipe early.
    let mut child = holdfast(&["coverage", "till-1", "--at", &hub.at, "--token-file", text(&hub.token)])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    drop(child.stdout.take());
    assert!(child.wait().await.unwrap().success());
}

#[tokio::test(flavor = "multi_thread")]
async fn gaps_lists_all_cameras() {
    let hub = Hub::new().await;
    let ran = hub.run(&["gaps"]).await;
    assert!(ran.ok, "{}{}", ran.out, ran.err);
    let line = ran.out.lines().find(|line| line.starts_with("shop-7  till-1  earlier  now"));
    assert!(
        line.is_some_and(|line| line.contains("1 d  recorder down  the recorder was not running")),
        "{}",
        ran.out
    );
    assert!(ran.out.contains("not configured to be recorded: shop-7/door, shop-8/door"), "{}", ran.out);
    let response = hub.run(&["gaps", "--since", "2h", "--json"]).await.json();
    assert_eq!(
        (&response["ok"], &response["cameras"], &response["missing_s"]),
        (&json!(true), &json!(3), &json!(7200.0))
    );
    assert_eq!(
        (&response["gaps"][0]["camera"], &response["gaps"][0]["ongoing"]),
        (&json!("till-1"), &json!(true))
    );
    let ran = hub.run(&["gaps", "--site", "shop-9"]).await;
    assert!(!ran.ok && ran.err.contains("known: shop-7/door/main, shop-7/till-1/main"), "{}", ran.err);
    assert!(!hub.run(&["gaps", "--since", "0"]).await.ok);
}

#[tokio::test(flavor = "multi_thread")]
async fn ambiguous_arguments_are_refused_with_suggestions() {
    let hub = Hub::new().await;
    for (arguments, expected) in [
        (&["coverage", "door"][..], "use one of shop-7/door, shop-8/door"),
        (&["coverage", "roof"], "known cameras: shop-7/door, shop-7/till-1, shop-8/door"),
        (&["coverage", "till-1", "--stream", "sub"], "it has: main"),
        (&["coverage", "till-1", "--from", "noon"], "--from: `noon` is not a time"),
        (&["coverage", "till-1", "--from", "-1h", "--to", "-2h"], "not earlier than --to"),
        (&["coverage", "till-1", "--from", "2020-01-01T00:00Z"], "at most 744 hours"),
    ] {
        let ran = hub.run(arguments).await;
        assert!(!ran.ok && ran.err.contains(expected), "{arguments:?}: {}", ran.err);
    }
    assert!(hub.run(&["coverage", "shop-8/door"]).await.ok);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_is_saved_and_passes_verification() {
    let hub = Hub::new().await;
    let file = hub.file("a.mp4");
    let ran = hub.ask("export", -5, 60, &["-o", text(&file), "--json"]).await;
    assert!(ran.ok, "{}", ran.err);
    let response = ran.json();
    let bytes = std::fs::metadata(&file).unwrap().len();
    assert_eq!((&response["file"], &response["bytes"]), (&json!(text(&file)), &json!(bytes)));
    assert_eq!((&response["frames"], &response["segments"]), (&json!(1150), &json!(12)));
    assert_eq!((&response["verified"], &response["ok"]), (&json!(false), &json!(true)), "it is unsigned");
    assert_eq!(response["from"], "2023-11-14T22:13:20.000000Z");
    assert_eq!(response["to"], "2023-11-14T22:14:16.960000Z");
    assert_eq!(response["gaps"][1]["cause"], "camera_down");
    assert!(!hub.file("a.mp4.part").exists());

    let ran = run(&["verify", text(&file)]).await;
    assert!(!ran.ok && ran.out.contains("1150 in 46 fragments of 12 segments"), "{}{}", ran.out, ran.err);
    assert!(
        ran.out.contains("\nintact, unsigned: every fragment matches its recorded checksum"),
        "{}",
        ran.out
    );
    let response = run(&["verify", text(&file), "--json"]).await.json();
    assert_eq!(
        (&response["intact"], &response["fragments"], &response["problems"]),
        (&json!(true), &json!(46), &json!([]))
    );
    assert_eq!((&response["verified"], &response["ok"]), (&json!(false), &json!(false)));

    let again = hub.ask("export", 0, 10, &["-o", text(&file)]).await;
    assert!(!again.ok && again.err.contains("--force"), "{}", again.err);
    assert_eq!(std::fs::metadata(&file).unwrap().len(), bytes);
    let forced = hub.ask("export", 0, 10, &["-o", text(&file), "--force"]).await;
    assert!(forced.ok && std::fs::metadata(&file).unwrap().len() < bytes, "{}", forced.err);
}

#[tokio::test(flavor = "multi_thread")]
async fn with_something_to_trust_an_unsigned_or_foreign_export_fails() {
    let (hub, installation) = (Hub::new().await, Installation::new());
    hub.scene.archive.set_signer(installation.node("hub-1").signer);
    let [file, ca, other] = ["a.mp4", "ca.pem", "other.pem"].map(|name| hub.file(name));
    std::fs::write(&ca, installation.authority().to_pem()).unwrap();
    std::fs::write(&other, Installation::new().authority().to_pem()).unwrap();
    let fingerprint = installation.authority().fingerprints().next().unwrap().to_string();
    let ran = hub.ask("export", 0, 10, &["-o", text(&file)]).await;
    let names_signer = ran.out.contains("at hub node hub-1\n") && ran.out.contains(&fingerprint);
    assert!(ran.ok && names_signer, "{}{}", ran.out, ran.err);

    // The footage was recorded before there was a signer.
    let typed = fingerprint.to_lowercase().replace(':', " ");
    for trust in [["--ca", text(&ca)], ["--fingerprint", typed.as_str()]] {
        let ran = run(&["verify", text(&file), trust[0], trust[1], "--json"]).await;
        let response = ran.json();
        assert!(!ran.ok && response["verified"] == false && response["verdict"] == "unsigned", "{response}");
        assert_eq!(response["exported"]["signer"]["authority"], fingerprint);
        assert_eq!(response["findings"][0]["from"], "2023-11-14T22:13:20.000000Z");
    }
    let ran = run(&["verify", text(&file), "--ca", text(&other)]).await;
    assert!(!ran.ok && ran.out.contains("authority doesn't know\nnote "), "{}", ran.out);
    assert!(ran.out.ends_with("NOT ok    1 problem\n"), "{}", ran.out);
    let ran = run(&["verify", text(&file), "--ca", text(&hub.token)]).await;
    assert!(!ran.ok && ran.err.contains("contains no certificate"), "{}", ran.err);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flipped_byte_is_found_and_named() {
    let hub = Hub::new().await;
    let file = hub.file("a.mp4");
    assert!(hub.ask("export", 0, 10, &["-o", text(&file)]).await.ok);
    let mut bytes = std::fs::read(&file).unwrap();
    // An offset in the video data of the last fragments.
    let place = bytes.windows(4).rposition(|kind| kind == b"mdat").unwrap() + 500;
    bytes[place] ^= 1;
    std::fs::write(&file, bytes).unwrap();
    let ran = run(&["verify", text(&file)]).await;
    let named = ran.out.contains("WRONG     fragment ") && ran.out.contains("\nNOT ok    1 problem\n");
    assert!(!ran.ok && named, "{}", ran.out);
    let ran = run(&["verify", text(&file), "--json"]).await;
    let response = ran.json();
    assert!(!ran.ok && response["ok"] == false && response["verified"] == false, "{response}");
    assert_eq!(response["problems"].as_array().unwrap().len(), 1, "{response}");
    let ran = run(&["verify", text(hub.scene.dir.path())]).await;
    assert!(!ran.ok && ran.err.contains("is a folder"), "{}", ran.err);
}

#[tokio::test(flavor = "multi_thread")]
async fn exporting_a_gap_names_its_cause_and_leaves_no_file() {
    let hub = Hub::new().await;
    let file = hub.file("a.mp4");
    let ran = hub.ask("export", 12, 16, &["-o", text(&file)]).await;
    assert!(!ran.ok && ran.err.contains("gap: camera down  no answer"), "{}", ran.err);
    assert!(!file.exists() && !hub.file("a.mp4.part").exists());
}

/// A daemon with one camera, whose exports are truncated.
fn breaks_off() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for connection in listener.incoming() {
            let mut connection = connection.unwrap();
            let mut request = vec![0; 4096];
            let length = connection.read(&mut request).unwrap();
            let cameras = r#"{"cameras":[{"site":"shop-7","camera":"till-1","name":"","state":"","bytes":0,
                "streams":[{"stream":"main","state":"","detail":"","replicate":"live","bytes":0}]}],"next":null}"#;
            let about = json!({ "is_hub": true, "version": wire::version::VERSION }).to_string();
            let request = String::from_utf8_lossy(&request[..length]);
            let whole = [("/cameras ", cameras), ("/about ", &about)]
                .into_iter()
                .find(|(path, _)| request.contains(path));
            let answer = if let Some((_, body)) = whole {
                format!(
                    "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
                    body.len()
                )
            } else {
                // The second chunk is incomplete.
                "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n4\r\nftyp\r\nffff\r\nmoov".to_owned()
            };
            connection.write_all(answer.as_bytes()).unwrap();
        }
    });
    address
}

#[tokio::test(flavor = "multi_thread")]
async fn a_download_that_breaks_off_leaves_no_file() {
    let at = format!("http://{}", breaks_off());
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("a.mp4");
    let ask = ["export", "till-1", "--from", "-2h", "--to", "-1h", "-o", text(&file), "--json"];
    let ran = run(&[&ask[..], &["--at", &at, "--token", "0123456789abcdef"]].concat()).await;
    assert!(!ran.ok && ran.err.contains("stopped after 8 B"), "{}", ran.err);
    assert_eq!(ran.json()["ok"], false);
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
}

#[test]
fn systemd_units_match_the_default_paths_of_the_daemons() {
    let units = Path::new(env!("CARGO_MANIFEST_DIR")).join("systemd");
    for (daemon, config, dir) in
        [("dc-hub", "hub.toml", hub_defaults::VAULT_DIR), ("site-agent", "site.toml", defaults::ARCHIVE_DIR)]
    {
        let unit = std::fs::read_to_string(units.join(format!("{daemon}.service"))).unwrap();
        let state = unit.lines().find_map(|line| line.strip_prefix("StateDirectory=")).unwrap();
        assert!(dir.starts_with(&format!("/var/lib/{state}/")), "{daemon}: {dir}");
        assert!(unit.contains(&format!("ExecStart=/usr/bin/{daemon} run --config /etc/holdfast/{config}\n")));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn scrub_reads_all_segments_and_reports_lost_ones() {
    let hub = Hub::new().await;
    let response = hub.run(&["scrub", "--json"]).await;
    let good = response.json();
    assert!(response.ok && good["ok"] == true && good["bad"] == 0, "{good:#}");
    let segments = good["read_segments"].as_u64().unwrap();
    assert!(segments > 3, "{good:#}");

    let media = hub.scene.archive.dir().join("media");
    let file = archive::layout::list_files(&media).unwrap().remove(0);
    let mut bytes = std::fs::read(&file).unwrap();
    bytes[100] ^= 4;
    std::fs::write(&file, bytes).unwrap();
    let response = hub.run(&["scrub", "--json"]).await;
    let bad = response.json();
    assert!(!response.ok && bad["ok"] == false, "{bad:#}");
    assert_eq!((&bad["bad"], &bad["given_up"], &bad["wanted"]), (&json!(1), &json!(1), &json!(0)), "{bad:#}");
    let response = hub.run(&["scrub"]).await;
    assert!(response.ok, "what was given up is over: {}", response.err);
    assert_eq!(response.out.lines().count(), 1);
    assert!(response.out.starts_with(&format!("{} segments", segments - 1)), "{}", response.out);
}

#[tokio::test(flavor = "multi_thread")]
async fn doubtful_input_is_refused_with_a_spelling_that_is_accepted() {
    let hub = Hub::new().await;
    let ran = hub.run(&["coverage", "till-1", "--from", "14.11.2023 10:13 PM", "--to", "+2m"]).await;
    assert!(!ran.ok && ran.out.is_empty(), "{}", ran.out);
    for (zone, range) in [("Europe/Berlin", "21:13:00.000 – 21:15"), ("UTC", "22:13:00.000 – 22:15")] {
        let from = format!("14.11.2023 10:13 PM {zone}");
        assert!(ran.err.contains(&format!("--from \"{from}\"")), "{}", ran.err);
        let spelt = hub.run(&["coverage", "till-1", "--from", &from, "--to", "+2m"]).await;
        assert!(spelt.out.contains(&format!("2023-11-14 {range}")), "{}{}", spelt.out, spelt.err);
    }
    let ran = hub.run(&["events", "--from", "14.11.2023 10:13 PM", "--to", "+2m"]).await;
    assert!(!ran.ok && ran.err.contains("10:13 PM Europe/Berlin"), "{}", ran.err);
    for command in ["gaps", "report"] {
        let ran = hub.run(&[command, "--site", "shop-7", "--since", "14.11.2023 10:13 PM"]).await;
        assert!(!ran.ok && ran.err.contains("10:13 PM Europe/Berlin"), "{}", ran.err);
    }
    for (since, cause) in [("7", "with a unit"), ("2025-10-26 02:30 Europe/Berlin", "twice")] {
        let ran = hub.run(&["gaps", "--since", since]).await;
        assert!(!ran.ok && ran.err.contains(cause), "{}", ran.err);
    }
    for (since, seconds) in [("7s", 7), ("2 days", 172_800), ("90 minutes ago", 5_400)] {
        let ran = hub.run(&["gaps", "--since", since, "--json"]).await;
        let [from, to] = ["from_us", "to_us"].map(|key| ran.json()[key].as_i64().unwrap());
        assert_eq!((to - from) / 1_000_000, seconds, "{since}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_url_or_a_multicast_file_nothing_is_printed_but_the_reason() {
    let hub = Hub::new().await;
    let cases: [(&[&str], &str); 3] = [
        (&["url", "shop-8", "door"], "is off: add an [rtsp] section"),
        (&["url", "shop-8", "till-1"], "no camera `till-1` of site `shop-8`"),
        (&["sdp", "shop-8", "door", "--stream", "sub"], "has no stream `sub`; it has: main"),
    ];
    for (arguments, reason) in cases {
        let ran = hub.run(&[&["camera"], arguments].concat()).await;
        assert!(!ran.ok && ran.out.is_empty() && ran.err.contains(reason), "{}{}", ran.out, ran.err);
    }
}
