//! Cameras and NVRs with few connections, while hub nodes or another site's machine stand by.

mod random;
#[path = "../../../../site-agent/recorder/tests/cameras/scripted_device.rs"]
mod scripted_device;

use std::fmt::Write;
use std::time::Duration;

use anyhow::ensure;
use holdfast_tests::cluster::{Cluster, Layout};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually};
use wire::UnixMicros;

use scripted_device::ScriptedDevice;

/// A device at the first site. The path of each stream is its camera's id, a hyphen and its name.
struct Device {
    server: ScriptedDevice,
    cameras: Vec<String>,
    streams: &'static [&'static str],
    /// The cameras that the user may not watch.
    forbidden: Vec<String>,
}

impl Device {
    fn start(
        cluster: &Cluster,
        cameras: &[String],
        streams: &'static [&'static str],
        settings: &Value,
    ) -> Self {
        let site = &cluster.sites[0];
        let server = ScriptedDevice::start(site.namespace.as_deref(), site.address().into(), settings);
        Self { server, cameras: cameras.to_vec(), streams, forbidden: Vec::new() }
    }

    /// Its cameras as sections of this name.
    fn sections(&self, name: &str) -> String {
        let mut text = String::new();
        for camera in &self.cameras {
            let _ = write!(text, "\n[[{name}]]\nid = \"{camera}\"\n");
            for stream in self.streams {
                let url = self.server.url(&format!("{camera}-{stream}"));
                let login = "username = \"viewer\"\npassword = \"right\"";
                let _ = write!(
                    text,
                    "[[{name}.stream]]\nname = \"{stream}\"\nurl = \"{url}\"\nrate_mbit = 0.1\n{login}\n"
                );
            }
        }
        text
    }

    fn allowed(&self) -> impl Iterator<Item = &String> {
        self.cameras.iter().filter(|camera| !self.forbidden.contains(camera))
    }

    /// Waits until the site has all the streams that it would have without a standby.
    fn await_site(&self, cluster: &Cluster, limit: Duration) -> anyhow::Result<()> {
        eventually("the site has all its streams", limit, || {
            let played = self.server.played_by(cluster.sites[0].address().into());
            ensure!(played.len() == self.allowed().count() * self.streams.len(), "{}", self.server.seen());
            Ok(())
        })
    }

    /// Restarts it, and keeps the site's recorder away until a standby has taken a connection.
    fn restart_with_standby_first(&self, cluster: &Cluster) -> anyhow::Result<()> {
        self.server.set(&json!({ "is_on": false }));
        self.server.set(&json!({ "is_on": true, "waits_for_other_than": cluster.sites[0].address() }));
        eventually("a standby has connected", PATIENCE, || {
            ensure!(self.server.seen()["is_waiting"] == false, "nobody has");
            Ok(())
        })
    }
}

/// Runs `story` in a cluster whose sites have no cameras yet, and which isn't started.
fn play(hubs: u8, sites: u8, story: impl FnOnce(&Cluster) -> anyhow::Result<()>) {
    let cluster = Cluster::with_cameras(Layout { hubs, sites, ..Layout::default() }, &[]);
    let mut cluster = cluster.unwrap_or_else(|error| panic!("{error:#}"));
    if let Err(error) = story(&cluster) {
        cluster.keep_files();
        cluster.print_logs();
        panic!("{error:#}");
    }
}

/// Waits until the hub has found out about these cameras, and returns what it says of each: `true`, `false` or null.
fn await_protection(cluster: &Cluster, cameras: &[&String]) -> anyhow::Result<Vec<Value>> {
    eventually("the cameras are protected, or have no connection to spare", PATIENCE, || {
        let standby = cluster.standby_node(0)?;
        let why = cluster.why(standby, 0)?;
        let verdict = |camera: &&String| {
            let known = &why["standby_cameras"][format!("shop-1/{camera}")];
            let is_full = known["description"].as_str().is_some_and(|text| text.contains("no free session"));
            ensure!(known["protected"] == true || is_full, "{camera}: {known}");
            Ok(known["protected"].clone())
        };
        cameras.iter().map(verdict).collect()
    })
}

fn await_footage(node: &Daemon, camera: &str, since: UnixMicros) -> anyhow::Result<()> {
    eventually(&format!("the standby records {camera}"), PATIENCE, || {
        let range = format!("from={}&to={}", since.0, wire::clock::wall().0);
        let coverage = node.get(&format!("/sites/shop-1/cameras/{camera}/coverage?{range}"))?;
        ensure!(coverage["recorded_s"].as_f64() >= Some(2.0), "{coverage}");
        Ok(())
    })
}

#[test]
fn a_shop_behind_one_full_device_keeps_its_streams_and_is_taken_over() {
    play(1, 1, |cluster| {
        let cameras = ["till".to_owned()];
        let device = Device::start(cluster, &cameras, &["main", "sub"], &json!({ "connections": 2 }));
        cluster.sites[0].change(|text| text.to_owned() + &device.sections("camera"))?;
        cluster.start_hub()?;
        cluster.start_agent(0)?;
        device.await_site(cluster, PATIENCE)?;
        device.restart_with_standby_first(cluster)?;
        device.await_site(cluster, PATIENCE)?;
        // The device had room while the site was away, and the hub says so until its next probe.
        eventually("the hub has found the device full", PATIENCE, || {
            let protection = await_protection(cluster, &[&cameras[0]])?;
            ensure!(protection == [Value::Null], "a full device is called protected");
            Ok(())
        })?;
        let killed = cluster.sites[0].kill()?;
        await_footage(&cluster.hubs[0], "till", killed)
    });
}

#[test]
#[ignore = "long: `ops/test.sh --long`"]
fn a_takeover_tries_a_camera_that_answers_no_probe() {
    play(1, 1, |cluster| {
        let door = Device::start(cluster, &["door".to_owned()], &["main"], &json!({}));
        let till =
            Device::start(cluster, &["till".to_owned()], &["main"], &json!({ "answers_probes": false }));
        cluster.sites[0]
            .change(|text| text.to_owned() + &door.sections("camera") + &till.sections("camera"))?;
        cluster.start_hub()?;
        cluster.start_agent(0)?;
        await_protection(cluster, &[&door.cameras[0]])?;
        let killed = cluster.sites[0].kill()?;
        await_footage(&cluster.hubs[0], "till", killed)
    });
}

#[test]
#[ignore = "long: `ops/test.sh --long`"]
fn a_hot_standby_gives_its_connection_to_the_site() {
    play(1, 1, |cluster| {
        let device =
            Device::start(cluster, &["till".to_owned()], &["main", "sub"], &json!({ "connections": 3 }));
        cluster.sites[0]
            .change(|text| text.replace("tier = \"warm\"", "tier = \"hot\"") + &device.sections("camera"))?;
        cluster.start_hub()?;
        cluster.start_agent(0)?;
        let await_hub = || {
            eventually("the standby records beside the site", PATIENCE, || {
                ensure!(
                    device.server.played_by(cluster.hubs[0].address().into()).len() == 1,
                    "{}",
                    device.server.seen()
                );
                Ok(())
            })
        };
        await_hub()?;
        device.server.set(&json!({ "connections": 2 }));
        device.restart_with_standby_first(cluster)?;
        device.await_site(cluster, PATIENCE)
    });
}

#[test]
#[ignore = "long: `ops/test.sh --long`"]
fn a_neighbours_recorder_gives_its_connection_to_the_site() {
    play(1, 2, |cluster| {
        let device =
            Device::start(cluster, &["till".to_owned()], &["main", "sub"], &json!({ "connections": 2 }));
        let hosts = "\n[standby]\nhosts = [\"shop-2\"]\n";
        cluster.sites[0].change(|text| text.replace("\n[standby]\n", hosts) + &device.sections("camera"))?;
        let host = "\n[[host]]\nsite = \"shop-1\"\nwhen = \"always\"\n";
        cluster.sites[1].change(|text| text.to_owned() + host + &device.sections("host.camera"))?;
        cluster.start_hub()?;
        cluster.start_agent(1)?;
        eventually("the neighbour records", PATIENCE, || {
            ensure!(
                !device.server.played_by(cluster.sites[1].address().into()).is_empty(),
                "{}",
                device.server.seen()
            );
            Ok(())
        })?;
        cluster.start_agent(0)?;
        device.await_site(cluster, PATIENCE)
    });
}
