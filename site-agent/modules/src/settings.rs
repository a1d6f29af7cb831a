//! The section `[[module]]`, and what a camera says about its analysis.

use std::ffi::OsString;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Deserialize;
use service::config::check::Validator;
use service::config::values::{Flag, Integer, Text};
use service::setting_enum;
use wire::id::check_slug;

/// The name of the built-in module.
pub const MOTION: &str = "motion";
/// Declared on one machine, and so also of one camera.
pub const MODULES_MAX: usize = 16;
const FOLDERS_MAX: usize = 32;
const MEMORY_MB: u64 = 1024;
const MEMORY_MB_RANGE: RangeInclusive<u64> = 16..=262_144;
const CPU_PERCENT: u64 = 100;
const CPU_PERCENT_RANGE: RangeInclusive<u64> = 1..=6400;
const TIMEOUT_S: u64 = 60;
const TIMEOUT_S_RANGE: RangeInclusive<u64> = 2..=600;
/// Through these, a module could read other processes and raw disks.
const KERNEL_FOLDERS: [&str; 2] = ["/proc", "/dev"];

/// What looks at a camera's video.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Analysis {
    /// Only names: what runs under a name is up to the machine that records.
    pub modules: Vec<String>,
    pub motion: Option<motion::Settings>,
}

impl Analysis {
    /// With the built-in module.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let declared = self.modules.iter().map(String::as_str).filter(|name| *name != MOTION);
        self.motion.iter().map(|_| MOTION).chain(declared)
    }
}

setting_enum! {
    /// `module.stream`
    ModuleStream {
        /// The smallest of a camera's further streams that is recorded, or else the first.
        #[default]
        "sub" => Sub,
        "main" => Main,
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct Module {
    pub name: String,
    pub program: PathBuf,
    pub arguments: Vec<OsString>,
    /// `None`: all.
    pub cameras: Option<Vec<String>>,
    pub stream: ModuleStream,
    pub read: Vec<PathBuf>,
    /// For each camera, with all its children.
    pub memory_bytes: u64,
    /// Of one core, likewise.
    pub cpu_percent: u64,
    /// It hangs if it takes no video for this long.
    pub timeout: Duration,
    pub allow_unconfined: bool,
}

impl Module {
    pub fn applies_to(&self, camera: &str) -> bool {
        self.cameras.as_ref().is_none_or(|cameras| cameras.iter().any(|id| id == camera))
    }

    /// This very program, even after an update has replaced its file.
    pub(crate) fn motion() -> Self {
        Self {
            name: MOTION.to_owned(),
            program: "/proc/self/exe".into(),
            arguments: vec!["motion-module".into()],
            cameras: None,
            stream: ModuleStream::Sub,
            read: Vec::new(),
            memory_bytes: MEMORY_MB << 20,
            cpu_percent: CPU_PERCENT,
            timeout: Duration::from_secs(TIMEOUT_S),
            allow_unconfined: true,
        }
    }
}

macro_rules! section {
    ($(#[$doc:meta])* $name:ident { $($key:ident: $type:ty),* }) => {
        $(#[$doc])*
        #[derive(Deserialize, Default)]
        #[serde(expecting = "a section, [[module]]", default)]
        pub struct $name {
            name: Option<Text>,
            command: Option<Vec<Text>>,
            $($key: $type,)*
            stream: Option<Text>,
            read: Option<Vec<Text>>,
            memory_mb: Option<Integer>,
            cpu_percent: Option<Integer>,
            timeout_s: Option<Integer>,
            allow_unconfined: Option<Flag>,
        }
    };
}

section!(ModuleSection { cameras: Option<Vec<Text>> });
section!(
    /// At a hub node, where the sites say which cameras a module looks at.
    NodeModuleSection {}
);

impl From<NodeModuleSection> for ModuleSection {
    fn from(node: NodeModuleSection) -> Self {
        Self {
            name: node.name,
            command: node.command,
            cameras: None,
            stream: node.stream,
            read: node.read,
            memory_mb: node.memory_mb,
            cpu_percent: node.cpu_percent,
            timeout_s: node.timeout_s,
            allow_unconfined: node.allow_unconfined,
        }
    }
}

/// `private` are the daemon's folders, keys and password files, which no module may read. The configuration file counts
/// without being listed.
pub fn validate_modules(
    sections: Vec<impl Into<ModuleSection>>,
    private: &[PathBuf],
    check: &mut Validator,
) -> Vec<Module> {
    if sections.len() > MODULES_MAX {
        check.problem(
            "module",
            format!("has {} sections, but at most {MODULES_MAX} are allowed", sections.len()),
        );
    }
    let private = private.iter().chain(check.secret_files());
    let private: Vec<_> = private.map(PathBuf::as_path).chain([check.file()]).map(resolve).collect();
    let mut modules: Vec<Module> = Vec::new();
    for (at, section) in sections.into_iter().enumerate() {
        let path = format!("module[{at}]");
        let Some(module) = module(section.into(), &path, check) else { continue };
        if modules.iter().any(|known| known.name == module.name) {
            let message =
                format!("another module already has the name `{}`; choose another one", module.name);
            check.problem(&format!("{path}.name"), message);
        }
        check_reach(&module, &path, &private, check);
        modules.push(module);
    }
    modules
}

fn module(section: ModuleSection, path: &str, check: &mut Validator) -> Option<Module> {
    let at = |key: &str| format!("{path}.{key}");
    let name = check.required(&at("name"), section.name, "name = \"people\"");
    let name = name.filter(|name| check.parsed(&at("name"), name, check_slug).is_some());
    if name.as_deref() == Some(MOTION) {
        check.problem(
            &at("name"),
            "`motion` is built in: set motion = true at a camera, or choose another name",
        );
    }
    let words = section.command.unwrap_or_default();
    if words.iter().any(|word| word.0.contains('\0')) {
        check.problem(&at("command"), "contains a zero byte");
    }
    let mut words = words.into_iter();
    let program = program(words.next(), &at("command"), check);
    let cameras = section.cameras.map(|ids| {
        let is_id = |id: &String| check.parsed(&at("cameras"), id, check_slug).is_some();
        ids.into_iter().map(|id| id.0).filter(is_id).collect()
    });
    let folders = section.read.unwrap_or_default();
    if folders.len() > FOLDERS_MAX {
        check.problem(
            &at("read"),
            format!("has {} folders, but at most {FOLDERS_MAX} are allowed", folders.len()),
        );
    }
    let folder = |text| resolve(&check.path(&at("read"), Some(text), "/opt/people"));
    let read: Vec<_> = folders.into_iter().map(folder).collect();
    for missing in read.iter().filter(|folder| !folder.exists()) {
        check.warn(&at("read"), format!("{} doesn't exist", missing.display()));
    }
    let memory_mb = check.integer(&at("memory_mb"), section.memory_mb, MEMORY_MB, MEMORY_MB_RANGE);
    let cpu_percent = check.integer(&at("cpu_percent"), section.cpu_percent, CPU_PERCENT, CPU_PERCENT_RANGE);
    let timeout_s = check.integer(&at("timeout_s"), section.timeout_s, TIMEOUT_S, TIMEOUT_S_RANGE);
    let stream = check.choice(&at("stream"), section.stream);
    Some(Module {
        name: name?,
        program: program?,
        arguments: words.map(|word| word.0.into()).collect(),
        cameras,
        stream,
        read,
        memory_bytes: memory_mb.saturating_mul(1 << 20),
        cpu_percent,
        timeout: Duration::from_secs(timeout_s),
        allow_unconfined: check.flag(section.allow_unconfined, false),
    })
}

/// A program that is missing is only a warning, since the daemon has to record without it.
fn program(word: Option<Text>, key: &str, check: &mut Validator) -> Option<PathBuf> {
    let Some(word) = word.filter(|word| !word.0.is_empty()) else {
        check.missing(key, "names no program; write, for example, command = [\"/opt/people/people.py\"]");
        return None;
    };
    let program = match word.0.contains('/') {
        // Links stay as they are: Python finds its virtual environment by the path that it was started with.
        true => check.path(key, Some(word), ""),
        false => sandbox::find_program(&word.0).unwrap_or_else(|| Path::new("/usr/bin").join(&word.0)),
    };
    let program = std::path::absolute(&program).unwrap_or(program);
    if !program.is_file() {
        check.warn(key, format!("there is no program {}, so the module can't run", program.display()));
    }
    Some(program)
}

fn check_reach(module: &Module, path: &str, private: &[PathBuf], check: &mut Validator) {
    let overlap =
        |readable: &Path, closed: &Path| readable.starts_with(closed) || closed.starts_with(readable);
    let closed = || private.iter().map(PathBuf::as_path).chain(KERNEL_FOLDERS.map(Path::new));
    let program = resolve(&module.program);
    let own = module.read.iter().map(|folder| ("read", folder)).chain([("command", &program)]);
    for (key, readable) in own {
        if let Some(closed) = closed().find(|closed| overlap(readable, closed)) {
            let (readable, closed) = (readable.display(), closed.display());
            let message = format!(
                "{readable} would let the module read {closed}, which is closed to modules; give it a folder of its own"
            );
            check.problem(&format!("{path}.{key}"), message);
        }
    }
    for system in sandbox::SYSTEM_FOLDERS.map(|folder| resolve(Path::new(folder))) {
        if let Some(closed) = private.iter().find(|closed| closed.starts_with(&system)) {
            let (system, closed) = (system.display(), closed.display());
            check.problem(
                path,
                format!("every module can read {system}, and so {closed}; move that elsewhere"),
            );
            break;
        }
    }
}

/// Without links and `..`, as far as the path exists and its disk answers.
fn resolve(path: &Path) -> PathBuf {
    service::disk_calls::briefly(path, |path| Ok(follow_links(path))).unwrap_or_else(|_| path.to_owned())
}

fn follow_links(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let resolved = path.ancestors().find_map(|existing| {
        let mut resolved = existing.canonicalize().ok()?;
        for part in path.strip_prefix(existing).ok()? {
            match part == ".." {
                true => _ = resolved.pop(),
                false => resolved.push(part),
            }
        }
        Some(resolved)
    });
    resolved.unwrap_or(path)
}
