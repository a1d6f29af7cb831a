//! `[[event_token]]` and `[[watch_token]]`: secrets with which devices post events or watch at the site, also without a hub.

use std::collections::BTreeSet;

use access::{Caller, CameraPattern, Grant, Role, RoleLimits, Scope, SecretHash, UserName};
use api::status::ReplayingTokens;
use serde::Deserialize;
use service::config::check::Validator;
use service::config::values::{Flag, Integer, Text};
use wire::{SiteId, proto};

/// Of each kind.
const TOKENS_MAX: usize = 100;
/// Of one watch token, as for a role at the hub.
const CAMERAS_MAX: usize = 64;
/// A year.
const LAST_MINUTES_MAX: u64 = 365 * 24 * 60;

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [[event_token]]", default)]
pub(super) struct EventTokenSection {
    name: Option<Text>,
    token_file: Option<Text>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [[watch_token]]", default)]
pub(super) struct WatchTokenSection {
    name: Option<Text>,
    token_file: Option<Text>,
    sites: Option<Vec<Text>>,
    cameras: Option<Vec<Text>>,
    last_minutes: Option<Integer>,
    live_only: Option<Flag>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeviceToken {
    name: UserName,
    hash: SecretHash,
    purpose: Purpose,
}

/// All that a token can do.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Purpose {
    PostEvents,
    Watch(Grant),
}

impl DeviceToken {
    pub(crate) fn caller(tokens: &[Self], shown: &str) -> Option<Caller> {
        let hash = SecretHash::of(shown);
        let token = tokens.iter().find(|token| token.hash == hash)?;
        let with =
            |grants: &[Grant]| Caller::new(&format!("token {}", token.name), grants, Default::default());
        Some(match &token.purpose {
            // This daemon has nothing but the site.
            Purpose::PostEvents => with(&[]).posting_events(Some(Scope::All)),
            Purpose::Watch(grant) => with(std::slice::from_ref(grant)),
        })
    }

    /// For the hub, which knows whether recordings need an approval.
    pub(crate) fn replaying(tokens: &[Self]) -> proto::WatchTokens {
        let replaying = tokens.iter().filter(|token| match &token.purpose {
            Purpose::PostEvents => false,
            Purpose::Watch(grant) => grant.limits.last_minutes != Some(0),
        });
        let names = replaying.clone().take(ReplayingTokens::NAMES_MAX).map(|token| token.name.to_string());
        proto::WatchTokens { replaying: replaying.count() as u32, names: names.collect() }
    }
}

/// A section of either kind.
struct Stated {
    path: String,
    name: Option<Text>,
    token_file: Option<Text>,
    purpose: Purpose,
}

pub(super) fn check(
    posting: Vec<EventTokenSection>,
    watching: Vec<WatchTokenSection>,
    own: Option<&SiteId>,
    check: &mut Validator,
) -> Vec<DeviceToken> {
    for (key, count) in [("event_token", posting.len()), ("watch_token", watching.len())] {
        if count > TOKENS_MAX {
            check.problem(key, format!("there are {count}, and at most {TOKENS_MAX} are possible"));
        }
    }
    let mut tokens = Vec::new();
    for (place, EventTokenSection { name, token_file }) in posting.into_iter().enumerate() {
        let path = format!("event_token[{place}]");
        add(Stated { path, name, token_file, purpose: Purpose::PostEvents }, &mut tokens, check);
    }
    for (place, section) in watching.into_iter().enumerate() {
        let path = format!("watch_token[{place}]");
        let WatchTokenSection { name, token_file, sites, cameras, last_minutes, live_only } = section;
        let sites = match sites {
            Some(sites) => watched_sites(&format!("{path}.sites"), &sites, check),
            None => own.into_iter().cloned().collect(),
        };
        let limits = RoleLimits {
            cameras: cameras.map(|cameras| watched_cameras(&format!("{path}.cameras"), &cameras, check)),
            last_minutes: watched_minutes(&format!("{path}.last_minutes"), last_minutes, live_only, check),
        };
        let grant = Grant { limits, ..Grant::new(Role::Viewer, Scope::Sites(sites), false) };
        add(Stated { path, name, token_file, purpose: Purpose::Watch(grant) }, &mut tokens, check);
    }
    tokens
}

fn watched_cameras(key: &str, cameras: &[Text], check: &mut Validator) -> BTreeSet<CameraPattern> {
    if !(1..=CAMERAS_MAX).contains(&cameras.len()) {
        check.problem(
            key,
            format!("must name 1 to {CAMERAS_MAX} cameras or patterns; leave it out for all cameras"),
        );
    }
    let cameras = cameras.iter().enumerate();
    cameras.filter_map(|(at, id)| check.parsed(&format!("{key}[{at}]"), &id.0, CameraPattern::new)).collect()
}

fn watched_minutes(
    key: &str,
    last_minutes: Option<Integer>,
    live_only: Option<Flag>,
    check: &mut Validator,
) -> Option<u32> {
    let minutes =
        last_minutes.map(|minutes| check.integer(key, Some(minutes), 0, 0..=LAST_MINUTES_MAX) as u32);
    if !check.flag(live_only, false) {
        return minutes;
    }
    if minutes.is_some_and(|minutes| minutes > 0) {
        check.problem(key, "contradicts live_only = true; remove one of them");
    }
    Some(0)
}

fn watched_sites(key: &str, sites: &[Text], check: &mut Validator) -> BTreeSet<SiteId> {
    if sites.is_empty() {
        check.problem(key, "is empty; name the sites, or leave it out for this site alone");
    }
    let sites = sites.iter().enumerate();
    sites
        .filter_map(|(at, site)| check.parsed(&format!("{key}[{at}]"), &site.0, |id| SiteId::new(id)))
        .collect()
}

fn add(stated: Stated, tokens: &mut Vec<DeviceToken>, check: &mut Validator) {
    let [name_key, file_key] = ["name", "token_file"].map(|key| format!("{}.{key}", stated.path));
    let example = if stated.purpose == Purpose::PostEvents { "till-1" } else { "wall" };
    let name = check.required(&name_key, stated.name, &format!("name = \"{example}\""));
    let name = name.and_then(|name| check.parsed(&name_key, &name, UserName::new));
    let hash = read_secret(&file_key, stated.token_file, &format!("{example}.token"), check);
    let (Some(hash), Some(name)) = (hash, name) else { return };
    if tokens.iter().any(|other| other.name == name) {
        check.problem(&name_key, format!("`{name}` is the name of another token"));
    } else if let Some(other) = tokens.iter().find(|other| other.hash == hash) {
        check.problem(&file_key, format!("has the same token as `{}`; give each its own", other.name));
    }
    tokens.push(DeviceToken { name, hash, purpose: stated.purpose });
}

fn read_secret(key: &str, file: Option<Text>, example: &str, check: &mut Validator) -> Option<SecretHash> {
    let file = check.required(key, file, &format!("token_file = \"{example}\""))?;
    let file = check.path(key, Some(Text(file)), example);
    check.warn_unless_private(key, &file);
    let why = match input::secret::read_token(&file) {
        Ok(secret) => match serve::Token::new(&secret) {
            Ok(_) => return Some(SecretHash::of(&secret)),
            Err(error) => format!("has no usable token: {error}"),
        },
        Err(error) => error.to_string(),
    };
    let file = file.display();
    check.unusable_file(key, format!("{file} {why}; make one with `openssl rand -hex 32 > {file}`"));
    None
}

#[cfg(test)]
mod tests {
    use wire::TimeRange;

    use std::fs;

    use access::Right;

    use super::*;
    use crate::config::load_site_with_env;

    const SECRET: &str = "0123456789abcdef0123";

    fn load(content: &str, sections: &str) -> Result<Vec<DeviceToken>, String> {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("t"), content).unwrap();
        fs::write(dir.path().join("site.toml"), format!("[site]\nid = \"shop-1\"\n{sections}")).unwrap();
        let loaded = load_site_with_env(&dir.path().join("site.toml"), std::iter::empty());
        loaded.map(|loaded| loaded.0.device_tokens).map_err(|problems| format!("{problems:?}"))
    }

    #[test]
    fn a_token_from_a_file_posts_events_and_sees_nothing() {
        let till = "[[event_token]]\nname = \"Till-1\"\ntoken_file = \"t\"\n";
        let tokens = load(&format!("\u{feff}{SECRET}\r\n"), till).unwrap();
        let caller = DeviceToken::caller(&tokens, SECRET).unwrap();
        assert_eq!(caller.name(), "token till-1");
        assert!(caller.has_right_globally(Right::PostEvents) && !caller.has_right_at_any_site(Right::View));
        assert!(DeviceToken::caller(&tokens, &SECRET[1..]).is_none());
        for (content, sections, cause) in [
            ("short", till.to_owned(), "at least 16"),
            (SECRET, till.replace("\"t\"", "\"missing\""), "openssl rand"),
            (SECRET, till.repeat(2), "name of another"),
            (SECRET, till.to_owned() + &till.replace("Till-1", "door"), "same token"),
        ] {
            let error = load(content, &sections).unwrap_err();
            assert!(error.contains(cause) && !error.contains(SECRET), "{error}");
        }
    }

    #[test]
    fn a_watch_token_has_the_limits_of_its_section_and_is_reported_if_it_can_replay() {
        let site = SiteId::new("shop-1").unwrap();
        let now = wire::clock::wall();
        let minute_ago = TimeRange::new(now - std::time::Duration::from_secs(60), now);
        // For the till and the office: whether it is watched live, and then whether it is replayed.
        for (limits, seen, replaying) in [
            ("", [Some(true), Some(true)], 1),
            ("cameras = [\"Till-*\"]\nlast_minutes = 1", [Some(true), None], 1),
            ("live_only = true", [Some(false), Some(false)], 0),
            ("last_minutes = 0", [Some(false), Some(false)], 0),
        ] {
            let tokens =
                load(SECRET, &format!("[[watch_token]]\nname = \"wall\"\ntoken_file = \"t\"\n{limits}"))
                    .unwrap();
            let caller = DeviceToken::caller(&tokens, SECRET).unwrap();
            let replays = |camera| Some(caller.sight(Right::View, &site, camera, now)?.covers(minute_ago));
            assert_eq!(["till-1", "office"].map(replays), seen, "{limits}");
            assert_eq!(DeviceToken::replaying(&tokens).replaying, replaying, "{limits}");
        }
    }

    #[test]
    fn a_watch_token_views_its_sites_and_does_nothing_else() {
        let wall = "[[watch_token]]\nname = \"wall\"\ntoken_file = \"t\"\n";
        let caller = |sections: &str| DeviceToken::caller(&load(SECRET, sections).unwrap(), SECRET).unwrap();
        let sites = ["shop-1", "shop-2"].map(|id| SiteId::new(id).unwrap());
        let views = |caller: Caller| sites.each_ref().map(|site| caller.may(Right::View, site));
        assert_eq!(views(caller(wall)), [true, false]);
        assert_eq!(views(caller(&format!("{wall}sites = [\"shop-2\"]"))), [false, true]);
        for right in [Right::Export, Right::PostEvents, Right::Operate, Right::Administer] {
            assert!(!caller(wall).has_right_at_any_site(right), "{right:?}");
        }
        for (more, cause) in [
            ("sites = []", "is empty"),
            ("cameras = []", "1 to 64 cameras"),
            ("cameras = [\"shop-1/till\"]", "cameras[0]"),
            ("last_minutes = 9999999999", "must be from 0"),
            ("last_minutes = 5\nlive_only = true", "contradicts"),
            ("sites = [\"Shop 2\"]", "sites[0]"),
            ("[[event_token]]\nname = \"till\"\ntoken_file = \"t\"", "same token"),
        ] {
            let error = load(SECRET, &format!("{wall}{more}")).unwrap_err();
            assert!(error.contains(cause), "{error}");
        }
    }
}
