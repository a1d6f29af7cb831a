//! Invitations for sites, nodes and gateways.

mod issuers;
mod machines;
mod tokens;

pub use issuers::*;
pub use machines::*;
pub use tokens::*;
