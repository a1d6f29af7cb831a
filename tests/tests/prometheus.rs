//! The Prometheus rules that the hub's package ships.

use std::process::Command;

use checks::root;

const RULES: &str = "ops/prometheus/rules.yml";
const TESTS: &str = "ops/prometheus/rules.test.yml";

#[test]
fn promtool_accepts_the_rules_and_their_tests_pass() {
    for arguments in [["check", "rules", RULES], ["test", "rules", TESTS]] {
        let output = Command::new("promtool").args(arguments).current_dir(root()).output();
        let output = output.expect("start promtool; `ops/setup.sh --tests` installs it");
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(output.status.success() && said.contains("SUCCESS"), "promtool {arguments:?}: {said}");
    }
}
