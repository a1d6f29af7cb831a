//! What this node has last noticed of a site's own recorder. Pure.

use std::time::Duration;

use decide::heartbeat::Heartbeat;
use decide::standby::LostCameras;
use decide::{BootInstant, CameraId};
use wire::OriginId;

use super::AheadStreams;

/// A late node may read a heartbeat over QUIC this long after it has learnt over TCP that its sender has ended. The packet waits
/// in the socket first, and then for the tasks of its connection and its stream.
const OVERTAKEN_BY_MAX: Duration = Duration::from_secs(6);

#[derive(Clone, Default)]
pub(super) struct RecorderSigns {
    /// When the last heartbeat arrived, and the cameras that it reported as lost.
    pub(super) heartbeat: Option<(BootInstant, LostCameras)>,
    /// The run and the number of that heartbeat.
    pub(super) newest: Option<(OriginId, u64)>,
    /// The cameras of which that heartbeat reported nothing new.
    pub(super) stalled: Vec<CameraId>,
    /// Those that it reported as refused, whatever the reason.
    pub(super) refused: Vec<CameraId>,
    /// Those that it reported as recorded.
    pub(super) recorded: Vec<CameraId>,
    /// Those of which a device turns any stream away.
    pub(super) turned_away: Vec<CameraId>,
    /// The cameras to which the standby on another node gets no connection, and when it last said so.
    pub(super) needed_elsewhere: Option<(BootInstant, Vec<CameraId>)>,
    /// Since that heartbeat.
    pub(super) closed_at: Option<BootInstant>,
    /// When it last ran according to a gateway, if that is after the other two.
    pub(super) proved_at: Option<BootInstant>,
    /// What the site's standby has asked this node to keep as well, since that heartbeat.
    pub(super) spare: Option<AheadStreams>,
}

impl RecorderSigns {
    /// Whether a heartbeat may have been sent before what is known already, so that it must not end a head start. `late_at` is when
    /// this node was last late.
    pub(super) fn is_outdated(
        &self,
        now: BootInstant,
        beat: &Heartbeat,
        late_at: Option<BootInstant>,
    ) -> bool {
        let is_recent = |at: BootInstant| now.since(at) < OVERTAKEN_BY_MAX;
        let may_precede_closure = self.closed_at.is_some_and(is_recent) && late_at.is_some_and(is_recent);
        self.newest.is_some_and(|(origin, number)| {
            origin == beat.origin && (beat.number <= number || may_precede_closure)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: BootInstant = BootInstant(60_000_000);

    fn beat(run: u8, number: u64) -> Heartbeat {
        let origin = OriginId([run; 16]);
        Heartbeat { origin, number, epoch: Default::default(), applied_index: 0, cameras: Vec::new() }
    }

    fn after_seventh(closed_at: Option<BootInstant>) -> RecorderSigns {
        RecorderSigns { newest: Some((beat(1, 7).origin, 7)), closed_at, ..RecorderSigns::default() }
    }

    #[test]
    fn a_heartbeat_that_another_has_overtaken_is_outdated() {
        let beats = [beat(1, 6), beat(1, 7), beat(1, 8), beat(2, 1)];
        let outdated = beats.map(|beat| after_seventh(None).is_outdated(NOW, &beat, Some(NOW)));
        assert_eq!(outdated, [true, true, false, false]);
    }

    #[test]
    fn only_a_late_node_doubts_a_heartbeat_just_after_a_closed_connection() {
        let closed = after_seventh(Some(NOW));
        assert!(closed.is_outdated(NOW, &beat(1, 8), Some(NOW)));
        assert!(!closed.is_outdated(NOW, &beat(1, 8), None));
        assert!(!closed.is_outdated(NOW, &beat(2, 1), Some(NOW)), "it has been restarted");
        let later = NOW + OVERTAKEN_BY_MAX;
        assert!(!closed.is_outdated(later, &beat(1, 8), Some(later)));
    }
}
