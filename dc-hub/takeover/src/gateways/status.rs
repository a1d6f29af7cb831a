//! Gateways in the API and in metrics. The control log says which exist, the registry how they are.

use std::sync::atomic::Ordering;

use api::status::{GatewaySandbox, GatewayState, GatewayStatus, release_numbers};
use decide::control::ControlState;
use service::metrics::Encoder;
use wire::transport::{Carrier, peer_address};
use wire::{SiteId, proto};

use super::link::{GatewayLink, ListState};
use super::registry::{Gateways, SiteGateways};

impl Gateways {
    pub fn statuses(&self, state: &ControlState, site: &SiteId) -> Vec<GatewayStatus> {
        state.joins().gateways_of(site).map(|name| status(&self.site(site), name)).collect()
    }

    pub fn encode_metrics(&self, state: &ControlState, metrics: &mut Encoder) {
        let mut links = Vec::new();
        for site in state.sites().keys() {
            for name in state.joins().gateways_of(site) {
                links
                    .push(([("site", site.as_str()), ("gateway", name)], self.site(site).links.remove(name)));
            }
        }
        let each = |value: fn(&GatewayLink) -> u64| {
            links.iter().map(move |(labels, link)| (*labels, link.as_deref().map_or(0, value)))
        };
        metrics
            .gauge("holdfast_gateway_connected", "1 while the gateway is connected to this node.")
            .values(each(|link| link.is_connected().into()));
        metrics
            .gauge("holdfast_gateway_uplink_full", "1 while video waits for the gateway's uplink.")
            .values(each(|link| link.is_uplink_full().into()));
        metrics
            .counter("holdfast_gateway_received_bytes", "Bytes from cameras since the gateway connected.")
            .values(each(|link| link.bytes_in.load(Ordering::Relaxed)));
        metrics
            .counter(
                "holdfast_gateway_refusals",
                "Refused requests of any hub node that the gateway has reported.",
            )
            .values(each(|link| link.state().refusal_count));
    }
}

fn status(site: &SiteGateways, name: &str) -> GatewayStatus {
    let Some(link) = site.links.get(name) else {
        let detail = "not connected since this node started".to_owned();
        return GatewayStatus { name: name.to_owned(), detail, ..GatewayStatus::default() };
    };
    let uplink_full = link.is_uplink_full();
    let known = link.state();
    let state = match site.list.as_ref().map(|ours| known.compare_list(&ours.verified)) {
        _ if known.close_reason.is_some() => GatewayState::Away,
        _ if known.switched_off => GatewayState::SwitchedOff,
        Some(ListState::Rejected) => GatewayState::ListRejected,
        _ => GatewayState::Connected,
    };
    GatewayStatus {
        name: name.to_owned(),
        state,
        since_us: known.since,
        detail: known.close_reason.clone().unwrap_or_default(),
        address: peer_address(&link.connection).to_string(),
        transport: known.close_reason.is_none().then(|| Carrier::of(link.connection.remote_address()).into()),
        line: link.line.to_string(),
        version: link.software.clone(),
        outdated: release_numbers(&link.software) < release_numbers(wire::version::VERSION),
        sandbox: match link.sandbox {
            proto::GatewaySandbox::Unspecified => None,
            proto::GatewaySandbox::Enforced => Some(GatewaySandbox::Enforced),
            proto::GatewaySandbox::Unsupported => Some(GatewaySandbox::Unsupported),
            proto::GatewaySandbox::Forbidden => Some(GatewaySandbox::Forbidden),
        },
        uplink_full,
        lacks_proofs: known.lacks_proofs,
        refusals: known.refusals.clone(),
    }
}
