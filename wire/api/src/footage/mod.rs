//! Sites and cameras with their footage: coverage, gaps, events, exports, disks.

mod bars;
mod cameras;
mod cases;
mod clips;
mod coverage;
mod disks;
mod events;
mod exports;
mod gaps;
mod left_out;
mod masks;
mod other_devices;
mod segments;
mod sites;
mod source;

pub use crate::period::*;
pub use bars::*;
pub use cameras::*;
pub use cases::*;
pub use clips::*;
pub use coverage::*;
pub use disks::*;
pub use events::*;
pub use exports::*;
pub use gaps::*;
pub use left_out::*;
pub use masks::*;
pub use other_devices::*;
pub use segments::*;
pub use sites::*;
pub use source::*;
