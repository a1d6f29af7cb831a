//! One URL at the hub plays through a takeover and the failback.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{CAMERA, Cluster, Layout, play_in};
use holdfast_tests::player::{Client, Player, Watch, check_each};
use holdfast_tests::scene::{CAMERA_SPEC, PATIENCE, STANDBY, Side, camera, play, site};
use testbed::oracle;
use testbed::rig::{CameraPlan, wait_until};
use wire::UnixMicros;

const BREAK_MAX: Duration = Duration::from_secs(4);
/// Three groups of pictures.
const PICTURES: usize = 30;

#[test]
fn a_client_stays_connected_at_another_node_while_a_third_is_dead() -> anyhow::Result<()> {
    watch_a_takeover_and_the_failback(|watch| vec![watch])
}

#[test]
#[ignore = "long: `ops/test.sh --long`"]
fn every_client_stays_connected_at_another_node_while_a_third_is_dead() -> anyhow::Result<()> {
    watch_a_takeover_and_the_failback(|watch| watch.in_every_way())
}

fn watch_a_takeover_and_the_failback(ways: fn(Watch) -> Vec<Watch>) -> anyhow::Result<()> {
    let camera = CameraPlan { audio: true, ..CameraPlan::new(CAMERA, format!("{CAMERA_SPEC},audio=aac")) };
    let cluster = Cluster::with_camera(Layout { hubs: 3, sites: 1, ..Layout::default() }, &camera)?;
    let servers = cluster.hubs.iter().map(|node| node.serve_https().and_then(|()| node.serve_rtsp()));
    let servers = servers.collect::<anyhow::Result<Vec<_>>>()?;
    play_in(cluster, |cluster| {
        let keeper = cluster.keeper(0)?;
        let (watched, dead) = ((keeper + 1) % 3, (keeper + 2) % 3);
        let token = cluster.hubs[watched].viewer_token("wall")?;
        cluster.hubs[dead].kill()?;
        await_home(cluster, [keeper, watched])?;
        let watch = Watch { sound: true, ..Watch::new(&token, &format!("shop-1/{CAMERA}/main")) };
        let players = Player::start_all(&servers[watched], &ways(watch))?;
        await_frames(&players, wire::clock::wall())?;

        let killed = cluster.sites[0].kill()?;
        cluster.await_standby((watched, 0))?;
        await_frames(&players, wire::clock::wall())?;
        let restarted = wire::clock::wall();
        cluster.start_agent(0)?;
        await_home(cluster, [keeper, watched])?;
        await_frames(&players, wire::clock::wall())?;

        ensure!(cluster.keeper(0)? == keeper, "the site has moved");
        check_each(&players, |player| {
            let mut seen = player.seen()?;
            let log = oracle::read_log(&cluster.sites[0].camera_logs.join(format!("{CAMERA}.log")))?;
            // What a client has collected while it started may come at any pace.
            let before = seen.video.iter().rposition(|frame| frame.arrived < killed).context("no picture")?;
            seen.video.drain(..before);
            let sent = seen.compare(&log)?.video;
            let (first, last) = (&seen.video[0], &seen.video[sent.len() - 1]);
            let shown = last.pts_us - first.pts_us;
            let drift = shown - (sent[sent.len() - 1].wall_us - sent[0].wall_us);
            let steps_back = seen.video.windows(2).filter(|pair| pair[1].pts_us <= pair[0].pts_us).count();
            let longest = seen.longest_break();
            seen.video.retain(|frame| frame.arrived > restarted);
            let at_failback = seen.longest_break();
            eprintln!(
                "{player}: longest break {longest:.2?}, at the failback {at_failback:.2?}; timestamps are {} ms ahead",
                drift / 1000
            );
            ensure!(!seen.ended, "it was disconnected:\n{}", seen.messages);
            ensure!(longest < BREAK_MAX, "the picture stood for {longest:?}");
            ensure!(drift.abs() < 1_000_000, "timestamps have left the camera's time");
            // GStreamer's timestamps also depend on when packets arrive.
            ensure!(
                player.client == Client::GStreamer || steps_back == 0,
                "time steps back:\n{}",
                seen.messages
            );
            Ok(())
        })
    });
    Ok(())
}

#[test]
#[ignore = "long: `ops/test.sh --long`"]
fn a_standby_with_another_codec_ends_the_session_and_the_url_plays_again() {
    let small = CameraPlan::new("small", CAMERA_SPEC.replace("h264", "h265"));
    play(&[site("shop-1", vec![camera("till"), small])], &STANDBY, |scene| {
        let (hub, site) = (&scene.rig.hubs[0], &scene.rig.sites[0]);
        let url = &site.cameras[1].planned(site.camera_server.address()).streams[0].url;
        let sub = format!("/till\"\n\n[[camera.stream]]\nname = \"sub\"\nurl = \"{url}\"\n");
        site.change(|text| {
            text.replace("/till\"\n", &sub).replace("#stream = \"main\"", "stream = \"sub\"")
        })?;
        hub.serve_https()?;
        let server = hub.serve_rtsp()?;
        scene.rig.start()?;
        scene.await_protected(0)?;
        scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 1.0)?;
        let watches = Watch::new(&hub.viewer_token("wall")?, "shop-1/till/main").with_each_client();
        let is_from = |camera: &str, player: &Player| {
            let seen = player.seen()?;
            seen.compare(&oracle::read_log(&site.camera_logs.join(format!("{camera}.log")))?).map(drop)
        };
        let watch = |camera: &str| {
            let players = Player::start_all(&server, &watches)?;
            check_each(&players, |player| {
                player.await_video(PICTURES).and_then(|_| is_from(camera, player))
            })?;
            anyhow::Ok(players)
        };

        let players = watch("till")?;
        site.kill()?;
        check_each(&players, |player| player.await_end().and_then(|_| is_from("till", player)))?;
        let players = watch("small")?;
        site.start()?;
        check_each(&players, |player| player.await_end().and_then(|_| is_from("small", player)))?;
        watch("till").map(drop)
    });
}

fn await_frames(players: &[Player], after: UnixMicros) -> anyhow::Result<()> {
    check_each(players, |player| {
        let enough = player.await_seen("pictures and sound have arrived", |seen| {
            [&seen.video, &seen.audio]
                .iter()
                .all(|track| track.iter().filter(|frame| frame.arrived > after).count() >= PICTURES)
        });
        enough.map(drop)
    })
}

/// Waits until the site records, and one of the living nodes is ready to take it over.
fn await_home(cluster: &Cluster, living: [usize; 2]) -> anyhow::Result<()> {
    let protects = |node: &usize| {
        cluster.why(*node, 0).is_ok_and(|why| {
            why["known"]["life"] == "Home"
                && why["verdict"]["telling"]["line"] == "Well"
                && why["known"]["placement"] == cluster.hubs[*node].name
                && why["protection"][format!("shop-1/{CAMERA}")] == "Protected"
        })
    };
    let is_home = || Ok(cluster.leader().is_ok() && living.iter().any(protects));
    wait_until("the site is at home and protected", PATIENCE, is_home).map(drop)
}
