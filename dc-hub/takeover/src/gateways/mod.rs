//! The camera gateways that are connected to this node.
//!
//! | module | holds |
//! |---|---|
//! | `link` | one gateway's connection, and what it has reported |
//! | `registry` | the gateways and the camera list of each site |
//! | `dialer` | tunnels to cameras, for the standby |
//! | `status` | gateways in the API and in metrics |
//!
//! A gateway is not trusted. Its certificate ties it to one site, and it is asked only for that site's cameras.
//! `downlink::gateway` serves the connections; `standby::routes` decides when they are used.

mod dialer;
mod link;
mod registry;
mod status;

pub(crate) use dialer::GatewayDialer;
pub use link::GatewayLink;
pub use registry::Gateways;
