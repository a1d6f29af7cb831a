//! Typed events: what cameras, modules and other devices have noticed. `docs/design/events.md` has the reasons.

mod area;
mod detectors;
mod fields;
mod import;
mod posted;
mod record;
mod search;

pub use area::*;
pub use detectors::*;
pub use fields::*;
pub use import::*;
pub use posted::*;
pub use record::*;
pub use search::*;
