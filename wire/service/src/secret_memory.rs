//! Keeps the memory of a process that has keys out of swap space and core dumps.
//!
//! Libraries copy keys to stacks and buffers, so it is all of the memory or nothing.

use std::path::Path;
use std::{fs, io};

/// For the rest of this process's life. Call it before the first key is read.
pub fn forbid_core_dumps() {
    // A program that the kernel pipes dumps to may ignore the limit, so the filter leaves all memory out too.
    let filtered = fs::write("/proc/self/coredump_filter", "0");
    let limited = set_limit(libc::RLIMIT_CORE, libc::rlimit { rlim_cur: 0, rlim_max: 0 });
    if let Err(error) = filtered.and(limited) {
        tracing::warn!(%error, "can't forbid core dumps, so a crash may write keys to a disk");
    }
}

/// Keeps every page in memory from its first use on. It is refused unless the process may lock any amount, since it couldn't
/// allocate more once it has reached a limit.
#[allow(unsafe_code)]
pub fn lock_all() -> io::Result<()> {
    let mut usual = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: the pointer is valid during the call.
    check(unsafe { libc::getrlimit(libc::RLIMIT_MEMLOCK, &raw mut usual) })?;
    let is_unlimited = usual.rlim_max == libc::RLIM_INFINITY;
    // With a limit of zero, the kernel permits it only to a process that is exempt from limits.
    let rlim_cur = if is_unlimited { libc::RLIM_INFINITY } else { 0 };
    set_limit(libc::RLIMIT_MEMLOCK, libc::rlimit { rlim_cur, ..usual })?;
    // SAFETY: no memory is passed.
    let locked = check(unsafe { libc::mlockall(libc::MCL_CURRENT | libc::MCL_FUTURE | libc::MCL_ONFAULT) });
    if !is_unlimited {
        set_limit(libc::RLIMIT_MEMLOCK, usual)?;
    }
    locked
}

/// For a command that is about to read or make the recovery key. It warns if that key may reach a disk.
pub fn protect_command() {
    forbid_core_dumps();
    if lock_all().is_err()
        && let Some(swap) = reachable_swap()
    {
        eprintln!("warning: the recovery key may be swapped to {swap}; run this as root to prevent that");
    }
}

/// The first swap space on a plain disk, unless the control group keeps this process and its children out of all swap space.
pub fn reachable_swap() -> Option<String> {
    reachable_swap_below(Path::new("/"))
}

fn reachable_swap_below(root: &Path) -> Option<String> {
    let read = |path: &str| fs::read_to_string(root.join(path)).unwrap_or_default();
    let groups = read("proc/self/cgroup");
    let own_group = groups.lines().find_map(|line| line.strip_prefix("0::/"));
    let forbids_swap =
        |group: &Path| read(&format!("sys/fs/cgroup/{}/memory.swap.max", group.display())).trim() == "0";
    if own_group.is_some_and(|group| Path::new(group).ancestors().any(forbids_swap)) {
        return None;
    }
    let is_safe = |device: &str| {
        device.starts_with("zram") || read(&format!("sys/block/{device}/dm/uuid")).starts_with("CRYPT-")
    };
    let listed = read("proc/swaps");
    let mut names = listed.lines().skip(1).filter_map(|line| line.split_whitespace().next());
    names.find(|name| !name.strip_prefix("/dev/").is_some_and(is_safe)).map(str::to_owned)
}

#[cfg(target_env = "gnu")]
type Resource = libc::__rlimit_resource_t;
#[cfg(not(target_env = "gnu"))]
type Resource = libc::c_int;

#[allow(unsafe_code)]
fn set_limit(resource: Resource, limit: libc::rlimit) -> io::Result<()> {
    // SAFETY: the pointer is valid during the call.
    check(unsafe { libc::setrlimit(resource, &raw const limit) })
}

fn check(result: libc::c_int) -> io::Result<()> {
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn swap_is_reachable_unless_it_is_encrypted_or_the_control_group_forbids_it() {
        let root = tempfile::tempdir().unwrap();
        let after_writing = |path: &str, text: &str| {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
            reachable_swap_below(root.path())
        };
        assert_eq!(after_writing("proc/self/cgroup", "0::/system.slice/site-agent.service\n"), None);
        let swaps = "Filename Type\n/dev/zram0 partition\n/dev/dm-1 partition\n/swapfile file\n";
        assert_eq!(after_writing("proc/swaps", swaps).unwrap(), "/dev/dm-1");
        assert_eq!(after_writing("sys/block/dm-1/dm/uuid", "CRYPT-PLAIN-swap\n").unwrap(), "/swapfile");
        let own = "sys/fs/cgroup/system.slice/site-agent.service/memory.swap.max";
        assert_eq!(after_writing(own, "0\n"), None);
        assert_eq!(after_writing(own, "max\n").unwrap(), "/swapfile");
        assert_eq!(after_writing("sys/fs/cgroup/system.slice/memory.swap.max", "0\n"), None);
    }
}
