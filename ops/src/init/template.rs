//! The generated configurations: templates with every key, its default and its description.

use std::fmt::Write;
use std::net::SocketAddr;

use api::defaults;
use input::address_range::AddressRange;
use service::config::check::EnumSetting;
use service::config::choices::{Controller, Tier};
use toml_writer::{ToTomlValue, TomlStringBuilder};
use wire::discover::HubAddress;
use wire::{ReplicationMode, SiteId};

use super::authority::{HTTPS, HTTPS_KEY};
use super::plan::{HubPlan, PlannedCamera, SitePlan};

const SITE: &str = include_str!("site.toml");
const HUB: &str = include_str!("hub.toml");

pub(super) fn site(plan: &SitePlan, hub: &HubAddress) -> String {
    let name = plan.name.clone().unwrap_or_else(|| plan.id.to_string());
    let text = fill(
        SITE,
        &[
            ("id", quote(plan.id.as_str())),
            ("name", quote(&name)),
            ("address", quote(&hub.to_string())),
            ("congestion", quote(Controller::default().name())),
            ("archive_dir", quote(plan.archive_dir.as_deref().unwrap_or(defaults::ARCHIVE_DIR))),
            ("segment_s", for_tests("segment_s", plan.segment_s, defaults::SEGMENT_S)),
            ("free_low_mb", plan.free_low_mb.unwrap_or(defaults::FREE_LOW_MB).to_string()),
            ("fragment_ms", for_tests("fragment_ms", plan.fragment_ms, defaults::FRAGMENT_MS)),
            ("http_listen", quote(http_listen(plan))),
            ("certificate", for_https("certificate", HTTPS, http_listen(plan))),
            ("key", for_https("key", HTTPS_KEY, http_listen(plan))),
            ("tier", tier(plan)),
        ],
    );
    text + &camera_sections(&plan.cameras)
}

/// They can be appended to a site's configuration.
pub(crate) fn camera_sections<'a>(cameras: impl IntoIterator<Item = &'a PlannedCamera>) -> String {
    let mut text = String::new();
    for camera in cameras {
        // Writing to a string can't fail.
        let _ = write_camera(&mut text, camera);
    }
    text
}

pub(super) fn http_listen(plan: &SitePlan) -> &str {
    plan.http_listen.as_deref().unwrap_or(defaults::SITE_HTTP_LISTEN)
}

pub(super) fn hub_http_listen(plan: &HubPlan) -> &str {
    plan.http_listen.as_deref().unwrap_or(defaults::HUB_HTTP_LISTEN)
}

/// A key for HTTPS, which is needed if other machines can connect: commented out otherwise.
fn for_https(key: &str, file: &str, listen: &str) -> String {
    let is_local = listen.parse::<SocketAddr>().is_ok_and(|listen| listen.ip().is_loopback());
    format!("{}{key} = {}", if is_local { "#" } else { "" }, quote(file))
}

/// Commented out unless it was chosen, since a stated key wins over the hub's settings.
fn tier(plan: &SitePlan) -> String {
    match &plan.tier {
        Some(tier) => format!("tier = {}", quote(tier)),
        None => format!("#tier = {}", quote(Tier::default().name())),
    }
}

/// A key that only tests set: commented out otherwise.
fn for_tests(key: &str, value: Option<u64>, default: u64) -> String {
    value.map_or_else(|| format!("#{key} = {default}"), |value| format!("{key} = {value}"))
}

pub(super) fn hub(plan: &HubPlan) -> String {
    fill(
        HUB,
        &[
            ("name", quote(&plan.name)),
            ("listen", quote(plan.listen.as_deref().unwrap_or(defaults::HUB_LISTEN))),
            ("node", node(plan).to_string()),
            ("control_dir", quote(plan.control_dir.as_deref().unwrap_or(defaults::CONTROL_DIR))),
            ("members", members(plan)),
            ("allow", allow_sections(&plan.cameras)),
            ("streams_max", defaults::STANDBY_STREAMS_MAX.to_string()),
            ("rate_mbit_max", defaults::STANDBY_RATE_MBIT_MAX.to_string()),
            ("uplink_mbit", defaults::STANDBY_UPLINK_MBIT.to_string()),
            ("stable_min_s", plan.stable_min_s.unwrap_or(defaults::STABLE_MIN_S).to_string()),
            ("vault_dir", quote(plan.vault_dir.as_deref().unwrap_or(defaults::VAULT_DIR))),
            ("shorten_after_s", defaults::NEW_SHORTEN_AFTER_S.to_string()),
            ("http_listen", quote(hub_http_listen(plan))),
            ("certificate", for_https("certificate", HTTPS, hub_http_listen(plan))),
            ("key", for_https("key", HTTPS_KEY, hub_http_listen(plan))),
            ("sites_max", defaults::SITES_MAX.to_string()),
        ],
    )
}

/// A node's id is its position among the members, from 1.
fn node(plan: &HubPlan) -> usize {
    1 + plan.members.iter().position(|member| member.name == plan.name).unwrap_or(0)
}

fn members(plan: &HubPlan) -> String {
    let mut text = String::new();
    for (at, member) in plan.members.iter().enumerate() {
        let (name, address) = (quote(&member.name), quote(&member.address));
        // Writing to a string can't fail.
        let _ = write!(text, "\n[[control.member]]\nnode = {}\nname = {name}\naddress = {address}\n", at + 1);
    }
    text
}

/// They can be appended to a hub's configuration.
pub(crate) fn allow_sections(cameras: &[(SiteId, AddressRange)]) -> String {
    let section = |(site, range): &(SiteId, AddressRange)| {
        format!("\n[[standby.allow]]\nsite = {}\ncameras = [\"{range}\"]\n", quote(site.as_str()))
    };
    cameras.iter().map(section).collect()
}

fn write_camera(text: &mut String, camera: &PlannedCamera) -> std::fmt::Result {
    writeln!(text, "\n[[camera]]\nid = {}", quote(&camera.id))?;
    writeln!(text, "name = {}", quote(camera.name.as_deref().unwrap_or(&camera.id)))?;
    writeln!(text, "audio = {}\nmetadata = {}", camera.audio, camera.metadata)?;
    if let Some(onvif) = &camera.onvif {
        writeln!(text, "onvif = {}", quote(onvif))?;
    }
    for stream in &camera.streams {
        writeln!(text, "\n[[camera.stream]]\nname = {}\nurl = {}", quote(&stream.name), quote(&stream.url))?;
        if stream.replicate != ReplicationMode::default() {
            writeln!(text, "replicate = {}", quote(stream.replicate.name()))?;
        }
        if let Some((username, password)) = &stream.credentials {
            writeln!(text, "username = {}\npassword = {}", quote(username), quote(password.reveal()))?;
        }
    }
    Ok(())
}

/// Replaces every `@name@` that has a value. Any other `@` stays, in the template as in a value.
fn fill(template: &str, values: &[(&str, String)]) -> String {
    let (mut text, mut rest) = (String::new(), template);
    while let Some((before, after)) = rest.split_once('@') {
        text.push_str(before);
        let known = values
            .iter()
            .find_map(|(name, value)| Some((value.as_str(), after.strip_prefix(*name)?.strip_prefix('@')?)));
        let value;
        (value, rest) = known.unwrap_or(("@", after));
        text.push_str(value);
    }
    text + rest
}

pub(super) fn quote(text: &str) -> String {
    TomlStringBuilder::new(text).as_basic().to_toml_value()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn substituted_values_are_not_expanded_again() {
        assert_eq!(fill("a = @x@, b = @y@\n", &[("x", "@y@".into()), ("y", "2".into())]), "a = @y@, b = 2\n");
    }

    #[test]
    fn strings_survive_toml() {
        assert_eq!(quote("a\"b\\c\n\u{7f}ü@"), "\"a\\\"b\\\\c\\n\\u007Fü@\"");
    }
}
