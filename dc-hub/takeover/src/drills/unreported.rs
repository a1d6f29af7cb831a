//! Handles drills that ended without a result in the control log, because the node that had to report them
//! was not running.
//!
//! The node that keeps the site's vault reports them as soon as it is back. If it doesn't come back, the
//! leader records them as failed after a while.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use decide::SiteId;
use decide::control::{ControlCommand, ControlState, Drill, LastDrill};
use service::workers::Worker;

use super::{ActiveDrill, DrillService};

const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Longer than it takes to measure a drill, which includes a wait of 90 s for the site's footage.
const REPORT_TIMEOUT: Duration = Duration::from_secs(150);
/// Attempts to report a missed drill.
const ATTEMPTS_MAX: u32 = 3;

/// A drill without a result, as seen by this node.
struct UnreportedDrill {
    since: Instant,
    tries: u32,
}

impl DrillService {
    /// Regularly checks for drills without a result.
    pub(super) async fn report_missed(&self, worker: &Worker) {
        let mut known: BTreeMap<u64, UnreportedDrill> = BTreeMap::new();
        let mut looks = tokio::time::interval(POLL_INTERVAL);
        looks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            worker.rest_until(looks.tick()).await;
            let (now, state) = (wire::clock::now(), self.inner.log.state());
            let pending = unreported(&state);
            known.retain(|index, _| pending.iter().any(|(_, last)| last.index == *index));
            let leads = self.inner.log.leadership().borrow().own_term.is_some();
            for (site, last) in pending {
                let known = known.entry(last.index).or_insert(UnreportedDrill { since: now, tries: 0 });
                let waited = now.saturating_duration_since(known.since);
                let here = state.site(site).is_some_and(|site| site.vault == Some(self.inner.me));
                // Drills that ended just now are still being measured.
                if here && !waited.is_zero() && known.tries < ATTEMPTS_MAX && !self.under_way().contains(site)
                {
                    known.tries += 1;
                    self.report_late(site, last).await;
                } else if leads && waited >= REPORT_TIMEOUT && last.passed.is_none() {
                    self.give_up(site, last).await;
                }
            }
        }
    }

    /// Reports a drill that this node missed.
    async fn report_late(&self, site: &SiteId, last: &LastDrill) {
        let Some(order) = last.order.clone() else { return };
        if let Some(report) = self.store().report(&order.id, site) {
            return self.record_result(site, last.index, report.ok).await;
        }
        tracing::warn!(%site, id = order.id, "a drill ended while this node was not running: its report is incomplete");
        let drill = Drill { index: last.index, order, begun: None, failure_over: true };
        let mut course = self.course(&drill, None);
        course.begun_us = last.begun;
        let cameras = self.inner.cameras(site);
        self.report_on(site.clone(), ActiveDrill { drill, course, cameras });
    }

    async fn give_up(&self, site: &SiteId, last: &LastDrill) {
        tracing::error!(
            %site,
            "no drill report from the hub node that stores this site's footage: marking the drill as failed"
        );
        let command = ControlCommand::RecordDrillResult {
            site: site.clone(),
            drill: last.index,
            passed: false,
            node: None,
        };
        if let Err(error) = self.inner.log.propose(command).await {
            tracing::warn!(%site, %error, "can't mark an unreported drill as failed in the control log");
        }
    }
}

/// Ended drills without a result from the node that keeps the site's vault.
fn unreported(state: &ControlState) -> Vec<(&SiteId, &LastDrill)> {
    let sites = state.sites().iter().filter(|(_, site)| !site.revoked);
    let ended = sites.flat_map(|(name, site)| {
        let running = site.drill.as_ref().map(|drill| drill.index);
        let ended = site.last_drills.values().filter(move |last| Some(last.index) != running);
        ended.map(move |last| (name, last))
    });
    ended
        .filter(|(_, last)| last.measured_by.is_none() && (last.passed.is_none() || last.order.is_some()))
        .collect()
}

#[cfg(test)]
mod tests {
    use decide::control::{DrillKind, DrillSpec};
    use wire::UnixMicros;

    use super::super::schedule::tests::{site, state_with_drill};
    use super::*;

    #[test]
    fn a_drill_is_unreported_until_the_measuring_node_reports() {
        let begun = UnixMicros(1_750_000_000_000_000);
        let mut state = state_with_drill(begun);
        let (name, mut index) = (site(1), state.at().unwrap().index);
        let drill = unreported(&state)[0].1.index;
        assert_eq!(unreported(&state).iter().map(|(site, _)| *site).collect::<Vec<_>>(), [&name]);
        let mut apply = |state: &mut ControlState, command: &ControlCommand| {
            index += 1;
            let at = decide::control::LogPosition { index, ..state.at().unwrap() };
            state.apply(at, command).unwrap();
        };
        let result =
            |passed, node| ControlCommand::RecordDrillResult { site: name.clone(), drill, passed, node };
        apply(&mut state, &result(false, None));
        assert_eq!(unreported(&state).len(), 1, "whoever keeps the vault may come back and tell");
        apply(&mut state, &result(true, Some(decide::NodeId(1))));
        assert!(unreported(&state).is_empty());
        let order = DrillSpec {
            id: "y".to_owned(),
            kind: DrillKind::Recorder,
            shadow: true,
            length: Duration::from_secs(30),
            by: "ada".to_owned(),
        };
        apply(&mut state, &ControlCommand::BeginDrill { site: name.clone(), order });
        assert!(unreported(&state).is_empty(), "it goes on");
    }
}
