//! Checks that the streams' replication policies fit the other settings.

use recorder::settings::{Camera, Tier};
use service::config::check::Validator;
use wire::ReplicationMode;

use super::SiteConfig;

pub(super) fn check_policies(config: &SiteConfig, check: &mut Validator) {
    let streams = config.cameras.iter().enumerate().flat_map(|(at, camera): (usize, &Camera)| {
        let streams = camera.streams.iter().enumerate();
        streams
            .map(move |(stream, known)| (format!("camera[{at}].stream[{stream}].replicate"), known.replicate))
    });
    for (key, replicate) in streams {
        if replicate == ReplicationMode::Scheduled && config.uplink.windows.is_empty() {
            let message = "nothing would be sent: there is no [[uplink.window]]; add one, with from and to";
            check.problem(&key, message);
        }
        if replicate == ReplicationMode::Never && config.hub.is_some() && config.standby.tier != Tier::None {
            let message = "the hub still records this camera itself if this recorder fails; set standby.tier = \
                           \"none\" if its footage must not leave the site";
            check.warn(&key, message);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use jiff::civil::Time;
    use sender::settings::daily_window_duration;
    use service::config::report::ValidationResult;

    use super::super::load_site_with_env;
    use super::*;

    fn load(site: &str, uplink: &str, replicate: &str) -> ValidationResult<SiteConfig> {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("site.toml");
        let camera =
            "[[camera]]\nid = \"till-1\"\n[[camera.stream]]\nname = \"main\"\nurl = \"rtsp://10.0.0.5/a\"\n";
        std::fs::write(&file, format!("[site]\nid = \"{site}\"\n{uplink}{camera}{replicate}\n")).unwrap();
        load_site_with_env(&file, std::iter::empty())
    }

    fn problem(uplink: &str, replicate: &str) -> (String, String) {
        let mut found = load("shop-1", uplink, replicate).expect_err("there is a problem");
        assert_eq!(found.len(), 1, "{found:?}");
        let found = found.remove(0);
        (found.key, found.message)
    }

    const NIGHT: &str = "[[uplink.window]]\nfrom = \"22:00\"\nto = \"06:00\"\n";

    #[test]
    fn streams_default_to_live_and_all_policies_parse() {
        let of = |written: &str| {
            let config = load("shop-1", NIGHT, written).unwrap().0;
            let stream = config.cameras[0].streams[0].clone();
            assert_eq!(config.policies().replicate(&stream.id), stream.replicate);
            stream.replicate
        };
        assert_eq!(of(""), ReplicationMode::Live);
        for (word, replicate) in ReplicationMode::NAMES {
            assert_eq!(of(&format!("replicate = \"{word}\"")), replicate);
        }
        let (key, message) = problem("", "replicate = \"on-demand\"");
        assert_eq!(key, "camera[0].stream[0].replicate");
        assert!(message.contains("on_demand"), "{message}");
    }

    #[test]
    fn scheduled_needs_a_window_longer_than_its_spread() {
        let scheduled = "replicate = \"scheduled\"";
        let (key, message) = problem("", scheduled);
        assert_eq!(key, "camera[0].stream[0].replicate");
        assert!(message.contains("[[uplink.window]]"), "{message}");
        let short = "[[uplink.window]]\nfrom = \"23:55\"\nto = \"00:05\"\n";
        let (key, message) = problem(short, scheduled);
        assert_eq!(key, "uplink.window[0].to");
        assert!(message.contains("up to 10 min"), "{message}");
        let (key, _) = problem("[[uplink.window]]\nfrom = \"23:55\"\nto = \"23:55\"\n", "");
        assert_eq!(key, "uplink.window[0].to");
        assert_eq!(problem("[[uplink.window]]\nfrom = \"23:55\"\n", "").0, "uplink.window[0].to");
    }

    #[test]
    fn windows_of_many_sites_open_one_after_the_other_and_close_together() {
        let window = |site: &str| load(site, NIGHT, "").unwrap().0.uplink.windows[0];
        let opens = Time::constant(22, 0, 0, 0);
        let opened: Vec<_> = (0..100).map(|site| window(&format!("shop-{site}"))).collect();
        assert!(opened.iter().all(|one| one.to == Time::constant(6, 0, 0, 0)));
        let waits: std::collections::BTreeSet<_> =
            opened.iter().map(|one| daily_window_duration(opens, one.from)).collect();
        assert!(waits.iter().all(|wait| *wait < Duration::from_secs(600)), "{waits:?}");
        // Of 600 seconds a hundred sites take some ninety different ones.
        assert!(waits.len() > 75, "{}", waits.len());
        assert_eq!(window("shop-1").from, window("shop-1").from, "a site keeps its time");
        // Past midnight.
        let late = load("shop-1", "[[uplink.window]]\nfrom = \"23:59\"\nto = \"23:00\"\n", "");
        let from = late.unwrap().0.uplink.windows[0].from;
        assert!(daily_window_duration(Time::constant(23, 59, 0, 0), from) < Duration::from_secs(600));
    }

    #[test]
    fn the_never_policy_warns_if_a_standby_may_record() {
        let hub = "[hub]\naddress = \"hub:7443\"\n";
        let warned = |standby: &str| {
            let dir = tempfile::tempdir().unwrap();
            let file = dir.path().join("site.toml");
            for name in ["ca.pem", "site.pem", "site-key.pem"] {
                std::fs::write(dir.path().join(name), "").unwrap();
            }
            let camera = "[[camera]]\nid = \"till-1\"\n[[camera.stream]]\nname = \"main\"\nurl = \"rtsp://10.0.0.5/a\"\n";
            let text = format!("[site]\nid = \"shop-1\"\n{hub}{standby}{camera}replicate = \"never\"\n");
            std::fs::write(&file, text).unwrap();
            let outcome = load_site_with_env(&file, std::iter::empty());
            let (_, warnings) = outcome.unwrap_or_else(|problems| panic!("{problems:?}"));
            warnings.iter().any(|warning| warning.key == "camera[0].stream[0].replicate")
        };
        assert!(warned(""));
        assert!(!warned("[standby]\ntier = \"none\"\n"));
    }
}
