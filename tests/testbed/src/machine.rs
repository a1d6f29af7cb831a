//! A fresh Debian machine with systemd, for installing packages.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, ensure};
use nix::sched::{CloneFlags, setns};
use wan::netns::OwnedNamespace;

use crate::rig::{Process, wait_until};

const BOOT: Duration = Duration::from_secs(60);
const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/machine.sh");

/// A running machine. It ends when this is dropped, and nothing on it is kept.
pub struct Machine {
    process: Process,
    /// The machine stays off while this file exists.
    off_file: PathBuf,
}

/// What a machine is made of. By default it is a copy of this machine, with a disk that never fills.
#[derive(Clone, Copy, Default)]
pub struct Hardware<'a> {
    /// A folder with the system, such as `ops/scripts/debian-system.sh` makes.
    pub system: Option<&'a Path>,
    /// The size of a disk for `/var/lib/holdfast`. Its file lies beside the machine's log.
    pub disk_bytes: Option<u64>,
}

impl Machine {
    /// Starts a machine and waits until its services are running. Needs root.
    pub fn boot(log: &Path) -> anyhow::Result<Self> {
        Self::boot_on(Hardware::default(), log)
    }

    /// The same on other hardware.
    pub fn boot_on(hardware: Hardware<'_>, log: &Path) -> anyhow::Result<Self> {
        let off_file = log.with_extension("off");
        let mut command = vec!["env".to_owned(), format!("MACHINE_OFF={}", off_file.display())];
        command.extend(hardware.system.map(|system| format!("MACHINE_SYSTEM={}", system.display())));
        if let Some(bytes) = hardware.disk_bytes {
            let disk = log.with_extension("disk");
            File::create(&disk).with_context(|| format!("make {}", disk.display()))?.set_len(bytes)?;
            let made = Command::new("mkfs.ext4").args(["-q", "-m", "0"]).arg(&disk).status();
            ensure!(made.context("start mkfs.ext4")?.success(), "mkfs.ext4 has failed");
            command.push(format!("MACHINE_DISK={}", disk.display()));
        }
        // The script makes mounts, which nobody else shall see.
        command.extend(["unshare", "--mount", "bash", SCRIPT].map(String::from));
        let machine = Self { process: Process::start("machine", &command, None, log)?, off_file };
        machine.await_start()?;
        Ok(machine)
    }

    /// Ends all its processes at once, and waits until it has started again. Nothing that they have written is lost.
    pub fn cut_power(&self) -> anyhow::Result<()> {
        self.switch_off()?;
        self.switch_on()
    }

    /// Ends all its processes at once. Its kernel still answers in the network, unless its cable is pulled too.
    pub fn switch_off(&self) -> anyhow::Result<()> {
        File::create(&self.off_file)?;
        let killed = Command::new("kill").args(["-KILL", &self.init()?]).status()?;
        ensure!(killed.success(), "the machine has ended already");
        wait_until("the machine is off", BOOT, || Ok(self.init().is_err())).map(drop)
    }

    /// Starts a machine that was switched off, and waits until its services are running.
    pub fn switch_on(&self) -> anyhow::Result<()> {
        std::fs::remove_file(&self.off_file).context("the machine isn't off")?;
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

    /// Its network, which outlasts power cuts.
    pub fn network(&self) -> anyhow::Result<Network> {
        Ok(Network { member: self.process.id().to_string(), _keeper: None, _name: None })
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
    _name: Option<OwnedNamespace>,
}

impl Network {
    /// One without a machine, for cameras.
    pub fn new(log: &Path) -> anyhow::Result<Self> {
        let command =
            ["unshare", "--net", "sh", "-c", "ip link set lo up && echo ready && exec sleep infinity"];
        let mut keeper = Process::start("network", &command.map(String::from), None, log)?;
        keeper.await_line("ready", BOOT)?;
        Ok(Self { member: keeper.id().to_string(), _keeper: Some(keeper), _name: None })
    }

    /// The same with a name, by which a [`Modem`](crate::rig::Modem) or a server finds it.
    pub fn named(name: &str, log: &Path) -> anyhow::Result<Self> {
        let namespace = OwnedNamespace::new(name)?;
        let command = ["sh", "-c", "echo ready && exec sleep infinity"].map(String::from);
        let mut keeper = Process::start("network", &command, Some(name), log)?;
        keeper.await_line("ready", BOOT)?;
        Ok(Self { member: keeper.id().to_string(), _keeper: Some(keeper), _name: Some(namespace) })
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
        self.set_forwarding(true)
    }

    /// A router that doesn't forward drops packets silently, like a line that is cut.
    pub fn set_forwarding(&self, is_on: bool) -> anyhow::Result<()> {
        self.run(&["sysctl", &format!("net.ipv4.ip_forward={}", u8::from(is_on))])
    }

    /// Pulls the cable that leads from here to `other`, or puts it back.
    pub fn set_cable(&self, other: &Self, is_in: bool) -> anyhow::Result<()> {
        self.ip(&format!("link set to{} {}", other.member, if is_in { "up" } else { "down" }))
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

    /// Runs `work` on a thread in this network. The sockets that it opens stay there.
    pub fn enter<T: Send>(&self, work: impl FnOnce() -> anyhow::Result<T> + Send) -> anyhow::Result<T> {
        let namespace = self.namespace()?;
        let thread = move || {
            setns(namespace, CloneFlags::CLONE_NEWNET)?;
            work()
        };
        let done = std::thread::scope(|scope| scope.spawn(thread).join());
        done.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }

    /// The command line that runs `command` in this network.
    pub fn inside(&self, command: Vec<String>) -> Vec<String> {
        ["nsenter", "--net", "--target", &self.member].map(String::from).into_iter().chain(command).collect()
    }

    pub fn ip(&self, arguments: &str) -> anyhow::Result<()> {
        self.run(&Vec::from_iter(["ip"].into_iter().chain(arguments.split(' '))))
    }

    /// Runs a program of this machine in this network.
    pub fn run(&self, command: &[&str]) -> anyhow::Result<()> {
        let line = self.inside(command.iter().map(|&word| word.to_owned()).collect());
        let output = Command::new(&line[0]).args(&line[1..]).output()?;
        ensure!(
            output.status.success(),
            "{}: {}",
            command.join(" "),
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(())
    }
}
