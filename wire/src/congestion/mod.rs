//! Congestion control: a model of the delivery rate behind quinn's interface.
//!
//! [`PathModel`] makes all decisions. It is pure: no clock, no socket, no quinn. [`HoldfastControllerFactory`] connects it
//! to quinn, [`metrics`] returns its estimates for status pages. The tests run the model over a simulated
//! path; `docs/design/congestion.md` has goals, formulas and results.
//!
//! Start reading at `model`, then `phases` (what happens at an acknowledgement), `rounds` (what happens
//! after a round trip) and `window`. `filters`, `losses` and `limit` store measurements. `compete` is used
//! while other traffic keeps the queue full. `delivery` observes any controller, for the choice between UDP and TCP.

mod compete;
pub mod controller;
pub(crate) mod delivery;
mod filters;
mod limit;
mod losses;
pub mod model;
pub mod pace;
mod round;
#[cfg(test)]
mod tests;

pub use controller::{HoldfastController, HoldfastControllerFactory, PathMetrics};
pub use delivery::{Delivery, DeliveryTotals, metrics};
pub use model::{PathEstimate, PathModel, Phase};
pub use pace::PacingRate;
