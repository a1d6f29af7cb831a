//! What any release stored opens whole, and what the last one offered still works. `tests/released` has the evidence.

mod answers;
mod behaviour;
mod chain;
mod data;
mod installation;
mod lists;
mod store;
mod two_rooms;
mod upgrade;

use std::path::{Path, PathBuf};

const FIRST: &str = "2be55a4";
const SECOND: &str = "1928378e";
const THIRD: &str = "4acab18f";
const FOURTH: &str = "d11159c3";
const FIFTH: &str = "634ffe54";
const SIXTH: &str = "64260603";
/// The release whose manual is the promise.
const LAST: &str = SIXTH;

fn frozen_file(release: &str, name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("released").join(release).join(name)
}

/// One of the lists of what the last release offered.
fn frozen(name: &str) -> String {
    std::fs::read_to_string(frozen_file(LAST, name)).expect("the last release has this list")
}

/// Writes a list for the next release, if `HOLDFAST_FREEZE` names a folder for it.
fn freeze(name: &str, lines: &[String]) -> std::io::Result<()> {
    let Some(folder) = std::env::var_os("HOLDFAST_FREEZE") else { return Ok(()) };
    std::fs::write(Path::new(&folder).join(name), lines.join("\n") + "\n")
}

/// Each line that begins with `> `, with the lines below it.
fn blocks(text: &str) -> Vec<(&str, Vec<&str>)> {
    let mut blocks: Vec<(&str, Vec<&str>)> = Vec::new();
    for line in text.lines() {
        match line.strip_prefix("> ") {
            Some(head) => blocks.push((head, Vec::new())),
            None => blocks.last_mut().expect("the file begins with a head").1.push(line),
        }
    }
    blocks
}

fn opens_whole_and_goes_on_recording(release: &str) -> anyhow::Result<()> {
    let mut installation = installation::Installation::unpack(release)?;
    if release == FIRST {
        upgrade::take_the_changelogs_steps(&installation)?;
    }
    data::opens_whole(&mut installation)?;
    behaviour::goes_on_recording(&mut installation)?;
    if release == LAST {
        answers::are_as_promised(&installation)?;
        behaviour::signals_reload_and_restart(&mut installation)?;
    }
    data::is_unchanged(installation)
}

#[test]
fn an_installation_of_2be55a4_opens_whole_and_goes_on_recording() {
    opens_whole_and_goes_on_recording(FIRST).unwrap();
}

#[test]
fn an_installation_of_1928378e_opens_whole_and_goes_on_recording() {
    opens_whole_and_goes_on_recording(SECOND).unwrap();
}

#[test]
fn an_installation_of_4acab18f_opens_whole_and_goes_on_recording() {
    opens_whole_and_goes_on_recording(THIRD).unwrap();
}

#[test]
fn a_store_of_4acab18f_is_read_by_its_hub_and_by_a_rebuilt_one() {
    store::is_read_whole(installation::Installation::unpack(THIRD).unwrap()).unwrap();
}

#[test]
fn an_installation_of_d11159c3_opens_whole_and_goes_on_recording() {
    opens_whole_and_goes_on_recording(FOURTH).unwrap();
}

#[test]
fn a_store_of_d11159c3_is_read_by_its_hub_and_by_a_rebuilt_one() {
    store::is_read_whole(installation::Installation::unpack(FOURTH).unwrap()).unwrap();
}

#[test]
fn an_installation_of_634ffe54_opens_whole_and_goes_on_recording() {
    opens_whole_and_goes_on_recording(FIFTH).unwrap();
}

#[test]
fn a_store_of_634ffe54_is_read_by_its_hub_and_by_a_rebuilt_one() {
    store::is_read_whole(installation::Installation::unpack(FIFTH).unwrap()).unwrap();
}

#[test]
fn encrypted_footage_roles_and_approvals_of_634ffe54_are_read_by_three_nodes() {
    chain::is_read_whole(installation::Installation::unpack(FIFTH).unwrap()).unwrap();
}

#[test]
fn an_installation_of_64260603_opens_whole_and_answers_as_its_manual_says() {
    opens_whole_and_goes_on_recording(SIXTH).unwrap();
}

#[test]
fn a_store_of_64260603_is_read_by_its_hub_and_by_a_rebuilt_one() {
    store::is_read_whole(installation::Installation::unpack(SIXTH).unwrap()).unwrap();
}

#[test]
fn encrypted_footage_roles_and_approvals_of_64260603_are_read_by_three_nodes() {
    chain::is_read_whole(installation::Installation::unpack(SIXTH).unwrap()).unwrap();
}

#[test]
fn a_replaced_store_alarms_and_domains_of_64260603_are_read_by_three_nodes() {
    two_rooms::is_read_whole(installation::Installation::unpack(SIXTH).unwrap()).unwrap();
}
