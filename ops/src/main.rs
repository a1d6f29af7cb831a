//! `holdfast`: the operator's command line.

use std::process::ExitCode;

use clap::{ArgMatches, CommandFactory, FromArgMatches, Parser, Subcommand};
use ops::commands::{
    account, alert, approval, audit, ca, cameras, case, coverage, deletions, disk, drill, encryption, events,
    export, fetch, fleet, gaps, gateway, hold, login, node, pair, plan, reconcile, report, requests, restore,
    retention, review, scrub, shell_help, site, status, store, trial, update, vault, verify, why,
};

/// Manage Holdfast, which records cameras at sites and keeps a copy at a hub
#[derive(Parser)]
#[command(name = "holdfast", version)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

// The first sentence of each description is its line in the help, and `ops::help` has its group.
#[derive(Subcommand)]
enum Command {
    /// Try Holdfast with your own camera, without root. A hub and a site record it on this machine, and a key kills the
    /// recorder to show the takeover. The report at the end has no addresses, passwords or pictures
    Try(trial::Args),
    /// Write certificates and configurations into a folder. They are for a hub and its sites, and come with their
    /// certificate authority
    Init(ops::init::Args),
    /// Show the state of a hub and its sites, or of one site
    Status(status::Args),
    /// Acknowledge or silence problems, and test alerts
    #[command(subcommand)]
    Alert(alert::Command),
    /// Find, add, change and remove the cameras of a site
    #[command(subcommand)]
    Camera(cameras::Action),
    /// Make sites, cameras and profiles match a TOML file. Shows the plan and asks first
    Apply(fleet::ApplyArgs),
    /// Export, import, invite and roll back what `apply` sets up
    #[command(subcommand)]
    Fleet(fleet::Action),
    /// Let a second machine record a site's cameras as well. Add, list or remove such pairs
    #[command(subcommand)]
    Pair(pair::Action),
    /// Update sites through the hub, a few at a time. Each installs only what a key that it has pinned has signed
    Update(update::Args),
    /// Show a camera's timeline, with the cause of each gap
    Coverage(coverage::Args),
    /// List the recording gaps of all cameras, with their causes
    Gaps(gaps::Args),
    /// Show how well each site was recorded. It gives the recorded share, gaps, takeovers, drills and storage left
    Report(report::Args),
    /// Search, follow or import events, such as motion and sales
    Events(events::Args),
    /// Export a camera's footage as one MP4 that can be verified
    Export(export::Args),
    /// Hand footage over as a case. A case has several cameras, a hold, a report, one download, and links for the police
    #[command(subcommand)]
    Case(case::Command),
    /// Fetch footage from a site to the hub now. Up to 24 hours of it go ahead of the backlog
    Fetch(fetch::Args),
    /// Verify an exported file; needs no hub or site
    Verify(verify::Args),
    /// Save the hub's root certificate for `verify --ca`. The file also says what is revoked now
    Ca(ca::Args),
    /// Show a site's backlog, and wait until the hub has it
    Reconcile(reconcile::Args),
    /// Show whether a site or its standby is recording, and why
    Why(why::Args),
    /// Write one file for a bug report about a site. It has versions, settings, status, logs and the cameras' dialogues, but no
    /// password, token, key, picture or text of an event
    Support(ops::commands::support::ReportArgs),
    /// Move a site's recording to its standby, until `failback`
    Failover(requests::FailoverArgs),
    /// Move recording from the standby back to the site
    Failback(requests::FailbackArgs),
    /// Move a site's recording from one standby host to another
    Relocate(requests::RelocateArgs),
    /// Set the preferred standby hosts of a site
    Prefer(requests::PreferArgs),
    /// Begin or end a planned outage of a site's recorder
    Maintenance(requests::MaintenanceArgs),
    /// Run a failover drill at sites, and show the results
    Drill(drill::Args),
    /// Show or change how long the hub keeps footage
    Retention(retention::Args),
    /// Protect footage from deletion, and list or release holds
    #[command(subcommand)]
    Hold(hold::Action),
    /// Show or cancel waiting deletions of footage or cases
    Deletions(deletions::Args),
    /// Resume deleting old footage after `dc-hub restore`. Check `holdfast hold list` first
    ResumeDeletion(requests::ResumeDeletionArgs),
    /// Check who has access after a restore or a rebuild
    Review(review::Args),
    /// Check all footage for damage now, and wait for the repairs
    Scrub(scrub::Args),
    /// List the disks of an archive, or mark one as lost
    #[command(subcommand)]
    Disk(disk::DiskCommand),
    /// Check standby capacity, and estimate what a store costs. Every site needs room on a standby even if hub nodes
    /// fail
    Plan(plan::Args),
    /// Revoke a site's machine, for example after a theft. The site keeps its name and history
    Revoke(requests::RevokeArgs),
    /// Let a site's new machine download the site's old footage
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
    /// Add, list or remove sites, or replace a site's machine
    #[command(subcommand)]
    Site(site::Action),
    /// Add or revoke a camera gateway. Through it, a standby reaches a site's cameras without a VPN
    #[command(subcommand)]
    Gateway(gateway::Action),
    /// Manage user accounts
    #[command(subcommand)]
    User(account::UserCommand),
    /// Manage API tokens for programs
    #[command(subcommand)]
    Token(account::TokenCommand),
    /// Create an administrator, even if everybody is locked out
    #[command(subcommand)]
    Admin(account::AdminCommand),
    /// Create a code to sign in at a site that can't reach the hub
    AccessCode(account::AccessCodeArgs),
    /// Ask to see recordings, or approve that as the second person
    #[command(subcommand)]
    Approval(approval::ApprovalCommand),
    /// Set up encryption at sites, and confirm their addresses
    #[command(subcommand)]
    Encryption(encryption::EncryptionCommand),
    /// Show who did what, and who viewed which footage
    Audit(audit::Args),
    /// Sign in to a hub
    Login(login::LoginArgs),
    /// Sign out of a hub
    Logout(login::LogoutArgs),
    /// Print a shell completion script
    Completion(shell_help::CompletionArgs),
    /// Ask the daemon on this machine for /healthz; the health check of the container images
    #[command(hide = true)]
    Healthz,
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
    let command = service::cli::stamped(Arguments::command(), stamp::commit!());
    let words = Vec::from_iter(std::env::args_os());
    let matches = ops::help::parse(command, &words);
    let done = match Arguments::from_arg_matches(&matches).unwrap_or_else(|error| error.exit()).command {
        Command::Try(arguments) => trial::run(&arguments),
        Command::Init(arguments) => ops::init::run(arguments).map(|()| true),
        Command::Status(arguments) => status::run(&arguments),
        Command::Alert(arguments) => alert::run(&arguments),
        Command::Camera(arguments) => cameras::run(&arguments),
        Command::Apply(arguments) => arguments.run(),
        Command::Fleet(arguments) => fleet::run(&arguments),
        Command::Pair(arguments) => pair::run(&arguments),
        Command::Update(arguments) => update::run(&arguments),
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
        Command::Support(arguments) => arguments.run(),
        Command::Failover(arguments) => arguments.run(),
        Command::Failback(arguments) => arguments.run(),
        Command::Relocate(arguments) => arguments.run(),
        Command::Prefer(arguments) => arguments.run(),
        Command::Maintenance(arguments) => arguments.run(),
        Command::Drill(arguments) => drill::run(&arguments),
        Command::Retention(arguments) => retention::run(&arguments),
        Command::Hold(arguments) => hold::run(&arguments),
        Command::Deletions(arguments) => deletions::run(&arguments),
        Command::ResumeDeletion(arguments) => arguments.run(),
        Command::Review(arguments) => review::run(&arguments),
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
        Command::Encryption(arguments) => arguments.run(),
        Command::Approval(arguments) => arguments.run(),
        Command::Audit(arguments) => audit::run(&arguments),
        Command::Login(arguments) => arguments.run(),
        Command::Logout(arguments) => arguments.run(),
        Command::Completion(arguments) => arguments.run(Arguments::command()).map(|()| true),
        Command::Healthz => ops::commands::healthz::run().map(|()| true),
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
