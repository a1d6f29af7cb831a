//! The hub: receives the footage of many sites, stores it and serves it.
//!
//! Each module uses only those listed before it.
//!
//! | module | holds |
//! |---|---|
//! | [`config`] | the TOML, its checks |
//! | [`cluster`] | the other hub nodes' connections |
//! | [`storage`] | the object store |
//! | [`cases`] | cases, their links, and the copies of their files |
//! | [`fleet`] | sites and cameras, and what is asked of them |
//! | [`keepers`] | which node keeps which site, and what the others have of it |
//! | [`takeover`] | heartbeats, the quorum, standbys, gateways, drills |
//! | [`people`] | accounts and the audit log |
//! | `public_certificate` | the certificate that browsers trust, by ACME |
//! | `compat` | what earlier releases offered |
//! | [`ingest`] | sites' connections, joining, holds |
//! | [`overview`] | the same view of the hub at every node |
//! | `alerts` | telling people about problems, and silences |
//! | `report` | how well each site was recorded, and the daily mail about it |
//! | [`api`] | the hub's routes and status |
//! | [`node`] | set-up, start, reload and stop |

mod alerts;
pub mod api;
pub mod cases;
pub mod cluster;
mod compat;
pub mod config;
#[cfg(test)]
mod fixtures;
pub mod fleet;
pub mod ingest;
pub mod keepers;
pub mod node;
pub mod overview;
pub mod people;
mod public_certificate;
mod report;
pub mod storage;
pub mod takeover;

fn boot() -> decide::BootInstant {
    decide::BootInstant(wire::clock::boot_us())
}
