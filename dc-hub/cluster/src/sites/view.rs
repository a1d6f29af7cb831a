//! A site's state as the API shows it.

use api::status::{
    AppliedLimit, AppliedRetention, DuplicateAgent, ReplayingTokens, ReportedStream, SiteLink, SiteListener,
    SiteOutlook,
};
use api::updates::UpdateReadiness;
use sender::storage::DAY_S;
use wire::{UnixMicros, proto};

use super::SiteState;

const TIME_ZONE_BYTES_MAX: usize = 64;
const LIMITS_MAX: usize = 512;
const CENTURY_S: u64 = 36_500 * 86_400;

/// Drops values that no honest site sends: a browser fails on an unknown time zone.
pub(super) fn outlook(reported: &proto::Outlook) -> SiteOutlook {
    let is_zone = |name: &&String| name.len() <= TIME_ZONE_BYTES_MAX && input::zone::named(name).is_some();
    SiteOutlook {
        storage_days: reported.storage_left_s.map(|seconds| seconds as f64 / DAY_S),
        first_loss_us: reported.first_loss_us.map(UnixMicros).filter(|at| at.is_plausible()),
        retention: reported.retention.as_ref().map(retention),
        replaying_tokens: reported.watch_tokens.as_ref().map(replaying_tokens),
        backlog_bytes: Some(reported.backlog_bytes),
        only_at_site_bytes: reported.only_at_site_bytes,
        also_at_hub_bytes: reported.also_at_hub_bytes,
        time_zone: Some(&reported.time_zone).filter(is_zone).cloned(),
        listener: reported
            .http_listen
            .parse()
            .ok()
            .map(|address| SiteListener { address, https: reported.https }),
        updates: Some(match proto::UpdateReadiness::try_from(reported.updates) {
            Ok(proto::UpdateReadiness::Unspecified) => UpdateReadiness::TooOld,
            Ok(proto::UpdateReadiness::Ready) => UpdateReadiness::Ready,
            Ok(proto::UpdateReadiness::NoKey) => UpdateReadiness::NoKey,
            Ok(proto::UpdateReadiness::NotPackaged) => UpdateReadiness::NotPackaged,
            Err(_) => UpdateReadiness::Other,
        }),
    }
}

impl From<SiteState> for SiteLink {
    fn from(site: SiteState) -> Self {
        let streams = site.cameras.into_iter().map(|stream| ReportedStream {
            stream: stream.stream,
            state: stream.state.to_owned(),
            last_durable_us: stream.last_durable_us,
            detail: stream.detail,
            findings: stream.findings,
            sent_without_detector: stream.sent_without_detector,
        });
        let twins = site.twins.map(|twins| {
            twins.map(|twin| DuplicateAgent { origin: twin.origin.to_string(), address: twin.address })
        });
        Self {
            cameras: streams.collect(),
            twins: twins.map(Vec::from),
            restoring: site.restoring,
            connected: site.connected,
            since_us: site.since_us,
            address: site.address,
            path: site.path.filter(|_| site.connected),
            transport: site.carrier.map(Into::into),
            detail: site.detail,
            certificate_expires_us: site.certificate_expires_us,
            software: site.software,
            last_beat_us: site.last_beat_us,
            names: site.names,
            unacked: site.unacked,
            live_lag_ms_p50: site.live_lag_ms_p50,
            live_lag_ms_p99: site.live_lag_ms_p99,
            bytes_in: site.bytes_in,
            needs_restore_approval: site.needs_restore_approval,
            clock_offset_us: site.clock_offset_us,
            outlook: site.outlook,
            line: site.line.filter(|_| site.connected),
            reported_problems: site.problems.at(crate::boot()),
            backlog_grows_since_us: site.backlog.grows_since().filter(|_| site.connected),
            ..Self::default()
        }
    }
}

fn replaying_tokens(reported: &proto::WatchTokens) -> ReplayingTokens {
    let names = reported.names.iter().take(ReplayingTokens::NAMES_MAX);
    let names = names.filter_map(|name| Some(access::UserName::new(name).ok()?.to_string()));
    ReplayingTokens { count: reported.replaying, names: names.collect() }
}

fn retention(reported: &proto::AppliedRetention) -> AppliedRetention {
    let name = |text: &String| wire::id::check_slug(text).is_ok().then(|| text.clone());
    let limit = |one: &proto::AppliedLimit| {
        Some(AppliedLimit {
            site: name(&one.site)?,
            camera: name(&one.camera),
            keep_s: (1..=CENTURY_S).contains(&one.keep_s).then_some(one.keep_s),
            in_file: one.in_file,
        })
    };
    AppliedRetention {
        floor_s: reported.floor_s.min(CENTURY_S),
        delay_s: reported.delay_s.min(CENTURY_S),
        limits: reported.limits.iter().take(LIMITS_MAX).filter_map(limit).collect(),
        room_s: reported.room_s.map(|room| room.min(CENTURY_S)),
        oldest_us: reported.oldest_us.map(wire::UnixMicros),
        waiting_keep_s: (reported.waiting_keep_s > 0).then_some(reported.waiting_keep_s.min(CENTURY_S)),
    }
}
