//! `holdfast`: the operator's command line.

use std::process::ExitCode;

use clap::{ArgMatches, CommandFactory, FromArgMatches, Parser, Subcommand};
use ops::commands::{
    account, alert, audit, ca, cameras, case, coverage, deletions, disk, drill, events, export, fetch, fleet,
    gaps, gateway, hold, login, node, pair, pairs, plan, reconcile, report, requests, restore, retention,
    scrub, shell_help, site, status, store, vault, verify, why,
};

/// Manage Holdfast, which replicates surveillance video from sites to a datacenter hub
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
    /// Acknowledge or silence problems, and try the channels of alerts
    #[command(subcommand)]
    Alert(alert::Command),
    /// Find, add, change and remove the cameras of a site
    #[command(subcommand)]
    Camera(cameras::Action),
    /// Make the hub's sites, cameras and profiles match a TOML file. Shows the plan and asks first
    Apply(fleet::ApplyArgs),
    /// Export, import, invite and roll back the fleet that `holdfast apply` sets up
    #[command(subcommand)]
    Fleet(fleet::Action),
    /// Let the machine of a second site at the same location record a site's cameras as well
    Pair(pair::PairArgs),
    /// End a pair: the partner stops recording the site's cameras
    Unpair(pair::UnpairArgs),
    /// List pairs, and the cameras that aren't recorded by both machines
    Pairs(pairs::Args),
    /// Show a camera's recording timeline, with the cause of each gap
    Coverage(coverage::Args),
    /// List the recording gaps of all cameras, with their causes
    Gaps(gaps::Args),
    /// Show how well each site was recorded: share, gaps, takeovers, drills, storage left
    Report(report::Args),
    /// Search for events, such as motion, people and sales, or follow them
    Events(events::Args),
    /// Export a camera's footage as one MP4 that can be verified
    Export(export::Args),
    /// Hand footage over as a case: several cameras, a hold, a report, one download, links for the police
    #[command(subcommand)]
    Case(case::Command),
    /// Fetch up to 24 hours of footage from a site to the hub now, ahead of the backlog
    Fetch(fetch::Args),
    /// Verify an exported file; needs no hub or site
    Verify(verify::Args),
    /// Save the hub's root certificate with what is revoked now, for `holdfast verify --ca`
    Ca(ca::Args),
    /// Show a site's replication backlog, and wait until the hub has received it
    Reconcile(reconcile::Args),
    /// Show whether a site or its standby is recording the site's cameras, and why
    Why(why::Args),
    /// Move a site's recording to its standby, until `holdfast failback`
    Failover(requests::FailoverArgs),
    /// Move recording from the standby back to the site's own recorder
    Failback(requests::FailbackArgs),
    /// Move a site's recording from its current standby host to another one
    Relocate(requests::RelocateArgs),
    /// Set the preferred standby hosts of a site
    Prefer(requests::PreferArgs),
    /// Begin or end a planned outage of a site's recorder
    Maintenance(requests::MaintenanceArgs),
    /// Run a failover drill at sites, and show the results
    Drill(drill::Args),
    /// Show or change for how long the hub keeps the footage of each site and camera
    Retention(retention::Args),
    /// Place a hold: protect footage from deletion, at the hub and the site, until a given time
    Hold(hold::HoldArgs),
    /// List holds, and whether their sites have confirmed them
    Holds(hold::ListHoldsArgs),
    /// Release a hold, so that its footage can be deleted again
    Release(hold::ReleaseArgs),
    /// Show or cancel changes that wait before they delete footage or cases
    Deletions(deletions::Args),
    /// Resume deleting old footage after `dc-hub restore`. Check `holdfast holds` first
    #[command(alias = "confirm-deletion")]
    ResumeDeletion(requests::ResumeDeletionArgs),
    /// Check all footage of a hub or a site for damage now, and wait for the repairs
    Scrub(scrub::Args),
    /// List the disks of an archive, or mark one as lost
    #[command(subcommand)]
    Disk(disk::DiskCommand),
    /// Check that there is standby capacity for every site, even if hub nodes fail; estimate what an object store costs
    Plan(plan::Args),
    /// Revoke the certificate of a site's machine, for example after a theft; the site keeps its name and
    /// history
    Revoke(requests::RevokeArgs),
    /// Allow a site's replacement machine to download the site's old footage from the hub
    #[command(subcommand)]
    Restore(restore::RestoreCommand),
    /// Invite, add, drain, remove, revoke or back up hub nodes
    #[command(subcommand)]
    Node(node::NodeCommand),
    /// Change which hub node a site uploads to
    #[command(subcommand)]
    Vault(vault::VaultCommand),
    /// Set up the object store behind the hub, and check it
    #[command(subcommand)]
    Store(store::StoreCommand),
    /// Add a site, replace its machine, or take it out of service
    #[command(subcommand)]
    Site(site::Action),
    /// Add or revoke a camera gateway, through which a standby reaches a site's cameras without a VPN
    #[command(subcommand)]
    Gateway(gateway::Action),
    /// Manage user accounts
    #[command(subcommand)]
    User(account::UserCommand),
    /// Manage API tokens for programs
    #[command(subcommand)]
    Token(account::TokenCommand),
    /// Create an administrator, even if all accounts are locked out
    #[command(subcommand)]
    Admin(account::AdminCommand),
    /// Create a code for signing in directly at a site while it can't reach the hub
    AccessCode(account::AccessCodeArgs),
    /// Show the audit log: who did what, and who viewed which footage
    Audit(audit::Args),
    /// Sign in to a hub
    Login(login::LoginArgs),
    /// Sign out of a hub
    Logout(login::LogoutArgs),
    /// Print a shell completion script
    Completion(shell_help::CompletionArgs),
    /// Run the demo on this machine, like ops/demo.sh
    #[command(hide = true)]
    Demo(ops::compat::DemoArgs),
    /// Write the manual pages of all programs, for packages
    #[command(hide = true)]
    ManualPages(shell_help::ManualPagesArgs),
}

fn wants_json(matches: &ArgMatches) -> bool {
    match matches.subcommand() {
        Some((_, inner)) => wants_json(inner),
        None => matches!(matches.try_get_one("json"), Ok(Some(true))),
    }
}

fn main() -> ExitCode {
    let matches = Arguments::command().get_matches();
    let done = match Arguments::from_arg_matches(&matches).unwrap_or_else(|error| error.exit()).command {
        Command::Init(arguments) => ops::init::run(arguments).map(|()| true),
        Command::Status(arguments) => status::run(&arguments),
        Command::Alert(arguments) => alert::run(&arguments),
        Command::Camera(arguments) => cameras::run(&arguments),
        Command::Apply(arguments) => arguments.run(),
        Command::Fleet(arguments) => fleet::run(&arguments),
        Command::Pair(arguments) => arguments.run(),
        Command::Unpair(arguments) => arguments.run(),
        Command::Pairs(arguments) => pairs::run(&arguments),
        Command::Coverage(arguments) => coverage::run(&arguments),
        Command::Gaps(arguments) => gaps::run(&arguments),
        Command::Report(arguments) => report::run(&arguments),
        Command::Events(arguments) => events::run(&arguments),
        Command::Export(arguments) => export::run(&arguments),
        Command::Case(arguments) => case::run(&arguments),
        Command::Fetch(arguments) => fetch::run(&arguments),
        Command::Verify(arguments) => verify::run(&arguments),
        Command::Ca(arguments) => ca::run(&arguments),
        Command::Reconcile(arguments) => reconcile::run(&arguments),
        Command::Why(arguments) => why::run(&arguments),
        Command::Failover(arguments) => arguments.run(),
        Command::Failback(arguments) => arguments.run(),
        Command::Relocate(arguments) => arguments.run(),
        Command::Prefer(arguments) => arguments.run(),
        Command::Maintenance(arguments) => arguments.run(),
        Command::Drill(arguments) => drill::run(&arguments),
        Command::Retention(arguments) => retention::run(&arguments),
        Command::Hold(arguments) => arguments.run(),
        Command::Holds(arguments) => arguments.run(),
        Command::Release(arguments) => arguments.run(),
        Command::Deletions(arguments) => deletions::run(&arguments),
        Command::ResumeDeletion(arguments) => arguments.run(),
        Command::Scrub(arguments) => scrub::run(&arguments),
        Command::Disk(arguments) => disk::run(&arguments),
        Command::Plan(arguments) => plan::run(&arguments),
        Command::Revoke(arguments) => arguments.run(),
        Command::Restore(arguments) => restore::run(&arguments),
        Command::Node(arguments) => node::run(&arguments),
        Command::Vault(arguments) => vault::run(&arguments),
        Command::Store(arguments) => store::run(&arguments),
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
        Command::Demo(arguments) => arguments.run(),
        Command::ManualPages(arguments) => arguments.run(Arguments::command()).map(|()| true),
    };
    match done {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            let error = wire::text::format_error_chain(&*error);
            if wants_json(&matches) {
                let _ = ops::commands::print_failure(&error); // standard error has it too
            }
            ops::terminal::tell(&format!("holdfast: {error}\n"));
            ExitCode::FAILURE
        }
    }
}
