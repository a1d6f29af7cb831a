//! Validates a site's file and converts it to [`SiteConfig`].

use std::time::Duration;

use archive::settings::disks;
use jiff::tz::TimeZone;
use recorder::settings::sections::validate_cameras;
use recorder::settings::standby::validate_standby;
use retention::plan::RetentionPolicy;
use service::config::check::Validator;
use service::config::identity::IdentityDefaults;
use service::config::report::ValidationResult;
use wire::SiteId;
use wire::discover::{AddressError, HubAddress};

use super::schema::{ArchiveSection, HubSection, SiteFile, SiteSection};
use super::site::{ArchiveConfig, HubConnectionConfig, SiteConfig, SiteDetails};
use super::{defaults, fleet, host_check, modules_check, retention_check, uplink_check, windows_check};

const IDENTITY: IdentityDefaults =
    IdentityDefaults { certificate: defaults::SITE_CERTIFICATE, key: defaults::SITE_KEY };

pub(super) fn check(
    file: SiteFile,
    env: &[(String, String)],
    mut check: Validator,
) -> ValidationResult<SiteConfig> {
    let fleet = fleet::fleet(&file, &mut check);
    let site = site(file.site.unwrap_or_default(), &mut check);
    let identity = file.identity.unwrap_or_default().check(&IDENTITY, file.hub.is_some(), &mut check);
    let proxy = file.hub.as_ref().and_then(|section| {
        service::config::proxy::check(("hub.proxy", section.proxy.clone()), env, &mut check)
    });
    let hub = file.hub.map(|section| hub(section, &mut check));
    let uplink =
        uplink_check::uplink(file.uplink.unwrap_or_default(), site.as_ref().map(|site| &site.id), &mut check);
    let archive = archive(file.archive.unwrap_or_default(), &mut check);
    if archive.encrypt == Some(true) && hub.is_none() {
        check.problem("archive.encrypt", "needs a [hub], which gives the keys back after a power cut");
    }
    let http = file.http.unwrap_or_default().check(defaults::SITE_HTTP_LISTEN, &mut check);
    let has_certificate = http.as_ref().is_none_or(|http| http.tls.is_some());
    let rtsp = file.rtsp.unwrap_or_default().check(has_certificate, &mut check);
    let own = site.as_ref().map(|site| &site.id);
    let (posting, watching) = (file.event_token.unwrap_or_default(), file.watch_token.unwrap_or_default());
    let device_tokens = super::device_tokens::check(posting, watching, own, &mut check);
    let standby = validate_standby(file.standby.unwrap_or_default(), own, &mut check);
    let sections = file.camera.unwrap_or_default();
    if sections.is_empty() {
        check.warn("camera", "there is no camera in this file, so nothing is recorded unless it is added with `holdfast camera add`");
    }
    let cameras = validate_cameras(sections, "camera", archive.keep, &mut check);
    let hosts =
        host_check::hosts(file.host.unwrap_or_default(), (own, hub.is_some(), archive.keep), &mut check);
    let pair = super::pair::pair(file.pair.unwrap_or_default(), own, &mut check);
    retention_check::check_retention(&archive, &cameras, &mut check);
    let mut config = (|| {
        let hub = match hub {
            Some(hub) => Some(hub?),
            None => None,
        };
        Some(SiteConfig {
            site: site?,
            identity,
            hub,
            proxy,
            uplink,
            archive,
            http: http?,
            rtsp,
            device_tokens,
            standby,
            cameras,
            modules: Vec::new(),
            hosts,
            pair,
            fleet,
            unusable_files: check.unusable_files().to_vec(),
        })
    })();
    if let Some(config) = &mut config {
        modules_check::add_modules(config, file.module.unwrap_or_default(), &mut check);
        windows_check::check_policies(config, &mut check);
        set_zone_of_hours(config, &mut check);
    }
    check.finish(config)
}

/// The hub can set a zone that the file leaves open, and must not be able to move these hours.
fn set_zone_of_hours(config: &mut SiteConfig, check: &mut Validator) {
    let cameras = config.cameras.iter_mut().chain(config.hosts.iter_mut().flat_map(|host| &mut host.cameras));
    let mut schedules = cameras.filter_map(|camera| camera.schedule.as_mut()).peekable();
    if schedules.peek().is_some() && !config.fleet.stated.time_zone {
        check.problem(
            "site.time_zone",
            "is missing, but a camera has hours; write, for example, time_zone = \"Europe/Berlin\"",
        );
    }
    schedules.for_each(|schedule| schedule.zone = config.site.time_zone.clone());
}

fn site(section: SiteSection, check: &mut Validator) -> Option<SiteDetails> {
    let id = check.required("site.id", section.id, "id = \"shop-1\"");
    let id = id.and_then(|id| check.parsed("site.id", &id, |id| SiteId::new(id)))?;
    let name = section.name.map_or_else(|| id.to_string(), |name| name.0);
    let time_zone = match section.time_zone {
        Some(zone) => check.parsed("site.time_zone", &zone.0, time_zone)?,
        None => input::zone::of_machine(),
    };
    Some(SiteDetails { id, name, time_zone })
}

fn time_zone(name: &str) -> Result<TimeZone, String> {
    input::zone::named(name).ok_or_else(|| {
        format!("isn't a time zone known to this machine (package tzdata); write one such as \"Europe/Berlin\", not `{name}`")
    })
}

fn hub(section: HubSection, check: &mut Validator) -> Option<HubConnectionConfig> {
    let address = check.required(
        "hub.address",
        section.address,
        "address = \"HOST:7443\", or remove [hub] to record without a hub",
    );
    let parse = |text: &str| text.parse::<HubAddress>().map_err(|error: AddressError| error.to_string());
    Some(HubConnectionConfig { address: check.parsed("hub.address", &address?, parse)? })
}

fn archive(section: ArchiveSection, check: &mut Validator) -> ArchiveConfig {
    let dir = check.folder("archive.dir", section.dir, defaults::ARCHIVE_DIR);
    let segment_s =
        check.integer("archive.segment_s", section.segment_s, defaults::SEGMENT_S, defaults::SEGMENT_S_RANGE);
    let fragment_ms = check.integer(
        "archive.fragment_ms",
        section.fragment_ms,
        defaults::FRAGMENT_MS,
        defaults::FRAGMENT_MS_RANGE,
    );
    if fragment_ms > segment_s.saturating_mul(1000) {
        check.problem(
            "archive.fragment_ms",
            format!("a fragment of {fragment_ms} ms does not fit in a segment of {segment_s} s; shorten it"),
        );
    }
    let keep = (section.keep_days_max, section.keep_gb_max);
    let restore_rate_max =
        check.number("archive.restore_mbit_max", section.restore_mbit_max, defaults::RATE_MBIT_RANGE);
    ArchiveConfig {
        disks: disks::configured_disks("archive", &dir, section.disk.unwrap_or_default(), check),
        dir,
        segment: Duration::from_secs(segment_s),
        fragment: Duration::from_millis(fragment_ms),
        keep: retention::settings::retention_policy("archive", keep, RetentionPolicy::default(), check)
            .unwrap_or_default(),
        marks: retention::settings::watermarks(section.free_low_mb, check),
        encrypt: section.encrypt.map(|flag| check.flag(Some(flag), false)),
        recovery_fingerprint: section
            .recovery_fingerprint
            .filter(|text| !text.0.is_empty())
            .and_then(|text| check.parsed("archive.recovery_fingerprint", &text.0, str::parse)),
        unacked: check.choice("archive.unacked", section.unacked),
        scrub: scrub::settings::scrub_interval("archive", section.scrub_days, check),
        restore: check.choice("archive.restore", section.restore),
        restore_rate_max: restore_rate_max.map(|mbit| mbit * 1e6),
    }
}
