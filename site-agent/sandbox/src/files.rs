//! Which files a confined program can open.

use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};

use landlock::{
    ABI, Access, AccessFs, BitFlags, CompatLevel, Compatible, PathBeneath, PathFd, Ruleset, RulesetAttr,
    RulesetCreatedAttr, Scope,
};

/// Every confined program can read these.
pub const SYSTEM_FOLDERS: [&str; 4] = ["/usr", "/lib", "/lib64", "/bin"];
/// Where programs are looked for.
pub const PATH: &str = "/usr/bin:/bin";
const LIBRARY_INDEX: &str = "/etc/ld.so.cache";
/// What interpreters and numeric libraries look at when they start.
const FOR_MODULES: [&str; 9] = [
    "/dev/urandom",
    "/dev/random",
    "/etc/alternatives",
    "/etc/ssl/openssl.cnf",
    "/proc/cpuinfo",
    "/proc/meminfo",
    "/sys/devices/system/cpu",
    "/sys/devices/system/node",
    "/sys/kernel/mm/transparent_hugepage",
];

pub fn find_program(name: &str) -> Option<PathBuf> {
    PATH.split(':').map(|folder| Path::new(folder).join(name)).find(|program| program.is_file())
}

/// Whether Landlock keeps signals inside the sandbox, which it does since Linux 6.12.
pub(crate) fn confines_signals() -> bool {
    Ruleset::default().set_compatibility(CompatLevel::HardRequirement).scope(Scope::Signal).is_ok()
}

/// Landlock rules. They also keep a program from tracing others, and from reading their memory and environment.
pub(crate) struct FileRules(Vec<(PathBuf, BitFlags<AccessFs>)>);

impl FileRules {
    pub(crate) fn system() -> Self {
        Self(Vec::new()).read(SYSTEM_FOLDERS).read([LIBRARY_INDEX])
    }

    pub(crate) fn for_modules() -> Self {
        // Debian's Python links to its sitecustomize.py there.
        let etc = std::fs::read_dir("/etc").into_iter().flatten().flatten();
        let python = etc.filter(|entry| entry.file_name().as_encoded_bytes().starts_with(b"python3"));
        let mut rules = Self::system().read(FOR_MODULES).read(python.map(|entry| entry.path()));
        rules.0.push(("/dev/null".into(), AccessFs::ReadFile | AccessFs::WriteFile | AccessFs::Truncate));
        rules
    }

    pub(crate) fn read(mut self, paths: impl IntoIterator<Item = impl Into<PathBuf>>) -> Self {
        self.0.extend(paths.into_iter().map(|path| (path.into(), AccessFs::from_read(ABI::V3))));
        self
    }

    /// Plain files and folders only, and nothing can be run from there.
    pub(crate) fn write(mut self, folder: Option<&Path>) -> Self {
        use AccessFs::{MakeDir, MakeReg, ReadDir, ReadFile, RemoveDir, RemoveFile, Truncate, WriteFile};
        let access = ReadFile | ReadDir | WriteFile | Truncate | MakeReg | MakeDir | RemoveFile | RemoveDir;
        self.0.extend(folder.map(|folder| (folder.to_owned(), access)));
        self
    }

    /// Leaves out paths that don't exist. `None` if this kernel has no Landlock.
    pub(crate) fn create(self) -> io::Result<Option<OwnedFd>> {
        let create = || -> Result<_, landlock::RulesetError> {
            let mut rules = Ruleset::default()
                .handle_access(AccessFs::from_all(ABI::V3))?
                .scope(Scope::Signal)?
                .create()?;
            for (path, access) in self.0 {
                if let Ok(path) = PathFd::new(path) {
                    rules = rules.add_rule(PathBeneath::new(path, access))?;
                }
            }
            Ok(rules.into())
        };
        create().map_err(io::Error::other)
    }
}
