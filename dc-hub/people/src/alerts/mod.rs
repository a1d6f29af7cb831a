//! Tells people about problems. `docs/design/alerts.md` says why it is built like this; the crate `alert` decides.
//!
//! | module | holds |
//! |---|---|
//! | `handle` | what the parts share, and what the rest of the node sees |
//! | `watch` | looks at the problems, and announces what is due in the control log |
//! | `events` | the same for what cameras have seen; raises alarms |
//! | `alarms` | the API for alarms |
//! | `picture` | the picture of an event |
//! | `links` | the address in a message's links |
//! | `courier` | delivers what was announced |
//! | `dispatch` | makes attempts in their turn, and keeps what they leave open |
//! | `ping` | the sign of life |
//! | `silences` | the API for silences |

pub mod alarms;
mod courier;
pub mod dispatch;
pub mod events;
mod handle;
mod links;
mod picture;
mod ping;
pub mod silences;
pub mod watch;

pub use handle::{Alerts, HubFacts, StatusSource, left_open_of_report};
