//! Who is told about a problem, when, in what words, and by which channel.

pub mod channel;
pub mod config;
pub mod dispatch;
pub mod events;
mod listing;
mod places;
mod reported_pace;
mod sender;
mod settings;
mod silences;
mod site_facts;
mod subject;
#[cfg(test)]
mod tests;
mod tracker;
mod trial;
mod troubles;
mod words;

pub use places::{HubAddresses, KnownSite, add_places};
pub use sender::speaker;
pub use settings::{AlertRule, AlertSettings, ReportSettings};
pub use silences::{KnownTrouble, SilenceEnds, StoredSilence};
pub use site_facts::{Plan, SiteFacts};
pub use subject::Subject;
pub use tracker::{Announced, Criteria, SETTLING, Tracker};
pub use trial::Trial;
pub use troubles::{Trouble, Troubles};
pub use words::{Entry, News, Told};
