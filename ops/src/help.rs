//! What `holdfast` says about itself: where to start, the commands of daily use, and all commands by task.

use std::ffi::OsString;

use clap::{ArgMatches, Command};

/// The width of the narrowest common terminal.
pub const COLUMNS: usize = 80;

/// The commands that serve one task.
pub struct Group {
    pub task: &'static str,
    pub commands: &'static [&'static str],
}

/// Every command that isn't hidden is in one group; a test compares them with the program.
pub const GROUPS: &[Group] = &[
    Group { task: "Get started", commands: &["try", "init", "login", "logout", "completion"] },
    Group {
        task: "Check the recording",
        commands: &["status", "why", "gaps", "coverage", "report", "reconcile", "alert", "support"],
    },
    Group {
        task: "Manage sites",
        commands: &[
            "site",
            "camera",
            "apply",
            "fleet",
            "update",
            "gateway",
            "revoke",
            "restore",
            "encryption",
        ],
    },
    Group { task: "Hand over footage", commands: &["events", "export", "case", "fetch", "verify", "ca"] },
    Group {
        task: "Keep or delete footage",
        commands: &["retention", "hold", "deletions", "resume-deletion"],
    },
    Group { task: "Prepare for failures", commands: &["plan", "drill", "prefer", "pair"] },
    Group { task: "Move the recording", commands: &["maintenance", "failover", "failback", "relocate"] },
    Group { task: "Run the hub", commands: &["node", "vault", "store", "disk", "scrub", "review"] },
    Group {
        task: "Control access",
        commands: &["user", "token", "admin", "access-code", "approval", "audit"],
    },
];

/// The commands that the help shows without `--all`. With them, it just fills a screen of 24 lines.
pub const DAILY: Group = Group {
    task: "Commands for daily use",
    commands: &[
        "status", "why", "gaps", "coverage", "alert", "site", "camera", "events", "export", "case", "verify",
        "hold",
    ],
};

const START: &str = "  1. `holdfast try` records a camera on this machine, without root or setup.
  2. To install, run `dc-hub init` for the hub, `holdfast site add` for a site.
  3. `holdfast status` says whether everything is being recorded.";

const MORE: &str = "`holdfast help COMMAND` shows a command's options, `--version` the version.";

/// Parses a command line whose first word is the program's name. Exits after printing help or a usage error.
pub fn parse(holdfast: Command, words: &[OsString]) -> ArgMatches {
    match words {
        // clap's own `help` takes no options, so it gets the line without `--all`.
        [program, help, option]
            if option == "--all" && (help == "help" || help == "--help" || help == "-h") =>
        {
            let all = list(&holdfast, GROUPS);
            let text = format!("{all}\n{MORE}\nIf you are new to Holdfast, begin with `holdfast try`.");
            with_help(holdfast, &text).get_matches_from([program, help])
        }
        _ => {
            let daily = list(&holdfast, &[DAILY]);
            let text = format!("{daily}`holdfast help --all` lists all commands, by task.\n{MORE}");
            with_help(holdfast, &text).get_matches_from(words)
        }
    }
}

/// Replaces clap's list of commands with the first steps and `commands`.
fn with_help(holdfast: Command, commands: &str) -> Command {
    let heading = *holdfast.get_styles().get_header();
    holdfast
        .help_template("{about}\n\n{usage-heading} {usage}{after-help}")
        .after_help(format!("{heading}Where to start:{heading:#}\n{START}\n\n{commands}"))
}

/// Returns a paragraph for each group, with a line for each of its commands.
fn list(holdfast: &Command, groups: &[Group]) -> String {
    let heading = *holdfast.get_styles().get_header();
    let literal = *holdfast.get_styles().get_literal();
    let width =
        groups.iter().flat_map(|group| group.commands).map(|name| name.len()).max().unwrap_or_default();
    let mut paragraphs = Vec::new();
    for Group { task, commands } in groups {
        let mut text = format!("{heading}{task}:{heading:#}\n");
        for name in *commands {
            let about = holdfast.find_subcommand(name).and_then(Command::get_about);
            let about = about.map(ToString::to_string).unwrap_or_default();
            let first_sentence = about.split(". ").next().unwrap_or_default();
            text += &format!("  {literal}{name:width$}{literal:#}  {first_sentence}\n");
        }
        paragraphs.push(text);
    }
    paragraphs.join("\n")
}
