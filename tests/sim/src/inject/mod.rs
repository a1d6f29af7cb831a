//! Applies the faults of a schedule to the world.
//!
//! - [`act`]: injects and heals faults.
//! - [`site`]: operational faults at a site.

pub mod act;
pub mod site;
