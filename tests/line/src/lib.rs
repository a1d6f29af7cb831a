//! Measures congestion control with one bulk QUIC connection over an emulated link.
//!
//! [`run`] joins two network namespaces with a [`wan::Wan`] and saturates it using `wire`'s real transport, optionally
//! alongside TCP flows and a live stream. The [`Outcome`] reports goodput, queueing delay and retransmissions.
//! Everything runs in one process, on one clock. [`matrix`] runs a series of cases.
//!
//! Bytes are counted at the receiving application, and queueing delay is read from the emulator. Runs distorted by the
//! machine are flagged in [`Outcome::void`].
//!
//! The payload is all zeros; no replication or storage is involved.

mod arrivals;
mod cross_traffic;
mod keys;
mod line;
mod live;
pub mod matrix;
mod options;
mod ours;
mod outcome;
mod reactions;
mod run;
mod spread;
mod stage;
mod trace;
mod watch;

pub use options::{Congestion, Options};
pub use outcome::{LiveLatency, Outcome};
pub use reactions::{OutageRecovery, StepResponse};
pub use run::run;
pub use spread::Spread;
