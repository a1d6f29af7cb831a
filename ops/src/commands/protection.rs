//! Whether a standby could record a camera, as reported by hub nodes.

use api::status::{GatewaySandbox, GatewayStatus, StandbyCamera};

use super::time::Clock;

pub(super) fn describe(camera: &StandbyCamera, clock: &Clock) -> String {
    let mut text = camera.description.clone();
    if let Some(tried) = camera.tried_us {
        text += &format!(", last tried {}", clock.minute(tried));
    }
    if let Some(detail) = &camera.detail {
        text += &match camera.worked_us {
            Some(worked) => format!(" (last worked {}): {detail}", clock.minute(worked)),
            None => format!(": {detail}"),
        };
    }
    text
}

pub(super) fn describe_gateway(gateway: &GatewayStatus, clock: &Clock) -> String {
    let mut text = gateway.state.description().to_owned();
    if !gateway.detail.is_empty() {
        return format!("{text}: {}", gateway.detail);
    }
    let since = clock.minute(gateway.since_us);
    text += &format!(", on uplink {} since {since}, version {}", gateway.line, gateway.version);
    text += api::status::Transport::remark(gateway.transport);
    for (applies, note) in [
        (gateway.outdated, " (OUTDATED)"),
        (gateway.uplink_full, ", uplink saturated"),
        (gateway.sandbox.is_some_and(|sandbox| sandbox != GatewaySandbox::Enforced), ", not confined"),
    ] {
        if applies {
            text += note;
        }
    }
    text
}

pub(super) fn gateway_advice(site: &str) -> String {
    format!("`holdfast gateway add {site} gateway-1` prints the command that installs a gateway at the site")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn shows_the_time_and_error_of_the_last_probe() {
        let clock = Clock::system();
        let at = clock.now - std::time::Duration::from_secs(30 * 3600);
        let says = |value| describe(&serde_json::from_value(value).unwrap(), &clock);
        let good = json!({ "description": "protected", "needs_attention": false, "tried_us": at, "worked_us": at, "detail": null });
        assert_eq!(says(good), format!("protected, last tried {}", clock.minute(at)));
        let bad = json!({
            "description": "NOT protected: the camera rejects the username or password", "needs_attention": true, "tried_us": clock.now,
            "worked_us": null, "detail": "camera at rtsp://c/ refused the password (401)",
        });
        let expected = format!(
            "NOT protected: the camera rejects the username or password, last tried {}: camera at rtsp://c/ refused the password (401)",
            clock.minute(clock.now)
        );
        assert_eq!(says(bad), expected);
        assert_eq!(clock.minute(at).find(':'), Some(13), "another day is named");
    }
}
