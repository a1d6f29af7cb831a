//! Lets sites, gateways and hub nodes join with one-time tokens, and renews their certificates.
//!
//! | module | content |
//! |---|---|
//! | `join_service` | what the others share: the issuers and the control log |
//! | `tokens` | the API with which administrators create tokens |
//! | `gateways` | the same for camera gateways, and their revocation |
//! | `four_eyes` | the machines that only root may invite while footage needs a second person |
//! | `redeem` | the API with which machines use them |
//! | `handover` | the cameras and passwords that a site's next machine gets |
//! | `hub_names` | the names that all nodes' HTTPS certificates have |
//! | `renewal` | who may renew, and this node's own certificates |
//! | `voters` | makes nodes that have joined voters |
//! | [`networks`] | the address ranges of cameras that administrators have allowed |

mod four_eyes;
mod gateways;
mod handover;
mod hub_names;
mod join_service;
pub mod networks;
mod redeem;
mod renewal;
mod tokens;
mod voters;

use std::sync::Arc;

use cluster::NodeContext;
use utoipa_axum::router::OpenApiRouter;
use wire::transport::QuicHandle;

pub use join_service::JoinService;
pub use redeem::public_routes;

pub fn routes() -> OpenApiRouter<Arc<JoinService>> {
    tokens::routes().merge(networks::routes()).merge(hub_names::routes()).merge(gateways::routes())
}

pub fn start(node: &NodeContext, registrar: &Arc<JoinService>, quic: &QuicHandle) {
    let NodeContext { identity, log, workers, .. } = node;
    registrar.answer_joins();
    registrar.answer_renewals();
    let state = (registrar.clone(), identity.clone(), quic.clone());
    workers.keep_running("certificate renewal", state, |(registrar, identity, quic), worker| {
        Box::pin(registrar.clone().renew_own_certificates(identity.clone(), quic.clone(), worker))
    });
    workers.keep_running("new hub nodes", log.clone(), |log, worker| Box::pin(voters::promote(log, worker)));
}
