//! The sites and cameras of the whole hub, for the API that it shares with sites.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use api::audit::MissingRecords;
use api::footage::SiteFigures;
use api::names::SiteNames;
use api::status::{Interruption, NodeState, ReportedStream, SiteLink, TOO_OLD, human};
use cluster::cameras::{is_recorder_down, site_names, site_statuses};
use decide::CameraId;
use decide::recording::{OutageCause, RecordedBy};
use serve::{CameraInfo, CameraInfoSource, FootageSummary, SiteStatus, StreamInfo};
use wire::proto::GapCause;
use wire::{ReplicationMode, SiteId, StreamId, UnixMicros};

use super::report::SiteReports;
use super::{HubView, Moment};

/// How long a recorder may have kept recording after its last heartbeat.
const LAST_FRAGMENT: Duration = Duration::from_secs(2);

impl CameraInfoSource for HubView {
    fn cameras(&self) -> Vec<CameraInfo> {
        self.links().into_iter().flat_map(|(site, link)| cameras_of(&site, link)).collect()
    }

    fn names(&self, site: &SiteId) -> SiteNames {
        site_names(&self.quorum.log().state(), site, self.link(site).as_ref())
    }

    fn stream_info(&self, site: &SiteId, stream: &StreamId) -> Option<StreamInfo> {
        stream_of(self.link(site)?.cameras.into_iter().find(|reported| reported.stream == stream.as_str())?)
    }

    fn footage_elsewhere(&self) -> Vec<((SiteId, StreamId), FootageSummary)> {
        let Moment { nodes, state, .. } = self.moment(SiteReports::new());
        // A full node finds what is in the store in its own archive.
        let follows_store = state.nodes().get(&nodes.me).is_some_and(|me| me.can_store_footage());
        let (mut streams, has_store) = (Vec::new(), self.downlink.keeping().has_store());
        for (id, node) in &nodes.all {
            for (site, report) in node.sites.iter() {
                let is_keeper = state.site(site).is_some_and(|site| site.vault == Some(*id));
                // The site has sent that again.
                if has_store && !is_keeper && node.state != NodeState::Up {
                    continue;
                }
                for (stream, footage) in &report.footage {
                    let stored = report.stored_bytes.get(stream).filter(|_| is_keeper && !follows_store);
                    let bytes = footage.bytes + stored.copied().unwrap_or(0);
                    streams.push(((site.clone(), stream.clone()), FootageSummary { bytes, ..*footage }));
                }
            }
        }
        // Their timelines must say that their footage is lost with a node.
        for name in state.sites().keys() {
            let lost =
                self.keepers().into_iter().flat_map(|keepers| keepers.streams_with_losses(&state, name));
            streams.extend(lost.map(|stream| ((name.clone(), stream), FootageSummary::default())));
        }
        streams
    }

    fn site_statuses(&self) -> BTreeMap<SiteId, SiteStatus> {
        let moment = self.moment(SiteReports::new());
        site_statuses(&moment.snapshot, &moment.state, &moment.links())
    }

    fn figures(&self, site: &SiteId) -> SiteFigures {
        let mut link = self.link(site).unwrap_or_default();
        let delay_s = SiteFigures::delay_s(link.connected, link.since_us, link.live_lag_ms_p50.into());
        let standby = self.quorum.standby_summary(site);
        // Nothing piles up at a site whose recorder is down.
        let is_replaced = !link.connected && standby.as_ref().is_some_and(|standby| standby.recording);
        let (snapshot, state) = (self.quorum.cameras().latest(), self.quorum.log().state());
        let cameras = snapshot.sites.get(site).into_iter().flat_map(BTreeMap::values);
        let line = || self.quorum.line_with(&state, site, link.line);
        link.outlook.first_loss_us.take_if(|_| line().is_some_and(|line| line.is_loss_accepted()));
        SiteFigures {
            recorder_down: state.site(site).is_some_and(|known| is_recorder_down(known, cameras)),
            delay_s: delay_s.filter(|_| !is_replaced && link.interruption != Some(Interruption::NotKnown)),
            outlook: link.outlook,
            standby,
            keeper: link.keeper,
            version: link.version,
            outdated: link.outdated,
            silent_nodes: self.moment(SiteReports::new()).silent_holders(site),
        }
    }

    fn late(&self, site: &SiteId) -> Option<String> {
        let moment = self.moment(SiteReports::new());
        let over_quota =
            match moment.keeper(site).and_then(|keeper| moment.nodes.all.get(&keeper)?.report.as_ref()) {
                Some(report) => report.vault.over_quota.get(site.as_str()).cloned(),
                None => self.downlink.vault.over_quota().remove(site),
            };
        over_quota.or_else(|| match self.link(site).unwrap_or_default() {
            SiteLink { connected: true, .. } => None,
            SiteLink { interruption: Some(_), detail, .. } => Some(detail),
            SiteLink { since_us: UnixMicros(0), .. } => {
                Some("the site has not connected since this hub was started".to_owned())
            }
            SiteLink { detail, .. } => Some(format!("the site is not connected: {detail}")),
        })
    }

    fn unrecorded(&self, site: &SiteId, stream: &StreamId) -> Option<(UnixMicros, GapCause, String)> {
        let camera = CameraId::new(format!("{site}/{}", stream.camera())).ok()?;
        let snapshot = self.quorum.cameras().latest();
        let name = decide::SiteId::new(site.as_str()).ok()?;
        let status = snapshot.sites.get(&name)?.get(&camera)?;
        let RecordedBy::Nobody(why) = &status.recorded_by else { return None };
        let cause = match why.cause {
            OutageCause::HostDown | OutageCause::Revoked => GapCause::HostDown,
            OutageCause::Stopped => GapCause::Stopped,
            OutageCause::NotScheduled => GapCause::NotScheduled,
            _ => return None,
        };
        // Its last footage may not have been reported.
        Some((snapshot.wall(status.since) + LAST_FRAGMENT, cause, why.cause.to_string()))
    }

    fn missing_audit_records(&self, asked: Option<&str>) -> Vec<MissingRecords> {
        let state = self.quorum.log().state();
        let nodes = self.nodes(None);
        let reports = nodes.iter().flat_map(|node| &node.report);
        let mut late = BTreeSet::from_iter(reports.flat_map(|report| report.late_audit_records.clone()));
        late.extend(self.downlink.provisioning.sites_with_late_records());
        // A partner shows the footage of other sites too.
        let mut copies = BTreeMap::<&SiteId, Vec<String>>::new();
        for (site, known) in state.sites().iter() {
            let present = state.partner_of(site).map(|partner| &partner.site);
            for machine in BTreeSet::from_iter(present.into_iter().chain(known.former_partners.keys())) {
                copies.entry(machine).or_default().push(site.to_string());
            }
        }
        let links = self.links();
        let of_sites = state.sites().iter().filter_map(|(site, known)| {
            let why = match known.removed.is_some() || known.revoked {
                true => (asked == Some(site.as_str()))
                    .then(|| "it is out of service, and sends no more".to_owned()),
                false => why_records_are_missing(links.get(site), late.contains(site.as_str())),
            }?;
            let sites =
                [site.to_string()].into_iter().chain(copies.remove(site).into_iter().flatten()).collect();
            Some(MissingRecords { machine: format!("site {site}"), sites, why })
        });
        let of_nodes = nodes.iter().filter(|node| node.state == NodeState::Down).map(|node| MissingRecords {
            machine: format!("node {}", node.name),
            sites: Vec::new(),
            why: "it doesn't answer, and may still show footage".to_owned(),
        });
        of_nodes.chain(of_sites).collect()
    }

    fn replicate(&self, site: &SiteId, stream: &StreamId) -> ReplicationMode {
        self.delayed_policies(site).remove(stream).unwrap_or_default()
    }
}

/// `None` if the hub gets the site's audit records as they are written.
fn why_records_are_missing(link: Option<&SiteLink>, is_late: bool) -> Option<String> {
    let Some(link) = link.filter(|link| link.connected || link.since_us.0 > 0) else {
        return Some("it isn't connected".to_owned());
    };
    if link.is_too_old() {
        Some(TOO_OLD.to_owned())
    } else if !link.connected {
        Some(format!(
            "it hasn't been connected for {}",
            human::duration(wire::clock::wall().since(link.since_us))
        ))
    } else {
        is_late.then(|| "it has more than the hub has been able to collect".to_owned())
    }
}

fn cameras_of(site: &SiteId, link: SiteLink) -> Vec<CameraInfo> {
    let mut streams: Vec<_> = link.cameras.into_iter().filter_map(stream_of).collect();
    let info = |(camera, name): (String, String)| {
        let streams = streams.extract_if(.., |info| info.stream.camera() == camera).collect();
        CameraInfo { site: site.clone(), camera, name, streams }
    };
    link.names.into_iter().map(info).collect()
}

fn stream_of(ReportedStream { stream, state, detail, findings, .. }: ReportedStream) -> Option<StreamInfo> {
    let cause = match state.as_str() {
        "down" => Some(GapCause::CameraDown),
        "refused" => Some(GapCause::CameraRefused),
        "disk_full" => Some(GapCause::DiskFull),
        "disk_failed" => Some(GapCause::DiskFailed),
        _ => None,
    };
    let not_recording = cause.map(|cause| (cause, detail.clone()));
    Some(StreamInfo { stream: stream.parse().ok()?, state, detail, not_recording, findings })
}
