//! Users, tokens, sessions and sign-in.

mod sessions;
mod tokens;
mod users;

pub use sessions::*;
pub use tokens::*;
pub use users::*;
