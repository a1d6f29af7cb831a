//! This site's part in a drill: which failures it simulates, and for how long. Pure.
//!
//! Guarantees:
//! - The simulation ends on time according to this machine's monotonic clock, whatever the hub says.
//! - No drill lasts longer than [`LENGTH_MAX`].
//! - Only drills that the site's operator has permitted are executed.

use std::time::Duration;

use wire::proto::{self, DrillKind};

use recorder::settings::Drills;

/// Upper limit for the requested duration.
pub const LENGTH_MAX: Duration = Duration::from_secs(15 * 60);

/// The failures that are simulated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SimulatedFailures {
    /// Tell the hub in heartbeats to ignore them.
    pub heartbeats: bool,
    /// Close all connections to the hub.
    pub link: bool,
    /// Stop recording.
    pub recording: bool,
    /// A standby is expected to record the cameras, for which it needs the line.
    pub takeover: bool,
}

/// The last drill that the hub has announced.
#[derive(Clone, Debug, Default)]
pub(super) struct AnnouncedDrill {
    allowed: Drills,
    last: Option<LatestDrill>,
    /// Whether the hub's latest message still contained the drill.
    announced: bool,
}

#[derive(Clone, Copy, Debug)]
struct LatestDrill {
    index: u64,
    lost: SimulatedFailures,
    until_us: u64,
}

impl AnnouncedDrill {
    #[cfg(test)]
    pub(super) fn allowing(allowed: Drills) -> Self {
        Self { allowed, ..Self::default() }
    }

    /// Sets what the site's operator permits.
    pub(super) fn allow(&mut self, allowed: Drills) {
        self.allowed = allowed;
    }

    /// Processes the hub's latest message. The same drill is announced repeatedly but starts only once. It is over when it is no
    /// longer announced.
    pub(super) fn handle_order(&mut self, drill: Option<&proto::Drill>, boot_us: u64) {
        let drill = drill.filter(|drill| self.allowed.allow(drill.shadow));
        self.announced = drill.is_some();
        let Some(drill) = drill else { return };
        if self.last.is_none_or(|known| known.index != drill.index) {
            let length = Duration::from_millis(drill.length_ms.into()).min(LENGTH_MAX);
            let until_us = boot_us.saturating_add(u64::try_from(length.as_micros()).unwrap_or(0));
            self.last = Some(LatestDrill { index: drill.index, lost: lost(drill), until_us });
        }
    }

    /// The failures to simulate at `boot_us`.
    pub(super) fn simulated_failures(&self, boot_us: u64) -> SimulatedFailures {
        self.running(boot_us).map(|known| known.lost).unwrap_or_default()
    }

    /// The remaining time of a running drill.
    pub(super) fn remaining(&self, boot_us: u64) -> Option<Duration> {
        self.running(boot_us).map(|known| Duration::from_micros(known.until_us - boot_us))
    }

    fn running(&self, boot_us: u64) -> Option<LatestDrill> {
        self.last.filter(|known| self.announced && boot_us < known.until_us)
    }
}

fn lost(drill: &proto::Drill) -> SimulatedFailures {
    let real = !drill.shadow;
    match drill.kind() {
        DrillKind::Unspecified => SimulatedFailures::default(),
        DrillKind::Recorder => {
            SimulatedFailures { heartbeats: true, link: false, recording: real, takeover: true }
        }
        DrillKind::Wan => {
            SimulatedFailures { heartbeats: true, link: real, recording: false, takeover: false }
        }
        DrillKind::Site => {
            SimulatedFailures { heartbeats: true, link: real, recording: real, takeover: false }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drill(index: u64, kind: DrillKind, shadow: bool) -> proto::Drill {
        proto::Drill { index, kind: kind.into(), shadow, length_ms: 30_000 }
    }

    #[test]
    fn a_drill_ends_by_itself_and_does_not_begin_again() {
        let mut drilling = AnnouncedDrill::default();
        let announced = drill(7, DrillKind::Recorder, false);
        drilling.handle_order(Some(&announced), 1_000_000);
        let lost = SimulatedFailures { heartbeats: true, link: false, recording: true, takeover: true };
        assert_eq!(drilling.simulated_failures(30_999_999), lost);
        assert_eq!(drilling.remaining(1_000_000), Some(Duration::from_secs(30)));
        assert_eq!(drilling.simulated_failures(31_000_000), SimulatedFailures::default());
        drilling.handle_order(Some(&announced), 40_000_000);
        assert_eq!(
            drilling.simulated_failures(40_000_000),
            SimulatedFailures::default(),
            "a node that lags behind repeats it"
        );
        drilling.handle_order(Some(&drill(8, DrillKind::Wan, false)), 41_000_000);
        assert!(drilling.simulated_failures(41_000_000).link, "another drill is another");
    }

    #[test]
    fn a_withdrawn_drill_stops_and_keeps_its_deadline_if_announced_again() {
        let mut drilling = AnnouncedDrill::default();
        let announced = drill(7, DrillKind::Recorder, true);
        drilling.handle_order(Some(&announced), 0);
        drilling.handle_order(None, 5_000_000);
        assert_eq!(
            (drilling.simulated_failures(5_000_000), drilling.remaining(5_000_000)),
            (SimulatedFailures::default(), None)
        );
        drilling.handle_order(Some(&announced), 6_000_000);
        assert_eq!(drilling.remaining(6_000_000), Some(Duration::from_secs(24)));
    }

    #[test]
    fn a_shadow_drill_suppresses_only_heartbeats() {
        for kind in [DrillKind::Recorder, DrillKind::Wan, DrillKind::Site] {
            assert_eq!(
                lost(&drill(1, kind, true)),
                SimulatedFailures {
                    heartbeats: true,
                    takeover: kind == DrillKind::Recorder,
                    ..SimulatedFailures::default()
                }
            );
        }
        assert_eq!(lost(&drill(1, DrillKind::Unspecified, false)), SimulatedFailures::default());
        let site = SimulatedFailures { heartbeats: true, link: true, recording: true, takeover: false };
        assert_eq!(lost(&drill(1, DrillKind::Site, false)), site);
    }

    #[test]
    fn disallowed_drills_are_ignored() {
        for (allowed, real, shadow) in
            [(Drills::All, true, true), (Drills::Shadow, false, true), (Drills::None, false, false)]
        {
            for (over_shadow, takes_part) in [(false, real), (true, shadow)] {
                let mut drilling = AnnouncedDrill::allowing(allowed);
                drilling.handle_order(Some(&drill(1, DrillKind::Recorder, over_shadow)), 0);
                assert_eq!(
                    drilling.simulated_failures(0) != SimulatedFailures::default(),
                    takes_part,
                    "{allowed:?} {over_shadow}"
                );
            }
        }
    }

    #[test]
    fn the_length_of_a_drill_is_capped() {
        let mut drilling = AnnouncedDrill::default();
        let long = proto::Drill { length_ms: u32::MAX, ..drill(1, DrillKind::Site, false) };
        drilling.handle_order(Some(&long), 0);
        assert_eq!(drilling.remaining(0), Some(LENGTH_MAX));
    }
}
