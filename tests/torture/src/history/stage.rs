//! The installation on which a history plays, and how its parts break and recover.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::clock::Clock;
use holdfast_tests::scene::{PATIENCE, STANDBY, site};
use testbed::rig::{
    BucketKind, Cables, CameraPlan, Daemon, GatewayLine, Modem, Network, Pair, Rig, RigPlan, Share,
    StoreKind, Switches, TestStore, Timeouts, eventually, wait_until,
};

use super::disks::{self, Disks, FREE_LOW_MB};
use super::model::{SECOND, Time};
use super::plan::{Fault, History, Layout, Machine, Operation, Plant, SITES, What};

pub(super) const CAMERA: &str = "till";
pub(super) const FRAMES_PER_S: i64 = 5;
/// Little, so that several histories can play at once.
const SMALL_CAMERA: &str = "size=64x48,kbit=40";
/// The camera behind a line that turns slow. It makes far more than the heartbeats, so that a line can carry only those.
const LARGE_CAMERA: &str = "size=384x216,kbit=400";
/// A changing line has this rate in every second turn.
const ROOMY_KBIT: u32 = 2000;
const LINE_TURN_S: u64 = 8;
/// 86 s. Histories shorten retentions, so expired footage stays locked in any case.
pub(super) const LOCK: &str = "lock_days = 0.001\nlock_past_retention = true";
/// Shorter than what the clocks jump by.
pub(super) const LONG_DAYS: u32 = 30;
const WAIT: Time = 30 * SECOND;
const START: Duration = Duration::from_secs(60);

pub(super) trait Lines: Network + Sized {
    fn cut(stage: &Stage<Self>, deaf: Machine, to: Option<Machine>) -> anyhow::Result<()>;
    fn heal(stage: &Stage<Self>) -> anyhow::Result<()>;
    fn slow_down(stage: &Stage<Self>, site: usize, kbit: u32) -> anyhow::Result<Modem>;
}

impl Lines for Switches {
    fn cut(stage: &Stage<Self>, deaf: Machine, to: Option<Machine>) -> anyhow::Result<()> {
        let deaf = stage.daemon(deaf);
        match to {
            Some(to) => deaf.drop_packets_from(stage.daemon(to)),
            None => {
                stage.daemons().filter(|other| other.name != deaf.name).try_for_each(|other| deaf.cut(other))
            }
        }
    }

    fn heal(stage: &Stage<Self>) -> anyhow::Result<()> {
        stage.daemons().try_for_each(Daemon::heal)
    }

    fn slow_down(stage: &Stage<Self>, site: usize, kbit: u32) -> anyhow::Result<Modem> {
        Modem::install(stage.sites[site].namespace.as_deref().context("a site has a namespace")?, "lan", kbit)
    }
}

impl Lines for Cables {
    fn cut(stage: &Stage<Self>, deaf: Machine, _: Option<Machine>) -> anyhow::Result<()> {
        let Machine::Site(site) = deaf else { anyhow::bail!("only the lines of sites can be cut here") };
        stage.sites[site].cable.cut()
    }

    fn heal(stage: &Stage<Self>) -> anyhow::Result<()> {
        stage.sites.iter().for_each(|site| drop(site.cable.heal())); // it fails where nothing is cut
        Ok(())
    }

    fn slow_down(stage: &Stage<Self>, site: usize, kbit: u32) -> anyhow::Result<Modem> {
        Modem::install(&stage.sites[site].cable.namespace, "wan", kbit)
    }
}

pub(super) struct Stage<N: Network> {
    pub(super) layout: Layout,
    /// Whether machines begin with the programs of the last release.
    pub(super) mixes_releases: bool,
    /// They go first, since a daemon can't end while its share hangs.
    disks: Disks,
    rig: Rig<N>,
    pub(super) store: Option<TestStore>,
    /// Only of machines whose clock goes wrong, since faking it takes much CPU time.
    clocks: BTreeMap<Machine, Clock>,
    /// Those that last, with the time at which each began.
    pub(super) faults: Vec<(Fault, std::time::Instant)>,
    /// The modem of the line that is slow now.
    modem: Option<Modem>,
    /// When the last fault ended, by the wall clock.
    pub(super) mended_at: Time,
    /// Machines that are gone for good, or haven't joined yet.
    pub(super) retired: Vec<Machine>,
    /// When each machine was last switched off.
    boots: BTreeMap<Machine, Time>,
    dir: tempfile::TempDir,
}

impl<N: Network> Deref for Stage<N> {
    type Target = Rig<N>;

    fn deref(&self) -> &Rig<N> {
        &self.rig
    }
}

impl<N: Lines> Stage<N> {
    /// With a `release`, the machines that the history updates begin with its programs.
    pub(super) fn new(network: N, history: &History, release: Option<&Path>) -> anyhow::Result<Self> {
        let layout = history.layout;
        let dir = tempfile::Builder::new().prefix("holdfast-history-").tempdir().context("make a folder")?;
        let sites = (0..SITES).map(|number| {
            let site =
                site(&format!("shop-{number}"), vec![CameraPlan::new(CAMERA, camera_spec(history, number))]);
            match number {
                1 if layout.pair_and_gateway => site.beside_first(),
                2 if layout.pair_and_gateway => site.with_gateway(GatewayLine::Wan),
                _ => site,
            }
        });
        let timeouts = Timeouts { start: START, ..Timeouts::default() };
        let rig = Rig::on(
            network,
            dir.path(),
            RigPlan {
                timeouts,
                free_low_mb: Some(FREE_LOW_MB),
                ..RigPlan::new(layout.nodes, sites.collect(), STANDBY)
            },
        )?;
        let start_store = || match layout.locked {
            true => TestStore::with_versions(BucketKind::Lockable, dir.path()),
            false => TestStore::start(StoreKind::Directory, dir.path()),
        };
        let (store, lock) =
            (layout.store.then(start_store).transpose()?, if layout.locked { LOCK } else { "" });
        let more = format!("expire_every_s = 1\ncache_mb = 0\n{lock}");
        store.iter().try_for_each(|store| store.configure(&rig.hubs, &more))?;
        let mut disks = Disks::default();
        rig.daemons().try_for_each(|daemon| disks.add_first(daemon))?;
        let mut stage = Self {
            layout,
            rig,
            store,
            clocks: BTreeMap::new(),
            faults: Vec::new(),
            modem: None,
            mended_at: Time::MIN,
            mixes_releases: release.is_some(),
            retired: Vec::new(),
            boots: BTreeMap::new(),
            disks,
            dir,
        };
        stage.configure()?;
        for (node, hub) in stage.hubs.iter().enumerate().filter(|_| history.has_domains()) {
            hub.set_domain(&super::domains::name_of(layout.domain_of(node)))?;
        }
        for step in &history.steps {
            match step.what {
                What::Break { fault: Fault::WrongClock { node, .. }, .. } => {
                    stage.fake_clock(Machine::Node(node))?
                }
                What::Break { fault: Fault::ClocksJump { .. }, .. } => {
                    layout.machines().try_for_each(|machine| stage.fake_clock(machine))?;
                }
                What::Break { fault: Fault::BootWithWrongClock { site, .. }, .. } => {
                    stage.fake_clock(Machine::Site(site))?;
                }
                What::Break { fault: Fault::HungDisk { site }, .. } => {
                    stage.disks.add_share(site, &stage.rig.sites[site])?;
                }
                What::Break { fault: Fault::ReadOnlyDisk { site }, .. } => {
                    stage.disks.add_fragile(site, &stage.rig.sites[site])?;
                }
                What::Do { operation: Operation::Update(machine), .. } => {
                    stage.daemon(machine).install(Some(release.context("this history needs --release")?));
                }
                _ => {}
            }
        }
        Ok(stage)
    }

    fn configure(&self) -> anyhow::Result<()> {
        if self.layout.encrypt {
            self.encrypt_sites()?;
        }
        let wait_s = self.wait() / SECOND;
        for node in &self.hubs {
            node.change(|text| {
                text.replace("\n[vault]\n", &format!("\n[vault]\nkeep_days_max = {LONG_DAYS}\n"))
            })?;
            if self.layout.waits {
                node.set_wait(wait_s.try_into()?)?;
            }
        }
        let fleet = format!("\n[fleet]\nkeep_days_min = 0\nshorten_after_s = {}\n", wait_s.max(1));
        self.sites.iter().try_for_each(|site| site.change(|text| text.replace("\n[fleet]\n", &fleet)))
    }

    /// How long a shorter retention waits at least.
    pub(super) fn wait(&self) -> Time {
        if self.layout.waits { WAIT } else { 0 }
    }

    fn fake_clock(&mut self, machine: Machine) -> anyhow::Result<()> {
        let daemon = self.daemon(machine);
        let clock = Clock::in_folder(self.dir.path(), &format!("clock-{}", daemon.name), "+0")?;
        clock.attach(daemon)?;
        self.clocks.insert(machine, clock);
        Ok(())
    }

    fn set_clocks(&self) -> anyhow::Result<()> {
        self.clocks.iter().try_for_each(|(machine, clock)| {
            let errors = self.faults.iter().map(|(fault, _)| match *fault {
                Fault::WrongClock { node, days } if *machine == Machine::Node(node) => 24 * days,
                Fault::ClocksJump { days } => 24 * days,
                Fault::BootWithWrongClock { site, hours } if *machine == Machine::Site(site) => hours,
                _ => 0,
            });
            clock.set(&format!("{:+}h", errors.sum::<i32>()))
        })
    }

    /// The sites start last, so that nothing is acknowledged before the store's rules apply.
    pub(super) fn start_all(&self) -> anyhow::Result<()> {
        (0..self.hubs.len()).try_for_each(|node| self.start(Machine::Node(node)))?;
        self.store.iter().try_for_each(|store| store.init(&self.hubs[0]).map(drop))?;
        if self.layout.pair_and_gateway {
            self.prepare_pair(Pair::FIRST)?;
        }
        for site in 0..SITES {
            if self.cameras_of(site) == site {
                self.start_cameras(site)?;
            }
            if !self.retired.contains(&Machine::Site(site)) {
                self.start(Machine::Site(site))?;
                self.start_gateway(site)?;
            }
        }
        if self.layout.pair_and_gateway {
            self.pair(Pair::FIRST, "")?;
            self.await_pair(Pair::FIRST, 1)?;
        }
        if self.layout.encrypt {
            self.hubs[0].init_encryption(self.dir())?;
            self.hubs[0].confirm_addresses(SITES - self.retired.len())?;
        }
        self.sites.iter().filter(|site| site.is_running()).try_for_each(|site| {
            eventually(&format!("{} records", site.name), PATIENCE, || {
                let status = self.hubs[0].get("/status")?;
                ensure!(
                    status["recording"][&site.name]["cameras"][0]["recorded_now"] == true,
                    "{}",
                    status["problems"]
                );
                Ok(())
            })
        })
    }

    /// The site whose camera server this one records.
    pub(super) fn cameras_of(&self, site: usize) -> usize {
        self.layout.building_of(site)
    }

    pub(super) fn daemon(&self, machine: Machine) -> &Daemon {
        match machine {
            Machine::Node(node) => &self.hubs[node],
            Machine::Site(site) => &self.sites[site],
        }
    }

    /// Below `/api/v1`.
    pub(super) fn camera_path(&self, site: usize) -> String {
        format!("/sites/{}/cameras/{CAMERA}", self.sites[site].name)
    }

    pub(super) fn start(&self, machine: Machine) -> anyhow::Result<()> {
        self.daemon(machine).start()
    }

    pub(super) fn power_off(&mut self, machine: Machine) -> anyhow::Result<()> {
        // A process can't end while it has a file open on a share that hangs.
        let hung = match machine {
            Machine::Site(site) if self.has(Fault::HungDisk { site }) => Some(self.disks.share(site)?),
            _ => None,
        };
        hung.map(Share::answer).transpose()?;
        self.daemon(machine).power_off()?;
        hung.map(Share::hang).transpose()?;
        self.boots.insert(machine, wire::clock::wall().0);
        Ok(())
    }

    /// When its present boot began, or [`Time::MIN`] for the first. Only those through [`Self::power_off`] count.
    pub(super) fn last_boot(&self, machine: Machine) -> Time {
        self.boots.get(&machine).copied().unwrap_or(Time::MIN)
    }

    /// Starts a machine that is switched off, as far as its fault allows.
    pub(super) fn boot(&self, machine: Machine) -> anyhow::Result<()> {
        self.restart_ended();
        match self.has(Fault::Pause(machine)) {
            true => self.daemon(machine).freeze(),
            false => Ok(()),
        }
    }

    pub(super) fn has(&self, fault: Fault) -> bool {
        self.faults.iter().any(|(lasting, _)| *lasting == fault)
    }

    pub(super) fn is_broken(&self, machine: Machine) -> bool {
        self.faults.iter().any(|(fault, _)| fault.subject() == Some(machine))
    }

    pub(super) fn has_disk_fault(&self, machine: Machine) -> bool {
        self.faults.iter().any(|(fault, _)| {
            matches!(fault, Fault::FullDisk(_) | Fault::HungDisk { .. } | Fault::ReadOnlyDisk { .. })
                && fault.subject() == Some(machine)
        })
    }

    /// Whether no fault has lasted or ended since then.
    pub(super) fn is_calm_since(&self, time: Time) -> bool {
        self.faults.is_empty() && self.mended_at <= time
    }

    /// Whether it can be asked.
    pub(super) fn answers(&self, machine: Machine) -> bool {
        self.daemon(machine).is_running() && !self.has(Fault::Pause(machine))
    }

    pub(super) fn answering_nodes(&self) -> Vec<usize> {
        (0..self.hubs.len()).filter(|node| self.answers(Machine::Node(*node))).collect()
    }

    /// Does what a service manager does for a daemon that has ended by itself, as one may with a full disk.
    pub(super) fn restart_ended(&self) {
        for machine in self.layout.machines() {
            let is_down = self.retired.contains(&machine) || self.has(Fault::Kill(machine));
            if !is_down
                && self.daemon(machine).await_end(Duration::ZERO)
                && let Err(error) = self.start(machine)
            {
                eprintln!("{machine:?} doesn't start: {error:#}");
            }
        }
    }

    /// `false` if its subject is gone or broken already.
    pub(super) fn inflict(&mut self, fault: Fault) -> anyhow::Result<bool> {
        // Filling a full disk again also takes the reserve that its daemon has released.
        if let Fault::FullDisk(machine) = fault
            && self.has(fault)
        {
            return disks::take_free_room(&self.daemon(machine).store).map(|()| false);
        }
        let is_gone = |machine: Machine| !self.daemon(machine).is_running();
        if self.faults.iter().any(|(lasting, _)| lasting.collides_with(fault))
            || fault.subject().is_some_and(is_gone)
        {
            return Ok(false);
        }
        self.faults.push((fault, wire::clock::now()));
        match fault {
            Fault::Kill(machine) => drop(self.daemon(machine).kill()?),
            Fault::Pause(machine) => self.daemon(machine).freeze()?,
            Fault::FullDisk(machine) => disks::fill(&self.daemon(machine).store)?,
            Fault::HungDisk { site } => self.disks.share(site)?.hang()?,
            Fault::ReadOnlyDisk { site } => self.disks.fragile(site)?.turn_read_only()?,
            Fault::BootWithWrongClock { site, .. } => {
                self.power_off(Machine::Site(site))?;
                self.apply_cuts()?;
                self.set_clocks()?;
                self.start(Machine::Site(site))?;
            }
            Fault::CutOff(_) | Fault::OneWayCut(..) => self.apply_cuts()?,
            Fault::WrongClock { .. } | Fault::ClocksJump { .. } => self.set_clocks()?,
            Fault::StoreAway => self.store.as_ref().context("there is no store")?.take_away()?,
            Fault::ThinLine { site, kbit } | Fault::ChangingLine { site, kbit } => {
                self.modem = Some(N::slow_down(self, site, kbit)?);
            }
        }
        Ok(true)
    }

    pub(super) fn mend(&mut self, fault: Fault) -> anyhow::Result<()> {
        self.faults.retain(|(other, _)| *other != fault);
        match fault {
            Fault::Kill(_) => self.restart_ended(),
            Fault::Pause(machine) => self.daemon(machine).thaw()?,
            Fault::FullDisk(machine) => disks::give_room(&self.daemon(machine).store)?,
            Fault::HungDisk { site } => self.disks.share(site)?.answer()?,
            Fault::ReadOnlyDisk { site } => {
                self.power_off(Machine::Site(site))?;
                self.disks.fragile(site)?.repair()?;
                self.restart_ended();
            }
            Fault::BootWithWrongClock { .. } => {
                self.apply_cuts()?;
                self.set_clocks()?;
            }
            Fault::CutOff(_) | Fault::OneWayCut(..) => self.apply_cuts()?,
            Fault::WrongClock { .. } | Fault::ClocksJump { .. } => self.set_clocks()?,
            Fault::StoreAway => self.store.as_ref().context("there is no store")?.bring_back()?,
            Fault::ThinLine { .. } | Fault::ChangingLine { .. } => {
                self.modem.take().context("no line is slow")?.remove()?;
            }
        }
        self.mended_at = wire::clock::wall().0;
        Ok(())
    }

    /// Gives a changing line the rate of its present turn.
    pub(super) fn change_line(&self) -> anyhow::Result<()> {
        for (fault, since) in &self.faults {
            if let (Fault::ChangingLine { kbit, .. }, Some(modem)) = (fault, &self.modem) {
                let is_thin = (since.elapsed().as_secs() / LINE_TURN_S).is_multiple_of(2);
                modem.set_rate(if is_thin { *kbit } else { ROOMY_KBIT })?;
            }
        }
        Ok(())
    }

    /// Cuts that last are open for a moment, so they count as new.
    fn apply_cuts(&mut self) -> anyhow::Result<()> {
        N::heal(self)?;
        for index in 0..self.faults.len() {
            match self.faults[index].0 {
                Fault::CutOff(machine) => N::cut(self, machine, None)?,
                Fault::BootWithWrongClock { site, .. } => N::cut(self, Machine::Site(site), None)?,
                Fault::OneWayCut(deaf, to) => N::cut(self, deaf, Some(to))?,
                _ => continue,
            }
            self.faults[index].1 = wire::clock::now();
        }
        Ok(())
    }

    /// Kills a node and empties its vault, and with `all` its control log too.
    pub(super) fn lose_disks(&self, node: usize, all: bool) -> anyhow::Result<()> {
        self.hubs[node].power_off()?;
        empty(&self.hubs[node].store)?;
        if all { empty(&self.control_dir(node)) } else { Ok(()) }
    }

    /// The folders that a machine writes to, each with the place of its snapshot.
    fn snapshot_folders(&self, machine: Machine) -> Vec<(PathBuf, PathBuf)> {
        let daemon = self.daemon(machine);
        let mut folders = vec![daemon.store.clone()];
        match machine {
            Machine::Node(node) => folders.push(self.control_dir(node)),
            Machine::Site(site) => folders.extend(self.disks.additional_of(site)),
        }
        let copy = |number: usize| self.dir.path().join(format!("snapshots/{}/{number}", daemon.name));
        folders.into_iter().zip((0..).map(copy)).collect()
    }

    /// The daemon stands still meanwhile, so the snapshot is of one moment.
    pub(super) fn take_snapshot(&self, machine: Machine) -> anyhow::Result<()> {
        let (daemon, runs) = (self.daemon(machine), self.answers(machine));
        if runs {
            daemon.freeze()?;
            let state = format!("/proc/{}/stat", daemon.process_id()?);
            wait_until(
                "it stands still",
                PATIENCE,
                || Ok(std::fs::read_to_string(&state)?.contains(") T ")),
            )?;
        }
        self.snapshot_folders(machine).iter().try_for_each(|(folder, copy)| replace(copy, folder))?;
        if runs { daemon.thaw() } else { Ok(()) }
    }

    pub(super) fn go_back(&mut self, machine: Machine) -> anyhow::Result<()> {
        self.power_off(machine)?;
        self.snapshot_folders(machine).iter().try_for_each(|(folder, copy)| replace(folder, copy))?;
        self.boot(machine)
    }

    pub(super) fn keep_evidence(&mut self) {
        self.dir.disable_cleanup(true);
        self.disks.keep_copies();
        eprintln!("the logs and a copy of each disk are kept in {}", self.dir.path().display());
    }
}

/// The camera server's settings for a site's camera.
fn camera_spec(history: &History, site: usize) -> String {
    let mut slowed = history.steps.iter().filter_map(|step| match step.what {
        What::Break { fault, .. } => fault.slowed_site(),
        _ => None,
    });
    let is_slowed = slowed.any(|slowed| history.layout.building_of(slowed) == site);
    let lacks_frames = history.steps.iter().any(|step| step.what == What::Plant(Plant::FewerFrames));
    let fps = FRAMES_PER_S - i64::from(lacks_frames);
    format!("codec=h264,fps={fps},gop={fps},{}", if is_slowed { LARGE_CAMERA } else { SMALL_CAMERA })
}

pub(super) fn empty(folder: &Path) -> anyhow::Result<()> {
    std::fs::create_dir_all(folder)?;
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() { std::fs::remove_dir_all(path) } else { std::fs::remove_file(path) }?;
    }
    Ok(())
}

/// Gives `folder` the content of `by`.
fn replace(folder: &Path, by: &Path) -> anyhow::Result<()> {
    empty(folder)?;
    let copied = Command::new("cp").args(["-aT", "--sparse=never"]).arg(by).arg(folder).status()?;
    ensure!(copied.success(), "can't copy {}", by.display());
    Ok(())
}
