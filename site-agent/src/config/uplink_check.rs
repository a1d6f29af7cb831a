//! Validates the section `[uplink]`: how the connection to the hub is used.

use sender::settings::{TrafficClassLimit, congestion, validate_limit};
use service::config::check::Validator;
use wire::SiteId;
use wire::transport::Carrier;

use super::paths_check;
use super::schema::UplinkSection;
use super::site::UplinkConfig;

service::setting_enum! {
    /// `uplink.transport`.
    TransportSetting {
        #[default]
        "auto" => Auto,
        "udp" => Udp,
        "tcp" => Tcp,
    }
}

pub(super) fn uplink(section: UplinkSection, site: Option<&SiteId>, check: &mut Validator) -> UplinkConfig {
    let controller = ("uplink.congestion", section.congestion);
    let congestion = congestion::check(check, controller, ("uplink.rate_mbit_max", section.rate_mbit_max));
    let transport = match check.choice("uplink.transport", section.transport) {
        TransportSetting::Auto => None,
        TransportSetting::Udp => Some(Carrier::Udp),
        TransportSetting::Tcp => Some(Carrier::Tcp),
    };
    let budgets = paths_check::budgets(section.path.as_deref().unwrap_or_default(), check);
    let paths = paths_check::paths(section.path.unwrap_or_default(), check);
    let sections = section.limit.unwrap_or_default().into_iter().enumerate();
    let mut limits: Vec<TrafficClassLimit> = Vec::new();
    for (at, section) in sections {
        let path = format!("uplink.limit[{at}]");
        let Some(limit) = validate_limit(section, &path, check) else { continue };
        if limit.path.as_ref().is_some_and(|name| paths.iter().all(|known| known.name != *name)) {
            let names = paths.iter().map(|known| known.name.as_str()).collect::<Vec<_>>().join("`, `");
            check.problem(
                &format!("{path}.path"),
                format!("must be the name of an [[uplink.path]]: `{names}`"),
            );
        }
        let is_alike =
            |earlier: &TrafficClassLimit| earlier.class == limit.class && earlier.path == limit.path;
        if limits.iter().any(|earlier| is_alike(earlier) && earlier.hours.is_none()) {
            check.warn(&path, "has no effect, since an earlier limit of this class applies at all times; put this one first");
        }
        limits.push(limit);
    }
    let windows = sender::settings::validate_windows(section.window.unwrap_or_default(), site, check);
    UplinkConfig { congestion, transport, paths, budgets, limits, windows }
}

#[cfg(test)]
mod tests {
    use jiff::civil::Time;
    use sender::settings::{RateAllowance, TrafficClass};
    use service::config::report::ValidationResult;
    use wire::transport::{CongestionAlgorithm, TransportSettings};

    use super::super::{SiteConfig, load_site_with_env};
    use super::*;

    fn load(uplink: &str) -> ValidationResult<SiteConfig> {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("site.toml");
        std::fs::write(&file, format!("[site]\nid = \"shop-1\"\n{uplink}")).unwrap();
        load_site_with_env(&file, std::iter::empty())
    }

    /// The keys of all problems, with what is said of them.
    fn problems(uplink: &str) -> Vec<(String, String)> {
        let found = load(uplink).expect_err("there are problems");
        found.into_iter().map(|problem| (problem.key, problem.message)).collect()
    }

    #[test]
    fn defaults_are_no_limit_and_the_standard_controller() {
        let uplink = load("").unwrap().0.uplink;
        assert_eq!(uplink.congestion, TransportSettings::default().congestion);
        assert!(uplink.limits.is_empty());
    }

    #[test]
    fn a_contracted_rate_is_a_ceiling_without_the_headers() {
        let written = "[uplink]\ncongestion = \"holdfast\"\nrate_mbit_max = 1.5\n";
        let CongestionAlgorithm::Holdfast { ceiling: Some(ceiling) } =
            load(written).unwrap().0.uplink.congestion
        else {
            panic!("no ceiling")
        };
        assert_eq!(ceiling, 181_500);
    }

    #[test]
    fn limits_are_read_in_order() {
        let written = "[[uplink.limit]]\nclass = \"backlog\"\nfrom = \"08:00\"\nto = \"20:30\"\nrate_mbit_max = 0\n\
                       [[uplink.limit]]\nclass = \"live\"\npercent_max = 50\n";
        let limits = load(written).unwrap().0.uplink.limits;
        let hours = Some((Time::constant(8, 0, 0, 0), Time::constant(20, 30, 0, 0)));
        assert_eq!(
            limits,
            [
                TrafficClassLimit {
                    class: TrafficClass::Backlog,
                    path: None,
                    hours,
                    most: RateAllowance::Rate(0.0)
                },
                TrafficClassLimit {
                    class: TrafficClass::Live,
                    path: None,
                    hours: None,
                    most: RateAllowance::Share(0.5)
                },
            ]
        );
    }

    #[test]
    fn a_line_has_a_budget_and_limits_of_its_own_which_may_stop_live_footage() {
        let written = "[uplink]\ntransport = \"TCP\"\n[[uplink.path]]\nname = \"lte\"\nbudget_gb = 2.5\nbudget_day = 15\n\
                       [[uplink.limit]]\nclass = \"live\"\nrate_mbit_max = 4\n\
                       [[uplink.limit]]\npath = \"lte\"\nclass = \"live\"\nrate_mbit_max = 0\n";
        let (config, warnings) = load(written).unwrap();
        assert!(!warnings.iter().any(|warning| warning.key.starts_with("uplink")), "{warnings:?}");
        assert_eq!(config.uplink.transport, Some(Carrier::Tcp));
        assert_eq!(config.uplink.budgets["lte"], super::super::Budget { bytes: 2_500_000_000, day: 15 });
        assert_eq!(config.uplink.limits[1].path.as_deref(), Some("lte"));
    }

    #[test]
    fn an_unknown_line_an_unknown_transport_and_impossible_budgets_are_refused() {
        for (written, key) in [
            (
                "[[uplink.limit]]\npath = \"lte\"\nclass = \"backlog\"\nrate_mbit_max = 1",
                "uplink.limit[0].path",
            ),
            ("[uplink]\ntransport = \"quic\"", "uplink.transport"),
            ("[[uplink.path]]\nname = \"wan\"\nbudget_gb = 0", "uplink.path[0].budget_gb"),
            ("[[uplink.path]]\nname = \"wan\"\nbudget_day = 3", "uplink.path[0].budget_gb"),
            ("[[uplink.path]]\nname = \"wan\"\nbudget_gb = 5\nbudget_day = 32", "uplink.path[0].budget_day"),
        ] {
            assert_eq!(problems(written).into_iter().map(|(key, _)| key).collect::<Vec<_>>(), [key]);
        }
    }

    #[test]
    fn every_mistake_is_named_at_its_key() {
        let written = "[uplink]\ncongestion = \"cubik\"\n[[uplink.limit]]\nclass = \"backlog\"\nfrom = \"8\"\n\
                       to = \"25:00\"\nrate_mbit_max = -1\n\
                       [[uplink.limit]]\nclass = \"events\"\nfrom = \"08:00\"\npercent_max = 101\n\
                       [[uplink.limit]]\nrate_mbit_max = 3\npercent_max = 5\n\
                       [[uplink.limit]]\nclass = \"live\"\nrate_mbit_max = 0\n\
                       [[uplink.limit]]\nclass = \"live\"\nfrom = \"08:00\"\nto = \"08:00\"\n";
        let found = problems(written);
        let mut keys: Vec<_> = found.iter().map(|(key, _)| key.trim_start_matches("uplink.")).collect();
        keys.sort_unstable();
        assert_eq!(
            keys,
            [
                "congestion",
                "limit[0].from",
                "limit[0].rate_mbit_max",
                "limit[0].to",
                "limit[1].class",
                "limit[1].percent_max",
                "limit[1].to",
                "limit[2].class",
                "limit[2].percent_max",
                "limit[3].rate_mbit_max",
                "limit[4].rate_mbit_max",
                "limit[4].to",
            ],
            "{found:#?}"
        );
        let (_, description) = found.iter().find(|(key, _)| key == "uplink.congestion").unwrap();
        assert!(description.contains("did you mean `cubic`?"), "{description}");
    }

    #[test]
    fn a_rate_ceiling_requires_the_holdfast_controller() {
        let found = problems("[uplink]\ncongestion = \"cubic\"\nrate_mbit_max = 20\n");
        assert_eq!(found[0].0, "uplink.rate_mbit_max");
        assert!(found[0].1.contains("congestion = \"holdfast\""), "{found:?}");
    }

    #[test]
    fn a_limit_shadowed_by_an_earlier_one_causes_a_warning() {
        let limit = "[[uplink.limit]]\nclass = \"backlog\"\nrate_mbit_max = 3\n";
        let later =
            "[[uplink.limit]]\nclass = \"backlog\"\npercent_max = 3\nfrom = \"01:00\"\nto = \"02:00\"\n";
        let warnings = load(&format!("{limit}{later}")).unwrap().1;
        assert!(warnings.iter().any(|warning| warning.key == "uplink.limit[1]"), "{warnings:?}");
        let warnings = load(&format!("{later}{limit}")).unwrap().1;
        assert!(!warnings.iter().any(|warning| warning.key.starts_with("uplink")), "{warnings:?}");
    }

    #[test]
    fn time_zones_are_those_of_the_machine() {
        let zone = |name: &str| load(&format!("time_zone = \"{name}\"\n"));
        assert_eq!(zone("Europe/Berlin").unwrap().0.site.time_zone.iana_name(), Some("Europe/Berlin"));
        let problem = &zone("Europe/Berlun").unwrap_err()[0];
        assert_eq!(problem.key, "site.time_zone");
    }
}
