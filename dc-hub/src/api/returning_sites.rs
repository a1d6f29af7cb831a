//! Keeps the status from blaming the cameras of a site whose line has just returned. Pure.
//!
//! A standby's probes need seconds to find them again, and its report needs more to reach all nodes. Heartbeats reach every node at once.

use std::time::Duration;

use api::status::{StandbyCamera, UnprotectedCause};
use wire::UnixMicros;

/// For this long after a site has connected, what is known of its cameras may date from before.
const REPORTS_LAG: Duration = Duration::from_secs(15);
/// A heartbeat shows for this long that the site's line works.
const HEARD_WITHIN: Duration = Duration::from_secs(5);

/// Whether a site is heard, but has no session yet or only a new one.
pub(super) fn is_returning(
    connected_since: Option<UnixMicros>,
    last_beat: UnixMicros,
    now: UnixMicros,
) -> bool {
    now.since(last_beat) < HEARD_WITHIN && connected_since.is_none_or(|since| now.since(since) < REPORTS_LAG)
}

/// Calls the protection of a silent camera unknown if its site `is_returning`. A silence that needs attention stays what it is.
pub(super) fn without_early_blame(camera: StandbyCamera, is_returning: bool) -> StandbyCamera {
    if !is_returning || camera.cause != Some(UnprotectedCause::NoAnswer) || camera.needs_attention {
        return camera;
    }
    let description =
        "unknown: the site is just connecting, and its standby hasn't reported an answer yet".to_owned();
    StandbyCamera { protected: None, cause: None, description, ..camera }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_site_is_returning_from_its_first_heartbeat_until_its_session_is_15_s_old() {
        let at = |second: i64| UnixMicros(second * 1_000_000);
        let sites = [(None, 40), (None, 99), (Some(86), 99), (Some(85), 99)];
        let returning = sites.map(|(since, beat)| is_returning(since.map(at), at(beat), at(100)));
        assert_eq!(returning, [false, true, true, false]);
    }

    #[test]
    fn only_a_short_silence_at_a_returning_site_is_unknown() {
        let protected = |cause, needs_attention, is_returning| {
            let camera = StandbyCamera {
                protected: Some(false),
                cause: Some(cause),
                needs_attention,
                ..StandbyCamera::default()
            };
            without_early_blame(camera, is_returning).protected
        };
        assert_eq!(protected(UnprotectedCause::NoAnswer, false, true), None);
        assert_eq!(protected(UnprotectedCause::NoAnswer, false, false), Some(false));
        assert_eq!(protected(UnprotectedCause::NoAnswer, true, true), Some(false));
        assert_eq!(protected(UnprotectedCause::NoUplink, false, true), Some(false));
    }
}
