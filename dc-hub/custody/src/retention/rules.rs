//! Rules of retention as the API has them, and as the control log has them.

use std::ops::RangeInclusive;
use std::time::Duration;

use api::retention::{self as shown, DAYS_RANGE, GB_RANGE, RetentionLimit, RetentionRuleView};
use api::status::RetentionLimits;
use decide::control::retention::{Limit, RetentionChange, RetentionRule, RetentionRules, RetentionScope};
use decide::control::storage::NodeRetention;
use decide::{CameraId, SiteId};
use serve::ApiError;

const DAY_S: f64 = 86_400.0;
const GB: f64 = 1e9;

pub(super) fn days(time: Duration) -> f64 {
    time.as_secs_f64() / DAY_S
}

fn gb(bytes: u64) -> f64 {
    bytes as f64 / GB
}

/// Rounded, so that a rule reads as it was stated.
fn stated(limit: Option<f64>) -> RetentionLimit {
    limit.map_or(RetentionLimit::UNLIMITED, |most| RetentionLimit::AtMost((most * 1e9).round() / 1e9))
}

pub fn shown_days(rule: RetentionRule) -> Option<RetentionLimit> {
    rule.age.map(|age| stated(age.at_most().map(days)))
}

pub fn shown_gb(rule: RetentionRule) -> Option<RetentionLimit> {
    rule.bytes.map(|bytes| stated(bytes.at_most().map(gb)))
}

pub fn age_limit(days: Option<RetentionLimit>) -> Result<Option<Limit<Duration>>, String> {
    limit(days, &DAYS_RANGE, |days| Duration::from_secs_f64(days * DAY_S))
}

pub fn size_limit(gb: Option<RetentionLimit>) -> Result<Option<Limit<u64>>, String> {
    limit(gb, &GB_RANGE, |gb| (gb * GB).round() as u64)
}

pub(super) fn limits(retention: NodeRetention) -> RetentionLimits {
    RetentionLimits {
        keep_days_max: retention.age_max.map(days),
        keep_days_min: days(retention.age_min),
        keep_gb_max: retention.bytes_max.map(gb),
    }
}

pub(super) fn views(
    rules: &RetentionRules,
    configured: NodeRetention,
    is_listed: impl Fn(&SiteId) -> bool,
) -> Vec<RetentionRuleView> {
    let view =
        |site: Option<&SiteId>, camera: Option<&CameraId>, rule: RetentionRule, applied| RetentionRuleView {
            site: site.map(SiteId::to_string),
            camera: camera.map(|camera| camera.local().to_owned()),
            days: shown_days(rule),
            gb: shown_gb(rule),
            applied: limits(applied),
        };
    let mut views = vec![view(None, None, rules.default, rules.default.over(configured))];
    for (site, own) in rules.sites.iter().filter(|(site, _)| is_listed(site)) {
        let applied = rules.of_site(site, configured);
        if !own.site.is_empty() {
            views.push(view(Some(site), None, own.site, applied.other_cameras));
        }
        let cameras = own.cameras.iter();
        views.extend(cameras.map(|(camera, rule)| view(Some(site), Some(camera), *rule, applied.of(camera))));
    }
    views
}

pub(super) fn change(asked: &shown::RetentionRule) -> Result<RetentionChange, ApiError> {
    let site = asked.site.as_deref().map(SiteId::new).transpose();
    let scope = match (site.map_err(|error| ApiError::invalid("site", error))?, &asked.camera) {
        (None, None) => RetentionScope::Default,
        (None, Some(_)) => return Err(ApiError::invalid("camera", "it needs a site")),
        (Some(site), None) => RetentionScope::Site(site),
        (Some(site), Some(camera)) => RetentionScope::Camera(
            CameraId::new(format!("{site}/{camera}")).map_err(|error| ApiError::invalid("camera", error))?,
        ),
    };
    let age = age_limit(asked.days).map_err(|why| ApiError::invalid("days", why))?;
    let bytes = size_limit(asked.gb).map_err(|why| ApiError::invalid("gb", why))?;
    Ok(RetentionChange { scope, rule: RetentionRule { age, bytes } })
}

fn limit<T>(
    asked: Option<RetentionLimit>,
    range: &RangeInclusive<f64>,
    convert: impl Fn(f64) -> T,
) -> Result<Option<Limit<T>>, String> {
    match asked {
        None => Ok(None),
        Some(RetentionLimit::None(_)) => Ok(Some(Limit::Unlimited)),
        Some(RetentionLimit::AtMost(most)) if range.contains(&most) => Ok(Some(Limit::AtMost(convert(most)))),
        Some(RetentionLimit::AtMost(most)) => Err(format!(
            "{most} is not between {} and {}; no limit is `unlimited`",
            range.start(),
            range.end()
        )),
    }
}

/// Such as `shop-1/till-1: 90 days`.
pub(super) fn describe(rule: &shown::RetentionRule) -> String {
    let part = |limit: Option<RetentionLimit>, unit: &str| {
        limit.map(|limit| match limit {
            RetentionLimit::AtMost(most) => format!("{most} {unit}"),
            RetentionLimit::None(_) => format!("unlimited {unit}"),
        })
    };
    let parts: Vec<_> = [part(rule.days, "days"), part(rule.gb, "GB")].into_iter().flatten().collect();
    let limits = match (parts.is_empty(), &rule.site) {
        (true, Some(_)) => "no rule of its own".to_owned(),
        (true, None) => "as in the nodes' files".to_owned(),
        (false, _) => parts.join(", "),
    };
    format!("{}: {limits}", rule.scope())
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn a_rule_reads_as_it_was_stated() {
        let asked = json!({ "site": "shop-1", "camera": "till-1", "days": 0.7, "gb": "unlimited" });
        let asked: shown::RetentionRule = from_value(asked).unwrap();
        let RetentionChange { scope: RetentionScope::Camera(camera), rule } = change(&asked).unwrap() else {
            panic!("it isn't a camera's rule")
        };
        let mut rules = RetentionRules::default();
        let own = rules.sites.entry(SiteId::new("shop-1").unwrap()).or_default();
        std::sync::Arc::make_mut(own).cameras.insert(camera, rule);
        let configured = NodeRetention { age_max: None, age_min: Duration::ZERO, bytes_max: Some(1) };
        let listed = views(&rules, configured, |_| true);
        assert_eq!((listed.len(), listed[1].days, listed[1].gb), (2, asked.days, asked.gb));
        assert_eq!(listed[1].applied.keep_gb_max, None);
        assert_eq!(views(&rules, configured, |_| false).len(), 1, "everybody sees the default");
        assert_eq!(describe(&asked), "shop-1/till-1: 0.7 days, unlimited GB");
    }

    #[test]
    fn bad_rules_are_refused() {
        for bad in [
            json!({ "days": 0 }),
            json!({ "days": 1e300 }),
            json!({ "gb": -1 }),
            json!({ "camera": "till-1", "days": 1 }),
            json!({ "site": "shop-1", "camera": "a/b" }),
        ] {
            assert!(change(&from_value(bad.clone()).unwrap()).is_err(), "{bad}");
        }
        // It would otherwise remove the rule.
        assert!(from_value::<shown::RetentionRule>(json!({ "site": "shop-1", "day": 90 })).is_err());
    }
}
