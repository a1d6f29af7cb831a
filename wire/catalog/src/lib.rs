//! The cameras that were set up through the API, with their revisions. Pure.
//!
//! A site owns its [`Catalog`] and numbers the revisions. The hub keeps a [`CatalogMirror`] of it in the control log,
//! together with the changes that wait for the site. Every [`CatalogChange`] names the settings that it replaces and is
//! rejected if they differ by then, so no change overwrites another unnoticed.

mod catalog;
mod change;
mod hours;
pub mod keep;
pub mod line;
mod mirror;
mod portable_hours;
pub mod settings;
pub mod settings_check;
#[cfg(test)]
mod tests;

pub use catalog::{CAMERAS_MAX, Catalog, EDITS_MAX, Revision};
pub use change::{
    CameraEdit, CameraLogin, CameraSettings, CameraTransport, CatalogChange, ChangeId, Rejection,
    SealedPassword,
};
pub use hours::SiteHours;
pub use mirror::{CatalogMirror, MirrorCommand};
