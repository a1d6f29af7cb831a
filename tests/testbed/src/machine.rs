//! A fresh Debian machine with systemd, for installing packages.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, ensure};

use crate::rig::{Process, wait_until};

const BOOT: Duration = Duration::from_secs(60);
const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/machine.sh");

/// A running machine. It ends when this is dropped, and nothing on it is kept.
pub struct Machine {
    process: Process,
}

impl Machine {
    /// Starts a machine and waits until its services are running. Needs root.
    pub fn boot(log: &Path) -> anyhow::Result<Self> {
        // The script makes mounts, which nobody else shall see.
        let command = ["unshare", "--mount", "bash", SCRIPT].map(String::from);
        let machine = Self { process: Process::start("machine", &command, None, log)? };
        machine.await_start()?;
        Ok(machine)
    }

    /// Ends all its processes at once, and waits until it has started again. Nothing that they have written is lost.
    pub fn cut_power(&self) -> anyhow::Result<()> {
        let init = self.init()?;
        ensure!(
            Command::new("kill").args(["-KILL", &init]).status()?.success(),
            "the machine has ended already"
        );
        wait_until("the machine is off", BOOT, || Ok(self.init().is_ok_and(|next| next != init)))?;
        self.await_start()
    }

    fn await_start(&self) -> anyhow::Result<()> {
        let started = wait_until("the machine has started", BOOT, || {
            // Degraded: some other service of this machine's file system can't run in namespaces.
            let state = self.run("systemctl is-system-running || true").unwrap_or_default();
            Ok(["running", "degraded"].contains(&state.trim()))
        });
        started.map(drop)
    }

    /// Runs a shell command as root and returns what it prints.
    pub fn run(&self, command: &str) -> anyhow::Result<String> {
        self.run_with(command, Stdio::null())
    }

    /// Copies a file to the machine.
    pub fn copy(&self, file: &Path, to: &str) -> anyhow::Result<()> {
        let file = File::open(file).with_context(|| format!("open {}", file.display()))?;
        self.run_with(&format!("cat > {to}"), file.into()).map(drop)
    }

    /// Where a file of the machine can be opened from outside.
    pub fn path(&self, absolute: &str) -> anyhow::Result<PathBuf> {
        Ok(format!("/proc/{}/root{absolute}", self.init()?).into())
    }

    pub fn network(&self) -> anyhow::Result<Network> {
        Ok(Network { member: self.init()?, _keeper: None })
    }

    /// The id of its first process.
    fn init(&self) -> anyhow::Result<String> {
        let child_of = |parent: &str| {
            let child = std::fs::read_to_string(format!("/proc/{parent}/task/{parent}/children"));
            let child = child.context("find the machine's first process")?;
            ensure!(!child.trim().is_empty(), "the machine hasn't started yet, or has ended");
            Ok(child.trim().to_owned())
        };
        child_of(&child_of(&self.process.id().to_string())?)
    }

    fn run_with(&self, command: &str, input: Stdio) -> anyhow::Result<String> {
        let output = Command::new("nsenter")
            .args(["--target", &self.init()?, "--all", "--root", "--wd", "env", "--ignore-environment"])
            .args(["PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "LC_ALL=C.UTF-8"])
            .args(["DEBIAN_FRONTEND=noninteractive", "bash", "-euo", "pipefail", "-c", command])
            .stdin(input)
            .output()
            .context("start nsenter")?;
        let (printed, errors) =
            (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        ensure!(output.status.success(), "`{command}` failed:\n{printed}{errors}");
        Ok(printed.into_owned())
    }
}

/// A network namespace without a way to the outside.
pub struct Network {
    /// The id of a process in it.
    member: String,
    _keeper: Option<Process>,
}

impl Network {
    /// One without a machine, for cameras.
    pub fn new(log: &Path) -> anyhow::Result<Self> {
        let command =
            ["unshare", "--net", "sh", "-c", "ip link set lo up && echo ready && exec sleep infinity"];
        let mut keeper = Process::start("network", &command.map(String::from), None, log)?;
        keeper.await_line("ready", BOOT)?;
        Ok(Self { member: keeper.id().to_string(), _keeper: Some(keeper) })
    }

    /// Lays a cable with a /24 to `other`, whose default route then leads here.
    pub fn connect(&self, address: &str, other: &Self, other_address: &str) -> anyhow::Result<()> {
        let port = format!("to{}", other.member);
        self.ip(&format!("link add {port} type veth peer name uplink netns {}", other.member))?;
        for (network, address, port) in [(self, address, port.as_str()), (other, other_address, "uplink")] {
            network.ip(&format!("address add {address}/24 dev {port}"))?;
            network.ip(&format!("link set {port} up"))?;
        }
        other.ip(&format!("route add default via {address}"))
    }

    /// Makes this network the router of a /24, into whose switch others can be [plugged](Self::plug).
    pub fn add_switch(&self, address: &str) -> anyhow::Result<()> {
        self.ip("link add switch up type bridge")?;
        self.ip(&format!("address add {address}/24 dev switch"))?;
        let line = self.inside(["sysctl", "net.ipv4.ip_forward=1"].map(String::from).into());
        let output = Command::new(&line[0]).args(&line[1..]).output()?;
        ensure!(output.status.success(), "sysctl: {}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }

    /// Lays a cable from the switch at `address` to `other`, whose default route then leads here.
    pub fn plug(&self, address: &str, other: &Self, other_address: &str) -> anyhow::Result<()> {
        let port = format!("to{}", other.member);
        self.ip(&format!(
            "link add {port} up master switch type veth peer name uplink netns {}",
            other.member
        ))?;
        other.ip(&format!("address add {other_address}/24 dev uplink"))?;
        other.ip("link set uplink up")?;
        other.ip(&format!("route add default via {address}"))
    }

    /// For `setns`.
    pub fn namespace(&self) -> std::io::Result<std::fs::File> {
        std::fs::File::open(format!("/proc/{}/ns/net", self.member))
    }

    /// The command line that runs `command` in this network.
    pub fn inside(&self, command: Vec<String>) -> Vec<String> {
        ["nsenter", "--net", "--target", &self.member].map(String::from).into_iter().chain(command).collect()
    }

    pub fn ip(&self, arguments: &str) -> anyhow::Result<()> {
        let line = self.inside(vec!["ip".to_owned()]);
        let output = Command::new(&line[0]).args(&line[1..]).args(arguments.split(' ')).output()?;
        ensure!(output.status.success(), "ip {arguments}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }
}
