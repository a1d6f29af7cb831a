//! Problems of one daemon: its disks, certificates and workers.

mod footage;

use std::time::Duration;

use wire::UnixMicros;

use crate::status::archive::{ArchiveStatus, Disk, IndexDamage, IndexRepair, Storage, VaultStatus};
use crate::status::human;
use crate::status::problem::{Problem, ProblemKind as Kind};
use crate::status::process::{CertificateStatus, Worker, WorkerState};

/// Long enough for damage at night to be seen in the morning.
const REBUILD_REPORTED_FOR: Duration = Duration::from_secs(24 * 3600);
/// A vault is about to fill in the last tenth of its room, but six hours before at least and a week at most.
const FILLING_SHARE: f64 = 0.1;
const FILLING_DAYS: (f64, f64) = (0.25, 7.0);

pub(super) fn vault(vault: &VaultStatus, now: UnixMicros) -> Vec<Problem> {
    let mut problems = archive("vault", &vault.archive, now);
    let filling = vault.archive.storage.filter(|_| !vault.archive.retention.stuck).and_then(filling);
    // Once the room has run out or is about to, the problem that says so takes the place of the forecast.
    problems.retain(|one| {
        let is_short =
            one.site.as_ref().map_or(filling.is_some(), |site| vault.over_quota.contains_key(site));
        one.kind != Kind::RetentionNotReached || !is_short
    });
    problems.extend(filling);
    for (site, why) in &vault.over_quota {
        let what = format!("new footage of site {site} is not stored");
        problems.push(Problem::about(Kind::OverQuota, site, what, why));
    }
    for ledger in &vault.quarantined {
        let (site, why) = (&ledger.site, &ledger.why);
        let what = format!("recordings of site {site} are quarantined");
        problems.push(Problem::new(Kind::Quarantined, &format!("{site} {why}"), what, why).at_site(site));
    }
    problems
}

fn filling(storage: Storage) -> Option<Problem> {
    let notice_days = (storage.capacity_days * FILLING_SHARE).clamp(FILLING_DAYS.0, FILLING_DAYS.1);
    let days = storage.days_left.filter(|days| *days < notice_days)?;
    let left = human::duration(Duration::from_secs((days * 86_400.0) as u64));
    let what = format!("the vault will be full in {left}");
    Some(Problem::new(Kind::VaultFilling, "", what, "its retention keeps more than its disks hold"))
}

pub(super) fn archive(noun: &str, archive: &ArchiveStatus, now: UnixMicros) -> Vec<Problem> {
    let mut problems = Vec::new();
    if let Some(why) = &archive.stopped {
        problems.push(Problem::new(Kind::ArchiveStopped, "", format!("the {noun} has stopped"), why));
    }
    problems.extend(archive.index_damage.as_ref().and_then(|damage| index(noun, damage, now)));
    if let Some(why) = &archive.not_signing {
        problems.push(Problem::new(Kind::NotSigning, "", "new footage lacks a signature", why));
    }
    if archive.scrub.wanted > 0 {
        let what = format!("{} damaged, and not repaired yet", human::count(archive.scrub.wanted, "segment"));
        problems.push(Problem::new(Kind::Damaged, "", what, "check the daemon's log and its disks"));
    } else if archive.scrub.late {
        let what = "the scrub can't verify all footage within scrub_days: increase that setting";
        problems.push(Problem::new(Kind::ScrubLate, "", what, ""));
    }
    if let Some(why) = &archive.retention.clock_trouble {
        problems.push(Problem::new(Kind::ClockInDoubt, "", "the clock may be wrong", why));
    }
    if archive.retention.stuck {
        problems.push(Problem::new(Kind::DiskFull, "", &archive.retention.detail, ""));
    } else {
        problems.extend(archive.retention.unreached.iter().map(|one| footage::unreached(noun, one)));
    }
    problems.extend(archive.outside_hours.iter().map(|found| footage::outside_hours(found, now)));
    problems.extend(archive.disks.iter().filter_map(disk));
    problems
}

fn index(noun: &str, damage: &IndexDamage, now: UnixMicros) -> Option<Problem> {
    let (kind, state) = match damage.state {
        IndexRepair::NeedsRestart => {
            (Kind::IndexDamaged, "is damaged, and a restart of the daemon rebuilds it")
        }
        IndexRepair::Rebuilding => (Kind::IndexDamaged, "was damaged, and is being rebuilt"),
        IndexRepair::Rebuilt if now.since(damage.since_us) >= REBUILD_REPORTED_FOR => return None,
        IndexRepair::Rebuilt => (Kind::IndexRebuilt, "was damaged, and has been rebuilt"),
    };
    Some(
        Problem::new(kind, "", format!("the index of the {noun} {state}"), &damage.why)
            .since(damage.since_us),
    )
}

fn disk(disk: &Disk) -> Option<Problem> {
    let (state, why) = match disk {
        Disk { given_up: true, away: 1.., .. } => ("was marked as lost", ""),
        Disk { given_up: false, in_use: false, .. } => ("is not used", disk.detail.as_str()),
        Disk { in_use: true, .. } if disk.detail == Disk::TOO_SLOW => {
            return Some(Problem {
                consequence: "Frames are lost.".to_owned(),
                advice: "Replace the disk with a faster one, or stop other programs that use it.".to_owned(),
                ..Problem::new(Kind::Disk, &disk.dir, format!("disk {} is too slow", disk.dir), &disk.detail)
            });
        }
        Disk { in_use: true, .. } if disk.detail == Disk::REFUSES => {
            return Some(Problem {
                consequence: "New footage goes to the other disks.".to_owned(),
                advice: "Make room on this disk. It is then used again.".to_owned(),
                ..Problem::new(Kind::Disk, &disk.dir, format!("disk {} is full", disk.dir), &disk.detail)
            });
        }
        Disk { in_use: true, .. } if disk.detail.starts_with(Disk::NOT_MOUNTED) => {
            return Some(Problem {
                consequence: "Earlier footage is unavailable here, and new footage fills another disk.".to_owned(),
                advice: "Stop the agent, move the folder aside, and mount the disk. `site-agent adopt` then takes in that folder."
                    .to_owned(),
                ..Problem::new(Kind::Disk, &disk.dir, format!("disk {} is missing", disk.dir), &disk.detail)
            });
        }
        Disk { in_use: true, .. } if !disk.detail.is_empty() => {
            let what = format!("disk {} hangs, and recording waits for it", disk.dir);
            return Some(Problem::new(Kind::Disk, &disk.dir, what, &disk.detail));
        }
        _ => return None,
    };
    let away = human::count(disk.away, "segment");
    let what = format!("disk {} {state}, {away} to be restored from another copy", disk.dir);
    Some(Problem::new(Kind::Disk, &disk.dir, what, why))
}

pub(super) fn certificate(certificate: &CertificateStatus) -> Option<Problem> {
    let problem = Problem::new(Kind::CertificateEnds, &certificate.holder, certificate.warning.as_ref()?, "");
    Some(Problem { site: certificate.site().map(str::to_owned), ..problem })
}

pub(super) fn worker(worker: &Worker) -> Option<Problem> {
    (worker.state == WorkerState::Failed).then(|| {
        let sequel = match worker.waiting_for.as_deref() {
            Some(Worker::DAEMON_RESTART) => ", and the daemon is going to restart",
            Some(_) => ", and is being tried again",
            None => ": restart the daemon",
        };
        let what = format!("background worker `{}` has failed{sequel}", worker.name);
        let error = worker.last_error.as_ref().map_or("", |error| &error.message);
        Problem::new(Kind::WorkerFailed, &worker.name, what, error).since(worker.since_us)
    })
}

pub(super) fn unconfined_ffmpeg(why: &str) -> Problem {
    Problem::new(Kind::Unconfined, "ffmpeg", "ffmpeg is not confined", why)
}
