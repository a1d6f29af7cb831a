//! The cores and memory that this process may use.

use std::fs;
use std::path::Path;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Machine {
    pub(super) cores: u64,
    /// 0 if it isn't known.
    pub(super) memory_bytes: u64,
}

impl Machine {
    /// Within the limits of the process's cgroup, as in a container or a unit with `CPUQuota` or `MemoryMax`.
    pub(super) fn this() -> Self {
        let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get() as u64);
        Self { cores, memory_bytes: memory_bytes(Path::new("/")) }
    }
}

/// Returns the memory that this process may use, or 0 if that isn't known.
pub fn usable_memory_bytes() -> u64 {
    Machine::this().memory_bytes
}

fn memory_bytes(root: &Path) -> u64 {
    let read = |path: &Path| fs::read_to_string(path).unwrap_or_default();
    let info = read(&root.join("proc/meminfo"));
    let kib = info.lines().find_map(|line| line.strip_prefix("MemTotal:")?.split_whitespace().next());
    let mut bytes = kib.and_then(|kib| kib.parse::<u64>().ok()).unwrap_or(0).saturating_mul(1024);
    for line in read(&root.join("proc/self/cgroup")).lines() {
        let mut fields = line.splitn(3, ':').skip(1);
        let (Some(controllers), Some(group)) = (fields.next(), fields.next()) else { continue };
        let (mount, files): (_, &[_]) = match controllers {
            "" => ("sys/fs/cgroup", &["memory.max", "memory.high"]),
            _ if controllers.split(',').any(|name| name == "memory") => {
                ("sys/fs/cgroup/memory", &["memory.limit_in_bytes"])
            }
            _ => continue,
        };
        // The limits of all groups above apply too. A container may see its own group as the top.
        for group in Path::new(group.trim_start_matches('/')).ancestors() {
            let folder = root.join(mount).join(group);
            let limits = files.iter().filter_map(|file| read(&folder.join(file)).trim().parse().ok());
            bytes = limits.fold(bytes, u64::min);
        }
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn memory_with(files: &[(&str, &str)]) -> u64 {
        let root = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = root.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        memory_bytes(root.path())
    }

    #[test]
    fn memory_is_the_least_of_the_machine_and_all_its_cgroups() {
        let machine = ("proc/meminfo", "MemTotal:        8000 kB\nMemFree:  1 kB\n");
        let unit = ("proc/self/cgroup", "0::/system.slice/dc-hub.service\n");
        let own = |limit| ("sys/fs/cgroup/system.slice/dc-hub.service/memory.max", limit);
        assert_eq!(memory_with(&[machine]), 8_192_000);
        assert_eq!(memory_with(&[machine, unit, own("max\n")]), 8_192_000);
        assert_eq!(memory_with(&[machine, unit, own("9000000\n")]), 8_192_000);
        assert_eq!(memory_with(&[machine, unit, own("5000\n")]), 5000);
        let slice = ("sys/fs/cgroup/system.slice/memory.high", "4000\n");
        assert_eq!(memory_with(&[machine, unit, own("5000\n"), slice]), 4000);

        let container = ("proc/self/cgroup", "5:cpu,cpuacct:/docker/a\n4:memory:/docker/a\n");
        let top = ("sys/fs/cgroup/memory/memory.limit_in_bytes", "3000\n");
        assert_eq!(memory_with(&[machine, container, top]), 3000);
        assert_eq!(memory_with(&[]), 0);
    }

    #[test]
    fn the_memory_of_this_machine_is_found() {
        assert!(Machine::this().memory_bytes > 100 << 20);
    }
}
