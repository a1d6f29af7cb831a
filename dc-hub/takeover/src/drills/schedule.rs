//! Scheduled drills.
//!
//! The control log has the time of each site's last drill, so a new leader continues the schedule.

use std::collections::BTreeSet;
use std::time::Duration;

use api::drills::DrillRequest;
use cluster::config::{RunningConfig, ScheduledDrill};
use decide::SiteId;
use decide::control::ControlState;
use futures::future::join_all;
use service::workers::Worker;
use wire::UnixMicros;

use super::{DrillService, kinds};

/// How often to check for drills that are due.
const POLL_INTERVAL: Duration = Duration::from_secs(20);
/// A drill with a time of day begins within this time after it, or on the next day.
const START_WINDOW: Duration = Duration::from_secs(3600);
/// After a site has refused a drill, it is tried again after this time.
const RETRY_INTERVAL: Duration = Duration::from_secs(600);
/// Drills are due slightly early, so that they don't drift to later times of the day.
const EARLY_START: Duration = Duration::from_secs(300);
const DAY_S: u64 = 86_400;

/// Sites whose drill is due.
fn due_sites(plan: &ScheduledDrill, state: &ControlState, now: UnixMicros) -> BTreeSet<SiteId> {
    if !is_time(plan, now) {
        return BTreeSet::new();
    }
    let wanted = |name: &SiteId| plan.sites.is_empty() || plan.sites.contains(name);
    let early = if plan.at_s.is_some() { EARLY_START } else { Duration::ZERO };
    let old = |begun: UnixMicros| now.since(begun) + early >= plan.every || begun > now;
    // Sites that can't be drilled now are tried again within the window.
    let sites = state
        .sites()
        .iter()
        .filter(|(name, _)| wanted(name) && state.check_drill_can_start(name, plan.shadow).is_ok());
    sites
        .filter(|(_, site)| site.last_drills.get(&plan.kind).is_none_or(|last| old(last.begun)))
        .map(|(name, _)| name.clone())
        .collect()
}

fn is_time(plan: &ScheduledDrill, now: UnixMicros) -> bool {
    let Some(at) = plan.at_s else { return true };
    let second = u64::try_from(now.0.div_euclid(1_000_000)).unwrap_or(0) % DAY_S;
    (second + DAY_S - at) % DAY_S < START_WINDOW.as_secs()
}

impl DrillService {
    /// Starts drills that are due, while this node leads.
    pub(super) async fn run_schedule(&self, config: &RunningConfig, worker: &Worker) {
        let (mut planned, mut asked) = (Vec::new(), Vec::new());
        let mut looks = tokio::time::interval(POLL_INTERVAL);
        loop {
            worker.rest_until(looks.tick()).await;
            let now_planned = config.now().drills.clone();
            if now_planned != planned {
                planned = now_planned;
                asked = vec![None; planned.len()];
            }
            if self.inner.log.leadership().borrow().own_term.is_none() {
                continue;
            }
            let (now, state) = (wire::clock::now(), self.inner.log.state());
            let mut due = Vec::new();
            for (plan, asked) in planned.iter().zip(&mut asked) {
                let sites = due_sites(plan, &state, wire::clock::wall());
                if !sites.is_empty()
                    && asked.is_none_or(|at| now.saturating_duration_since(at) >= RETRY_INTERVAL)
                {
                    *asked = Some(now);
                    due.push(self.begin(plan, sites));
                }
            }
            join_all(due).await;
        }
    }

    async fn begin(&self, plan: &ScheduledDrill, sites: BTreeSet<SiteId>) {
        let asked = DrillRequest {
            sites: sites.into_iter().collect(),
            kind: kinds::shown(plan.kind),
            shadow: plan.shadow,
            length_s: plan.length.as_secs(),
            by: "schedule".to_owned(),
            accept_loss: false,
            dry_run: false,
        };
        match self.request_drill(asked).await {
            Ok(accepted) => {
                for (site, refused) in accepted.sites.iter().filter(|(_, site)| !site.ok) {
                    tracing::warn!(%site, why = refused.message, "can't start a scheduled drill");
                }
            }
            Err(why) => {
                tracing::error!(why, "a scheduled drill was rejected; check [[drill]] in the configuration")
            }
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use decide::control::{
        BitsPerSecond, ControlCommand, DrillKind, DrillSpec, FailbackPolicy, HostKind, HostSpec, LogPosition,
        RecordingLoad, SiteSpec, StandbyTier,
    };
    use decide::{HostId, NodeId, Term};

    use super::*;

    pub(in crate::drills) fn site(n: u64) -> SiteId {
        SiteId::new(format!("shop-{n}")).unwrap()
    }

    /// Two sites, of which the first was drilled at `at`.
    pub(in crate::drills) fn state_with_drill(at: UnixMicros) -> ControlState {
        let mut state = ControlState::default();
        let mut index = 0;
        let mut apply = |command: ControlCommand| {
            index += 1;
            state.apply(LogPosition { index, term: Term(1), time: at }, &command).unwrap();
        };
        let host = |name: &str| HostId::new(name).unwrap();
        let room = RecordingLoad { streams: 9, rate: BitsPerSecond(1 << 30) };
        let spec = |kind| HostSpec {
            kind,
            capacity: room,
            domain: "here".to_owned(),
            draining: false,
            sites_at_once: None,
        };
        apply(ControlCommand::SetHost { host: host("hub-1"), spec: spec(HostKind::Node(NodeId(1))) });
        for n in 1..=2 {
            let home = host(site(n).as_str());
            apply(ControlCommand::SetHost { host: home.clone(), spec: spec(HostKind::Site(site(n))) });
            let (failback, uplink) = (FailbackPolicy::default(), BitsPerSecond(1));
            let spec = SiteSpec {
                home,
                priority: 1,
                tier: StandbyTier::Warm,
                failback,
                uplink,
                streams_max: 9,
                prefer: Vec::new(),
            };
            apply(ControlCommand::SetSite { site: site(n), spec });
            apply(ControlCommand::AssignStandby { site: site(n), host: Some(host("hub-1")) });
        }
        let order = DrillSpec {
            id: "x".to_owned(),
            kind: DrillKind::Recorder,
            shadow: true,
            length: Duration::from_secs(30),
            by: "ada".to_owned(),
        };
        apply(ControlCommand::BeginDrill { site: site(1), order });
        let drill = state.site(&site(1)).unwrap().drill.as_ref().unwrap().index;
        let mut apply = |command: ControlCommand| {
            index += 1;
            state.apply(LogPosition { index, term: Term(1), time: at }, &command).unwrap();
        };
        apply(ControlCommand::EndSimulatedFailure { site: site(1), drill, by: None });
        apply(ControlCommand::FinishDrill { site: site(1), drill });
        state
    }

    fn planned(at_s: Option<u64>) -> ScheduledDrill {
        ScheduledDrill {
            sites: Vec::new(),
            kind: DrillKind::Recorder,
            shadow: true,
            length: Duration::from_secs(30),
            every: Duration::from_secs(DAY_S),
            at_s,
        }
    }

    #[test]
    fn a_drill_is_due_at_first_and_again_after_a_day() {
        let begun = UnixMicros(1_750_000_000_000_000);
        let (state, plan) = (state_with_drill(begun), planned(None));
        let soon = begun + Duration::from_secs(60);
        assert_eq!(due_sites(&plan, &state, soon), BTreeSet::from([site(2)]));
        let later = begun + Duration::from_secs(DAY_S);
        assert_eq!(due_sites(&plan, &state, later), BTreeSet::from([site(1), site(2)]));
        let other = ScheduledDrill { kind: DrillKind::Wan, ..planned(None) };
        assert_eq!(due_sites(&other, &state, soon).len(), 2, "each kind counts for itself");
        let only = ScheduledDrill { sites: vec![site(1)], ..planned(None) };
        assert!(due_sites(&only, &state, soon).is_empty());
        assert_eq!(
            due_sites(&plan, &state, begun - Duration::from_secs(60)).len(),
            2,
            "a clock that lied is not waited for"
        );
    }

    #[test]
    fn a_scheduled_drill_starts_at_its_time_of_day() {
        let begun = UnixMicros(1_750_000_000_000_000); // 15:06:40
        let state = state_with_drill(begun);
        let plan = planned(Some(15 * 3600));
        assert!(is_time(&plan, begun));
        assert!(!is_time(&plan, begun - Duration::from_secs(600)));
        assert!(!is_time(&plan, begun + Duration::from_secs(3600)));
        assert!(is_time(&planned(Some(23 * 3600 + 1800)), UnixMicros(60_000_000)), "across midnight");
        // The next day it is due a little before a whole day has passed.
        assert_eq!(due_sites(&plan, &state, begun + Duration::from_secs(DAY_S - 200)).len(), 2);
    }
}
