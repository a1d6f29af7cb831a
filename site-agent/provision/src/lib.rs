//! The API that finds, tries, adds, changes and removes cameras. A site and its hub serve the same operations;
//! each implements [`Provisioner`] for them. See `docs/design/site-settings.md`.

mod described;
mod http;
pub mod messages;
pub mod password;
mod plan;
mod provisioner;
pub mod settings;
pub mod succession;
pub mod views;

pub use described::described_settings;
pub use http::routes;
pub use provisioner::{ProvisionFuture, Provisioner, SiteCatalogState, SubmitOutcome, rejection_error};
