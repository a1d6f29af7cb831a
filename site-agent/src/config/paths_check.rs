//! Validates `[[uplink.path]]`: the network interfaces over which the hub is reached.

use std::collections::BTreeMap;

use sender::settings::defaults::BUDGET_GB_RANGE;
use service::config::check::Validator;
use wire::PATHS_MAX;
use wire::dial::CAMERA_PATH;
use wire::transport::Egress;

use super::schema::PathSection;
use super::site::{Budget, UplinkPath};

/// Without any section there is one path, which follows the routing table.
pub(super) fn paths(sections: Vec<PathSection>, check: &mut Validator) -> Vec<UplinkPath> {
    if sections.len() > PATHS_MAX {
        check.problem(
            "uplink.path",
            format!("there are {} paths; at most {PATHS_MAX} are supported", sections.len()),
        );
    }
    let mut paths: Vec<UplinkPath> = Vec::new();
    let several = sections.len() > 1;
    for (at, section) in sections.into_iter().enumerate() {
        let key = |key: &str| format!("uplink.path[{at}].{key}");
        let name = check.required(&key("name"), section.name, "name = \"lte\"");
        let name = name.and_then(|name| check.parsed(&key("name"), &name, slug));
        let interface = section.interface.map(|text| text.0);
        if let Some(interface) = &interface
            && !is_interface(interface)
        {
            check
                .problem(&key("interface"), "isn't a network interface; see `ip link`, for example \"eth0\"");
        }
        if interface.is_none() && several {
            check.missing(&key("interface"), "is missing; with several paths, each needs its own interface");
        }
        let Some(name) = name else { continue };
        if paths.iter().any(|path| path.name == name) {
            check.problem(&key("name"), format!("another path already has the name `{name}`"));
        }
        if paths.iter().any(|path| path.egress.interface.is_some() && path.egress.interface == interface) {
            check.problem(
                &key("interface"),
                "is already used by another path; two paths over one interface fail together",
            );
        }
        paths.push(UplinkPath { name, egress: Egress::from_interface(interface) });
    }
    if several && paths.iter().all(|path| path.name != CAMERA_PATH) {
        check.warn(
            "uplink.path",
            format!("no path has the name `{CAMERA_PATH}`; give it to the path over which the hub reaches the cameras, so that it can distinguish a failed recorder from a failed link sooner"),
        );
    }
    if paths.is_empty() {
        paths.push(UplinkPath { name: CAMERA_PATH.to_owned(), egress: Egress::default() });
    }
    paths
}

/// By the name of the path.
pub(super) fn budgets(sections: &[PathSection], check: &mut Validator) -> BTreeMap<String, Budget> {
    let mut budgets = BTreeMap::new();
    for (at, section) in sections.iter().enumerate() {
        let key = |key: &str| format!("uplink.path[{at}].{key}");
        let gb = check.number(&key("budget_gb"), section.budget_gb, BUDGET_GB_RANGE);
        let day = check.integer(&key("budget_day"), section.budget_day, 1, 1..=31);
        if gb.is_none() && section.budget_day.is_some() {
            check.missing(&key("budget_gb"), "is missing, but `budget_day` is set; add budget_gb = 50");
        }
        if let (Some(name), Some(gb), Ok(day)) = (&section.name, gb, u8::try_from(day)) {
            budgets.insert(name.0.clone(), Budget { bytes: (gb * 1e9).round() as u64, day });
        }
    }
    budgets
}

fn slug(text: &str) -> Result<String, wire::NameError> {
    wire::id::check_slug(text).map(|()| text.to_owned())
}

/// Linux limits names to 15 bytes.
fn is_interface(name: &str) -> bool {
    (1..=15).contains(&name.len()) && name.bytes().all(|b| b.is_ascii_graphic() && b != b'/')
}

#[cfg(test)]
mod tests {
    use super::super::load_site_with_env;
    use super::*;

    /// The paths and the keys of all warnings, or the keys of all problems.
    fn load(sections: &str) -> Result<(Vec<UplinkPath>, Vec<String>), Vec<String>> {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("site.toml");
        std::fs::write(&file, format!("[site]\nid = \"shop-1\"\n{sections}")).unwrap();
        let keys =
            |problems: Vec<service::config::ConfigProblem>| problems.into_iter().map(|problem| problem.key);
        match load_site_with_env(&file, std::iter::empty()) {
            Ok((config, warnings)) => {
                Ok((config.uplink.paths, keys(warnings).filter(|key| key.contains("path")).collect()))
            }
            Err(problems) => Err(keys(problems).collect()),
        }
    }

    fn section(name: &str, interface: &str) -> String {
        format!("[[uplink.path]]\nname = \"{name}\"\ninterface = \"{interface}\"\n")
    }

    #[test]
    fn the_default_path_uses_the_routing_table() {
        let only = UplinkPath { name: CAMERA_PATH.to_owned(), egress: Egress::default() };
        assert_eq!(load(""), Ok((vec![only], Vec::new())));
    }

    #[test]
    fn paths_keep_their_order_of_preference() {
        let path = |name: &str, interface: &str| UplinkPath {
            name: name.to_owned(),
            egress: Egress::from_interface(Some(interface.to_owned())),
        };
        let written = section("wan", "eth0") + &section("lte", "wwan0");
        assert_eq!(load(&written), Ok((vec![path("wan", "eth0"), path("lte", "wwan0")], Vec::new())));
        let (_, warnings) = load(&(section("dsl", "eth0") + &section("lte", "wwan0"))).unwrap();
        assert_eq!(warnings, ["uplink.path"], "the hub knows none of them from the cameras");
    }

    #[test]
    fn duplicate_invalid_or_too_many_paths_are_refused() {
        let twice = section("wan", "eth0") + &section("wan", "eth0");
        assert_eq!(load(&twice).unwrap_err(), ["uplink.path[1].name", "uplink.path[1].interface"]);
        let nowhere = section("wan", "eth0") + "[[uplink.path]]\nname = \"lte\"\n";
        assert_eq!(load(&nowhere).unwrap_err(), ["uplink.path[1].interface"]);
        assert_eq!(
            load(&section("W", "a/b")).unwrap_err(),
            ["uplink.path[0].name", "uplink.path[0].interface"]
        );
        let five: String = (0..5).map(|n| section(&format!("p{n}"), &format!("eth{n}"))).collect();
        assert_eq!(load(&five).unwrap_err(), ["uplink.path"]);
    }
}
