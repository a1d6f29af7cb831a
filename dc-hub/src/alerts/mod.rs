//! Tells people about problems. `docs/design/alerts.md` says why it is built like this; the crate `alert` decides.
//!
//! | module | holds |
//! |---|---|
//! | `handle` | what the parts share, and what the rest of the node sees |
//! | `watch` | looks at the problems, and announces what is due in the control log |
//! | `courier` | delivers what was announced; pings |
//! | `silences` | the API for silences |

mod courier;
mod handle;
pub(crate) mod silences;
pub(crate) mod watch;

pub(crate) use handle::{Alerts, StatusSource};
