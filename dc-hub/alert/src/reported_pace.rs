//! Limits how many messages a site can cause with the problems that it reports, since it may be stolen.
//!
//! What has to wait is told later, together. The hub's own findings never wait here.

use std::collections::BTreeMap;
use std::time::Duration;

use api::status::Severity;
use wire::UnixMicros;

use crate::words::Told;

/// So many changes of a site's problems are told without delay.
const BURST: u32 = 8;
/// After that, one is told in each such time.
const INTERVAL: Duration = Duration::from_secs(10 * 60);

/// The reported troubles that are announced, by site: their keys and severities.
type Open = BTreeMap<String, Vec<(String, Severity)>>;

#[derive(Debug, Default)]
pub(crate) struct ReportedPace {
    open: Open,
    /// By site. Each change adds an interval to this time.
    used_until: BTreeMap<String, UnixMicros>,
}

impl ReportedPace {
    /// Counts what was announced, so that a node that becomes the sender knows as much as the one before.
    pub(crate) fn observe(&mut self, announced: &BTreeMap<String, Told>, now: UnixMicros) {
        let mut open = Open::new();
        for (key, told) in announced {
            if let Some(site) = reporter(told) {
                open.entry(site.to_owned()).or_default().push((key.clone(), told.severity));
            }
        }
        self.used_until.retain(|_, until| *until > now);
        let changed = open.keys().filter(|site| open.get(*site) != self.open.get(*site));
        for site in changed.chain(self.open.keys().filter(|site| !open.contains_key(*site))) {
            let until = self.used_until.entry(site.clone()).or_insert(now);
            *until = *until + INTERVAL;
        }
        self.open = open;
    }

    pub(crate) fn allows(&self, told: &Told, now: UnixMicros) -> bool {
        let until = reporter(told).and_then(|site| self.used_until.get(site));
        until.is_none_or(|until| until.since(now) <= INTERVAL * (BURST - 1))
    }
}

fn reporter(told: &Told) -> Option<&str> {
    told.subject.site().filter(|_| told.reported_kind.is_some())
}
