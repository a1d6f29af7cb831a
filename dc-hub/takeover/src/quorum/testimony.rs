//! What gateways have lately said about their sites' recorders, for `holdfast why`. No decision reads it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::control::{GatewayTestimony, RecorderResponse};
use decide::{BootInstant, PathId, SiteId};

use crate::heartbeats::GatewayEvidence;

/// Anything older is not shown. Longer than two intervals between challenges.
const VALIDITY: Duration = Duration::from_secs(12);

#[derive(Debug)]
struct HeardGateway {
    line: PathId,
    at: BootInstant,
    response: Option<(RecorderResponse, BootInstant)>,
}

#[derive(Debug, Default)]
pub(super) struct Testimonies(BTreeMap<SiteId, BTreeMap<Arc<str>, HeardGateway>>);

impl Testimonies {
    pub(super) fn record(
        &mut self,
        now: BootInstant,
        (site, gateway, line): (&SiteId, &Arc<str>, &PathId),
        evidence: GatewayEvidence,
    ) {
        let gateways = self.0.entry(site.clone()).or_default();
        gateways.retain(|_, heard| now.since(heard.at) <= VALIDITY);
        let response = match evidence {
            GatewayEvidence::Heartbeat => gateways.get(gateway).and_then(|heard| heard.response),
            GatewayEvidence::Proof { challenged, .. } => Some((RecorderResponse::Signs, challenged)),
            GatewayEvidence::MachineAnswers => Some((RecorderResponse::MachineOnly, now)),
        };
        gateways.insert(gateway.clone(), HeardGateway { line: line.clone(), at: now, response });
    }

    pub(super) fn of_site(&self, now: BootInstant, site: &SiteId) -> Vec<GatewayTestimony> {
        let is_valid = |at: BootInstant| now.since(at) <= VALIDITY;
        let testimony = |(gateway, heard): (&Arc<str>, &HeardGateway)| {
            let response = heard.response.filter(|(_, at)| is_valid(*at));
            GatewayTestimony {
                gateway: gateway.to_string(),
                line: heard.line.to_string(),
                recorder: response.map_or(RecorderResponse::Silent, |(response, _)| response),
            }
        };
        self.0
            .get(site)
            .into_iter()
            .flatten()
            .filter(|(_, heard)| is_valid(heard.at))
            .map(testimony)
            .collect()
    }
}
