//! Checks that every alert had a true cause, and that every fault which an operator has to know of raised one. Pure.

use std::collections::BTreeMap;

use anyhow::Context;
use serde::Deserialize;
use serde_json::{Value, json};
use wire::{TimeRange, UnixMicros};

use super::script::{Fault, Trouble};
use crate::findings::Findings;

/// A problem that a message has reported as begun or as worse.
#[derive(Debug, Deserialize)]
pub(super) struct Alert {
    kind: String,
    site: Option<String>,
    node: Option<String>,
    message: String,
    /// When the message was made.
    #[serde(skip)]
    at: UnixMicros,
}

/// Returns the alerts in the messages of a webhook.
pub(super) fn begun(messages: &[Value]) -> anyhow::Result<Vec<Alert>> {
    let mut alerts = Vec::new();
    for message in
        messages.iter().filter(|message| message["event"] == "begun" || message["event"] == "worse")
    {
        let at = UnixMicros(message["at_us"].as_i64().context("a message has a time")?);
        alerts.extend(
            Vec::<Alert>::deserialize(&message["items"])?.into_iter().map(|alert| Alert { at, ..alert }),
        );
    }
    Ok(alerts)
}

/// Returns the kinds of problems that a fault truly causes.
fn kinds_of(fault: Fault) -> &'static [&'static str] {
    match fault {
        Fault::LinesNotAccepted | Fault::LineChanges { .. } => &["line_too_thin"],
        Fault::LineCut { .. } => {
            &["site_away", "unknown", "no_heartbeat", "gateway_unavailable", "line_too_thin"]
        }
        Fault::RecorderOff { .. } => &["site_away", "standby_records", "standby_has_authority"],
        Fault::NodeOff { .. } => &["node_down", "majority_at_risk"],
    }
}

fn explains(trouble: &Trouble, alert: &Alert) -> bool {
    let is_about_it = match trouble.fault {
        Fault::NodeOff { node } => {
            alert.node.as_ref().is_none_or(|name| *name == format!("hub-{}", node + 1))
        }
        fault => fault.shop().is_none_or(|shop| alert.site == Some(format!("shop-{}", shop + 1))),
    };
    let felt = TimeRange::new(trouble.period.start, trouble.period.end + trouble.fault.aftermath());
    is_about_it && felt.contains(alert.at) && kinds_of(trouble.fault).contains(&alert.kind.as_str())
}

/// Returns a sentence for each alert without a cause, and for each outage without an alert.
fn mistakes(alerts: &[Alert], troubles: &[Trouble]) -> Vec<String> {
    let needless = alerts.iter().filter(|alert| !troubles.iter().any(|trouble| explains(trouble, alert)));
    let needless =
        needless.map(|alert| format!("no fault explains the alert {}: {}", alert.kind, alert.message));
    let is_outage = |trouble: &&Trouble| {
        matches!(trouble.fault, Fault::LineCut { .. } | Fault::RecorderOff { .. } | Fault::NodeOff { .. })
    };
    let is_told = |trouble: &Trouble| {
        alerts.iter().any(|alert| trouble.period.contains(alert.at) && explains(trouble, alert))
    };
    let untold = troubles.iter().filter(is_outage).filter(|trouble| !is_told(trouble));
    needless.chain(untold.map(|trouble| format!("no alert came while {}", trouble.fault))).collect()
}

pub(super) fn judge(alerts: &[Alert], troubles: &[Trouble], findings: &mut Findings) {
    let mut kinds = BTreeMap::<&str, usize>::new();
    alerts.iter().for_each(|alert| *kinds.entry(&alert.kind).or_default() += 1);
    eprintln!("  {} faults, and these alerts: {kinds:?}", troubles.len());
    findings.summarize("faults", json!(troubles.len()));
    findings.summarize("alerts", json!(kinds));
    mistakes(alerts, troubles).into_iter().for_each(|mistake| findings.miss(mistake));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mistakes_of(kind: &str, site: &str, at_s: i64) -> usize {
        let item = json!({ "kind": kind, "site": site, "node": null, "message": "" });
        let alerts =
            begun(&[json!({ "event": "begun", "at_us": at_s * 1_000_000, "items": [item] })]).unwrap();
        let period = TimeRange::from_micros(100_000_000, 300_000_000);
        mistakes(&alerts, &[Trouble { fault: Fault::LineCut { shop: 0 }, period }]).len()
    }

    #[test]
    fn an_alert_has_to_fit_its_fault_in_kind_place_and_time() {
        assert_eq!(mistakes_of("site_away", "shop-1", 170), 0);
        // Each of these is needless, and leaves the cut untold.
        assert_eq!(mistakes_of("standby_records", "shop-1", 170), 2);
        assert_eq!(mistakes_of("site_away", "shop-2", 170), 2);
        assert_eq!(mistakes_of("site_away", "shop-1", 90), 2);
        assert_eq!(mistakes_of("site_away", "shop-1", 3000), 2);
    }
}
