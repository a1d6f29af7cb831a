//! A standby host on simulated cameras, fed with a control log that the test writes itself.

#![allow(clippy::unwrap_used)] // a test's helpers panic like the test itself

#[path = "../../site-agent/recorder/tests/cameras/common/mod.rs"]
mod common;
mod faulty_servers;
mod fleet;
mod host;
mod recorder;
mod trials;

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::time::Duration;

use archive::LedgerSender;
use common::camera::CameraServer;
use decide::CameraId;
use decide::evidence::CameraProbeResult;
use decide::heartbeat::CameraState;
use decide::standby::{StandbyReadiness, UnprotectedReason};
use fleet::FakeControlLog;
use host::{Host, verify_vault};
use timeline::coverage::{GapCause, SpanKind};

/// Timeout for a single event, long enough for a busy machine.
const SOON: Duration = Duration::from_secs(20);

/// Maximum time from gaining authority to the first frame.
const FIRST_FRAME: Duration = Duration::from_secs(2);

fn camera(id: &str) -> CameraId {
    CameraId::new(format!("shop-1/{id}")).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn standby_footage_reaches_the_vault_immediately() {
    let cameras = CameraServer::start(&["one=gop=12", "two=gop=12"]);
    let mut host = Host::start().await;
    host.accept(&[("one", cameras.url("one")), ("two", cameras.url("two"))]).await;
    let mut fleet = FakeControlLog::placed(&["one", "two"]);
    host.apply(&fleet);
    host.answering(2).await;
    host.assert_nothing_recorded();

    let asked = wire::clock::wall();
    fleet.take_over();
    host.apply(&fleet);
    let first = host.first_frame_times(2).await;
    let began = first.into_iter().max().unwrap().since(asked);
    println!("first frames of both cameras {began:?} after authority");
    assert!(began < FIRST_FRAME, "first frames came {began:?} after authority");
    let beat = host.wait_for_heartbeat(|beat| beat.cameras.iter().all(|camera| camera.keyframes >= 2)).await;
    assert_eq!(beat.cameras.len(), 2);
    assert!(
        beat.cameras.iter().all(|camera| camera.state == CameraState::Recording && camera.durable.is_some())
    );
    assert_eq!((beat.epoch, beat.applied_index), (fleet.epoch(), fleet.index()));

    fleet.heal();
    fleet.fail_back();
    host.apply(&fleet);
    fleet.finish_failback();
    host.apply(&fleet);
    host.wait_for_run_end().await;
    for id in ["one", "two"] {
        let spans = host.timeline(id, asked);
        let recorded = spans.iter().any(
            |span| matches!(&span.what, SpanKind::Recorded { ledger, .. } if ledger.origin == beat.origin),
        );
        assert!(recorded, "{spans:?}");
        let gap = |cause| {
            spans
                .iter()
                .any(|span| matches!(&span.what, SpanKind::Gap { cause: found, .. } if *found == cause))
        };
        assert!(gap(GapCause::Stopped), "{spans:?}");
        assert!(!gap(GapCause::Unspecified), "{spans:?}");
    }
    let dir = host.stop().await;
    let report = verify_vault(&dir);
    assert!(report.ok && report.open == 0 && report.segments >= 2, "{report:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_timeline_shows_site_and_standby_footage_without_a_gap() {
    let cameras = CameraServer::start(&["one=gop=12"]);
    let mut host = Host::start().await;
    let began = wire::clock::wall();
    let site = recorder::Recorder::start(&cameras.url("one")).await;
    host.accept(&[("one", cameras.url("one"))]).await;
    let mut fleet = FakeControlLog::placed(&["one"]);
    host.apply(&fleet);
    host.answering(1).await;
    fleet.take_over();
    host.apply(&fleet);
    let beat = host.wait_for_heartbeat(|beat| beat.cameras[0].keyframes >= 4).await;
    let home = site.stop_into(&host.vault).await;
    host.wait_for_heartbeat(|beat| beat.cameras[0].keyframes >= 8).await;
    let claimed = wire::proto::LedgerState { ended: true, ..Default::default() };
    let own = wire::LedgerId { origin: beat.origin, stream: "one/main".parse().unwrap() };
    host.vault
        .claim(&LedgerSender::agent(&fleet::site()), &own, &claimed)
        .await
        .expect_err("a site can't end its standby's ledger");
    fleet.heal();
    fleet.fail_back();
    fleet.finish_failback();
    host.apply(&fleet);
    host.wait_for_run_end().await;
    let spans = host.timeline("one", began);
    let from = |origin| {
        let by = |span: &&timeline::coverage::Span| matches!(&span.what, SpanKind::Recorded { ledger, .. } if ledger.origin == origin);
        spans.iter().filter(by).map(|span| (span.start, span.end)).next_back()
    };
    let ((_, home_until), (_, away_until)) = (from(home).unwrap(), from(beat.origin).unwrap());
    assert!(away_until > home_until, "{spans:?}");
    let hole = |span: &timeline::coverage::Span| {
        span.start > spans[0].end && span.end < away_until && !matches!(span.what, SpanKind::Recorded { .. })
    };
    assert!(!spans.iter().any(hole), "the standby goes on where the site ends: {spans:?}");
    assert!(verify_vault(&host.stop().await).ok);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_camera_with_one_session_is_handed_over() {
    let cameras = CameraServer::start(&["one=gop=12", "two=gop=12"]);
    let mut host = Host::start().await;
    host.accept(&[("one", cameras.url("one")), ("two", cameras.url("two"))]).await;
    let mut fleet = FakeControlLog::placed(&["one", "two"]);
    fleet.configure(2, [(camera("one"), true), (camera("two"), false)].into());
    host.apply(&fleet);
    host.answering(2).await;
    let asked = wire::clock::wall();
    fleet.take_over();
    host.apply(&fleet);
    host.wait_for_heartbeat(|beat| {
        beat.cameras.len() == 2 && beat.cameras.iter().all(|camera| camera.keyframes >= 2)
    })
    .await;
    fleet.heal();
    fleet.fail_back();
    host.apply(&fleet);
    let log = fleet.index();
    let beat = host.wait_for_heartbeat(|beat| beat.applied_index == log).await;
    let state = |id: &str| beat.cameras.iter().find(|one| one.camera == camera(id)).unwrap().state;
    assert_eq!((state("one"), state("two")), (CameraState::Idle, CameraState::Recording));
    let handed_over = |span: &timeline::coverage::Span| {
        matches!(&span.what, SpanKind::Gap { cause: GapCause::HandOver, .. })
    };
    host.timeline_with("one", asked, |spans| spans.iter().any(handed_over)).await;
    fleet.finish_failback();
    host.apply(&fleet);
    host.wait_for_run_end().await;
    assert!(!host.timeline("two", asked).iter().any(handed_over));
    host.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_of_three_hundred_sites_is_taken_over() {
    let cameras = CameraServer::start(&["one=gop=12"]);
    let mut host = Host::start().await;
    host.accept(&[("one", cameras.url("one"))]).await;
    let mut fleet = FakeControlLog::placed(&["one"]);
    fleet.crowd(299);
    host.apply(&fleet);
    host.answering(1).await;
    fleet.take_over();
    host.apply(&fleet);
    assert_eq!(host.first_frame_times(1).await.len(), 1);
    host.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_prepares_for_a_suspected_site() {
    let cameras = CameraServer::start(&["one=gop=12"]);
    let proxy = common::proxy::Proxy::start(cameras.port(), Default::default()).await;
    let mut host = Host::start().await;
    host.accept(&[("one", common::camera::url(proxy.port(), "one"))]).await;
    let mut fleet = FakeControlLog::placed(&["one"]);
    host.apply(&fleet);
    host.answering(1).await;
    host.protection(&camera("one"), StandbyReadiness::Protected).await;
    let described = |method: &&String| *method == "DESCRIBE";
    assert_eq!(proxy.seen().methods.iter().filter(described).count(), 1, "it was tried once");
    fleet.suspect();
    host.apply(&fleet);
    while proxy.seen().methods.iter().filter(described).count() == 1 {
        host.report(|_| true).await;
    }
    host.report(|_| true).await; // the answer is here as well
    assert!(!proxy.seen().methods.contains(&"SETUP".to_owned()), "no session is taken");
    let asked = wire::clock::wall();
    fleet.take_over();
    host.apply(&fleet);
    let began = host.first_frame_times(1).await[0].since(asked);
    println!("first frame {began:?} after authority, prepared");
    assert!(began < FIRST_FRAME, "the first frame came {began:?} after authority");
    assert_eq!(proxy.seen().methods.iter().filter(described).count(), 2, "what was prepared is used");
    host.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn any_rtsp_answer_counts_and_none_delays_the_others() {
    let refusing =
        faulty_servers::answering("RTSP/1.0 401 Unauthorized\r\nCSeq: 1\r\nContent-Length: 0\r\n\r\n").await;
    let hanging_up = faulty_servers::answering_once("RTSP/1.0 200 OK\r\nCSeq: 1\r\n\r\n").await;
    let busy = faulty_servers::answering("RTSP/1.0 453 Not Enough Bandwidth\r\nCSeq: 1\r\n\r\n").await;
    let web = faulty_servers::answering("HTTP/1.1 400 Bad Request\r\n\r\n").await;
    let silent = faulty_servers::silent().await;
    let mut host = Host::start().await;
    let nowhere = "rtsp://192.0.2.1/main".parse().unwrap(); // reserved for documentation: unreachable
    host.accept(&[
        ("busy", busy.url()),
        ("hanging-up", hanging_up.url()),
        ("nowhere", nowhere),
        ("refusing", refusing.url()),
        ("silent", silent.url()),
        ("web", web.url()),
    ])
    .await;
    host.apply(&FakeControlLog::placed(&["busy", "hanging-up", "nowhere", "refusing", "silent", "web"]));
    let answers = host.answering(3).await;
    let expected = [
        ("busy", CameraProbeResult::Busy),
        ("hanging-up", CameraProbeResult::Free),
        ("refusing", CameraProbeResult::Free),
    ];
    assert_eq!(*answers.cameras, expected.map(|(id, answer)| (camera(id), answer)).into());
    let held = host.report(|answers| answers.path_up_for > Some(Duration::from_secs(3))).await;
    assert_eq!(held.cameras, answers.cameras);
    assert_eq!(refusing.connections(), 2, "the connection stands, beside that of the trial");
    let seen = refusing.seen();
    let asked: Vec<_> = seen.lines().filter(|line| line.starts_with("OPTIONS")).collect();
    assert!(asked.len() > 3 && asked.iter().all(|line| !line.contains("secret")), "{seen}");
    assert!(!seen.contains("uthorization"), "{seen}");
    let protection = |id: &str| host.standby.protection()[&camera(id)].protection;
    assert_eq!(protection("busy"), StandbyReadiness::NoSpareSession);
    assert_eq!(protection("refusing"), StandbyReadiness::Unprotected(UnprotectedReason::LogInRefused));
    assert_eq!(protection("nowhere"), StandbyReadiness::Unprotected(UnprotectedReason::NoAnswer));
    host.stop().await;
}

/// An attacker with a site's certificate declares addresses in the hub's network as cameras.
#[tokio::test(flavor = "multi_thread")]
async fn a_site_cannot_make_the_hub_connect_outside_its_allowed_ranges() {
    let inside = faulty_servers::answering("RTSP/1.0 200 OK\r\nCSeq: 1\r\n\r\n").await;
    let named = |host: &str| {
        let mut url = inside.url();
        url.set_host(Some(host)).unwrap();
        url
    };
    let cameras = ["127.0.0.1", "localhost", "0.0.0.0", "2130706433", "[::ffff:127.0.0.1]"];
    let ids = ["a", "b", "c", "d", "e"];
    // Ranges that an operator might give to a site, and none at all.
    for ranges in [&["0.0.0.0/0", "::/0"][..], &[]] {
        let dir = host::Dir::Made(tempfile::tempdir().unwrap());
        let mut host = Host::with_addresses(dir, ranges).await;
        let configured: Vec<_> = ids.into_iter().zip(cameras.map(named)).collect();
        host.accept(&configured).await;
        let mut fleet = FakeControlLog::placed(&ids);
        host.apply(&fleet);
        host.report(|_| true).await;
        fleet.suspect();
        host.apply(&fleet);
        fleet.take_over();
        host.apply(&fleet);
        for _ in 0..6 {
            let answers = host.report(|_| true).await;
            assert!(answers.cameras.is_empty(), "{answers:?}");
        }
        let why = StandbyReadiness::Unprotected(UnprotectedReason::AddressNotAllowed);
        assert_eq!(host.standby.protection()[&camera("a")].protection, why);
        let said = host.standby.protection()[&camera("a")].description();
        assert!(said.contains("`holdfast site allow`") && said.contains("camera_networks"), "{said}");
        assert_eq!(said.contains("127.0.0.1 is the hub node's own address"), !ranges.is_empty(), "{said}");
        host.stop().await;
        assert_eq!(inside.connections(), 0, "allowed: {ranges:?}");
    }
}

/// Runs until it is killed, in a process of its own.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "a part of the next test"]
async fn a_hub_that_will_be_killed() {
    let Ok(url) = std::env::var("STANDBY_CAMERA") else { return }; // the long suites run it by itself
    let url = url.parse().unwrap();
    let mut host = Host::restart(host::Dir::Given(std::env::var("STANDBY_DIR").unwrap().into())).await;
    host.accept(&[("one", url)]).await;
    let mut fleet = FakeControlLog::placed(&["one"]);
    host.apply(&fleet);
    host.answering(1).await;
    fleet.take_over();
    host.apply(&fleet);
    // More than a segment, so that one is closed and one is open.
    let beat = host.wait_for_heartbeat(|beat| beat.cameras[0].keyframes >= 14).await;
    println!("\norigin {}", beat.origin);
    loop {
        host.wait_for_heartbeat(|_| true).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_killed_hub_recovers_its_footage_and_resumes_with_a_new_origin() {
    let cameras = CameraServer::start(&["one=gop=12"]);
    let dir = tempfile::tempdir().unwrap();
    let mut child = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "standby::a_hub_that_will_be_killed", "--ignored", "--nocapture"])
        .env("STANDBY_CAMERA", cameras.url("one").as_str())
        .env("STANDBY_DIR", dir.path())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let began = wire::clock::wall();
    let lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let printed = tokio::task::spawn_blocking(move || {
        lines.map_while(Result::ok).find_map(|line| line.strip_prefix("origin ").map(str::to_owned))
    });
    let printed = tokio::time::timeout(2 * SOON, printed).await;
    child.kill().unwrap();
    child.wait().unwrap();
    let first: wire::OriginId =
        printed.expect("it records in time").unwrap().expect("it records").parse().unwrap();

    let mut host = Host::restart(host::Dir::Made(dir)).await;
    host.wait_for_run_end().await;
    let recovered = host.timeline("one", began);
    let mut fleet = FakeControlLog::placed(&["one"]);
    fleet.take_over();
    host.apply(&fleet);
    let beat = host.wait_for_heartbeat(|beat| beat.cameras[0].keyframes >= 2).await;
    assert_ne!(beat.origin, first);
    let recorded = |span: &&timeline::coverage::Span| matches!(span.what, SpanKind::Recorded { .. });
    let until = recovered.iter().filter(recorded).map(|span| span.end).max().unwrap();
    let killed_at = recovered.iter().filter(recorded).map(|span| span.start).min().unwrap();
    assert!(until.since(killed_at) >= Duration::from_secs(6), "what was open is taken in: {recovered:?}");
    let dir = host.stop().await;
    let report = verify_vault(&dir);
    assert!(report.ok && report.open == 0 && report.orphans == 0, "{report:?}");
}
