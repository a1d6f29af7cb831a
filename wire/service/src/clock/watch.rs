//! Keeps the clock guard's memory on disk, and passes an operator's confirmation on to it.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use wire::UnixMicros;
use wire::clock::TrustedTime;
use wire::clock::guard::{ClockGuard, ClockReading, KnownClock};
use wire::clock::witnesses::{ClockDoubt, Witnesses};

use crate::state_file::{StateFile, VersionedState};

pub const LOOK_EVERY: Duration = Duration::from_secs(1);
const SAVE_EVERY_US: u64 = 300_000_000;
const KNOWN: &str = "clock";
const CONFIRMED: &str = "clock-confirmed";

impl VersionedState for KnownClock {}

/// Confirms that this machine's clock is correct, while the daemon runs or before it starts. `dir` is its archive.
pub fn confirm(dir: &Path) -> io::Result<()> {
    fs::write(dir.join(CONFIRMED), b"")
}

/// For a new disk, whose first start would otherwise believe any clock. What the disk knows already stays.
pub fn note_last_known_time(dir: &Path, time: UnixMicros) -> io::Result<()> {
    let file = StateFile::<KnownClock>::new(dir.join(KNOWN));
    if file.path().exists() {
        return Ok(());
    }
    fs::create_dir_all(dir)?;
    file.save(&KnownClock::of_another_boot(time))
}

pub struct ClockWatch {
    guard: ClockGuard,
    /// The archive's first.
    files: Vec<StateFile<KnownClock>>,
    confirmation: PathBuf,
    saved: Option<KnownClock>,
    /// Whether the first reading could be compared with anything.
    has_past: bool,
    doubt: Option<ClockDoubt>,
}

impl ClockWatch {
    /// The folder `spare` gets a copy of what is known, so that a doubt outlives the disk of `dir`. `last_known` counts if neither
    /// knows a time.
    pub fn open(
        dir: &Path,
        spare: Option<&Path>,
        last_known: Option<UnixMicros>,
        now: &ClockReading,
    ) -> Self {
        let files = Vec::from_iter([dir].into_iter().chain(spare).map(|dir| StateFile::new(dir.join(KNOWN))));
        let known = files
            .iter()
            .find_map(|file| file.load_or_set_aside("a clock jump since the last run may go unnoticed"));
        let known = known.or(last_known.map(KnownClock::of_another_boot));
        let (has_past, guard) = (known.is_some(), ClockGuard::new(known, now));
        Self { guard, files, confirmation: dir.join(CONFIRMED), saved: None, has_past, doubt: None }
    }

    pub fn guard(&self) -> &ClockGuard {
        &self.guard
    }

    pub fn has_past(&self) -> bool {
        self.has_past
    }

    /// Judges the clock, and publishes the result for [`wire::clock::trusted`]. It may wait for the disk.
    pub fn look(&mut self, now: &ClockReading, witnesses: Witnesses<'_>) -> Result<TrustedTime, ClockDoubt> {
        if self.confirmation.exists() && fs::remove_file(&self.confirmation).is_ok() {
            tracing::info!("an operator confirmed that the system clock is correct");
            self.guard.confirm(now);
        }
        let time = self.guard.judge(now, witnesses);
        wire::clock::set_trusted(time, now.boot_us);
        // A missing majority is reported as such, and lasts a moment at every start.
        let doubt = time.err().filter(|doubt| !matches!(doubt, ClockDoubt::NoMajority { .. }));
        if let (None, Some(doubt)) = (std::mem::replace(&mut self.doubt, doubt), doubt) {
            tracing::error!(
                "nothing is deleted for its age, because {doubt}. Set the clock, or run the daemon's command \
                 `confirm-clock` if it is correct"
            );
        }
        self.save();
        time
    }

    fn save(&mut self) {
        let known = self.guard.known();
        let is_saved = |saved: &KnownClock| {
            let (then, now) = (&saved.reading, &known.reading);
            let passed_us = now.boot_us.saturating_sub(then.boot_us);
            let marks = |clock: &KnownClock| {
                (clock.is_confirmed, clock.has_jumped, clock.is_new, clock.reading.is_machine_ahead)
            };
            (&then.boot_id, marks(saved)) == (&now.boot_id, marks(known))
                && then.wall + Duration::from_micros(passed_us) == now.wall
                && passed_us < SAVE_EVERY_US
        };
        if self.saved.as_ref().is_some_and(is_saved) {
            return;
        }
        self.saved = Some(known.clone());
        // Without it, the next start is more careful than necessary.
        for file in &self.files {
            if let Err(error) = file.save(known) {
                tracing::warn!(
                    file = %file.path().display(), %error,
                    "can't save the current time, which is used to detect clock jumps after a restart"
                );
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALONE: Witnesses<'static> = Witnesses::StoreAndSites { store: None, sites: &[] };

    fn reading(days: i64) -> ClockReading {
        let wall = UnixMicros(days * 86_400_000_000);
        ClockReading::uncorrected(wall, 0, "a")
    }

    fn start(dir: &Path, last_known: Option<i64>, days: i64) -> Result<TrustedTime, ClockDoubt> {
        let last_known = last_known.map(|days| reading(days).wall);
        ClockWatch::open(dir, None, last_known, &reading(days)).look(&reading(days), ALONE)
    }

    #[test]
    fn a_jump_stays_in_doubt_across_restarts_until_an_operator_confirms_it() {
        let dir = tempfile::tempdir().unwrap();
        assert!(start(dir.path(), None, 1000).is_ok());
        for _ in 0..2 {
            assert!(matches!(start(dir.path(), None, 1400), Err(ClockDoubt::Jumped(_))));
        }
        confirm(dir.path()).unwrap();
        for _ in 0..2 {
            assert_eq!(start(dir.path(), None, 1400).map(TrustedTime::get), Ok(reading(1400).wall));
        }
    }

    #[test]
    fn a_jump_is_on_disk_at_once_and_stays_in_doubt_after_a_reboot() {
        let dir = tempfile::tempdir().unwrap();
        let mut watch = ClockWatch::open(dir.path(), None, None, &reading(1000));
        assert!(watch.look(&reading(1000), ALONE).is_ok() && watch.look(&reading(1040), ALONE).is_err());
        let rebooted = ClockReading { boot_id: "b".into(), ..reading(1040) };
        let time = ClockWatch::open(dir.path(), None, None, &rebooted).look(&rebooted, ALONE);
        assert!(matches!(time, Err(ClockDoubt::Jumped(_))), "{time:?}");
    }

    #[test]
    fn a_new_disk_goes_by_the_last_known_time_whatever_is_written_afterwards() {
        for wrong in [1365, 635] {
            let (of_log, of_backup) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
            assert!(matches!(start(of_log.path(), Some(1000), wrong), Err(ClockDoubt::Unconfirmed(_))));
            note_last_known_time(of_backup.path(), reading(1000).wall).unwrap();
            for dir in [of_log, of_backup] {
                assert!(matches!(start(dir.path(), Some(wrong), wrong), Err(ClockDoubt::Unconfirmed(_))));
                assert!(start(dir.path(), Some(wrong), 1000).is_ok());
            }
        }
    }

    #[test]
    fn the_file_of_earlier_releases_is_read() {
        let dir = tempfile::tempdir().unwrap();
        let text = r#"{"format":1,"wall":86400000000000,"boot_us":0,"boot_id":"a","by_hub":false}"#;
        fs::write(dir.path().join(KNOWN), text).unwrap();
        assert!(matches!(start(dir.path(), None, 1400), Err(ClockDoubt::Jumped(_))));
    }

    #[test]
    fn a_jump_stays_in_doubt_on_a_new_disk_although_the_last_known_time_has_jumped_too() {
        let [old, new, spare] = [(); 3].map(|()| tempfile::tempdir().unwrap());
        let mut watch = ClockWatch::open(old.path(), Some(spare.path()), None, &reading(1000));
        assert!(watch.look(&reading(1000), ALONE).is_ok() && watch.look(&reading(1040), ALONE).is_err());
        let mut watch =
            ClockWatch::open(new.path(), Some(spare.path()), Some(reading(1040).wall), &reading(1040));
        assert!(matches!(watch.look(&reading(1040), ALONE), Err(ClockDoubt::Jumped(_))));
    }
}
