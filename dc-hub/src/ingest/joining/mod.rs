//! Lets sites, gateways and hub nodes join with one-time tokens, and renews their certificates.
//!
//! | module | content |
//! |---|---|
//! | `join_service` | what the others share: the issuers and the control log |
//! | `tokens` | the API with which administrators create tokens |
//! | `gateways` | the same for camera gateways, and their revocation |
//! | `redeem` | the API with which machines use them |
//! | `handover` | the cameras and passwords that a site's next machine gets |
//! | `hub_names` | the names that all nodes' HTTPS certificates have |
//! | `renewal` | who may renew, and this node's own certificates |
//! | `voters` | makes nodes that have joined voters |
//! | [`networks`] | the address ranges of cameras that administrators have allowed |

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

use service::workers::Workers;
use utoipa_axum::router::OpenApiRouter;
use wire::transport::{Identity, QuicHandle};

pub use join_service::JoinService;
pub use redeem::public_routes;

pub fn routes() -> OpenApiRouter<Arc<JoinService>> {
    tokens::routes().merge(networks::routes()).merge(hub_names::routes()).merge(gateways::routes())
}

pub fn start(registrar: &Arc<JoinService>, identity: &Identity, quic: &QuicHandle, workers: &Workers) {
    registrar.answer_joins();
    registrar.answer_renewals();
    workers.spawn_until_shutdown("certificate renewal", |worker| {
        registrar.clone().renew_own_certificates(identity.clone(), quic.clone(), worker)
    });
    workers.spawn_until_shutdown("new hub nodes", |worker| voters::promote(registrar.log().clone(), worker));
}
