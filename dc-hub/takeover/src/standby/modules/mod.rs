//! The node's side of modules that fail over: `docs/design/standby.md`, "Modules".
//!
//! | module | content |
//! |---|---|
//! | `plan` | which of a site's modules this node would run (pure) |
//! | `turns` | whether it is this node's turn, and which states it owes the site (pure) |
//! | `shared` | what all sites share: the node's modules, their states and its room for them |
//! | `site` | starts and stops the modules of one standby |
//! | `stream` | the module stream to one site |
//! | `peers` | states to and from the other nodes |

mod peers;
mod plan;
mod shared;
mod site;
mod stream;
mod turns;

pub use shared::StandbyModules;
pub(super) use site::SiteModuleRuns;
