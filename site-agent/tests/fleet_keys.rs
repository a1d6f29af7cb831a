//! Compares the keys of a camera in `site.toml` with those in the fleet file.

use site_agent::config::site_config_keys;

/// Of a stream, with [`REASON`].
const REFUSED: &[&str] = &["username", "password", "password_file"];
const REASON: &str = "so that nobody can have the camera's password sent elsewhere";

/// What the fleet file says about a section with this key, whose value is wrong for every key.
fn complaint(sections: &str, key: &str) -> String {
    let text = format!("[[site]]\nid = 'a'\n{sections}\n{key} = 1979-05-27\n");
    fleet_file::toml_file::read(text.as_bytes()).err().map(|all| all.to_string()).unwrap_or_default()
}

#[test]
fn a_camera_of_the_fleet_file_has_every_key_of_site_toml() {
    for (path, sections, line, sample) in [
        ("camera[0]", "[[site.camera]]", 4, "motion_sensitivity"),
        ("camera[0].stream[0]", "[[site.camera]]\n[[site.camera.stream]]", 5, "quirks"),
    ] {
        let keys = site_config_keys(path);
        assert!(keys.contains(&sample), "{keys:?}");
        for key in keys.iter().copied() {
            let expected = if REFUSED.contains(&key) {
                REASON.to_owned()
            } else {
                format!("line {line}: {key} must be")
            };
            assert!(complaint(sections, key).contains(&expected), "{key}: {}", complaint(sections, key));
        }
        assert!(complaint(sections, "colour").contains("has no key `colour`"));
    }
}
