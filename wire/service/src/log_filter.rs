//! What `HOLDFAST_LOG` selects. A module can be named as it is today, or as it was in release d11159c3.

use tracing::Level;
use tracing_subscriber::filter::{LevelFilter, Targets};

/// Today's name and the earlier one. The first that fits counts.
const MOVED: [(&str, &str); 16] = [
    ("cluster::config", "dc_hub::config"),
    ("cluster::sites", "dc_hub::fleet::sites"),
    ("cluster::cameras", "dc_hub::fleet::cameras"),
    ("cluster", "dc_hub::cluster"),
    ("custody::holds", "dc_hub::ingest::holds"),
    ("custody::index_rebuild", "dc_hub::ingest::index_rebuild"),
    ("custody::retention", "dc_hub::fleet::retention"),
    ("custody::deletions", "dc_hub::fleet::deletions"),
    ("custody::erasure", "dc_hub::node::erasure"),
    ("custody", "dc_hub"),
    ("takeover", "dc_hub::takeover"),
    ("fleet", "dc_hub::fleet"),
    ("people::alerts", "dc_hub::alerts"),
    ("people::public_certificate", "dc_hub::public_certificate"),
    ("people", "dc_hub::people"),
    // Each job logged its failures itself.
    ("service::workers::jobs", "dc_hub"),
];

/// Selects everything up to `level`, except for openraft, which logs each of its steps at every level. What matters of those is logged
/// by our own crate.
pub(crate) fn usual(level: LevelFilter) -> Targets {
    Targets::new().with_default(level).with_target("openraft", LevelFilter::OFF)
}

fn earlier_name(target: &str) -> Option<String> {
    MOVED.iter().find_map(|(now, then)| {
        let rest = target.strip_prefix(now).filter(|rest| rest.is_empty() || rest.starts_with("::"))?;
        Some(format!("{then}{rest}"))
    })
}

/// Where `asked` has both names of a module, today's counts.
pub(crate) fn selects(asked: &Targets, target: &str, level: Level) -> bool {
    let is_named = asked.iter().any(|(name, _)| target.starts_with(name));
    asked.would_enable(earlier_name(target).filter(|_| !is_named).as_deref().unwrap_or(target), &level)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_names_of_the_hubs_modules_select_what_they_did() {
        let all = [
            "cluster::sites",
            "cluster::relay",
            "custody::holds::http",
            "fleet::plan",
            "fleet_file",
            "dc_hub::ingest",
        ];
        let selected = |asked: &str| {
            let asked = asked.parse().unwrap();
            Vec::from_iter(all.into_iter().filter(|target| selects(&asked, target, Level::DEBUG))).join(" ")
        };
        assert_eq!(selected("info,dc_hub::fleet=debug"), "cluster::sites fleet::plan");
        assert_eq!(selected("dc_hub::ingest=debug"), "custody::holds::http dc_hub::ingest");
        assert_eq!(selected("dc_hub::cluster=debug"), "cluster::relay");
        assert_eq!(selected("debug,dc_hub=warn"), "fleet_file");
        assert_eq!(selected("dc_hub=warn,cluster=debug"), "cluster::sites cluster::relay");
    }
}
