//! The Prometheus rules that the hub's package ships.

#![allow(clippy::unwrap_used)] // a test's helpers panic like the test itself

use checks::root;

const RULES: &str = "ops/prometheus/rules.yml";
const TESTS: &str = "ops/prometheus/rules.test.yml";

fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).unwrap()
}

/// Another test compares the reference with the programs.
#[test]
fn every_metric_in_the_rules_exists() {
    let (rules, reference) = (read(RULES), read("docs/reference/metrics.md"));
    let words = rules.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let metrics: Vec<_> = words.filter(|word| word.starts_with("holdfast_")).collect();
    assert!(metrics.len() > 15, "only {metrics:?} were found: are they still recognised?");
    for metric in metrics {
        assert!(reference.contains(&format!("| `{metric}` |")), "no program has {metric}");
    }
}

#[test]
fn every_alert_is_tested_and_explained() {
    let [rules, tests, guide] = [RULES, TESTS, "docs/guide/monitoring.md"].map(read);
    let alerts: Vec<_> = rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")).collect();
    assert!(alerts.contains(&"HoldfastHubDown"), "{alerts:?}");
    for alert in alerts {
        assert!(tests.contains(&format!("alertname: {alert}\n")), "{TESTS} lacks {alert}");
        assert!(guide.contains(&format!("`{alert}`")), "the guide lacks {alert}");
    }
}
