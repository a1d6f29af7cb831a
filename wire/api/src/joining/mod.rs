//! Invitations for sites, nodes and gateways.

mod machines;
mod tokens;

pub use machines::*;
pub use tokens::*;
