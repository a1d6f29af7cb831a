//! The site's daemon: it reads the configuration, starts the recorder, and keeps a connection to the hub.
//!
//! | module | content |
//! |---|---|
//! | [`access_codes`] | people who sign in here while the hub can't be reached |
//! | [`agent`] | starts all parts and stops them in order |
//! | [`config`] | a site's TOML file, composed of the settings of `archive`, `recorder` and `sender` |
//! | [`cameras`] | finds cameras, and keeps those that were added through the API |
//! | [`uplink`] | opens connections to the hub, over which `sender` replicates the archive |
//! | [`heartbeats`] | sends heartbeats to every hub node |
//! | [`gateway`] | signs the camera list and the proofs of life for the site's gateways |
//! | [`colocated`] | records the cameras of another site nearby |
//! | [`pairs`] | offers the cameras to a partner, and decides what this machine records as one |
//! | [`hub_settings`] | saves and guards what the hub sets for this site |
//! | [`updates`] | downloads packages from the hub, and hands them to the installer |
//! | [`support`] | sends its log to a support desk, and restarts on request |
//! | [`join`] | makes this machine a site of a hub |
//! | [`api_sources`] | the HTTP and RTSP servers, the status and the metrics |
//! | [`daemon`] | the steps of recording and shutting down |
//! | [`reload`] | reloads the configuration while the agent runs |
//! | [`encryption`] | decides whether new footage is encrypted, and asks the hub for keys |
//! | [`footage_checks`] | compares the footage with its retention and its hours |
//! | [`storage`] | opens the archive |
//! | [`signing`] | gives it the keys that sign footage and exports |
//! | [`startup`] | checks before the start, without changing anything |

pub mod access_codes;
mod address_cache;
pub mod agent;
pub mod api_sources;
mod around_events;
pub mod cameras;
mod cards;
mod clock_confirmation;
mod clock_guard;
pub mod colocated;
pub mod config;
pub mod daemon;
pub mod encryption;
pub mod footage_checks;
pub mod gateway;
pub mod heartbeats;
pub mod hub_settings;
pub mod join;
mod module_handover;
pub mod pairs;
mod recorded;
pub mod reload;
pub mod signing;
pub mod startup;
pub mod storage;
pub mod support;
mod trial;
pub mod updates;
pub mod uplink;
