//! Which format of the log a command needs.

use access::{AccountCommand, ApprovalCommand};

use super::command::ControlCommand;
use super::fleet::FleetCommand;
use super::format::LogFormat;
use super::losses::LossCommand;

impl ControlCommand {
    /// The format that the log must have before this command. Whatever a later format adds gets an arm here.
    pub fn format(&self) -> LogFormat {
        match self {
            Self::RaiseFormat { format } => LogFormat::BASELINE.max(*format),
            Self::Losses(LossCommand::Disk { report, .. }) if !report.cut_runs.is_empty() => {
                LogFormat::CUT_RUNS
            }
            Self::LimitWatchedSites { .. } => LogFormat::WATCHED_SITES,
            _ => LogFormat::BASELINE,
        }
    }

    /// Whether a log below [`LogFormat::BASELINE`] would take this command, but keep less footage for it: a shorter retention
    /// of a site wouldn't wait, and a request or its approval would hold nothing.
    pub fn keeps_less_below_baseline(&self) -> bool {
        match self {
            Self::Fleet(command) => matches!(**command, FleetCommand::Change(_)),
            Self::Accounts(AccountCommand::Approvals(command)) => {
                matches!(command, ApprovalCommand::Ask { .. } | ApprovalCommand::Approve { .. })
            }
            _ => false,
        }
    }

    /// A command without an effect of its own, for which any leader raises its log to [`LogFormat::BASELINE`].
    pub fn asking_for_baseline() -> Self {
        Self::Accounts(AccountCommand::Approvals(ApprovalCommand::KeepFootage))
    }
}
