//! What `holdfast` says about itself: where to start, and its commands by task.

use clap::Command;
use clap::builder::styling::Style;

/// The width of the narrowest common terminal.
pub const COLUMNS: usize = 80;

pub struct Group {
    pub task: &'static str,
    pub commands: &'static [&'static str],
}

/// Every command that isn't hidden is in one group; a test compares them with the program.
pub const GROUPS: &[Group] = &[
    Group { task: "Get started", commands: &["try", "init", "login", "logout", "completion"] },
    Group {
        task: "Check the recording",
        commands: &["status", "why", "gaps", "coverage", "report", "reconcile", "alert"],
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
        commands: &["retention", "hold", "holds", "release", "deletions", "resume-deletion"],
    },
    Group { task: "Prepare for failures", commands: &["plan", "drill", "prefer", "pair", "pairs", "unpair"] },
    Group { task: "Move the recording", commands: &["maintenance", "failover", "failback", "relocate"] },
    Group { task: "Run the hub", commands: &["node", "vault", "store", "disk", "scrub", "review"] },
    Group {
        task: "Control access",
        commands: &["user", "token", "admin", "access-code", "approval", "audit"],
    },
];

const START: &str = "  1. `holdfast try` records a camera on this machine, without root or setup.
  2. To install, run `dc-hub init` for the hub, `holdfast site add` for a site.
  3. `holdfast status` says whether everything is being recorded.";

/// `-h` and no arguments give one screen of names. `--help` and `help` give each command a line.
pub fn grouped(holdfast: Command) -> Command {
    let heading = *holdfast.get_styles().get_header();
    let start = format!("{heading}Where to start:{heading:#}\n{START}");
    let more = "`holdfast help COMMAND` shows a command's options, `--version` the version.";
    let short = format!(
        "{start}\n\n{heading}Commands:{heading:#}\n{}\n`holdfast --help` says what each command does.\n{more}",
        names()
    );
    let long = format!(
        "{start}\n\n{}{more}\nIf you are new to Holdfast, begin with `holdfast try`.",
        lines(&holdfast, heading)
    );
    holdfast
        .help_template("{about}\n\n{usage-heading} {usage}{after-help}")
        .after_help(short)
        .after_long_help(long)
}

fn names() -> String {
    let width = GROUPS.iter().map(|group| group.task.len()).max().unwrap_or_default();
    let mut text = String::new();
    for Group { task, commands } in GROUPS {
        let mut line = format!("  {task:width$} ");
        for name in commands.join(", ").split(' ') {
            if line.len() + 1 + name.len() > COLUMNS {
                text += &format!("{line}\n");
                line = format!("  {:width$} ", "");
            }
            line += &format!(" {name}");
        }
        text += &format!("{line}\n");
    }
    text
}

fn lines(holdfast: &Command, heading: Style) -> String {
    let literal = *holdfast.get_styles().get_literal();
    let width =
        GROUPS.iter().flat_map(|group| group.commands).map(|name| name.len()).max().unwrap_or_default();
    let mut text = String::new();
    for Group { task, commands } in GROUPS {
        text += &format!("{heading}{task}:{heading:#}\n");
        for name in *commands {
            let about = holdfast.find_subcommand(name).and_then(Command::get_about);
            let about = about.map(ToString::to_string).unwrap_or_default();
            let first_sentence = about.split(". ").next().unwrap_or_default();
            text += &format!("  {literal}{name:width$}{literal:#}  {first_sentence}\n");
        }
        text.push('\n');
    }
    text
}
