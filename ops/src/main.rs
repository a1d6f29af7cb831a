//! `holdfast`: the operator's command line.

use std::process::ExitCode;

use clap::{CommandFactory, Parser, Subcommand};
use ops::commands::{
    account, audit, cameras, coverage, disk, drill, events, export, fetch, gaps, gateway, hold, login, node,
    plan, reconcile, requests, restore, scrub, shell_help, site, status, verify, why,
};

/// Keep video evidence when something breaks: the operator's tools
#[derive(Parser)]
#[command(name = "holdfast", version)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Create a certificate authority, certificates and configurations for a hub and its sites
    Init(ops::init::Args),
    /// Show the state of a hub and its sites, or of one site
    Status(status::Args),
    /// Find, add, change and remove the cameras of a site
    Camera(cameras::Args),
    /// Show when a camera was recorded, and why it was not
    Coverage(coverage::Args),
    /// List the gaps of all cameras, with their causes
    Gaps(gaps::Args),
    /// Show a camera's events: motion, reconnections, expected losses
    Events(events::Args),
    /// Export a camera's footage as one MP4 that can be verified
    Export(export::Args),
    /// Fetch up to 24 hours of footage from a site to the hub now, ahead of the backlog
    Fetch(fetch::Args),
    /// Verify an exported file; needs no hub or site
    Verify(verify::Args),
    /// Show what a site still has to send to its hub, and wait until it is done
    Reconcile(reconcile::Args),
    /// Show who records a site's cameras, and why
    Why(why::Args),
    /// Switch a site to its standby, until `holdfast failback`
    Failover(requests::FailoverArgs),
    /// Switch a site back to its own recorder
    Failback(requests::FailbackArgs),
    /// Move an active standby to another host
    Relocate(requests::RelocateArgs),
    /// Set the preferred standby hosts of a site
    Prefer(requests::PreferArgs),
    /// Begin or end a planned outage of a site's recorder
    Maintenance(requests::MaintenanceArgs),
    /// Run a failover drill at sites, and show the results
    Drill(drill::Args),
    /// Keep footage from being deleted, at the hub and at the site, until a stated time
    Hold(hold::HoldArgs),
    /// List holds, and whether their sites have confirmed them
    Holds(hold::ListHoldsArgs),
    /// Lift a hold
    Release(hold::ReleaseArgs),
    /// Resume deletion after the hub's control log was restored, once its holds are checked
    ResumeDeletion(requests::ResumeDeletionArgs),
    /// Check all footage of a hub or a site for damage now, and wait for the repairs
    Scrub(scrub::Args),
    /// List the disks of an archive, or mark one as lost
    Disk(disk::Args),
    /// Check whether every site has a standby, also if hub nodes are lost
    Plan(plan::Args),
    /// Revoke a site's machine, for example a stolen one; the site keeps its name and history
    Revoke(requests::RevokeArgs),
    /// Allow a site's new machine to fetch footage of the earlier ones
    Restore(restore::Args),
    /// Invite, add, remove, revoke or back up hub nodes
    Node(node::Args),
    /// Add a site, replace its machine, or take it out of service
    Site(site::Args),
    /// Add or revoke a camera gateway, through which a standby reaches a site's cameras without a VPN
    Gateway(gateway::Args),
    /// Manage accounts of a hub
    User(account::UserArgs),
    /// Manage API tokens for programs
    Token(account::TokenArgs),
    /// Create an administrator, even if all accounts are locked out
    Admin(account::AdminArgs),
    /// Create a code with which you sign in at a site while its connection is down
    AccessCode(account::AccessCodeArgs),
    /// Show who did what, and who saw which footage
    Audit(audit::Args),
    /// Sign in to a hub
    Login(login::LoginArgs),
    /// Sign out of a hub
    Logout(login::LogoutArgs),
    /// Print a shell completion script
    Completion(shell_help::CompletionArgs),
    /// Write the manual pages of all programs, for packages
    #[command(hide = true)]
    ManualPages(shell_help::ManualPagesArgs),
}

fn main() -> ExitCode {
    let done = match Arguments::parse().command {
        Command::Init(arguments) => ops::init::run(arguments).map(|()| true),
        Command::Status(arguments) => status::run(&arguments),
        Command::Camera(arguments) => cameras::run(&arguments),
        Command::Coverage(arguments) => coverage::run(&arguments),
        Command::Gaps(arguments) => gaps::run(&arguments),
        Command::Events(arguments) => events::run(&arguments),
        Command::Export(arguments) => export::run(&arguments),
        Command::Fetch(arguments) => fetch::run(&arguments),
        Command::Verify(arguments) => verify::run(&arguments),
        Command::Reconcile(arguments) => reconcile::run(&arguments),
        Command::Why(arguments) => why::run(&arguments),
        Command::Failover(arguments) => arguments.run(),
        Command::Failback(arguments) => arguments.run(),
        Command::Relocate(arguments) => arguments.run(),
        Command::Prefer(arguments) => arguments.run(),
        Command::Maintenance(arguments) => arguments.run(),
        Command::Drill(arguments) => drill::run(&arguments),
        Command::Hold(arguments) => arguments.run(),
        Command::Holds(arguments) => arguments.run(),
        Command::Release(arguments) => arguments.run(),
        Command::ResumeDeletion(arguments) => arguments.run(),
        Command::Scrub(arguments) => scrub::run(&arguments),
        Command::Disk(arguments) => disk::run(&arguments),
        Command::Plan(arguments) => plan::run(&arguments),
        Command::Revoke(arguments) => arguments.run(),
        Command::Restore(arguments) => restore::run(&arguments),
        Command::Node(arguments) => node::run(&arguments),
        Command::Site(arguments) => site::run(&arguments),
        Command::Gateway(arguments) => gateway::run(&arguments),
        Command::User(arguments) => arguments.run(),
        Command::Token(arguments) => arguments.run(),
        Command::Admin(arguments) => arguments.run(),
        Command::AccessCode(arguments) => arguments.run(),
        Command::Audit(arguments) => audit::run(&arguments),
        Command::Login(arguments) => arguments.run(),
        Command::Logout(arguments) => arguments.run(),
        Command::Completion(arguments) => arguments.run(Arguments::command()).map(|()| true),
        Command::ManualPages(arguments) => arguments.run(Arguments::command()).map(|()| true),
    };
    match done {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("holdfast: {}", wire::text::with_causes(&*error));
            ExitCode::FAILURE
        }
    }
}
