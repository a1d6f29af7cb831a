//! Looks at the footage of each hold of the sites that this node keeps, and tells the other nodes what it finds.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::holds::HoldView;
use api::status::HoldFinding;
use decide::SiteId;
use decide::control::{ControlState, HoldId};
use service::workers::Worker;

use super::footage::HeldFootage;
use super::view;

const TICK: Duration = Duration::from_secs(1);
/// All holds are looked at again after this many times as long as that has taken, since a hold may cover a year.
const PAUSE_FACTOR: u32 = 50;

/// `None` for a hold of which this node knows too little.
type Findings = BTreeMap<(SiteId, HoldId), Option<HoldFinding>>;

pub(super) async fn run(footage: &Arc<HeldFootage>, log: &control_log::ControlLog, worker: &Worker) {
    let (mut findings, mut next_round) = (Findings::new(), wire::clock::now());
    let mut before = log.state();
    loop {
        worker.rest(TICK).await;
        let (state, began) = (log.state(), wire::clock::now());
        let is_round = began >= next_round;
        // A new hold, a new loss and a new case don't wait for the next round.
        let has_same_cases = before.cases().revision() == state.cases().revision();
        findings.retain(|(name, _), _| {
            let losses = |state: &ControlState| {
                state.site(name).map(|site| (site.losses.clone(), site.has_recorder()))
            };
            !is_round && has_same_cases && losses(&before) == losses(&state)
        });
        before = state.clone();
        let (own, known) = (footage.clone(), std::mem::take(&mut findings));
        match tokio::task::spawn_blocking(move || own.survey(&state, known)).await {
            Ok(Ok(found)) => findings = found,
            Ok(Err(error)) => {
                worker.retry(error);
                continue;
            }
            Err(_) => return, // the hub is stopping
        }
        footage.keepers.set_hold_findings(findings.values().flatten().cloned().collect());
        if is_round {
            next_round = after_pause(began);
        }
    }
}

fn after_pause(began: Instant) -> Instant {
    began + wire::clock::since(began) * PAUSE_FACTOR
}

impl HeldFootage {
    /// Holds that are among `known` aren't looked at again.
    fn survey(&self, state: &ControlState, mut known: Findings) -> archive::Result<Findings> {
        let is_kept = |name: &SiteId| state.site(name).is_some_and(|site| site.vault == Some(self.me));
        let holds = view::list(state, is_kept, wire::clock::trusted());
        let look = |hold: &HoldView| {
            let key = (hold.site.clone(), HoldId(hold.hold));
            let finding = known.remove(&key).map_or_else(|| self.look_at(state, hold), Ok)?;
            Ok((key, finding))
        };
        holds.iter().filter(|hold| !hold.over && hold.released_us.is_none()).map(look).collect()
    }

    fn look_at(&self, state: &ControlState, hold: &HoldView) -> archive::Result<Option<HoldFinding>> {
        let Some(site) = state.site(&hold.site) else { return Ok(None) };
        let Some(known) = site.holds.get(&HoldId(hold.hold)) else { return Ok(None) };
        let is_lost = view::may_be_lost(state, hold) && self.has_loss(state, hold)?;
        let single_copy = self.single_copy(state, &hold.site, &known.order)?;
        // Until the site has connected here, a former keeper that is down may have the only entries of that time.
        let may_lack_entries = self.keepers.disk_of(&hold.site).is_none()
            && site.elsewhere.keys().any(|node| self.keepers.is_down(*node));
        let is_known = is_lost || single_copy.is_some() || !may_lack_entries;
        Ok(is_known.then(|| HoldFinding {
            site: hold.site.to_string(),
            hold: hold.hold,
            is_lost,
            single_copy,
        }))
    }
}
