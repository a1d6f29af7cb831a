//! Asks dpkg, and lets it install.

use std::fs::{self, File};
use std::path::Path;

use anyhow::{Context, Result, ensure};
use rustix::fs::{FlockOperation, fcntl_lock, syncfs};
use rustix::io::Errno;
use update::{SITE_PACKAGE, Statement};

use crate::program::Program;

const DATABASE: &str = "/var/lib/dpkg";

/// The site's package, as dpkg knows it.
pub(crate) struct Installed {
    pub(crate) statement: Statement,
    /// Such as `install ok half-configured`.
    pub(crate) status: String,
}

impl Installed {
    pub(crate) fn is_whole(&self) -> bool {
        self.status.ends_with(" ok installed")
    }
}

pub(crate) fn query(arguments: &[&str]) -> Result<String> {
    Program::new("dpkg-query", arguments).run()
}

pub(crate) fn installed() -> Result<Installed> {
    let format = format!("${{Status}}\n{}", Statement::DPKG_FORMAT);
    let ask = || query(&["--show", "--showformat", &format, SITE_PACKAGE]);
    // A query that meets a running dpkg as it rewrites its database gets the state from before that run.
    let mut shown = ask();
    for _ in 0..5 {
        let earlier = std::mem::replace(&mut shown, ask());
        if earlier.is_ok_and(|earlier| shown.as_ref().is_ok_and(|shown| *shown == earlier)) {
            break;
        }
    }
    let shown = shown?;
    let (status, statement) = shown.split_once('\n').unwrap_or_default();
    let statement = statement.parse().ok().with_context(|| format!("{SITE_PACKAGE} is not installed"))?;
    Ok(Installed { statement, status: status.to_owned() })
}

fn show(package: &Path, format: &str) -> Result<String> {
    Program::new("dpkg-deb", &["--show", "--showformat", format]).on(package).run()
}

pub(crate) fn statement_in(package: &Path) -> Result<Statement> {
    show(package, Statement::DPKG_FORMAT)?.parse().ok().context("the package's control fields are incomplete")
}

/// 0 if the package doesn't say.
pub(crate) fn unpacked_bytes(package: &Path) -> Result<u64> {
    Ok(show(package, "${Installed-Size}")?.trim().parse::<u64>().unwrap_or(0).saturating_mul(1024))
}

/// The lock that apt takes. While it is held, nobody else installs anything, so nobody can be in the way of going back.
pub(crate) struct Lock {
    _file: File,
}

impl Lock {
    /// `None` while another program has it.
    pub(crate) fn take() -> Result<Option<Self>> {
        let file = File::options().create(true).append(true).open(Path::new(DATABASE).join("lock-frontend"));
        let file = file.context("open dpkg's lock")?;
        match fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Some(Self { _file: file })),
            Err(Errno::AGAIN | Errno::ACCESS) => Ok(None),
            Err(error) => Err(error).context("take dpkg's lock"),
        }
    }

    /// Finishing what somebody else began is the operator's decision.
    pub(crate) fn require_nothing_interrupted(&self) -> Result<()> {
        let mut changes = fs::read_dir(Path::new(DATABASE).join("updates"))?.flatten();
        let is_interrupted = changes.any(|file| file.file_name().to_string_lossy().parse::<u32>().is_ok());
        ensure!(!is_interrupted, "dpkg was interrupted earlier; run `dpkg --configure -a` at the site");
        Ok(())
    }

    /// What dpkg has done is on disk when this returns, whatever its configuration says.
    pub(crate) fn install(&self, package: &Path) -> Result<()> {
        let mut dpkg = Program::new("dpkg", &["--force-confdef", "--force-confold", "--install"]).on(package);
        // The last one keeps the package's script from restarting the agent.
        dpkg.command.envs([
            ("DEBIAN_FRONTEND", "noninteractive"),
            ("DPKG_FRONTEND_LOCKED", "1"),
            ("HOLDFAST_INSTALLER", "1"),
        ]);
        let installed = dpkg.run();
        for folder in ["/usr", "/etc", DATABASE] {
            syncfs(File::open(folder)?).with_context(|| format!("sync {folder}"))?;
        }
        installed.map(drop)
    }

    /// dpkg runs these scripts of the installed version before it replaces it.
    pub(crate) fn discard_removal_scripts(&self) -> Result<()> {
        for script in ["prerm", "postrm"] {
            let path = query(&["--control-path", SITE_PACKAGE, script])?;
            path.lines().try_for_each(fs::remove_file).with_context(|| format!("remove {path}"))?;
        }
        Ok(())
    }
}
