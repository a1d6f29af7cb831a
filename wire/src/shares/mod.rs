//! Gives each caller a share of a limit that all callers have in common.
//!
//! The rule is in [`SharedLimit::admit`]: a caller may have nine tenths of what the others leave. So one who is alone has
//! nearly all, and however much he asks for, there is room for the next.
//!
//! | type | for |
//! |---|---|
//! | [`SharedLimit`] | what is stored with its owner, such as exports |
//! | [`Places`] | what lasts as long as a connection or a process |
//! | [`Queue`] | work that waits for its turn |
//! | [`SharedRate`] | what is counted by the second |

mod current;
mod limit;
mod places;
mod queue;
mod rate;

pub use current::{caller_at, current_caller, for_same_caller, on_behalf_of};
pub use limit::{Refusal, SharedLimit};
pub use places::{Place, Places};
pub use queue::{Queue, Turn};
pub use rate::SharedRate;
