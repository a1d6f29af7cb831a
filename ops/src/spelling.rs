//! Translates the spellings that `hold` and `pair` had before they got subcommands.
//!
//! The parser knows only today's spellings, so help, completion and manual pages offer no others.

use std::ffi::OsString;

use clap::Command;
use clap::error::{ContextKind, ErrorKind};

/// Each former command, with the command and the subcommand that replace it.
const MOVED: [(&str, [&str; 2]); 4] = [
    ("holds", ["hold", "list"]),
    ("release", ["hold", "release"]),
    ("pairs", ["pair", "list"]),
    ("unpair", ["pair", "remove"]),
];

/// The commands that used to take the arguments of their subcommand `add` themselves.
const IMPLY_ADD: [&str; 2] = ["hold", "pair"];

/// Returns a command line in today's spelling. Its first word is the program's name.
///
/// A line that is valid in both spellings, such as `pair list shop-1`, has today's meaning.
pub fn modernized(holdfast: &Command, mut words: Vec<OsString>) -> Vec<OsString> {
    let asks_for_help = words.get(1).is_some_and(|word| word == "help");
    let position = if asks_for_help { 2 } else { 1 };
    let Some(name) = words.get(position) else { return words };
    if let Some((_, replacement)) = MOVED.into_iter().find(|(former, _)| name == *former) {
        words.splice(position..=position, replacement.map(OsString::from));
    } else if !asks_for_help && IMPLY_ADD.into_iter().any(|command| name == command) {
        let mut with_add = words.clone();
        with_add.insert(2, "add".into());
        if means_add(holdfast, &words, &with_add) {
            return with_add;
        }
    }
    words
}

/// Returns whether `words` has left out the subcommand that `with_add` names.
fn means_add(holdfast: &Command, words: &[OsString], with_add: &[OsString]) -> bool {
    let Some(first_argument) = words.get(2) else { return false };
    let Err(error) = holdfast.clone().try_get_matches_from(words) else { return false };
    if error.kind() == ErrorKind::DisplayHelp {
        return false;
    }
    if holdfast.clone().try_get_matches_from(with_add).is_ok() {
        return true;
    }
    // Neither spelling can run, so this only chooses whose error or help is shown.
    let command = holdfast.find_subcommand(&words[1]);
    let names_subcommand = command.and_then(|command| command.find_subcommand(first_argument)).is_some();
    let is_mistyped = words.len() == 3 && error.get(ContextKind::SuggestedSubcommand).is_some();
    !(names_subcommand || is_mistyped || first_argument == "help")
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, Parser};

    use super::*;
    use crate::commands::{hold, pair};

    const HOLD_OPTIONS: &str = "--from -2h --to -1h --until +90d --reason theft";

    #[derive(Parser, Debug)]
    enum Holdfast {
        #[command(subcommand)]
        Hold(hold::Action),
        #[command(subcommand)]
        Pair(pair::Action),
    }

    fn words(line: &str) -> Vec<OsString> {
        format!("holdfast {line}").split_whitespace().map(OsString::from).collect()
    }

    fn parse(line: &str) -> Result<Holdfast, clap::Error> {
        Holdfast::try_parse_from(modernized(&Holdfast::command(), words(line)))
    }

    fn describe(command: Holdfast) -> String {
        match command {
            Holdfast::Hold(action) => format!("{action:?}"),
            Holdfast::Pair(action) => format!("{action:?}"),
        }
    }

    #[track_caller]
    fn assert_same_action(former: &str, current: &str) {
        let expected = describe(Holdfast::try_parse_from(words(current)).unwrap());
        assert_eq!(describe(parse(former).unwrap()), expected, "{former}");
        assert_eq!(describe(parse(current).unwrap()), expected, "{current}");
    }

    #[test]
    fn each_former_spelling_is_the_same_action_as_its_subcommand() {
        let add_hold = format!("hold add shop-1 {HOLD_OPTIONS}");
        assert_same_action(&format!("hold shop-1 {HOLD_OPTIONS}"), &add_hold);
        assert_same_action(&format!("hold {HOLD_OPTIONS} shop-1"), &add_hold);
        assert_same_action("holds", "hold list");
        assert_same_action("holds shop-1 --json", "hold list shop-1 --json");
        assert_same_action("release shop-1 7 --by ada", "hold release shop-1 7 --by ada");
        assert_same_action("pair shop-a shop-b --stream sub", "pair add shop-a shop-b --stream sub");
        assert_same_action("pair --json shop-a shop-b", "pair add shop-a shop-b --json");
        assert_same_action("pairs", "pair list");
        assert_same_action("pairs shop-a", "pair list shop-a");
        assert_same_action("unpair shop-a --dry-run", "pair remove shop-a --dry-run");
    }

    #[test]
    fn a_site_may_have_the_name_of_a_subcommand() {
        for site in ["add", "list", "release", "remove", "help"] {
            let hold = format!("{site} {HOLD_OPTIONS}");
            assert_same_action(&format!("hold {hold}"), &format!("hold add {hold}"));
            assert_same_action(&format!("holds {site}"), &format!("hold list {site}"));
            assert_same_action(&format!("release {site} 7"), &format!("hold release {site} 7"));
            let pair = format!("{site} shop-b --stream sub");
            assert_same_action(&format!("pair {pair}"), &format!("pair add {pair}"));
            assert_same_action(&format!("pair shop-a {site}"), &format!("pair add shop-a {site}"));
            assert_same_action(&format!("pairs {site}"), &format!("pair list {site}"));
            assert_same_action(&format!("unpair {site}"), &format!("pair remove {site}"));
        }
        assert_same_action("pair add shop-b", "pair add add shop-b");
    }

    #[test]
    fn a_line_that_is_valid_in_both_spellings_has_todays_meaning() {
        assert!(matches!(parse("pair list shop-b"), Ok(Holdfast::Pair(pair::Action::List(_)))));
        assert!(matches!(parse("pair remove shop-b"), Ok(Holdfast::Pair(pair::Action::Remove(_)))));
    }

    #[test]
    fn help_and_errors_are_those_of_the_command_that_was_meant() {
        for (line, status, expected) in [
            ("hold --help", 0, "hold <COMMAND>"),
            ("hold shop-1 --camera till-1 --help", 0, "hold add "),
            ("pair shop-a shop-b --help", 0, "pair add "),
            ("help unpair", 0, "pair remove "),
            ("holds --help", 0, "hold list "),
            ("hold", 2, "hold <COMMAND>"),
            ("hold shop-1", 2, "--reason"),
            ("hold release shop-1", 2, "<HOLD>"),
            ("hold lst", 2, "'list'"),
        ] {
            let error = parse(line).unwrap_err();
            assert_eq!(error.exit_code(), status, "{line}: {error}");
            assert!(error.to_string().contains(expected), "{line}: {error}");
        }
    }
}
