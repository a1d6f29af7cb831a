//! A WAN emulator. It joins two network namespaces by a path with delay, jitter, a rate limit and queue, seeded loss,
//! policing, reordering and outages. It forwards IP packets, so it works for both UDP and TCP.
//!
//! [`Path`] is a sans-I/O state machine for one direction. [`Wan`] drives two of them, with a TUN device in each
//! namespace and a thread per direction.
//!
//! Packets are never early, the rate is never exceeded, and random loss depends only on the seed and the packet's
//! index. Packets can be late on a busy machine, so the emulator reports its lateness ([`WayReport`]) and rejects rates
//! that it can't sustain.
//!
//! This crate is independent of Holdfast's protocols and daemons.

mod chance;
mod clock;
mod command_queue;
mod delay;
mod end;
mod forward;
mod headroom;
mod item;
mod link;
pub mod netns;
pub mod options;
mod path;
mod policer;
pub mod priority;
pub mod prove;
mod report;
mod settings;
mod tun;
mod wan;

pub use chance::Losses;
pub use end::End;
pub use path::{Cause, Departure, Path, Verdict};
pub use report::{Drops, Report, WayReport};
pub use settings::{
    CapacityStep, GilbertElliott, Headroom, Jitter, Outage, PathSettings, Policer, Queue, Reorder, Settings,
    SettingsError,
};
pub use tun::MTU;
pub use wan::{Wan, WanError, Way};
