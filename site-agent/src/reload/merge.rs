//! Compares a new configuration with the running one (pure).

use recorder::settings::Camera;
use service::reload::KeysRequiringRestart;

use crate::config::SiteConfig;

/// Returns the configuration to use from now on: `new`, but with the running values of keys that need a restart.
pub fn merge(running: &SiteConfig, mut new: SiteConfig) -> (SiteConfig, KeysRequiringRestart) {
    let restart = service::keep_running_values!(running, new, {
        "site.id": site.id,
        "hub.address": hub,
        "hub.proxy": proxy,
        "uplink.path": uplink.paths,
        "archive.dir": archive.dir,
        "archive.disk": archive.disks,
        "archive.segment_s": archive.segment,
        "archive.fragment_ms": archive.fragment,
        "archive.scrub_days": archive.scrub,
        "http.listen": http.listen,
        "http.certificate": http.tls,
        "http.trusted_proxies": http.trusted_proxies,
        "rtsp": rtsp,
        "host": hosts,
    });
    new.proxy.clone_from(&running.proxy); // open connections share its login
    (new, restart)
}

/// Ids of cameras that are new, removed or changed in a new configuration.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct CameraChanges {
    pub added: Vec<String>,
    pub removed: Vec<String>,
    pub changed: Vec<String>,
}

impl CameraChanges {
    pub fn between(before: &[Camera], now: &[Camera]) -> Self {
        let find = |cameras: &[Camera], id: &str| cameras.iter().find(|camera| camera.id == id).cloned();
        let mut changes = Self::default();
        for camera in now {
            match find(before, &camera.id) {
                None => changes.added.push(camera.id.clone()),
                Some(known) if known != *camera => changes.changed.push(camera.id.clone()),
                Some(_) => {}
            }
        }
        let removed = before.iter().filter(|camera| find(now, &camera.id).is_none());
        changes.removed = removed.map(|camera| camera.id.clone()).collect();
        changes
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::config::{LoginHistory, load_site_with_env};

    /// Creates two configurations from the text before the cameras, and the id and path of each camera.
    fn configs(texts: [(&str, &[(&str, &str)]); 2]) -> [SiteConfig; 2] {
        let dir = tempfile::tempdir().unwrap();
        let login_history = LoginHistory::open(dir.path());
        texts.map(|(head, cameras)| {
            let file = dir.path().join("site.toml");
            let camera = |(id, path): &(&str, &str)| {
                format!("[[camera]]\nid = \"{id}\"\n[[camera.stream]]\nname = \"main\"\nurl = \"rtsp://10.0.0.5/{path}\"\n")
            };
            let cameras: String = cameras.iter().map(camera).collect();
            fs::write(&file, format!("[site]\nid = \"shop-1\"\n{head}\n{cameras}")).unwrap();
            let mut config = load_site_with_env(&file, std::iter::empty()).unwrap().0;
            config.use_login_history(&login_history);
            config
        })
    }

    #[test]
    fn cameras_are_added_removed_and_changed() {
        let before: &[_] = &[("a", "a"), ("b", "b"), ("c", "c")];
        let [before, now] = configs([("", before), ("", &[("a", "a"), ("c", "d"), ("e", "e")])]);
        let ids = |ids: &[&str]| ids.iter().map(|&id| id.to_owned()).collect::<Vec<_>>();
        let changes = CameraChanges::between(&before.cameras, &now.cameras);
        let expected = CameraChanges { added: ids(&["e"]), removed: ids(&["b"]), changed: ids(&["c"]) };
        assert_eq!(changes, expected);
        assert_eq!(CameraChanges::between(&now.cameras, &now.cameras), CameraChanges::default());
    }

    #[test]
    fn keys_that_need_a_restart_keep_their_values_and_all_others_apply() {
        let head = "[archive]\ndir = \"elsewhere\"\nsegment_s = 7\nkeep_days_max = 3\n[http]\nlisten = \"127.0.0.1:9\"\n\
                    trusted_proxies = [\"10.0.0.1\"]\n[rtsp]\nlisten = \"127.0.0.1:8554\"";
        let [running, new] = configs([("", &[]), (head, &[("a", "a")])]);
        let (config, restart) = merge(&running, new.clone());
        assert_eq!(
            restart.keys(),
            ["archive.dir", "archive.segment_s", "http.listen", "http.trusted_proxies", "rtsp"]
        );
        assert_eq!((&config.archive.dir, config.http.listen), (&running.archive.dir, running.http.listen));
        assert_eq!((config.archive.keep, config.cameras.len()), (new.archive.keep, 1));
        assert_eq!(merge(&config, config.clone()).1, KeysRequiringRestart::default());
    }
}
