//! The site of the spreadsheet in `fleet.md`. The hub has no way to its cameras, and it has a second machine.

use std::path::Path;

use anyhow::Context;
use holdfast_tests::scene::CAMERA_SPEC;
use testbed::machine::{Machine, Network};
use testbed::rig::{CameraPlan, Process};

use super::machines::{add_gateway, await_success, serve_camera, site_machine};
use super::page::{FLEET, INSTALL, PAIRS};
use super::shop::join;

/// The id that the import makes of its name.
const SITE: &str = "leeds";
const PARTNER: &str = "leeds-b";
const NETWORK: &str = "10.2.0.0/24";
const ROUTER: &str = "10.2.0.1";
const CAMERAS: [&str; 2] = ["10.2.0.11", "10.2.0.12"];

pub(super) struct Branch {
    pub(super) recorder: Machine,
    /// It becomes the gateway and the partner.
    pub(super) second: Machine,
    _cameras: Vec<(Process, Network)>,
    _router: Network,
}

impl Branch {
    pub(super) fn build(dir: &Path, hub: &Machine) -> anyhow::Result<Self> {
        let router = Network::new(&dir.join("router.log"))?;
        hub.network()?.connect("10.6.9.1", &router, "10.6.9.2")?;
        router.add_switch(ROUTER)?;
        let recorder = site_machine(dir, SITE)?;
        router.plug(ROUTER, &recorder.network()?, "10.2.0.2")?;
        let second = site_machine(dir, PARTNER)?;
        router.plug(ROUTER, &second.network()?, "10.2.0.3")?;
        // The route leads to these two machines only.
        hub.run("ip route add 10.2.0.2/31 via 10.6.9.2")?;

        let mut cameras = Vec::new();
        for address in CAMERAS {
            let log = dir.join(format!("camera-{address}.log"));
            let network = Network::new(&log)?;
            router.plug(ROUTER, &network, address)?;
            let plan = CameraPlan::new("stream1", format!("{CAMERA_SPEC},user=viewer,password=example"));
            cameras.push((serve_camera(&network, address, 554, plan, &log)?, network));
        }
        Ok(Self { recorder, second, _cameras: cameras, _router: router })
    }

    /// Follows `fleet.md`.
    pub(super) fn roll_out(&self, hub: &Machine) -> anyhow::Result<()> {
        let [sheet, import, apply, invite, check] = FLEET.blocks()?;
        hub.run(&format!("cat > cameras.csv <<'END'\n{sheet}END"))?;
        for command in [import, apply, invite] {
            hub.run(&command)?;
        }
        let invitations = hub.run("cat join.csv")?;
        let join = invitations.lines().nth(1).and_then(|row| row.rsplit('"').nth(1));
        self.recorder.run(INSTALL.blocks::<7>()?[2].lines().next().context("the line that installs")?)?;
        self.recorder.run(join.context("a join command")?)?;
        await_success(hub, &check).map(drop)
    }

    /// Follows `gateway.md`.
    pub(super) fn add_gateway(&self, hub: &Machine) -> anyhow::Result<()> {
        add_gateway(hub, SITE, &self.recorder, &self.second, CAMERAS.len())
    }

    /// Follows `pairs.md`, once the second machine has joined as a site without cameras.
    pub(super) fn pair(&self, hub: &Machine) -> anyhow::Result<()> {
        join(hub, &format!("holdfast site add {PARTNER}"), &self.second)?;
        let [at_site, at_partner, at_hub] = PAIRS.blocks()?.map(|block| {
            block.replace("shop-a", SITE).replace("shop-b", PARTNER).replace("192.168.1.0/24", NETWORK)
        });
        for (machine, section) in [(&self.recorder, at_site), (&self.second, at_partner)] {
            machine.run(&format!("cat >> /etc/holdfast/site.toml <<'END'\n{section}END"))?;
            machine.run(PAIRS.inline("systemctl reload")?)?;
        }
        let (pair, check) = at_hub.split_once('\n').context("two commands")?;
        hub.run(pair)?;
        await_success(hub, check).map(drop)
    }
}
