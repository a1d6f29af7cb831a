//! The section `[pair]`: what this site gives its partner, and what it does as the partner of others.

use input::address_range::AddressRange;
use serde::Deserialize;
use service::config::check::Validator;
use service::config::values::{Integer, Number, Text};
use wire::SiteId;
use wire::seal::SealingKey;

use super::defaults;

#[derive(Clone, Debug, PartialEq)]
pub struct PairConfig {
    /// The partners that may have this site's camera passwords.
    pub share_with: Vec<SiteId>,
    /// The only key of the partner that is accepted. Without it, the first one that is seen.
    pub partner_key: Option<SealingKey>,
    /// Where this machine may connect to cameras that only another site has named.
    pub allow: Vec<AddressRange>,
    /// For all other sites together.
    pub cameras_max: usize,
    /// Likewise. `None`: no limit.
    pub rate_bps_max: Option<u64>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [pair]", default)]
pub(super) struct PairSection {
    share_with: Option<Vec<Text>>,
    partner_key: Option<Text>,
    allow: Option<Vec<Text>>,
    cameras_max: Option<Integer>,
    rate_mbit_max: Option<Number>,
}

pub(super) fn pair(section: PairSection, own: Option<&SiteId>, check: &mut Validator) -> PairConfig {
    let share_with = list("pair.share_with", section.share_with, check, |text| match SiteId::new(text) {
        Ok(site) if own == Some(&site) => Err(format!("`{site}` is this site itself; name its partner")),
        site => site.map_err(|error| error.to_string()),
    });
    let key = |text: &str| {
        SealingKey::from_text(text.trim())
            .map_err(|_| "isn't a key; copy the 64 hex digits of `partner_key` from the partner's status")
    };
    let cameras_max = check.integer(
        "pair.cameras_max",
        section.cameras_max,
        defaults::PAIR_CAMERAS_MAX,
        defaults::PAIR_CAMERAS_MAX_RANGE,
    );
    let rate_mbit_max = check.number("pair.rate_mbit_max", section.rate_mbit_max, defaults::RATE_MBIT_RANGE);
    PairConfig {
        share_with,
        partner_key: section.partner_key.and_then(|text| check.parsed("pair.partner_key", &text.0, key)),
        allow: list("pair.allow", section.allow, check, str::parse::<AddressRange>),
        cameras_max: usize::try_from(cameras_max).unwrap_or(usize::MAX),
        rate_bps_max: rate_mbit_max.map(|mbit| (mbit * 1e6) as u64),
    }
}

fn list<T, E: std::fmt::Display>(
    key: &str,
    texts: Option<Vec<Text>>,
    check: &mut Validator,
    parse: impl Fn(&str) -> Result<T, E>,
) -> Vec<T> {
    let (texts, most) = (texts.unwrap_or_default(), defaults::PAIR_LIST_MAX);
    if texts.len() > most {
        check.problem(key, format!("has {} entries; at most {most} are allowed", texts.len()));
    }
    let texts = texts.iter().take(most).enumerate();
    texts.filter_map(|(at, text)| check.parsed(&format!("{key}[{at}]"), &text.0, &parse)).collect()
}
