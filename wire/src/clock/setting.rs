//! By which setting of its clock a site records, so that the error can be measured once the hub answers.
//!
//! A setting is the time of the boot according to that clock. It stays the same until somebody sets the clock.

use super::{WRONG_US, WallClockState, boot_id, found, note, seed, wall_and_boot_time};
use crate::proto::ClockSetting;
use crate::time::UnixMicros;

impl ClockSetting {
    /// That of a clock that showed `wall` at `boot_us` after the boot.
    pub fn of(boot: u64, wall: UnixMicros, boot_us: u64) -> Self {
        Self { boot, booted_us: wall.0.saturating_sub_unsigned(boot_us) }
    }

    /// Whether both are of one boot, and agree as well as a correct clock has to.
    pub fn agrees_with(self, other: Self) -> bool {
        self.boot == other.boot && self.booted_us.abs_diff(other.booted_us) <= WRONG_US.unsigned_abs()
    }

    /// Whether this process goes by it now, and has compared its clock with the hub's.
    pub fn is_checked(self) -> bool {
        found().state != WallClockState::Unchecked && present().is_some_and(|now| now.agrees_with(self))
    }
}

/// A site with a hub calls this once, before it records.
pub fn begin_tracking() {
    let id = boot_id();
    let of_id = blake3::hash(id.as_bytes()).as_bytes().first_chunk::<8>().copied().map(u64::from_le_bytes);
    // Without an id, every run counts as a boot of its own.
    let boot = of_id.filter(|_| !id.is_empty()).unwrap_or_else(seed);
    note(|found| found.boot = Some(boot));
}

/// `None` where no hub will ever measure it: at a hub node, and at a site without a hub.
pub fn present() -> Option<ClockSetting> {
    let boot = found().boot?;
    let (wall, boot_us) = wall_and_boot_time();
    Some(ClockSetting::of(boot, wall, boot_us))
}

/// This boot, while a site's clock hasn't been compared with its hub's since the boot.
pub fn unchecked_boot() -> Option<u64> {
    let found = found();
    found.boot.filter(|_| found.state == WallClockState::Unchecked)
}
