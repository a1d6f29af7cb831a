//! `holdfast apply` and `holdfast fleet`: many sites from one file.

mod change;
mod export;
mod files;
mod import;
mod invite;
mod labels;
mod plan;
pub(super) mod retention;
mod status;

pub use change::ApplyArgs;
pub(super) use plan::line as describe_change;

use super::common::CommonArgs;

#[derive(clap::Subcommand, Clone, Debug)]
pub enum Action {
    /// Write the hub's sites, cameras and profiles as a file for `holdfast apply`, without passwords
    Export(export::ExportArgs),
    /// Make a file for `holdfast apply` of a spreadsheet that was saved as CSV; needs no hub
    Import(import::ImportArgs),
    /// Write the join commands of the sites that haven't joined yet into one CSV file
    Invite(invite::InviteArgs),
    /// Show which sites have applied their settings and cameras; fails unless all have
    Status(status::StatusArgs),
    /// List the latest changes of the fleet
    History(CommonArgs),
    /// Return the fleet to an earlier revision. Shows the plan and asks first
    Rollback(change::RollbackArgs),
}

/// `holdfast fleet`
pub fn run(command: &Action) -> anyhow::Result<bool> {
    match command {
        Action::Export(args) => args.run(),
        Action::Import(args) => args.run(),
        Action::Invite(args) => args.run(),
        Action::Status(args) => args.run(),
        Action::History(args) => status::history(args),
        Action::Rollback(args) => args.run(),
    }
}
