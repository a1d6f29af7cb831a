//! Who is told about a problem, when, in what words, and by which channel.

pub mod channel;
pub mod config;
mod settings;

pub use settings::{AlertRule, AlertSettings, ReportSettings};
