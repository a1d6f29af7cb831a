//! Recognizes requests that an earlier record of the audit log already stands for. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use audit::{Outcome, Record};
use wire::UnixMicros;

/// A player asks for the same playlist every few seconds. That is one view, until this time has passed.
const SAME_VIEW: Duration = Duration::from_secs(600);
const VIEWS_MAX: usize = 10_000;
const MINUTE_US: i64 = 60_000_000;

/// Who saw which camera in which way.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ViewKey {
    who: String,
    from: Option<IpAddr>,
    action: String,
    site: Option<String>,
    camera: Option<String>,
    /// Tells exports apart.
    detail: String,
    is_refused: bool,
}

impl ViewKey {
    pub(crate) fn new(record: &Record) -> Self {
        let Record { who, from, action, site, camera, detail, outcome, .. } = record.clone();
        Self { who, from, action, site, camera, detail, is_refused: outcome == Outcome::Refused }
    }
}

struct RecordedView {
    footage: (UnixMicros, UnixMicros),
    at: UnixMicros,
}

#[derive(Default)]
pub(crate) struct RecentViews(BTreeMap<ViewKey, RecordedView>);

impl RecentViews {
    pub(crate) fn covers(&self, record: &Record, now: UnixMicros) -> bool {
        let (from, to) = record.footage_us.unwrap_or_default();
        self.0.get(&ViewKey::new(record)).is_some_and(|view| {
            now.since(view.at) < SAME_VIEW && view.footage.0 <= from && to <= view.footage.1
        })
    }

    /// Stills are fetched by the dozen, so their records are widened to whole minutes.
    pub(crate) fn insert(&mut self, record: &mut Record, now: UnixMicros) {
        if let ("getStill", Some((from, to))) = (record.action.as_str(), &mut record.footage_us) {
            from.0 = from.0.saturating_sub(from.0.rem_euclid(MINUTE_US));
            to.0 = to.0.saturating_add(MINUTE_US - to.0.rem_euclid(MINUTE_US));
        }
        if self.0.len() >= VIEWS_MAX {
            self.0.retain(|_, view| now.since(view.at) < SAME_VIEW);
        }
        if self.0.len() >= VIEWS_MAX {
            self.0.clear();
        }
        let view = RecordedView { footage: record.footage_us.unwrap_or_default(), at: now };
        self.0.insert(ViewKey::new(record), view);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_audit_record_covers_only_repeated_views_of_the_same_footage() {
        let (mut views, now) = (RecentViews::default(), UnixMicros(0));
        for (action, detail, from_s, to_s, is_new) in [
            ("play", "the playlist", 0, 0, true),
            ("play", "the playlist", 0, 0, false),
            ("getStill", "", 70, 70, true),
            ("getStill", "", 61, 61, false),
            ("getStill", "", 121, 121, true),
            ("export", "", 110, 120, true),
            ("export", "", 110, 900, true),
            ("downloadExport", "export 1", 110, 120, true),
            ("downloadExport", "export 2", 110, 120, true),
        ] {
            let footage_us = Some((UnixMicros(from_s * 1_000_000), UnixMicros(to_s * 1_000_000)));
            let mut record =
                Record { action: action.into(), detail: detail.into(), footage_us, ..Record::default() };
            assert_eq!(!views.covers(&record, now), is_new, "{record:?}");
            if is_new {
                views.insert(&mut record, now);
            }
            assert!(!views.covers(&record, now + SAME_VIEW));
            assert!(!views.covers(&Record { from: Some([192, 0, 2, 7].into()), ..record.clone() }, now));
            assert!(!views.covers(&Record { camera: Some("other".into()), ..record }, now));
        }
    }
}
