//! Users, tokens, sessions and sign-in.

mod approvals;
mod removal;
mod second_factor;
mod sessions;
mod tokens;
mod users;

pub use approvals::*;
pub use removal::*;
pub use second_factor::*;
pub use sessions::*;
pub use tokens::*;
pub use users::*;
