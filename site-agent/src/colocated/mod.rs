//! Records the cameras of other sites nearby on this machine: as their partner, or by a `[[host]]` section, either
//! always or while that site's recorder may have failed.
//!
//! These are ordinary recorders with origins of their own. The hub decides whether this machine is a standby for the
//! site and whether it has authority, which doesn't affect what is recorded. The uplink sends the footage to the hub.
//!
//! | module | content |
//! |---|---|
//! | `site` | what is to be recorded for one site, and how that goes |
//! | `sites` | all of them; pairs add and remove some while the agent runs |
//! | `recording` | starts and stops the recorders |
//! | `probes` | checks which of the cameras are reachable |
//! | `pages` | what the web interface shows of a site whose partner this is |

mod pages;
mod probes;
mod recording;
mod site;
mod sites;

pub(crate) use recording::Recorders;
pub use site::HostedSite;
pub(crate) use site::Paired;
pub use sites::HostedSites;
