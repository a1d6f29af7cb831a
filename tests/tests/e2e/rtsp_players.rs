//! Real clients play over RTSP, and receive the camera's own frames.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::player::{Client, Matched, Player, Seen, Watch, check_each};
use holdfast_tests::scene::{QUICK, Scene, Side, play, site};
use testbed::oracle;
use testbed::rig::{CameraPlan, RtspServer};
use wire::UnixMicros;

/// Three groups of pictures.
const PICTURES: usize = 30;
const RANGE: Duration = Duration::from_secs(5);
/// A range begins at a keyframe, and a recorder dates a frame when it arrives.
const TOLERANCE: Duration = Duration::from_secs(2);

fn camera(codecs: &str) -> CameraPlan {
    CameraPlan {
        audio: true,
        ..CameraPlan::new("till", format!("{codecs},size=128x72,fps=10,gop=10,kbit=100"))
    }
}

#[test]
fn each_client_plays_the_cameras_frames_live() {
    play(&[site("shop-1", vec![camera("codec=h264,audio=aac")])], &QUICK, |scene| {
        let [hub, _] = start(scene)?;
        check_each(&hub.players("", Watch::with_each_client)?, |player| {
            compare(scene, &await_frames(player)?).map(drop)
        })
    });
}

#[test]
#[ignore = "long: `ops/test.sh --long`"]
fn h264_and_aac_play_in_every_way() {
    plays_in_every_way("codec=h264,audio=aac");
}

#[test]
#[ignore = "long: `ops/test.sh --long`"]
fn h265_and_alaw_play_in_every_way() {
    plays_in_every_way("codec=h265,audio=alaw");
}

#[test]
#[ignore = "long: `ops/test.sh --long`"]
fn mjpeg_and_mulaw_play_in_every_way() {
    plays_in_every_way("codec=mjpeg,audio=mulaw");
}

#[test]
#[ignore = "long: `ops/test.sh --long`"]
fn b_frames_play_in_every_way() {
    plays_in_every_way("codec=h264,bframes=2,audio=aac");
}

/// At the hub, each client over each transport. At the site, each client and each transport once.
fn plays_in_every_way(codecs: &str) {
    play(&[site("shop-1", vec![camera(codecs)])], &QUICK, |scene| {
        let [hub, site] = start(scene)?;
        let from = UnixMicros(wire::clock::wall().0 / 1_000_000 * 1_000_000) + TOLERANCE;
        let query = format!("?from={}&to={}", from.0, (from + RANGE).0);
        let sides: [(Server, Ways); 2] = [(hub, Watch::in_every_way), (site, Watch::with_each_client)];
        let mut results = Vec::new();
        for (server, ways) in &sides {
            results.push(check_each(&server.players("", *ways)?, |player| {
                compare(scene, &await_frames(player)?).map(drop)
            }));
        }
        // From now on, neither the present nor the time of sending could pass for `from`.
        scene.await_recorded(Side::Hub, 0, from, (RANGE + TOLERANCE).as_secs_f64())?;
        for (server, ways) in &sides {
            results.push(check_each(&server.players(&query, *ways)?, |player| {
                let seen = player.await_end()?;
                let is_reported = [&seen.video, &seen.audio]
                    .map(|track| track.iter().any(|frame| frame.reported.is_some()));
                let matched = compare_recorded(scene, &seen, from)?;
                ensure!(
                    player.client != Client::GStreamer || is_reported == [true; 2],
                    "a track has no sender report"
                );
                let last = matched.video.last().context("no picture")?;
                ensure_near("the last picture", UnixMicros(last.wall_us), from + RANGE)
            }));
            let mut ranges = ways(&Watch { range_from: Some(from), ..server.watch("") });
            ranges.retain(|watch| watch.client == Client::MediaMtx);
            results.push(check_each(&Player::start_all(&server.rtsp, &ranges)?, |player| {
                compare_recorded(scene, &await_frames(player)?, from).map(drop)
            }));
        }
        let failures: Vec<_> =
            results.into_iter().filter_map(Result::err).map(|error| error.to_string()).collect();
        ensure!(failures.is_empty(), "{}", failures.join("\n"));
        Ok(())
    });
}

type Ways = fn(&Watch) -> Vec<Watch>;

struct Server {
    rtsp: RtspServer,
    token: String,
}

impl Server {
    fn watch(&self, query: &str) -> Watch {
        Watch { sound: true, ..Watch::new(&self.token, &format!("shop-1/till/main{query}")) }
    }

    fn players(&self, query: &str, ways: Ways) -> anyhow::Result<Vec<Player>> {
        Player::start_all(&self.rtsp, &ways(&self.watch(query)))
    }
}

/// Returns the servers of hub and site.
fn start(scene: &mut Scene) -> anyhow::Result<[Server; 2]> {
    let (hub, site) = (&scene.rig.hubs[0], &scene.rig.sites[0]);
    hub.serve_https()?;
    let (at_hub, at_site) = (hub.serve_rtsp()?, site.serve_rtsp()?);
    scene.start()?;
    let servers = [
        Server { rtsp: at_hub, token: hub.viewer_token("wall")? },
        Server { rtsp: at_site, token: site.viewer_token("wall")? },
    ];
    scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 1.0)?;
    scene.secrets.extend(servers.iter().map(|server| server.token.clone()));
    Ok(servers)
}

fn await_frames(player: &Player) -> anyhow::Result<Seen> {
    player.await_seen("pictures and sound have arrived", |seen| {
        seen.video.len().min(seen.audio.len()) >= PICTURES
    })
}

fn compare(scene: &Scene, seen: &Seen) -> anyhow::Result<Matched> {
    let matched = seen.compare(&oracle::read_log(&scene.rig.sites[0].camera_logs.join("till.log"))?)?;
    let Matched { video, audio, video_skipped, audio_skipped } = &matched;
    let (pictures, sounds) = (video.len(), audio.len());
    ensure!(pictures.min(sounds) >= PICTURES, "{pictures} pictures and {sounds} sounds:\n{}", seen.messages);
    ensure!(
        video_skipped + audio_skipped == 0,
        "{video_skipped} pictures and {audio_skipped} sounds are missing"
    );
    Ok(matched)
}

fn compare_recorded(scene: &Scene, seen: &Seen, from: UnixMicros) -> anyhow::Result<Matched> {
    let matched = compare(scene, seen)?;
    ensure_near("the first picture", UnixMicros(matched.video[0].wall_us), from)?;
    for (frame, sent) in seen.video.iter().zip(&matched.video).chain(seen.audio.iter().zip(&matched.audio)) {
        if let Some(reported) = frame.reported {
            ensure_near("a sender report", reported, UnixMicros(sent.wall_us))?;
        }
    }
    Ok(matched)
}

fn ensure_near(what: &str, time: UnixMicros, expected: UnixMicros) -> anyhow::Result<()> {
    let off = time.since(expected).max(expected.since(time));
    ensure!(off < TOLERANCE, "{what} is {} ms later than expected", (time.0 - expected.0) / 1000);
    Ok(())
}
