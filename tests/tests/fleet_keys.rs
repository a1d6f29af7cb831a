//! Compares the keys of a camera in `site.toml` with those in the fleet file.

use site_agent::config::site_config_keys;

/// With the reason that the refusal must give.
const REFUSED: &[(&str, &str)] =
    &[("password", "gets copied and shared"), ("stream", "for which its password is encrypted")];

/// What the fleet file says about a camera with this key, whose value is wrong for every key.
fn complaint(key: &str) -> String {
    let text = format!("[[site]]\nid = 'a'\n[[site.camera]]\n{key} = 1979-05-27\n");
    fleet_file::toml_file::read(text.as_bytes()).err().map(|all| all.to_string()).unwrap_or_default()
}

#[test]
fn a_camera_of_the_fleet_file_has_every_key_of_site_toml() {
    let keys = [site_config_keys("camera[0]"), site_config_keys("camera[0].stream[0]")].concat();
    assert!(keys.contains(&"motion_sensitivity") && keys.contains(&"quirks"), "{keys:?}");
    for key in keys {
        let reason = REFUSED.iter().find(|(refused, _)| *refused == key);
        let expected = reason.map_or(format!("line 4: {key} must be"), |(_, reason)| (*reason).to_owned());
        assert!(complaint(key).contains(&expected), "{key}: {}", complaint(key));
    }
    assert!(complaint("colour").contains("has no key `colour`"));
}
