//! Recorded footage over RTSP: at a site, at its keeper, and at the nodes that have none of it.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{self, CAMERA, Cluster, Layout};
use holdfast_tests::player::{Matched, Player, Seen, Watch};
use holdfast_tests::scene::{self, CAMERA_SPEC, QUICK, Side};
use testbed::oracle;
use testbed::rig::{CameraPlan, Daemon, RtspServer, Site};
use wire::UnixMicros;
use wire::clock::wall;

const LENGTH: Duration = Duration::from_secs(3);
/// Of [`LENGTH`]. A player may keep the last ones.
const FRAMES_MIN: usize = 25;

struct Server {
    rtsp: RtspServer,
    token: String,
}

impl Server {
    fn play(&self, from: UnixMicros, to: Option<UnixMicros>, sound: bool) -> anyhow::Result<Player> {
        let to = to.map(|to| format!("&to={}", to.0)).unwrap_or_default();
        let path = format!("shop-1/{CAMERA}/main?from={}{to}", from.0);
        Player::start(&self.rtsp, &Watch { sound, ..Watch::new(&self.token, &path) })
    }
}

fn compare<L>(site: &Site<L>, seen: &Seen) -> anyhow::Result<Matched> {
    seen.compare(&oracle::read_log(&site.camera_logs.join(format!("{CAMERA}.log")))?)
}

/// The player ends by itself, after all frames of [`LENGTH`] from `from` on.
fn plays_range<L>(site: &Site<L>, player: &Player, from: UnixMicros) -> anyhow::Result<Matched> {
    let seen = player.await_end()?;
    let matched = compare(site, &seen)?;
    ensure!(matched.video.len() >= FRAMES_MIN, "{player}: {} frames; {}", matched.video.len(), seen.messages);
    ensure!(matched.video[0].wall_us <= from.0, "{player} begins late");
    ensure!(matched.video_skipped + matched.audio_skipped == 0, "{player} has skipped frames: {matched:?}");
    Ok(matched)
}

/// Waits until the player has some frames that the camera sent after `time`.
fn reaches<L>(site: &Site<L>, player: &Player, time: UnixMicros) -> anyhow::Result<Matched> {
    let seen = player.await_seen("it has later footage", |seen| {
        let is_later =
            |matched: Matched| matched.video.iter().filter(|sent| sent.wall_us > time.0).count() >= 5;
        compare(site, seen).map_or(true, is_later)
    })?;
    compare(site, &seen)
}

fn is_refused(player: &Player, status: &str) -> anyhow::Result<()> {
    let seen = player.await_end()?;
    ensure!(seen.video.is_empty() && seen.messages.contains(status), "{player}: {seen:?}");
    Ok(())
}

#[test]
fn a_range_is_played_to_its_end_and_an_open_one_follows_the_recording() {
    let camera = CameraPlan::new(CAMERA, format!("{CAMERA_SPEC},bframes=2,audio=aac"));
    scene::play(&[scene::site("shop-1", vec![CameraPlan { audio: true, ..camera }])], &QUICK, |scene| {
        let site = &scene.rig.sites[0];
        let daemons = [&site.agent, &scene.rig.hubs[0]];
        let (listeners, began) = (daemons.map(Daemon::serve_rtsp), wall());
        scene.start()?;
        let mut servers = Vec::new();
        for (daemon, rtsp) in daemons.into_iter().zip(listeners) {
            servers.push(Server { rtsp: rtsp?, token: daemon.viewer_token("wall")? });
        }
        scene.await_recorded(Side::Hub, 0, began, 1.0)?;
        let from = wall();
        scene.await_recorded(Side::Hub, 0, from, 1.0)?;
        let mut players = Vec::new();
        for server in &servers {
            players.push([server.play(from, Some(from + LENGTH), true)?, server.play(from, None, false)?]);
        }
        for (server, [range, open]) in servers.iter().zip(&players) {
            is_refused(&server.play(began - LENGTH, Some(began), false)?, "method DESCRIBE failed: 457")?;
            ensure!(plays_range(site, range, from)?.audio.len() >= FRAMES_MIN, "{range} lacks sound");
            let followed = reaches(site, open, from + 2 * LENGTH)?;
            ensure!(
                followed.video[0].wall_us <= from.0 && followed.video_skipped == 0,
                "{open}: {followed:?}"
            );
        }
        Ok(())
    });
}

#[test]
#[ignore = "long: three nodes, of which the keeper dies; ops/test.sh --long"]
fn any_node_plays_through_a_takeover_and_says_when_the_keeper_is_down() {
    let cluster = Cluster::new(Layout { hubs: 3, sites: 1, apart: true, ..Layout::default() }).unwrap();
    let listeners: Vec<_> = cluster.hubs.iter().map(|node| node.serve_rtsp().unwrap()).collect();
    cluster::play_in(cluster, |cluster| {
        let (site, keeper, standby) = (&cluster.sites[0], cluster.keeper(0)?, cluster.standby_node(0)?);
        let other = (0..3).find(|node| ![keeper, standby].contains(node)).context("there are three nodes")?;
        let token = cluster.hubs[keeper].viewer_token("wall")?;
        let servers: Vec<_> =
            listeners.into_iter().map(|rtsp| Server { rtsp, token: token.clone() }).collect();
        cluster.await_recorded(&cluster.hubs[keeper], 0, wall(), 2.0)?;

        // Its segment is unfinished, so the other nodes have to wait for it.
        let from = wall();
        let open = servers[other].play(from, None, false)?;
        let ranges = servers.iter().map(|server| server.play(from, Some(from + LENGTH), false));
        for player in ranges.collect::<anyhow::Result<Vec<_>>>()? {
            plays_range(site, &player, from)?;
        }
        ensure!(reaches(site, &open, wall())?.video_skipped == 0, "{open} has skipped frames");

        site.kill()?;
        cluster.await_standby((keeper, 0))?;
        reaches(site, &open, wall())?;
        cluster.start_agent(0)?;
        cluster.await_home(0)?;
        reaches(site, &open, wall())?;

        cluster.hubs[keeper].kill()?;
        is_refused(&servers[other].play(from, Some(from + LENGTH), false)?, "method DESCRIBE failed: 503")
    });
}
