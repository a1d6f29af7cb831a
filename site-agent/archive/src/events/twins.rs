//! Recognizes a standby's event that the site has, too: both record in a false takeover, and until a failback.

use std::time::Duration;

use wire::UnixMicros;

use super::row::EventRow;

/// How far apart two machines may see the same picture.
const SAME_PICTURE: Duration = Duration::from_millis(300);
/// Detectors on two machines don't count their seconds from the same moment.
const SAME_SECOND: Duration = Duration::from_millis(1500);

impl EventRow<'_> {
    /// The latest start of a twin; `None` if it can't have one.
    pub(crate) fn twins_start_by(&self) -> Option<UnixMicros> {
        (self.by_standby && !self.source.starts_with("api:")).then(|| self.start + self.slack())
    }

    /// Only if the site's event covers the whole time, so that nothing is hidden that only the standby has seen.
    pub(crate) fn is_twin_of(&self, site: &EventRow<'_>) -> bool {
        let start_slack = if site.follows_standby { Duration::ZERO } else { self.slack() };
        !site.by_standby
            && (site.source, site.kind, site.label) == (self.source, self.kind, self.label)
            && site.start <= self.start + start_slack
            && self.end <= site.end + self.slack()
    }

    fn slack(&self) -> Duration {
        match self.source {
            "camera" => SAME_SECOND,
            _ => (SAME_PICTURE + self.end.since(self.start)).min(SAME_SECOND),
        }
    }
}

#[cfg(test)]
mod tests {
    use api::events::EventId;

    use super::*;

    fn row(by_standby: bool, (start_ms, end_ms): (i64, i64)) -> EventRow<'static> {
        EventRow {
            id: EventId(0),
            start: UnixMicros(start_ms * 1000),
            end: UnixMicros(end_ms * 1000),
            open: false,
            by_standby,
            follows_standby: false,
            moved: None,
            score: None,
            area: None,
            kind: "motion",
            source: "module:motion",
            label: None,
            text: None,
        }
    }

    #[test]
    fn a_standbys_event_is_a_twin_only_where_the_site_has_seen_all_of_it() {
        let is_twin = |standby, site| row(true, standby).is_twin_of(&row(false, site));
        assert!(is_twin((5100, 5100), (5000, 5000)) && is_twin((5000, 9000), (5900, 8100)));
        assert!(is_twin((60_000, 70_000), (5000, 70_000)), "the standby began in the middle");
        assert!(!is_twin((5000, 5000), (5500, 5500)), "the site went on where the standby stopped");
        assert!(!is_twin((5000, 70_000), (60_000, 70_000)), "the site was down for most of it");
        let (standby, site) = (row(true, (0, 0)), row(false, (0, 0)));
        assert!(!standby.is_twin_of(&standby) && !standby.is_twin_of(&EventRow { kind: "person", ..site }));
        assert_eq!(
            [site, EventRow { source: "api:till", ..standby }].map(|row| row.twins_start_by()),
            [None; 2]
        );
    }

    #[test]
    fn the_first_event_after_a_hand_back_hides_none_from_before_it() {
        let first = EventRow { follows_standby: true, ..row(false, (5000, 5000)) };
        let stored = first.encode();
        let first = EventRow::decode(first.start, first.id, &stored).unwrap();
        assert!(!row(true, (4900, 4900)).is_twin_of(&first));
        assert!(row(true, (5100, 5100)).is_twin_of(&first), "both have watched that time");
    }
}
