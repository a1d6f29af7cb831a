//! A shop as `install.md` adds it.

use std::path::Path;

use anyhow::{Context, ensure};
use holdfast_tests::scene::camera;
use testbed::machine::{Machine, Network};
use testbed::rig::{CameraPlan, Process};

use super::machines::{eventually, run_typing, serve_camera, site_machine};
use super::page::INSTALL;

pub(super) const CAMERAS: [&str; 3] = ["till", "door", "yard"];
/// Of the first camera.
pub(super) const PASSWORD: &str = "usual";
const OTHER_PASSWORD: &str = "different";

/// A site's machine, which routes between the hub and a network with three cameras.
pub(super) struct Shop {
    number: u8,
    pub(super) machine: Machine,
    _cameras: [Process; 3],
    _lan: Network,
}

/// Runs `add` at the hub, and at the site the page's lines with the token that it has printed. Returns the printed line.
pub(super) fn join(hub: &Machine, add: &str, site: &Machine) -> anyhow::Result<String> {
    let [_, _, join, _, _, _, _] = INSTALL.blocks()?;
    let printed = hub.run(add)?;
    let join = join.replace("TOKEN", printed.split_whitespace().last().context("a token")?);
    let with_key = format!("{} --update-key minisign.pub\n", printed.trim_end());
    ensure!(join.ends_with(&with_key), "the hub printed another line than the page has: {printed}");
    // The site's machine stands in for the reader's own computer, and `-W` makes a key without a password.
    site.run(&format!("{} -W", INSTALL.inline("minisign -G")?))?;
    let joined = site.run(&join)?;
    ensure!(joined.contains("It installs updates that are signed with the key"), "{joined}");
    Ok(printed)
}

impl Shop {
    pub(super) fn build(dir: &Path, number: u8, hub: &Machine) -> anyhow::Result<Self> {
        let machine = site_machine(dir, &format!("shop-{number}"))?;
        let log = dir.join(format!("cameras-{number}.log"));
        let (own, lan) = (machine.network()?, Network::new(&log)?);
        let (wan, cameras) = (format!("10.6.{number}"), format!("10.7.{number}"));
        hub.network()?.connect(&format!("{wan}.1"), &own, &format!("{wan}.2"))?;
        own.connect(&format!("{cameras}.1"), &lan, &format!("{cameras}.9"))?;
        hub.run(&format!("ip route add {cameras}.0/24 via {wan}.2"))?;
        machine.run("sysctl net.ipv4.ip_forward=1")?;

        let serve = |port, plan| serve_camera(&lan, &format!("{cameras}.9"), port, plan, &log);
        let [till, door] = [("till", PASSWORD), ("door", OTHER_PASSWORD)].map(|(id, password)| {
            CameraPlan::new(
                id,
                format!("{},onvif=wsse,discovery=1,user=admin,password={password}", camera(id).spec),
            )
        });
        let servers = [serve(8554, till)?, serve(8556, door)?, serve(554, camera("main"))?];
        Ok(Self { number, machine, _cameras: servers, _lan: lan })
    }

    /// Commands of a page, with this shop's name and network.
    pub(super) fn adapt(&self, commands: &str) -> String {
        commands
            .replace("shop-1", &format!("shop-{}", self.number))
            .replace("10.7.1.", &format!("10.7.{}.", self.number))
    }

    /// Steps 2 and 3 of the page. It returns once the cameras are replicated and protected.
    pub(super) fn add(&self, hub: &Machine) -> anyhow::Result<()> {
        let [_, add_site, _, add_found, add_by_url, _, _] = INSTALL.blocks()?.map(|block| self.adapt(&block));
        let printed = join(hub, &add_site, &self.machine)?;
        ensure!(self.machine.run(&printed).is_err(), "the line from the shell's history worked again");
        eventually(hub, &self.adapt("holdfast camera list shop-1 --json"), |list| list["connected"] == true)?;
        let message = run_typing(hub, &format!("{} || echo exit status $?", add_found.trim_end()), PASSWORD)?;
        ensure!(message.contains("exit status 1"), "it has succeeded without a camera: {message}");
        let listed = hub.run(&self.adapt("holdfast camera list shop-1"))?;
        ensure!(listed.contains("till") && !listed.contains("door"), "{message}{listed}");
        ensure!(message.contains("refused this login"), "the wrong password isn't reported: {message}");
        run_typing(hub, &add_found, OTHER_PASSWORD)?;
        hub.run(&add_by_url)?;
        self.await_replicated_and_protected(hub)
    }

    fn await_replicated_and_protected(&self, hub: &Machine) -> anyhow::Result<()> {
        for camera in CAMERAS.map(|camera| format!("shop-{}/{camera}", self.number)) {
            for machine in [&self.machine, hub] {
                let coverage = format!("holdfast coverage {camera} --from -10m --json");
                eventually(machine, &coverage, |coverage| coverage["recorded_s"].as_f64() > Some(3.0))?;
            }
            eventually(hub, &self.adapt("holdfast why shop-1 --json"), |why| {
                why["protection"][&camera] == "Protected"
            })?;
        }
        Ok(())
    }
}
