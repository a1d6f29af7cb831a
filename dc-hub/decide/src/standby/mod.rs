//! Standbys: hosts that record a site's cameras when the site's own recorder fails.
//!
//! [`placement`] assigns hosts to sites, [`admission`]
//! checks whether their capacity is enough, [`streams`] selects the streams that fit into an uplink,
//! [`prober`] reports whether cameras answer, and [`runner`] decides what one host does for one site.
//!
//! It must not know who voted.

pub mod admission;
mod disturbance;
mod head_start;
pub mod placement;
pub mod prober;
pub mod runner;
pub mod streams;
#[cfg(test)]
mod tests;

pub use disturbance::{DisturbanceWatch, LostCameras};
pub use placement::{HostCapacity, Placement, PlacementFailure, PlacementRequest, place};
pub use prober::CameraReachability;
pub use runner::{LineDemand, OpenStream, StandbyAction, StandbyRunner, StandbyRunnerSettings};
pub use streams::{
    StandbyReadiness, StreamRole, StreamSelection, StreamTestOutcome, UnprotectedReason, select_streams,
};
