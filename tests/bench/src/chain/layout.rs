//! The chain's machines and networks, before anything is installed on them.
//!
//! The nodes, the store and the receiver of alerts share a switch in the datacenter. Each shop has a router with address
//! translation and a modem. The datacenter has a route to a shop's cameras, as through a VPN, unless the shop has a gateway.

use std::net::Ipv4Addr;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, ensure};
use holdfast_tests::http_receiver::HttpReceiver;
use serde_json::Value;
use testbed::machine::{Hardware, Machine, Network};
use testbed::rig::{Modem, StandaloneStore, programs};

use super::host::{Host, Role};
use crate::shop_cameras::{CAMERAS, Cameras, MAIN, Model, SUB, address_of};

pub(super) const NODES: u8 = 3;
pub(super) const LINE_KBIT: u32 = 10_000;
pub(super) const CAMERA_USER: &str = "admin";
pub(super) const CAMERA_PASSWORD: &str = "throw-away";
const DATACENTER: Ipv4Addr = Ipv4Addr::new(10, 5, 0, 1);
const ALERT_PATH: &str = "/alerts";
/// A node keeps 2 GB free, so its disk is full after about half an hour of one shop's line.
const NODE_DISK_BYTES: u64 = 4_600_000_000;
/// A recorder's disk is full after about 15 minutes.
const RECORDER_DISK_BYTES: u64 = 4_000_000_000;

/// What sets a shop apart.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Trait {
    HasGateway,
    Encrypts,
    HasNvr,
}

/// A shop with its router, its machines and its cameras.
pub(super) struct Shop {
    pub(super) id: String,
    pub(super) special: Trait,
    pub(super) recorder: Host,
    pub(super) gateway: Option<Host>,
    pub(super) modem: Modem,
    pub(super) router: Network,
    _cameras: Cameras,
    _cameras_network: Network,
}

/// The whole installation. Everything in it ends when this is dropped.
pub(super) struct Chain {
    pub(super) nodes: Vec<Host>,
    pub(super) shops: Vec<Shop>,
    pub(super) store: StandaloneStore,
    receiver: HttpReceiver,
    pub(super) datacenter: Network,
}

/// Boots machines, with Debian 12 and 13 in turn.
struct Workshop<'a> {
    dir: &'a Path,
    systems: [PathBuf; 2],
    booted: usize,
}

impl Chain {
    pub(super) fn build(dir: &Path, shops: u8) -> anyhow::Result<Self> {
        let mut workshop = Workshop { dir, systems: [debian("12")?, debian("13")?], booted: 0 };
        let datacenter = workshop.network("datacenter")?;
        datacenter.add_switch(&DATACENTER.to_string())?;
        let store = StandaloneStore::start(
            &namespace("datacenter"),
            DATACENTER,
            &dir.join("store"),
            &dir.join("store.log"),
        )?;
        let receiver = datacenter.enter(|| HttpReceiver::start_at(DATACENTER))?;
        let mut chain = Self { nodes: Vec::new(), shops: Vec::new(), store, receiver, datacenter };
        for number in 1..=NODES {
            let address = Ipv4Addr::new(10, 5, 0, 10 + number);
            chain.nodes.push(workshop.host(
                format!("hub-{number}"),
                Role::Node,
                address,
                &chain.datacenter,
            )?);
        }
        for number in 1..=shops {
            chain.shops.push(workshop.shop(number, &chain.datacenter)?);
        }
        Ok(chain)
    }

    pub(super) fn hosts(&self) -> impl Iterator<Item = &Host> {
        let of_shops = self.shops.iter().flat_map(|shop| [&shop.recorder].into_iter().chain(&shop.gateway));
        self.nodes.iter().chain(of_shops)
    }

    /// Returns a node that is running. Different values of `turn` spread the work over all of them.
    pub(super) fn running_node(&self, turn: usize) -> anyhow::Result<&Host> {
        let mut nodes = self.nodes.iter().cycle().skip(turn % self.nodes.len()).take(self.nodes.len());
        nodes.find(|node| node.get("/nodes").is_ok()).context("no node answers")
    }

    pub(super) fn webhook(&self) -> String {
        self.receiver.url(ALERT_PATH)
    }

    /// Returns the messages that the webhook has got so far.
    pub(super) fn alerts(&self) -> anyhow::Result<Vec<Value>> {
        self.receiver
            .requests(ALERT_PATH)
            .iter()
            .map(|request| Ok(serde_json::from_str(&request.body)?))
            .collect()
    }
}

impl Shop {
    /// Returns the address of the camera with this index. The channels of an NVR all have the same.
    pub(super) fn camera_address(&self, index: usize) -> Ipv4Addr {
        address_of(if self.special == Trait::HasNvr { 0 } else { index }, self.recorder.address)
    }

    pub(super) fn camera_range(&self) -> String {
        format!("{}/24", in_network(self.recorder.address, 0))
    }
}

impl Workshop<'_> {
    fn network(&self, name: &str) -> anyhow::Result<Network> {
        Network::named(&namespace(name), &self.dir.join(format!("{name}.log")))
    }

    /// Boots a machine, and plugs it into the switch of `router`.
    fn host(
        &mut self,
        name: String,
        role: Role,
        address: Ipv4Addr,
        router: &Network,
    ) -> anyhow::Result<Host> {
        let disk_bytes = match role {
            Role::Node => Some(NODE_DISK_BYTES),
            Role::Recorder => Some(RECORDER_DISK_BYTES),
            Role::Gateway => None,
        };
        let hardware = Hardware { system: Some(&self.systems[self.booted % 2]), disk_bytes };
        self.booted += 1;
        let machine = Machine::boot_on(hardware, &self.dir.join(format!("{name}.log")))?;
        router.plug(&in_network(address, 1).to_string(), &machine.network()?, &address.to_string())?;
        eprintln!("{name} runs Debian {}", machine.run("cat /etc/debian_version")?.trim());
        Ok(Host { name, role, address, machine })
    }

    fn shop(&mut self, number: u8, datacenter: &Network) -> anyhow::Result<Shop> {
        let id = format!("shop-{number}");
        let special = [Trait::HasGateway, Trait::Encrypts, Trait::HasNvr][usize::from(number - 1) % 3];
        let inside = |host| Ipv4Addr::new(10, 7, number, host);
        let outside = format!("10.6.{number}.2");
        let router = self.network(&id)?;
        datacenter.connect(&format!("10.6.{number}.1"), &router, &outside)?;
        router.add_switch(&inside(1).to_string())?;
        let rules = "table ip nat { chain out { type nat hook postrouting priority 100; oifname uplink masquerade; }; }";
        router.run(&["nft", rules])?;
        let modem = Modem::install(&namespace(&id), "uplink", LINE_KBIT)?;

        let cameras_name = format!("{id}-cameras");
        let cameras_network = self.network(&cameras_name)?;
        router.plug(&inside(1).to_string(), &cameras_network, &inside(9).to_string())?;
        for index in 0..CAMERAS.len() {
            cameras_network.ip(&format!("address add {}/24 dev uplink", address_of(index, inside(9))))?;
        }
        let login = format!("{CAMERA_USER}:{CAMERA_PASSWORD}");
        let model =
            Model { streams: &[MAIN, SUB], keyframe_s: 1, login: Some(&login), rain: Range::default() };
        let cameras = Cameras::start(&namespace(&cameras_name), &model)?;

        let recorder = self.host(id.clone(), Role::Recorder, inside(2), &router)?;
        let mut gateway = None;
        if special == Trait::HasGateway {
            gateway = Some(self.host(format!("{id}-nas"), Role::Gateway, inside(3), &router)?);
        } else {
            datacenter.ip(&format!("route add {}/24 via {outside}", inside(0)))?;
        }
        Ok(Shop {
            id,
            special,
            recorder,
            gateway,
            modem,
            router,
            _cameras: cameras,
            _cameras_network: cameras_network,
        })
    }
}

/// Returns another address of the same /24.
fn in_network(address: Ipv4Addr, host: u8) -> Ipv4Addr {
    let [first, second, third, _] = address.octets();
    Ipv4Addr::new(first, second, third, host)
}

/// Returns the name of a namespace in the form that a later run sweeps away.
fn namespace(name: &str) -> String {
    format!("hfw-{}-{name}", std::process::id())
}

/// Returns the folder with a fresh system of this version.
fn debian(version: &str) -> anyhow::Result<PathBuf> {
    let script = programs::in_checkout("ops/scripts/debian-system.sh")?;
    let output = Command::new(script).arg(version).stderr(Stdio::inherit()).output()?;
    ensure!(output.status.success(), "Debian {version} couldn't be made");
    Ok(String::from_utf8(output.stdout)?.trim().into())
}
