//! Carries out the steps of an installation on this machine.

use std::fs::File;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use rustix::fs::{FallocateFlags, fallocate, statvfs};
use rustix::io::Errno;
use update::{Places, SITE_PACKAGE, Statement};

use crate::folder::{self, Folder};
use crate::installation::{AgentBefore, Journal, Machine, Record};
use crate::verdict::{Look, Trial};
use crate::{dpkg, spool, systemd, way_back};

const LOOK_INTERVAL: Duration = Duration::from_millis(500);
const LOCK_WAIT: Duration = Duration::from_secs(180);
/// The machine may just have started.
const AGENT_WAIT: Duration = Duration::from_secs(60);
/// For dpkg's database and the installer's own files.
const SPARE_BYTES: u64 = 32 << 20;

pub(crate) struct Host {
    spool: PathBuf,
    folder: Folder,
    /// Kept until the installation is over.
    dpkg: Option<dpkg::Lock>,
}

/// Asks until there is an answer. `ask` is told how much time has passed.
fn poll<T>(mut ask: impl FnMut(Duration) -> Result<Option<T>>) -> Result<T> {
    let began = wire::clock::now();
    loop {
        if let Some(answer) = ask(wire::clock::since(began))? {
            return Ok(answer);
        }
        std::thread::sleep(LOOK_INTERVAL);
    }
}

fn wait_for_dpkg() -> Result<dpkg::Lock> {
    let seconds = LOCK_WAIT.as_secs();
    poll(|waited| {
        ensure!(waited < LOCK_WAIT, "another program, such as apt, has used dpkg for more than {seconds} s");
        dpkg::Lock::take()
    })
}

impl Host {
    pub(crate) fn new(places: &Places) -> Self {
        Self { spool: places.spool.clone(), folder: Folder::of(places), dpkg: None }
    }

    fn dpkg(&mut self) -> Result<&dpkg::Lock> {
        let lock = self.dpkg.take().map_or_else(wait_for_dpkg, Ok)?;
        Ok(self.dpkg.insert(lock))
    }

    fn look(&self) -> Result<Look> {
        let systemd::AgentUnit { invocation, has_ended } = systemd::agent()?;
        let report = spool::read_json(&self.spool, Places::HEALTH);
        Ok(Look { boot_us: wire::clock::boot_us(), invocation, has_ended, report })
    }

    /// dpkg unpacks a version beside the one that it replaces, in both directions.
    fn make_room(&self) -> Result<()> {
        let back = dpkg::unpacked_bytes(&self.folder.earlier_package)? + SPARE_BYTES;
        match fallocate(File::create(&self.folder.ballast)?, FallocateFlags::empty(), 0, back) {
            Ok(()) | Err(Errno::OPNOTSUPP) => {}
            Err(error) => return Err(error).context("keep room for going back"),
        }
        let needed = dpkg::unpacked_bytes(&self.folder.new_package)?.saturating_add(SPARE_BYTES);
        let free = statvfs("/usr").map(|disk| disk.f_bavail.saturating_mul(disk.f_frsize))?;
        ensure!(
            free >= needed,
            "the package needs {} MiB in /usr, and {} MiB are free",
            needed >> 20,
            free >> 20
        );
        Ok(())
    }

    /// A trial would say nothing about the new version if the earlier one couldn't pass it either.
    fn working_agent(&self) -> Result<AgentBefore> {
        poll(|waited| {
            let (look, is_late) = (self.look()?, waited >= AGENT_WAIT);
            let health =
                look.health().filter(|health| health.is_connected && (is_late || !health.is_starting));
            ensure!(health.is_some() || !is_late, "the agent doesn't run, or isn't connected to the hub");
            Ok(health.map(|health| AgentBefore {
                invocation: health.invocation.clone(),
                recording: health.recording.clone(),
            }))
        })
    }
}

impl Machine for Host {
    fn guard(&mut self) -> Result<()> {
        folder::replace(&self.folder.program, File::open("/proc/self/exe")?, 0o700)?;
        systemd::add_trial(&self.folder)
    }

    fn save(&mut self, journal: &Journal) -> Result<()> {
        self.folder.save(journal)
    }

    fn publish(&mut self, record: &Record) -> Result<()> {
        self.folder.publish(record)
    }

    fn prepare(&mut self, journal: &Journal) -> Result<AgentBefore> {
        let mut prepare = || {
            self.dpkg()?.require_nothing_interrupted()?;
            let installed = dpkg::installed()?;
            let status = &installed.status;
            ensure!(
                !status.starts_with("hold "),
                "{SITE_PACKAGE} is on hold at the site; see `apt-mark unhold`"
            );
            ensure!(
                installed.is_whole(),
                "dpkg has {SITE_PACKAGE} as \"{status}\"; install it again at the site"
            );
            ensure!(
                installed.statement == journal.earlier,
                "somebody has installed another version meanwhile"
            );
            way_back::build(&self.folder).context("keep the installed version")?;
            self.make_room()?;
            self.working_agent()
        };
        // If the disk is full, the refusal needs some room to be noted.
        prepare().inspect_err(|_| {
            let Folder { new_package, earlier_package, earlier_files, ballast, .. } = &self.folder;
            for large in [new_package, earlier_package, earlier_files, ballast] {
                let _ = folder::remove(large);
            }
        })
    }

    fn install(&mut self, _: &Journal) -> Result<()> {
        let package = self.folder.new_package.clone();
        self.dpkg()?.install(&package)
    }

    fn restart_agent(&mut self) -> Result<()> {
        systemd::restart_agent()
    }

    fn watch(&mut self, journal: &Journal) -> Result<()> {
        let mut trial = Trial::new(&journal.before.recording, journal.trial_max);
        poll(|elapsed| Ok(trial.judge(elapsed, &self.look()?)))?.map_err(|why| anyhow!(why))
    }

    fn put_back(&mut self, journal: &Journal) -> Result<()> {
        folder::remove(&self.folder.ballast)?;
        folder::remove(&self.folder.new_package)?;
        let package = self.folder.earlier_package.clone();
        let dpkg = self.dpkg()?;
        // An operator who has installed a third version between two attempts has had the last word.
        let is_third = |found: &Statement| ![&journal.earlier, &journal.new].contains(&found);
        if dpkg::installed().is_ok_and(|found| found.is_whole() && is_third(&found.statement)) {
            return Ok(());
        }
        // dpkg also fails for other packages' triggers, which don't matter here.
        let is_back =
            || dpkg::installed().is_ok_and(|now| now.is_whole() && now.statement == journal.earlier);
        let install = || dpkg.install(&package).or_else(|error| if is_back() { Ok(()) } else { Err(error) });
        install().or_else(|_| dpkg.discard_removal_scripts().and_then(|()| install()))
    }

    fn invocation(&mut self) -> Result<String> {
        Ok(systemd::agent()?.invocation)
    }

    fn unlock_dpkg(&mut self) {
        self.dpkg = None;
    }

    fn remove_journal(&mut self) -> Result<()> {
        folder::remove(&self.folder.journal)
    }

    fn clean_up(&mut self) -> Result<()> {
        folder::remove(&self.folder.trial)?;
        systemd::remove_trial()
    }
}
