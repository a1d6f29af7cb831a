//! The help of `holdfast`, the reference of all commands, and the command lines in the manual.

use std::collections::{BTreeMap, BTreeSet};

use checks::{anchor, check_reference, pages, quoted};
use ops::help::{COLUMNS, DAILY, GROUPS};

use super::help::{Block, Entry, Help, printed, run};

const DAEMONS: [&str; 3] = ["dc-hub", "site-agent", "holdfast-gateway"];
/// What this many commands of a program have alike is described once.
const SHARED_MIN: usize = 6;
/// The lists that every command has. Their entries are shared one by one, other blocks as a whole.
const PLAIN_LISTS: [&str; 2] = ["Arguments:", "Options:"];

#[test]
fn every_command_is_in_one_group_of_the_help() {
    // Manual pages are written for all commands that aren't hidden, whatever the groups say.
    let folder = tempfile::tempdir().unwrap();
    printed(&format!("holdfast manual-pages {}", folder.path().display()));
    let page =
        std::fs::read_to_string(folder.path().join("holdfast/holdfast.1")).unwrap().replace("\\-", "-");
    let names = page.lines().filter_map(|line| line.strip_prefix("holdfast-")?.strip_suffix("(1)"));
    let mut commands = Vec::from_iter(names.filter(|name| *name != "help"));
    let mut grouped = Vec::from_iter(GROUPS.iter().flat_map(|group| group.commands).copied());
    commands.sort_unstable();
    grouped.sort_unstable();
    assert_eq!(commands, grouped, "the commands differ from GROUPS in ops/src/help.rs");

    let all = printed("holdfast help --all");
    let daily = printed("holdfast --help");
    for name in &commands {
        assert!(describes(&all, name), "`help --all` doesn't describe {name}");
        assert_eq!(describes(&daily, name), DAILY.commands.contains(name), "{name} in:\n{daily}");
        assert!(printed(&format!("holdfast help {name}")).contains(&format!("Usage: holdfast {name}")));
    }
    assert!(DAILY.commands.iter().all(|name| commands.contains(name)), "DAILY has an unknown command");
}

/// Returns whether a list of commands has a line that says what the command `name` does.
fn describes(help: &str, name: &str) -> bool {
    let summary = help.lines().find_map(|line| line.strip_prefix(&format!("  {name} ")));
    summary.is_some_and(|summary| !summary.trim().is_empty())
}

#[test]
fn a_mistyped_command_is_suggested_even_if_it_is_not_of_daily_use() {
    let error = String::from_utf8(run("holdfast maintenanse").stderr).unwrap();
    assert!(error.contains("'maintenance'"), "{error}");
}

#[test]
fn the_help_fits_a_terminal_and_says_where_to_start() {
    let daily = printed("holdfast --help");
    assert_eq!(printed("holdfast -h"), daily);
    assert_eq!(printed("holdfast help"), daily);
    let alone = run("holdfast");
    assert_eq!((alone.status.code(), String::from_utf8(alone.stderr).unwrap()), (Some(2), daily.clone()));
    assert!(daily.lines().count() <= 24, "--help needs more than one screen:\n{daily}");
    assert!(daily.contains("`holdfast help --all`"), "--help doesn't lead to the other commands:\n{daily}");
    for help in [daily, printed("holdfast help --all")] {
        let too_long = Vec::from_iter(help.lines().filter(|line| line.chars().count() > COLUMNS));
        assert!(too_long.is_empty(), "shorten the first sentence of these descriptions: {too_long:#?}");
        let first = Vec::from_iter(quoted(&help).take(4));
        assert_eq!(first, ["holdfast try", "dc-hub init", "holdfast site add", "holdfast status"]);
    }
}

/// What is described once for a program.
struct Shared {
    entries: Vec<Entry>,
    blocks: Vec<Block>,
}

fn frequent<'a, T: Ord + Clone + 'a>(all: impl Iterator<Item = &'a T>) -> Vec<T> {
    let mut counts = BTreeMap::new();
    all.for_each(|one| *counts.entry(one).or_insert(0) += 1);
    counts.into_iter().filter(|(_, count)| *count >= SHARED_MIN).map(|(one, _)| one.clone()).collect()
}

fn is_plain(block: &Block) -> bool {
    PLAIN_LISTS.contains(&block.text.as_str())
}

fn list<'a>(entries: impl Iterator<Item = &'a Entry> + Clone) -> String {
    let width = entries.clone().map(|entry| entry.name.len()).max().unwrap_or_default();
    let below = format!("\n  {:width$}  ", "");
    let line =
        |Entry { name, meaning }: &Entry| format!("  {name:width$}  {}", meaning.replace('\n', &below));
    entries.map(|entry| line(entry).trim_end().to_owned() + "\n").collect()
}

fn paragraph(block: &Block) -> String {
    format!("{}\n{}", block.text, list(block.entries.iter()))
}

impl Shared {
    fn of<'a>(helps: impl Iterator<Item = &'a Help>) -> Self {
        let (plain, others): (Vec<_>, Vec<_>) =
            helps.flat_map(|help| &help.blocks).partition(|block| is_plain(block));
        let entries = frequent(plain.into_iter().flat_map(|block| &block.entries));
        let names = BTreeSet::from_iter(entries.iter().map(|entry| &entry.name));
        assert_eq!(names.len(), entries.len(), "one name is shared with two meanings: {entries:#?}");
        Self { entries, blocks: frequent(others.into_iter()) }
    }

    fn described(&self) -> String {
        let entries = list(self.entries.iter());
        let parts = Vec::from_iter(std::iter::once(entries).chain(self.blocks.iter().map(paragraph)));
        format!("```text\n{}```\n", parts.join("\n"))
    }

    /// A command's help, which only names what is shared.
    fn shortened(&self, help: &Help) -> String {
        let (plain, others): (Vec<_>, Vec<_>) = help.blocks.iter().partition(|block| is_plain(block));
        let entries = plain.into_iter().flat_map(|block| &block.entries);
        let (shared_entries, own): (Vec<_>, Vec<_>) = entries.partition(|entry| self.entries.contains(entry));
        let (shared_blocks, others): (Vec<_>, Vec<_>) =
            others.into_iter().partition(|block| self.blocks.contains(block));
        // Arguments are named in the usage.
        let options = shared_entries
            .iter()
            .filter_map(|entry| entry.name.split(' ').find(|word| word.starts_with("--")));
        let blocks = shared_blocks.iter().filter_map(|block| block.text.split([' ', ':']).next());
        let shared = Vec::from_iter(options.chain(blocks)).join(", ").to_lowercase();
        let mut parts = Vec::new();
        for block in others {
            let mut part = paragraph(block);
            if block.text.starts_with("Usage:") {
                part += &list(own.iter().copied());
                if !shared.is_empty() {
                    part += &format!("  shared: {shared}\n");
                }
            }
            parts.push(part);
        }
        format!("```text\n{}```\n", parts.join("\n"))
    }

    fn sections(&self, helps: &[Help]) -> String {
        helps.iter().map(|help| format!("\n### {}\n\n{}", help.command, self.shortened(help))).collect()
    }
}

fn link(text: &str, heading: &str) -> String {
    format!("[{text}](#{})", anchor(heading))
}

/// The commands of each group, without `holdfast` itself.
fn groups() -> Vec<Vec<Help>> {
    let tree = |name: &&str| Help::tree(&format!("holdfast {name}"));
    GROUPS.iter().map(|group| group.commands.iter().flat_map(tree).collect()).collect()
}

#[test]
fn the_reference_has_every_command() {
    let mut page = format!(
        "# Commands\n\nThis page has what each command prints for `--help`. The commands of `holdfast` come first, then those of {}.\n\n\
         | task | commands |\n|---|---|\n",
        DAEMONS.map(|program| link(program, program)).join(", ")
    );
    for group in GROUPS {
        let links = group.commands.iter().map(|name| link(name, &format!("holdfast {name}")));
        page += &format!("| {} | {} |\n", group.task, Vec::from_iter(links).join(", "));
    }
    let groups = groups();
    let shared = Shared::of(groups.iter().flatten());
    page += "\n## Shared options\n\nMany commands of `holdfast` have these. Each command names the ones that it takes after `shared:`.\n\n";
    page += &shared.described();
    for (group, helps) in GROUPS.iter().zip(&groups) {
        page += &format!("\n## {}\n{}", group.task, shared.sections(helps));
    }
    for program in DAEMONS {
        let helps = Help::tree(program);
        let shared = Shared::of(helps.iter());
        page += &format!("\n## {program}\n\n{}", shared.shortened(&helps[0]));
        if !shared.entries.is_empty() {
            page += &format!("\nIts commands share:\n\n{}", shared.described());
        }
        page += &shared.sections(&helps[1..]);
    }
    check_reference("commands.md", &page);
}

/// The command lines in a page: in examples and between backticks.
fn commands(text: &str) -> impl Iterator<Item = &str> {
    let lines = text.lines().map(|line| line.trim_start());
    let lines = lines.chain(quoted(text)).map(|line| line.trim_start_matches("runuser -u holdfast -- "));
    lines.filter(|line| {
        ["holdfast ", "site-agent ", "dc-hub "].iter().any(|program| line.starts_with(program))
    })
}

#[test]
fn commands_in_the_documents_exist() {
    let helps = groups().into_iter().flatten().chain(DAEMONS.into_iter().flat_map(Help::tree));
    let helps = BTreeMap::from_iter(helps.map(|help| (help.command.clone(), help)));
    let mut found = 0;
    for (page, text) in pages().into_iter().filter(|(page, _)| !page.ends_with("docs/reference/commands.md"))
    {
        for line in commands(&text.replace("\\\n", " ")) {
            let page = page.display();
            let words: Vec<&str> = line.split('#').next().unwrap_or_default().split_whitespace().collect();
            if let [_] | [_, "help" | "-h" | "--help" | "-V" | "--version", ..] = words[..] {
                continue;
            }
            let known = |count: usize| Some((count, helps.get(&words[..count].join(" "))?));
            let help = (1..=words.len()).rev().find_map(known);
            let help = help.filter(|(count, help)| help.subcommands.is_empty() || words.len() == *count);
            let (_, help) = help.unwrap_or_else(|| panic!("{page} has `{line}`: there is no such command"));
            for option in words.iter().filter(|word| word.starts_with("--")) {
                assert!(help.has_option(option), "{page} has `{line}`: there is no option {option}");
            }
            found += 1;
        }
    }
    assert!(found > 50, "only {found} commands were found: are they still recognised?");
}
