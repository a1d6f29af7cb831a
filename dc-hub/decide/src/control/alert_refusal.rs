//! The limits of alerts in the log, and why a command about them is refused.

use serde::{Deserialize, Serialize};

pub const RULES_MAX: usize = 256;
/// Troubles of one rule that have begun and aren't over.
pub const ANNOUNCED_MAX: usize = 10_000;
pub const SILENCES_MAX: usize = 1000;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum AlertRefusal {
    #[error("the alerts of this rule have changed in the meantime")]
    Outdated,
    #[error("a hub has at most {RULES_MAX} alert rules")]
    TooManyRules,
    #[error("at most {ANNOUNCED_MAX} alerts of one rule can be open")]
    TooManyTroubles,
    #[error("a hub has at most {SILENCES_MAX} silences: end some, or silence whole sites")]
    TooManySilences,
}
