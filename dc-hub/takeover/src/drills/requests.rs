//! Starts and stops drills at one or more sites.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use api::drills::{DrillOutcome, DrillRequest, SiteOutcome};
use control_log::{CommittedProposal, ProposeError};
use decide::SiteId;
use decide::control::{CommandRefusal, ControlCommand, ControlState, DrillKind, DrillSpec};
use futures::future::join_all;
use jiff::Timestamp;
use serve::ErrorKind;
use wire::UnixMicros;

use super::{DrillService, kinds};

/// How long to wait until a new log entry is applied on this node.
const APPLY_TIMEOUT: Duration = Duration::from_secs(5);

/// What has become of a request to stop at each site, or why the drill goes on at some.
type Stopped = Result<BTreeMap<SiteId, String>, (ErrorKind, String)>;

impl DrillService {
    /// Starts a drill at every site that allows it.
    pub async fn request_drill(&self, asked: DrillRequest) -> Result<DrillOutcome, String> {
        let kind = kinds::logged(asked.kind);
        if kind == DrillKind::Site && !asked.shadow && !asked.accept_loss {
            return Err(
                "nobody would record the site while this drill lasts: use --shadow, or accept the loss with --accept-loss"
                    .to_owned(),
            );
        }
        let state = self.inner.log.state();
        let sites: BTreeSet<SiteId> = match asked.sites.is_empty() {
            true => {
                state.sites().iter().filter(|(_, site)| !site.revoked).map(|(name, _)| name.clone()).collect()
            }
            false => asked.sites.iter().cloned().collect(),
        };
        if sites.is_empty() {
            return Err("the hub has no sites".to_owned());
        }
        let id = new_id(wire::clock::wall(), wire::clock::seed());
        let order = DrillSpec {
            id: id.clone(),
            kind,
            shadow: asked.shadow,
            length: Duration::from_secs(asked.length_s),
            by: asked.by.clone(),
        };
        tracing::info!(id, by = asked.by, ?kind, shadow = asked.shadow, ?sites, "starting a failover drill");
        let each = sites.iter().map(|site| self.ask_one(&state, site, order.clone(), asked.dry_run));
        let sites: BTreeMap<_, _> = sites.iter().cloned().zip(join_all(each).await).collect();
        Ok(DrillOutcome { id, ok: sites.values().all(|site| site.ok), sites })
    }

    /// Ends a drill early, where that is possible.
    pub async fn stop(&self, running: &BTreeMap<SiteId, u64>, by: &str) -> Stopped {
        let stop = |(site, drill): (&SiteId, &u64)| {
            let command = ControlCommand::EndSimulatedFailure {
                site: site.clone(),
                drill: *drill,
                by: Some(by.to_owned()),
            };
            let site = site.clone();
            async move { (site, self.inner.log.propose(command).await) }
        };
        stopped(join_all(running.iter().map(stop)).await)
    }

    /// Proposes a command and waits until it is applied on this node as well, so that the client finds the
    /// drill here.
    async fn propose(&self, command: ControlCommand) -> Result<CommittedProposal, ProposeError> {
        let mut follow = self.inner.log.follow();
        let proposed = self.inner.log.propose(command).await?;
        let known = async {
            while self.inner.log.state().at().is_none_or(|at| at.index < proposed.index) {
                if follow.next().await.is_none() {
                    return;
                }
            }
        };
        if tokio::time::timeout(APPLY_TIMEOUT, known).await.is_err() {
            tracing::warn!("this node's replica of the control log is lagging");
        }
        Ok(proposed)
    }

    async fn ask_one(
        &self,
        state: &ControlState,
        site: &SiteId,
        order: DrillSpec,
        dry_run: bool,
    ) -> SiteOutcome {
        let vault = state.site(site).and_then(|known| known.vault);
        let here = vault == Some(self.inner.me);
        let members = self.inner.log.members();
        let vault = vault.and_then(|node| members.borrow().get(&node).map(|member| member.name.clone()));
        let message = describe(site, &order);
        let came = match dry_run {
            true => check(state, site, order).map(|()| format!("would: {message}")),
            false => match self.propose(ControlCommand::BeginDrill { site: site.clone(), order }).await {
                Ok(CommittedProposal { outcome: Ok(_), .. }) => Ok(message),
                Ok(CommittedProposal { outcome: Err(refusal), .. }) => Err(refusal.to_string()),
                Err(error) => Err(error.to_string()),
            },
        };
        let ok = came.is_ok();
        SiteOutcome { ok, message: came.unwrap_or_else(|why| why), vault, here }
    }
}

/// Sums up the log's answers to the requests to stop. A failure that is over already counts as stopped.
fn stopped(answers: Vec<(SiteId, Result<CommittedProposal, ProposeError>)>) -> Stopped {
    let message = |(site, answer): (SiteId, Result<CommittedProposal, ProposeError>)| match answer
        .map(|committed| committed.outcome)
    {
        Ok(Ok(_)) => Ok((site, "stopped".to_owned())),
        Ok(Err(refusal @ CommandRefusal::SiteCutOff(_))) => {
            Err((ErrorKind::Refused, format!("the drill goes on, since {refusal}")))
        }
        Ok(Err(refusal)) => Ok((site, refusal.to_string())),
        Err(error) => {
            Err((ErrorKind::NotDecided, format!("the drill may still be running at {site}: {error}")))
        }
    };
    answers.into_iter().map(message).collect()
}

/// Checks the command against the present state.
fn check(state: &ControlState, site: &SiteId, order: DrillSpec) -> Result<(), String> {
    let mut copy = state.clone();
    let at = copy.at().ok_or("the control log is empty")?;
    let stamp = decide::control::LogPosition { index: at.index + 1, ..at };
    let command = ControlCommand::BeginDrill { site: site.clone(), order };
    copy.apply(stamp, &command).map(drop).map_err(|refusal| refusal.to_string())
}

fn describe(site: &SiteId, order: &DrillSpec) -> String {
    let what = match (order.kind, order.shadow) {
        (DrillKind::Recorder, true) => "simulating a dead recorder; recording continues",
        (DrillKind::Recorder, false) => "its recorder is stopped",
        (DrillKind::Wan, true) => "simulating a network failure; the network is not touched",
        (DrillKind::Wan, false) => "the site is disconnected from the network; recording continues",
        (DrillKind::Site, true) => "simulating the loss of the whole site; nothing is touched",
        (DrillKind::Site, false) => "the site is disconnected from the network and records nothing",
    };
    format!("{site}: for {} s {what}", order.length.as_secs())
}

/// Sites at which this drill is running, with the log index of the command that began it.
pub(super) fn running(state: &ControlState, id: &str) -> BTreeMap<SiteId, u64> {
    let of = |(name, site): (&SiteId, &std::sync::Arc<decide::control::SiteRecord>)| {
        site.drill.as_ref().filter(|drill| drill.order.id == id).map(|drill| (name.clone(), drill.index))
    };
    state.sites().iter().filter_map(of).collect()
}

/// Ids sort by time.
pub(super) fn new_id(at: UnixMicros, seed: u64) -> String {
    let time = Timestamp::from_microsecond(at.0).unwrap_or(Timestamp::UNIX_EPOCH);
    format!("{}-{:04x}", time.strftime("%Y%m%d-%H%M%S"), seed & 0xffff)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_drill_is_named_by_its_time() {
        assert_eq!(new_id(UnixMicros(1_750_000_000_000_000), 0x1_0abc), "20250615-150640-0abc");
        assert!(wire::id::check_slug(&new_id(UnixMicros(i64::MAX), 7)).is_ok());
    }

    #[test]
    fn a_stop_fails_if_the_drill_may_go_on_at_some_site() {
        let site = |name: &str| SiteId::new(name).unwrap();
        let committed = |outcome| Ok(CommittedProposal { index: 1, outcome });
        let with =
            |answer| stopped(vec![(site("shop-1"), committed(Ok(Vec::new()))), (site("shop-2"), answer)]);
        let over = with(committed(Err(CommandRefusal::NoChange))).unwrap();
        assert_eq!(Vec::from_iter(over.into_values()), ["stopped", "there is nothing to change"]);
        let (kind, why) = with(committed(Err(CommandRefusal::SiteCutOff(site("shop-2"))))).unwrap_err();
        assert_eq!(kind, ErrorKind::Refused);
        assert!(why.starts_with("the drill goes on, since shop-2 is disconnected"), "{why}");
        let (kind, why) = with(Err(ProposeError::NoLeader)).unwrap_err();
        assert_eq!(kind, ErrorKind::NotDecided);
        assert!(why.starts_with("the drill may still be running at shop-2"), "{why}");
    }
}
