//! Reads in `/proc` what process groups use.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::time::Duration;

use crate::budget::{PROCESSES_MAX, Reading};

/// The unit of times in `/proc`, on every processor that we support.
const CLOCK_TICK_MS: u64 = 10;

/// The processes of these groups.
#[allow(unsafe_code)]
pub(crate) fn members(groups: impl Iterator<Item = i32>) -> BTreeMap<i32, Vec<i32>> {
    let mut members: BTreeMap<_, _> = groups.map(|group| (group, Vec::new())).collect();
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    for process in entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()) {
        // SAFETY: no memory is passed.
        if let Some(members) = members.get_mut(&unsafe { libc::getpgid(process) }) {
            members.push(process);
        }
    }
    members
}

pub(crate) fn read(processes: &[i32]) -> Reading {
    let mut reading = Reading { processes: processes.len(), ..Reading::default() };
    for process in processes.iter().take(PROCESSES_MAX) {
        let stat = text(&format!("/proc/{process}/stat"));
        // The name in front may contain anything.
        let fields: Vec<_> = stat.rsplit(')').next().unwrap_or_default().split_whitespace().collect();
        let field =
            |number: usize| fields.get(number - 3).and_then(|field| field.parse().ok()).unwrap_or(0u64);
        reading.cpu += Duration::from_millis((14..=17).map(field).sum::<u64>() * CLOCK_TICK_MS);
        reading.threads += field(20);
        reading.memory_bytes += memory_bytes(*process).unwrap_or(0);
    }
    reading
}

/// Without programs, libraries and mapped models, which are shared and which the kernel can drop.
fn memory_bytes(process: i32) -> Option<u64> {
    let of = |status: String| {
        let kilobytes = |key: &str| {
            let line = status.lines().find_map(|line| line.strip_prefix(key))?;
            line.split_whitespace().next()?.parse::<u64>().ok()
        };
        ["RssAnon:", "RssShmem:", "VmSwap:", "VmPTE:"].into_iter().map(kilobytes).sum::<Option<u64>>()
    };
    // If the first thread has ended, only the others show it.
    let of_thread = || {
        let mut threads = fs::read_dir(format!("/proc/{process}/task")).ok()?.flatten();
        threads.find_map(|thread| of(text(thread.path().join("status").to_str()?)))
    };
    of(text(&format!("/proc/{process}/status"))).or_else(of_thread).map(|kilobytes| kilobytes << 10)
}

/// Of files that are open but have no name any more.
pub(crate) fn deleted_bytes(processes: &[i32]) -> u64 {
    let folders =
        processes.iter().take(PROCESSES_MAX).flat_map(|process| fs::read_dir(format!("/proc/{process}/fd")));
    let files = folders.flatten().flatten().flat_map(|entry| fs::metadata(entry.path()));
    files.filter(|file| file.is_file() && file.nlink() == 0).map(|file| file.len()).sum()
}

fn text(path: &str) -> String {
    String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()
}
