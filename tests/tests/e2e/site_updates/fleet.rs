//! A hub and shops, each on a machine of its own with the packages. A router connects them and the shops' cameras.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::account;
use holdfast_tests::scene::{PATIENCE, camera};
use serde_json::Value;
use tempfile::TempDir;
use testbed::machine::{Machine, Network};
use testbed::oracle;
use testbed::rig::{CameraPlan, Process, programs, wait_until};
use wire::{SiteId, StreamId};

use super::refusals::installer_status;
use super::vendor::Vendor;
use crate::e2e::packages::package;
use crate::e2e::web_proxy::WebProxy;

/// Far less than the ten minutes for which a standby keeps the cameras after a failure.
const RETURN: Duration = Duration::from_secs(120);
const PROXY_LOGIN: &str = "anna:secret";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Protection {
    /// The hub may not connect to the camera.
    NoRoute,
    Standby,
    /// The camera serves one client at a time.
    StandbyInTurns,
}

pub(crate) struct Fleet {
    pub(crate) vendor: Vendor,
    /// Those that live.
    nodes: Vec<Machine>,
    pub(crate) shops: Vec<Shop>,
    proxy: Option<WebProxy>,
    router: Network,
    dir: TempDir,
}

pub(crate) struct Shop {
    pub(crate) id: String,
    pub(crate) machine: Machine,
    camera_log: PathBuf,
    _camera: Process,
    _lan: Network,
}

impl Fleet {
    /// Of a hub of three nodes, the third is dead.
    pub(crate) fn new(nodes: u8) -> anyhow::Result<Self> {
        let dir = tempfile::tempdir()?;
        let router = Network::new(&dir.path().join("router.log"))?;
        let forward = router.inside(["sysctl", "-q", "net.ipv4.ip_forward=1"].map(String::from).into());
        ensure!(Command::new(&forward[0]).args(&forward[1..]).status()?.success());
        let vendor = Vendor::new(dir.path().join("vendor"))?;
        let mut fleet = Self { vendor, nodes: Vec::new(), shops: Vec::new(), proxy: None, router, dir };
        for number in 1..=nodes {
            let (name, network) = (format!("hub-{number}"), format!("10.5.{number}"));
            let node = fleet.machine(&name, "holdfast-hub", &network)?;
            node.run(&match number {
                1 => format!("cd /root && dc-hub init {network}.2"),
                _ => fleet.hub().run(&format!("holdfast node invite {name} {network}.2"))?,
            })?;
            fleet.nodes.push(node);
        }
        if nodes == 3 {
            fleet.eventually("holdfast status --json", PATIENCE, |status| status["ok"] == true)?;
            fleet.nodes.pop();
            fleet.eventually("holdfast status --json", PATIENCE, |status| status["ok"] == false)?;
        }
        Ok(fleet)
    }

    /// Shops that are added from now on reach the hub only through a web proxy on the router.
    pub(crate) fn demand_proxy(&mut self) -> anyhow::Result<()> {
        let proxy = WebProxy::start_in(&self.router, PROXY_LOGIN)?;
        for number in 1..=self.nodes.len() {
            for target in [7443, 8443].map(|port| format!("10.5.{number}.2:{port}")) {
                proxy.allow(&target, target.parse()?);
            }
        }
        self.proxy = Some(proxy);
        self.router.ip("rule add from 10.6.0.0/16 to 10.5.0.0/16 blackhole")
    }

    pub(crate) fn hub(&self) -> &Machine {
        &self.nodes[0]
    }

    fn machine(&self, name: &str, package_name: &str, network: &str) -> anyhow::Result<Machine> {
        let machine = Machine::boot(&self.dir.path().join(format!("{name}.log")))?;
        self.router.connect(&format!("{network}.1"), &machine.network()?, &format!("{network}.2"))?;
        machine.copy(&package(package_name)?, "/root/package.deb")?;
        machine.run("dpkg --install /root/package.deb && rm /root/package.deb")?;
        Ok(machine)
    }

    /// It has pinned the vendor's key, and has the camera `till`.
    pub(crate) fn add_shop(&mut self, protection: Protection) -> anyhow::Result<()> {
        let number = self.shops.len() + 1;
        let (id, cameras) = (format!("shop-{number}"), format!("10.7.{number}"));
        let logs = self.dir.path().join(format!("{id}-cameras"));
        let (log, address) = (logs.with_extension("log"), format!("{cameras}.9"));
        let lan = Network::new(&log)?;
        self.router.connect(&format!("{cameras}.1"), &lan, &address)?;
        let in_turns = protection == Protection::StandbyInTurns;
        let plan = CameraPlan::new(
            "till",
            format!("{}{}", camera("till").spec, if in_turns { ",sessions=1" } else { "" }),
        );
        let mut server = Process::start(
            "cameras",
            &lan.inside(programs::cameras(&address, 554, &logs, &[plan])?),
            None,
            &log,
        )?;
        server.await_line("ready", PATIENCE)?;

        let machine = self.machine(&id, "holdfast-site", &format!("10.6.{number}"))?;
        let allow = if protection == Protection::NoRoute {
            String::new()
        } else {
            format!("--cameras {cameras}.0/24")
        };
        let join = self.hub().run(&format!("holdfast site add {id} {allow}"))?;
        machine.copy(&self.vendor.public_key(), "/root/minisign.pub")?;
        let option = |proxy: &WebProxy| {
            format!("--proxy http://{PROXY_LOGIN}@10.6.{number}.1:{}", proxy.address.port())
        };
        let proxy = self.proxy.as_ref().map(option).unwrap_or_default();
        machine.run(&format!("{} --update-key /root/minisign.pub {proxy}", join.trim()))?;
        self.eventually(&format!("holdfast camera list {id} --json"), PATIENCE, |list| {
            list["connected"] == true
        })?;
        self.hub().run(&format!(
            "holdfast camera add {id} till --url rtsp://{address}/till --single-session {in_turns}"
        ))?;
        self.shops.push(Shop { id, machine, camera_log: logs.join("till.log"), _camera: server, _lan: lan });
        Ok(())
    }

    /// `toml` is a fleet's file.
    pub(crate) fn apply(&self, toml: &str) -> anyhow::Result<()> {
        self.hub()
            .run(&format!(
                "cat > /root/fleet.toml <<'END'\n{toml}\nEND\nholdfast apply /root/fleet.toml --yes"
            ))
            .map(drop)
    }

    /// The JSON that a command prints at the hub, whether or not it fails.
    pub(crate) fn ask(&self, command: &str) -> anyhow::Result<Value> {
        let printed = self.hub().run(&format!("{command} || true"))?;
        Ok(serde_json::from_str(printed.lines().last().unwrap_or_default()).unwrap_or_default())
    }

    pub(crate) fn eventually(
        &self,
        command: &str,
        limit: Duration,
        holds: impl Fn(&Value) -> bool,
    ) -> anyhow::Result<()> {
        let waited =
            wait_until(&format!("`{command}` is as expected"), limit, || Ok(holds(&self.ask(command)?)));
        waited.map(drop).with_context(|| self.ask(command).unwrap_or_default().to_string())
    }

    /// Waits until a shop has its camera, and records it.
    pub(crate) fn await_home(&self, shop: &Shop) -> anyhow::Result<()> {
        self.eventually(&format!("holdfast why {} --json", shop.id), RETURN, |why| {
            why["known"]["life"] == "Home"
        })?;
        let is_recorded = |site: &Value| site["id"] == shop.id.as_str() && site["cameras"][0]["by"] == "site";
        self.eventually("holdfast status --json", PATIENCE, |status| {
            status["sites"].as_array().is_some_and(|sites| sites.iter().any(is_recorded))
        })
    }

    pub(crate) fn ensure_standby_stood_in(&self, shop: &Shop) -> anyhow::Result<()> {
        let decided = &self.ask(&format!("holdfast why {} --json", shop.id))?["decided"];
        let is_for_update = |one: &Value| one["event"]["Authority"].to_string().contains(r#""bye":"Update""#);
        ensure!(decided.as_array().is_some_and(|all| all.iter().any(is_for_update)), "{decided}");
        Ok(())
    }

    /// Runs `holdfast update` with a package, and its signature if it has one.
    pub(crate) fn update(&self, package: &Path, options: &str) -> anyhow::Result<Value> {
        self.hub().run("rm -f /root/site.deb*")?;
        self.hub().copy(package, "/root/site.deb")?;
        let signature = package.with_added_extension("minisig");
        if signature.exists() {
            self.hub().copy(&signature, "/root/site.deb.minisig")?;
        }
        let progress = self.ask(&format!("timeout 420 holdfast update /root/site.deb {options} --json"))?;
        eprintln!("{options}: {progress}");
        ensure!(progress.is_object(), "`holdfast update` has printed no result");
        Ok(progress)
    }

    /// Waits for the end of an update, which must have stopped at its first site for this reason, and dismisses it.
    pub(crate) fn has_stopped(&self, update: &Value, [state, words]: [&str; 2]) -> anyhow::Result<Value> {
        let ended = self.ask(&format!("holdfast update --show {} --timeout 420 --json", update["id"]))?;
        let has_failed = |site: &Value| site["state"] == state && site["detail"].to_string().contains(words);
        let sites = ended["sites"].as_array().with_context(|| format!("{update} {ended}"))?;
        ensure!(ended["state"] != "done" && sites.iter().any(has_failed), "expected `{words}`: {ended}");
        if ended["state"] == "stopped" {
            self.eventually("holdfast status --json", PATIENCE, |status| {
                status["problems"].to_string().contains("update_stopped")
            })?;
            self.hub().run(&format!("holdfast update --cancel {}", update["id"]))?;
        }
        Ok(ended)
    }

    /// Stops everything, and compares the frames that the cameras have sent with those in the archives.
    pub(crate) fn ensure_no_frame_is_missing(&self) -> anyhow::Result<()> {
        let shops = self.shops.iter().map(|shop| (&shop.machine, "site-agent", "site"));
        let machines: Vec<_> = shops.chain(self.nodes.iter().map(|node| (node, "dc-hub", "hub"))).collect();
        let mut archives = Vec::new();
        for (number, (machine, unit, folder)) in machines.into_iter().enumerate() {
            machine.run(&format!("systemctl stop {unit}"))?;
            let (folder, copy) = (
                machine.path(&format!("/var/lib/holdfast/{folder}"))?,
                self.dir.path().join(number.to_string()),
            );
            ensure!(Command::new("cp").arg("-r").args([&folder, &copy]).status()?.success());
            archives.push(account::open(&copy)?);
        }
        let archives: Vec<_> = archives.iter().collect();
        for shop in &self.shops {
            let recorded =
                oracle::read_merged(&archives, &SiteId::new(&shop.id)?, &StreamId::new("till", "main")?)?;
            let log = oracle::read_log(&shop.camera_log)?;
            let found = oracle::compare(&log, &recorded, &recorded)?;
            eprintln!("{}: {found:?}", shop.id);
            // The camera sends nothing while it has no client, so frames alone would not show every hole.
            let holes: Vec<_> =
                recorded.gaps.iter().filter(|(from, to)| to.since(*from) > Duration::from_secs(1)).collect();
            let is_whole =
                found.sent > 0 && found.recorded == found.sent && found.foreign == 0 && holes.is_empty();
            ensure!(is_whole, "{}: {found:?}, holes {holes:?}", shop.id);
        }
        Ok(())
    }

    /// Adds the machines' logs to an error.
    pub(crate) fn tell(&mut self, story: impl FnOnce(&mut Self) -> anyhow::Result<()>) -> anyhow::Result<()> {
        story(self).inspect_err(|_| {
            for machine in self.nodes.iter().chain(self.shops.iter().map(|shop| &shop.machine)) {
                let log =
                    machine.run("journalctl --lines 80 --unit dc-hub --unit site-agent --unit 'holdfast-*'");
                eprintln!("{}", log.unwrap_or_default());
            }
        })
    }
}

impl Shop {
    pub(crate) fn await_installer(&self, state: &str) -> anyhow::Result<()> {
        let now = || installer_status(&self.machine).unwrap_or_default();
        let waited = wait_until(&format!("the installer says `{state}`"), RETURN, || {
            Ok(now()["last"]["outcome"]["state"] == state)
        });
        waited.map(drop).with_context(|| now().to_string())
    }

    /// Waits until the installer has left nothing behind. dpkg, the files and the running agent must then be of this version.
    pub(crate) fn ensure_runs(&self, version: &str) -> anyhow::Result<()> {
        let is_clean =
            "test ! -e /var/lib/holdfast-installer/trial -a ! -e /etc/systemd/system/holdfast-trial.service";
        wait_until("the installer has cleaned up", RETURN, || Ok(self.machine.run(is_clean).is_ok()))?;
        let installed =
            self.machine.run("dpkg-query --show --showformat '${Status} ${Version}' holdfast-site")?;
        ensure!(installed == format!("install ok installed {version}"), "{}: {installed}", self.id);
        let marks = self.machine.run("ls /usr/share/doc/holdfast-site | grep + || true")?;
        ensure!(
            marks.trim() == if version.contains('+') { version } else { "" },
            "{} has files of {marks}",
            self.id
        );
        self.machine.run("systemctl is-active holdfast-installer.path && site-agent --version").map(drop)
    }

    pub(crate) fn agent_process(&self) -> anyhow::Result<String> {
        Ok(self.machine.run("systemctl show --property MainPID --value site-agent")?.trim().to_owned())
    }
}
