//! `[[module]]`, and the keys of a camera for motion.

use std::fs;
use std::path::Path;

use super::*;

const CAMERAS: &str = r#"
[site]
id = "shop-1"
[archive]
dir = "data/archive"
[identity]
key = "keys/site-key.pem"
[[camera]]
id = "door"
motion = true
motion_masks = [[0, 0, 1, 0.25]]
motion_sensitivity = "high"
[[camera.stream]]
name = "main"
url = "rtsp://10.0.0.5/door"
[[camera]]
id = "till-1"
[[camera.stream]]
name = "main"
url = "rtsp://10.0.0.6/till"
username = "viewer"
password_file = "logins/till"
"#;

/// The error has a line `key: message` for each problem.
fn load(dir: &Path, text: &str) -> Result<SiteConfig, String> {
    fs::create_dir_all(dir.join("logins")).unwrap();
    fs::write(dir.join("logins/till"), "hunter2").unwrap();
    fs::write(dir.join("site.toml"), text).unwrap();
    let loaded = load_site_with_env(&dir.join("site.toml"), std::iter::empty());
    let line = |problem: &service::config::ConfigProblem| format!("{}: {}\n", problem.key, problem.message);
    loaded.map(|(config, _)| config).map_err(|problems| problems.iter().map(line).collect())
}

fn module(name: &str, keys: &str) -> String {
    format!("[[module]]\nname = \"{name}\"\ncommand = [\"cat\"]\n{keys}\n")
}

#[test]
fn cameras_name_the_modules_that_apply_to_them() {
    let dir = tempfile::tempdir().unwrap();
    let text =
        [CAMERAS, &module("all", "read = [\"models\"]"), &module("tills", "cameras = [\"till-1\"]")].concat();
    let config = load(dir.path(), &text).unwrap();
    let names = |camera: usize| config.cameras[camera].analysis.names().collect::<Vec<_>>();
    assert_eq!([names(0), names(1)], [["motion", "all"], ["all", "tills"]]);
    let settings =
        motion::Settings { masks: vec![[0.0, 0.0, 1.0, 0.25]], sensitivity: motion::Sensitivity::High };
    assert_eq!(config.cameras[0].analysis.motion, Some(settings));
    assert_eq!(config.modules[0].program, Path::new("/usr/bin/cat"));
}

#[test]
fn no_folder_of_a_module_leads_to_footage_keys_or_passwords() {
    let dir = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink(dir.path(), dir.path().join("link")).unwrap();
    for folder in ["/", ".", "link", "data", "data/archive/index", "keys", "logins", "new/../keys", "/proc/1"]
    {
        let text = [CAMERAS, &module("people", &format!("read = [\"{folder}\"]"))].concat();
        let problems = load(dir.path(), &text).err().unwrap_or_default();
        assert!(
            problems.starts_with("module[0].read: ") && problems.contains("closed to modules"),
            "{folder}: {problems}"
        );
    }
    std::fs::create_dir(dir.path().join("tokens")).unwrap();
    std::fs::write(dir.path().join("tokens/till"), "0123456789abcdef").unwrap();
    let token = "[[event_token]]\nname = \"till\"\ntoken_file = \"tokens/till\"\n";
    let text = [CAMERAS, token, &module("people", "read = [\"tokens\"]")].concat();
    assert!(load(dir.path(), &text).unwrap_err().contains("closed to modules"));
    let text = CAMERAS.replace("data/archive", "/usr/local/archive") + &module("people", "");
    assert!(load(dir.path(), &text).unwrap_err().contains("every module can read /usr"));
}

#[test]
fn mistakes_are_named() {
    let dir = tempfile::tempdir().unwrap();
    for (text, words) in [
        (CAMERAS.to_owned() + &module("motion", ""), "module[0].name: `motion` is built in"),
        (CAMERAS.to_owned() + &module("a", "").repeat(2), "module[1].name: another module"),
        (CAMERAS.to_owned() + &module("a", "").replace("\"cat\"", ""), "module[0].command: names no program"),
        (CAMERAS.to_owned() + &module("a", "memory_mb = 1"), "module[0].memory_mb: is 1"),
        (CAMERAS.replace("1, 0.25", "1"), "camera[0].motion_masks: a mask is"),
        (CAMERAS.replace("1, 0.25", "640, 20"), "isn't within the picture"),
        (CAMERAS.replace("high", "hgih"), "camera[0].motion_sensitivity: must be one of"),
    ] {
        let problems = load(dir.path(), &text).err().unwrap_or_default();
        assert!(problems.contains(words), "{words}: {problems}");
    }
}
