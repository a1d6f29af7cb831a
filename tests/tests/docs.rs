//! The documents that only the programs can check; `tests/checks` has the others. `HOLDFAST_BLESS=1` rewrites the reference.

#![allow(clippy::unwrap_used)] // a test's helpers panic like the test itself

mod commands;
mod help;

use checks::check_reference;
use ops::init::{HubPlan, InstallationPlan, SitePlan, init};

#[test]
fn the_reference_has_the_configurations_that_init_writes() {
    let folder = tempfile::tempdir().unwrap();
    let mut plan = InstallationPlan::new(folder.path().join("new"));
    plan.hub = Some(HubPlan::new("hub-1"));
    plan.sites = vec![SitePlan::new(wire::SiteId::new("shop-1").unwrap())];
    let made = init(&plan).unwrap();
    check_reference("hub.toml", &std::fs::read_to_string(made.hub.unwrap()).unwrap());
    check_reference("site.toml", &std::fs::read_to_string(&made.sites[0].1).unwrap());
}

#[test]
fn the_reference_has_every_limit() {
    let mut page = "# Limits of a hub

A hub that reaches one of these limits has the problem `limit_reached` in its status; after a short overload it stays for five minutes. `holdfast plan` shows how
much is used of those that can be counted. [Sizing](../guide/sizing.md) says what a machine can carry, and [input.md](../guide/input.md#limits)
has the limits of files and names.

| name | what | at most | beyond that | what to do |
|---|---|---|---|---|
"
    .to_owned();
    for wire::limits::Limit { name, what, max, setting, beyond, advice } in wire::limits::ALL {
        let setting = setting.map(|setting| format!(", or {setting}")).unwrap_or_default();
        page += &format!("| `{name}` | {what} | {max}{setting} | {beyond} | {advice} |\n");
    }
    check_reference("limits.md", &page);
}
