//! The status of retention, for status pages and metrics.

use api::status::{Disk, Retention, UnreachedRetention};
use parking_lot::Mutex;
use service::metrics::Encoder;
use wire::UnixMicros;
use wire::clock::witnesses::ClockDoubt;
use wire::proto::GapCause;

/// What retention has found and deleted. Its thread writes it, and status pages and metrics read it.
#[derive(Debug, Default)]
pub struct RetentionStatus {
    shown: Mutex<Retention>,
}

/// The findings of one step.
pub(crate) struct StepFindings {
    pub(crate) free_bytes: u64,
    pub(crate) ballast_bytes: u64,
    /// Whether all disks are full, and nothing may or can be deleted.
    pub(crate) stuck: bool,
    /// Whether all disks go on refusing writes although they report free space.
    pub(crate) is_refused: bool,
    pub(crate) out_of_inodes: bool,
    /// The number of holds in force.
    pub(crate) holds: usize,
    /// The time before which the disks have no footage. See [`Retention::oldest_us`].
    pub(crate) oldest: Option<UnixMicros>,
    /// The bytes under holds, or `None` until they have been measured.
    pub(crate) kept_bytes: Option<u64>,
    /// Why deletion is suspended, if it is.
    pub(crate) unknown: Option<String>,
    /// A message about files that can't be deleted.
    pub(crate) undeletable: Option<String>,
}

impl RetentionStatus {
    /// Returns the current status, including any doubt about the clock.
    pub fn snapshot(&self) -> Retention {
        let mut shown = self.shown.lock().clone();
        if let Some(doubt) = wire::clock::doubt() {
            shown.clock_in_doubt = true;
            // A doubt that ends by itself needs no operator. That of a hub node which other clocks contradict does.
            let needs_operator = match doubt {
                ClockDoubt::NoMajority { .. } => false,
                ClockDoubt::Unconfirmed(_) => wire::clock::vouched().is_none(),
                ClockDoubt::Jumped(_) | ClockDoubt::DiffersFromStore(_) | ClockDoubt::DiffersFromSites(_) => {
                    true
                }
            };
            shown.clock_trouble = needs_operator.then(|| doubt.to_string());
            if shown.detail.is_empty() {
                shown.detail = format!("nothing is deleted for its age: {doubt}");
            }
        }
        shown
    }

    /// Takes the latest estimate of [`Retention::room_s`] and [`Retention::unreached`].
    pub fn set_room(&self, room_s: Option<u64>, unreached: Vec<UnreachedRetention>) {
        let mut shown = self.shown.lock();
        shown.room_s = room_s;
        shown.unreached = unreached;
    }

    /// Writes the metrics that sites and hubs share.
    pub fn encode_metrics(&self, metrics: &mut Encoder) {
        let shown = self.snapshot();
        metrics
            .gauge("holdfast_disk_free_bytes", "Bytes free on all of the archive's disks together.")
            .value(shown.free_bytes);
        metrics
            .gauge("holdfast_ballast_bytes", "Bytes reserved for when the disk is full.")
            .value(shown.ballast_bytes);
        metrics
            .counter("holdfast_freed_segments", "Segments deleted by retention since the start.")
            .value(shown.freed_segments);
        metrics
            .counter("holdfast_freed_bytes", "Bytes deleted by retention since the start.")
            .value(shown.freed_bytes);
        metrics
            .gauge("holdfast_disk_stuck", "1 while the disk is nearly full and nothing may be deleted.")
            .value(u32::from(shown.stuck));
        metrics
            .gauge(
                "holdfast_clock_in_doubt",
                "1 while age-based deletion is paused because the clock may be wrong.",
            )
            .value(u32::from(shown.clock_in_doubt));
        let Some(bytes) = shown.kept_bytes else { return };
        metrics.gauge("holdfast_holds_bytes", "Bytes kept by holds.").value(bytes);
    }

    /// Shows the findings of a step, and logs an error when retention becomes stuck.
    pub(crate) fn record_step(&self, findings: StepFindings) {
        let mut shown = self.shown.lock();
        shown.holds = findings.holds as u64;
        shown.kept_bytes = findings.kept_bytes;
        shown.oldest_us = findings.oldest;
        let StepFindings {
            free_bytes,
            ballast_bytes,
            stuck,
            is_refused,
            out_of_inodes,
            unknown,
            undeletable,
            ..
        } = findings;
        shown.suspended = unknown.is_some();
        let holds_note = held_space_note(&shown);
        if stuck && !shown.stuck {
            let holds = holds_note.as_deref();
            tracing::error!(
                target: "archive::retention::status",
                free_bytes,
                is_refused,
                out_of_inodes,
                holds,
                "the disk is almost full, and no footage is eligible for deletion: free up disk space"
            );
        }
        shown.free_bytes = free_bytes;
        shown.ballast_bytes = ballast_bytes;
        shown.stuck = stuck;
        shown.detail = if stuck {
            let lack = if out_of_inodes { "running out of inodes" } else { "getting full" };
            let full = match is_refused {
                true => format!("the disk is full: {}", Disk::REFUSES),
                false => format!("the disk is {lack}, and nothing may be deleted"),
            };
            holds_note.map_or(full.clone(), |holds| format!("{full}: {holds}"))
        } else {
            unknown.map(|why| format!("nothing is deleted: {why}")).or(undeletable).unwrap_or_default()
        };
    }

    /// Counts segments that were deleted.
    pub(crate) fn freed(&self, segments: usize, bytes: u64, cause: GapCause) {
        let mut shown = self.shown.lock();
        shown.freed_segments += segments as u64;
        shown.freed_bytes += bytes;
        if cause == GapCause::LostBeforeReplication {
            shown.lost_segments += segments as u64;
            shown.last_loss_us = Some(wire::clock::wall());
        }
    }

    /// Shows the error with which a step has failed.
    pub(crate) fn failed(&self, error: &archive::ArchiveError) {
        let mut shown = self.shown.lock();
        shown.stuck |= error.is_out_of_space();
        shown.detail = error.to_string();
    }
}

/// Returns a note on how much of the disk holds use, or `None` if they use nothing.
pub(crate) fn held_space_note(shown: &Retention) -> Option<String> {
    let see = "see `holdfast hold list`";
    match shown.kept_bytes {
        _ if shown.holds == 0 => None,
        Some(0) => None,
        Some(bytes) => Some(format!("{} MB are under holds, {see}", bytes / 1_000_000)),
        None => Some(format!("some of it is under holds, {see}")),
    }
}

#[cfg(test)]
mod tests {
    use archive::ArchiveError;

    use super::*;

    #[test]
    fn a_disk_that_is_too_full_to_record_a_deletion_is_stuck() {
        let status = RetentionStatus::default();
        status.failed(&ArchiveError::Closed);
        assert!(!status.snapshot().stuck);
        status.failed(&ArchiveError::Full("/archive".into()));
        assert!(status.snapshot().stuck);
    }
}
