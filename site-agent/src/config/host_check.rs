//! Validates `[[host]]`: other sites nearby whose cameras this machine records.

use std::collections::HashSet;

use recorder::settings::sections::validate_cameras;
use retention::plan::RetentionPolicy;
use service::config::check::Validator;
use wire::SiteId;

use super::schema::HostSection;
use super::site::HostedSiteConfig;

pub(super) fn hosts(
    sections: Vec<HostSection>,
    (own, has_hub, keep): (Option<&SiteId>, bool, RetentionPolicy),
    check: &mut Validator,
) -> Vec<HostedSiteConfig> {
    if !sections.is_empty() && !has_hub {
        check.problem("host", "footage of another site is sent to its hub; add [hub], or remove [[host]]");
    }
    let mut known = HashSet::new();
    let mut host = |(at, section): (usize, HostSection)| {
        let path = format!("host[{at}]");
        let key = format!("{path}.site");
        let site = check.required(&key, section.site, "site = \"shop-1-a\"");
        let site = site.and_then(|site| check.parsed(&key, &site, |site| SiteId::new(site)));
        let when = check.choice(&format!("{path}.when"), section.when);
        let sections = section.camera.unwrap_or_default();
        if sections.is_empty() {
            check.missing(&format!("{path}.camera"), "has no camera; add a [[host.camera]] section");
        }
        let cameras = validate_cameras(sections, &format!("{path}.camera"), keep, check);
        for (at, camera) in cameras.iter().enumerate().filter(|(_, camera)| camera.single_session) {
            let message = format!(
                "`{}` supports only one client, which is its site's own recorder; remove it",
                camera.id
            );
            check.problem(&format!("{path}.camera[{at}].single_session"), message);
        }
        let site = site?;
        if own == Some(&site) || !known.insert(site.clone()) {
            check.problem(&key, format!("`{site}` is this site itself or is listed twice; remove it"));
        }
        Some(HostedSiteConfig { site, when, cameras })
    };
    sections.into_iter().enumerate().filter_map(&mut host).collect()
}

#[cfg(test)]
mod tests {
    use service::config::report::ValidationResult;

    use super::super::load_site_with_env;
    use super::super::site::{SiteConfig, When};
    use super::*;

    const CAMERA: &str = "[[host.camera]]\nid = \"till-1\"\n[[host.camera.stream]]\nname = \"main\"\n\
                          url = \"rtsp://10.0.0.5/a\"\n";

    fn load(standby: &str, host: &str, hub: bool) -> ValidationResult<SiteConfig> {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("site.toml");
        let hub = if hub {
            for name in ["ca.pem", "site.pem", "site-key.pem"] {
                std::fs::write(folder.path().join(name), "").unwrap();
            }
            "[hub]\naddress = \"hub:7443\"\n"
        } else {
            ""
        };
        std::fs::write(&file, format!("[site]\nid = \"shop-b\"\n{hub}{standby}{host}")).unwrap();
        load_site_with_env(&file, std::iter::empty())
    }

    fn messages(outcome: ValidationResult<SiteConfig>) -> String {
        outcome
            .expect_err("there is a problem")
            .iter()
            .map(|one| format!("{}: {}\n", one.key, one.message))
            .collect()
    }

    #[test]
    fn colocated_sites_can_be_configured_to_host_each_other() {
        let host = format!("[[host]]\nsite = \"shop-a\"\nwhen = \"always\"\n{CAMERA}");
        let (config, _) = load("[standby]\nhosts = [\"shop-a\"]\n", &host, true).unwrap();
        assert_eq!(config.standby.hosts, [SiteId::new("shop-a").unwrap()]);
        let [host] = config.hosts.as_slice() else { panic!("{:?}", config.hosts) };
        assert_eq!((host.site.as_str(), host.when), ("shop-a", When::Always));
        assert_eq!(host.cameras[0].streams[0].id.to_string(), "till-1/main");
    }

    #[test]
    fn invalid_values_are_reported_with_their_key() {
        let host = |of: &str, camera: &str| format!("[[host]]\nsite = \"{of}\"\n{camera}");
        assert!(
            messages(load("", &host("shop-b", CAMERA), true)).contains("host[0].site: `shop-b` is this site")
        );
        assert!(messages(load("", &host("shop-a", ""), true)).contains("host[0].camera"));
        assert!(messages(load("", &host("shop-a", CAMERA), false)).contains("host: footage of another site"));
        let one = CAMERA.replace("id = \"till-1\"\n", "id = \"till-1\"\nsingle_session = true\n");
        assert!(messages(load("", &host("shop-a", &one), true)).contains("host[0].camera[0].single_session"));
        let own = messages(load("[standby]\nhosts = [\"shop-b\"]\n", "", true));
        assert!(own.contains("standby.hosts[0]: `shop-b` is this site"), "{own}");
    }
}
