//! What a node tells the others about sites, and how much of it at a time. Pure.
//!
//! Every change of a site's report gets the next version, and a node asks for what is newer than the last that it has. A change
//! of state is published at once. Figures that change all the time are published in turns: those of a small hub every time, and
//! each site's within [`TURN`].

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::mem::discriminant;
use std::sync::Arc;
use std::time::Duration;

use api::pairs::Pair;
use api::status::{GatewayStatus, NodeReport, SiteLink};
use catalog::settings::PartnerSettings;
use decide::CameraId;
use serde::{Deserialize, Serialize};
use serve::FootageSummary;
use takeover::standby::CameraProtection;
use wire::time::ClockOffset;
use wire::{ReplicationMode, SiteId, StreamId, UnixMicros};

/// Well below the age at which a heartbeat is missed.
const TURN: Duration = Duration::from_secs(10);
/// Rows whose figures are published each time at least. A row is a stream or a camera, of about 250 bytes.
const ROWS_PER_TURN_MIN: usize = 500;
/// An answer ends with the site that exceeds this.
const ROWS_PER_ANSWER_MAX: usize = 8000;
/// The longest problem that a site can report has about 1,700 bytes.
const ROWS_PER_PROBLEM: usize = 7;

pub(super) type SiteReports = BTreeMap<SiteId, Arc<SiteReport>>;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct SiteReport {
    /// From its keeper, and from a node at which it has a session.
    pub(super) link: Option<SiteLink>,
    /// With `link`: the streams that aren't sent live.
    pub(super) policies: BTreeMap<StreamId, ReplicationMode>,
    /// Those of them that are sent around events. They are `on_demand` there, which nodes of every release can read.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) around_events: BTreeSet<StreamId>,
    /// With an object store, its bytes are only those that the store lacks, and only the keeper lists streams without any.
    pub(super) footage: BTreeMap<StreamId, FootageSummary>,
    /// From its keeper: the bytes in the object store.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) stored_bytes: BTreeMap<StreamId, u64>,
    /// Of that, what a standby has recorded and the keeper has too.
    pub(super) forwarded_bytes: u64,
    pub(super) protection: BTreeMap<CameraId, CameraProtection>,
    pub(super) gateways: Vec<GatewayStatus>,
    /// With an object store: from its keeper, and from nodes that have footage of it that the store lacks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) uploads: Option<SiteUploads>,
    /// From each node that hears its partner.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) pair: Option<HeardPair>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct HeardPair {
    /// As the node's control log had them.
    pub(super) settings: PartnerSettings,
    pub(super) pair: Pair,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct SiteUploads {
    /// All that the node had received of the site by then is stored.
    pub(super) stored_until: UnixMicros,
    pub(super) pending_bytes: u64,
    pub(super) stored_bytes: u64,
    /// Some of what is pending wouldn't be sent again if the node were lost.
    pub(super) has_only_copy: bool,
    /// All of that is from before the hub had a store, and the site sends it again if it still has it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_only_first_upload: bool,
    /// What the site has sent again includes all that it has recorded since then.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) resent_from: Option<UnixMicros>,
    /// The store has all that the site had sent to any node by then. Only measured while another node may have some.
    pub(super) resent_until: UnixMicros,
}

/// How far a node has another's reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Position {
    /// When the other node started. It counts versions from there.
    pub(super) started: UnixMicros,
    pub(super) version: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Answer {
    pub(super) node: Arc<NodeReport>,
    pub(super) sites: SiteReports,
    pub(super) position: Position,
    pub(super) has_more: bool,
}

#[derive(Debug)]
pub(super) struct Publisher {
    position: Position,
    node: Arc<NodeReport>,
    sites: BTreeMap<SiteId, Published>,
}

#[derive(Debug)]
struct Published {
    version: u64,
    gist: u64,
    report: Arc<SiteReport>,
}

impl Publisher {
    pub(super) fn new(started: UnixMicros) -> Self {
        Self { position: Position { started, version: 0 }, node: Arc::default(), sites: BTreeMap::new() }
    }

    /// `passed` is the time since the last call. A site that is no longer among `sites` gets an empty report.
    pub(super) fn publish(&mut self, node: NodeReport, mut sites: SiteReports, passed: Duration) {
        self.node = Arc::new(node);
        for site in self.sites.keys() {
            sites.entry(site.clone()).or_default();
        }
        let rows: usize = sites.values().map(|report| report.rows()).sum();
        let mut room = ROWS_PER_TURN_MIN.max((rows as f64 * passed.div_duration_f64(TURN)).ceil() as usize);
        let mut longest_waiting_first = Vec::from_iter(sites);
        longest_waiting_first.sort_by_cached_key(|(site, _)| self.sites.get(site).map(|last| last.version));
        for (site, report) in longest_waiting_first {
            let gist = report.gist();
            if room > 0 || self.sites.get(&site).is_none_or(|last| last.gist != gist) {
                room = room.saturating_sub(report.rows());
                self.position.version += 1;
                self.sites.insert(site, Published { version: self.position.version, gist, report });
            }
        }
    }

    pub(super) fn answer(&self, known: Position) -> Answer {
        let after = if known.started == self.position.started { known.version } else { 0 };
        let mut newer = Vec::from_iter(self.sites.iter().filter(|(_, published)| published.version > after));
        newer.sort_by_key(|(_, published)| published.version);
        let (mut sites, mut rows, mut position) = (SiteReports::new(), 0, self.position);
        for (site, published) in newer {
            sites.insert(site.clone(), published.report.clone());
            rows += published.report.rows();
            if rows >= ROWS_PER_ANSWER_MAX {
                position.version = published.version;
                break;
            }
        }
        Answer { node: self.node.clone(), sites, position, has_more: position != self.position }
    }
}

impl SiteReport {
    fn rows(&self) -> usize {
        let streams = self.link.as_ref().map_or(0, |link| link.cameras.len());
        let paired = self.pair.as_ref().map_or(0, |heard| heard.pair.cameras.len());
        let problems = self.link.as_ref().map_or(0, |link| link.reported_problems.len());
        let streams = streams + ROWS_PER_PROBLEM * problems;
        1 + streams + paired + self.footage.len() + self.protection.len() + self.gateways.len()
    }

    /// A hash of all that states, names and problems depend on.
    fn gist(&self) -> u64 {
        let hasher = &mut DefaultHasher::new();
        if let Some(link) = &self.link {
            let is_clock_off =
                link.clock_offset_us.is_some_and(|offset| ClockOffset(offset).is_notable(false));
            let flags =
                [link.needs_restore_approval, link.twins.is_some(), link.outlook.first_loss_us.is_some()];
            (link.connected, link.interruption.is_some(), &link.detail, &link.names).hash(hasher);
            (link.backlog_grows_since_us, is_clock_off, flags, &link.software, &link.path).hash(hasher);
            link.line
                .map(|line| (line.cameras, line.cameras_live, line.cameras_in_full, line.is_second_line))
                .hash(hasher);
            link.reported_problems.iter().for_each(|one| (&one.id, &one.kind, one.severity).hash(hasher));
            for stream in &link.cameras {
                let found =
                    [stream.findings.frame_loss.is_some(), stream.findings.unconfirmed_certificate.is_some()];
                (&stream.stream, &stream.state, &stream.detail, found).hash(hasher);
                (&stream.findings.detectors, &stream.findings.multicast, &stream.findings.flaws).hash(hasher);
                stream
                    .findings
                    .card
                    .as_ref()
                    .map(|card| (discriminant(&card.state), &card.detail))
                    .hash(hasher);
            }
        }
        self.policies.iter().for_each(|(stream, mode)| (stream, mode.name()).hash(hasher));
        self.around_events.hash(hasher);
        self.link
            .iter()
            .flat_map(|link| &link.cameras)
            .for_each(|stream| stream.sent_without_detector.hash(hasher));
        self.footage.keys().for_each(|stream| stream.hash(hasher));
        self.protection
            .iter()
            .for_each(|(camera, known)| (camera, known.description(), &known.modules).hash(hasher));
        self.protection.values().for_each(|known| {
            (&known.detectors, &known.flaws, &known.failure, known.frame_loss.is_some()).hash(hasher)
        });
        for gateway in &self.gateways {
            let refused = gateway.refusals.last().map(|refusal| refusal.at_us);
            (&gateway.name, gateway.state.description(), gateway.lacks_proofs, refused).hash(hasher);
        }
        // None of it changes by itself.
        self.pair.as_ref().and_then(|heard| serde_json::to_vec(heard).ok()).hash(hasher);
        self.uploads.map(|uploads| uploads.has_only_copy).hash(hasher);
        hasher.finish()
    }
}

#[cfg(test)]
mod tests {
    use api::status::ReportedStream;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// 2,000 sites of twelve streams, all connected but `away`.
    fn fleet(bytes_in: u64, away: Option<usize>) -> SiteReports {
        let site = |number| {
            let (cameras, connected) = (vec![ReportedStream::default(); 12], away != Some(number));
            let link = Some(SiteLink { connected, bytes_in, cameras, ..SiteLink::default() });
            let report = SiteReport { link, ..SiteReport::default() };
            (SiteId::new(format!("shop-{number}")).unwrap(), Arc::new(report))
        };
        (0..2000).map(site).collect()
    }

    /// Returns the number of sites in each answer.
    fn fetch(publisher: &Publisher, (position, sites): &mut (Position, SiteReports)) -> Vec<usize> {
        let mut sizes = Vec::new();
        loop {
            let answer = publisher.answer(*position);
            sizes.push(answer.sites.len());
            sites.extend(answer.sites);
            *position = answer.position;
            if !answer.has_more {
                return sizes;
            }
        }
    }

    #[test]
    fn states_arrive_at_once_and_figures_within_a_turn() {
        let (mut publisher, mut known) = (Publisher::new(UnixMicros(1)), Default::default());
        publisher.publish(NodeReport::default(), fleet(0, None), SECOND);
        assert_eq!(fetch(&publisher, &mut known), [616, 616, 616, 152]);
        for _ in 0..10 {
            publisher.publish(NodeReport::default(), fleet(1, Some(999)), SECOND);
            assert!(matches!(fetch(&publisher, &mut known)[..], [200..=202]));
            assert!(!known.1[&SiteId::new("shop-999").unwrap()].link.as_ref().unwrap().connected);
        }
        assert!(known.1.values().all(|report| report.link.as_ref().unwrap().bytes_in == 1));

        publisher.publish(NodeReport::default(), SiteReports::new(), SECOND);
        fetch(&publisher, &mut known);
        assert!(known.1.values().all(|report| report.link.is_none()));
    }

    #[test]
    fn a_restarted_node_tells_everything_again() {
        let mut publisher = Publisher::new(UnixMicros(2));
        publisher.publish(NodeReport::default(), fleet(0, None), SECOND);
        let mut known = (Position { started: UnixMicros(1), version: 1900 }, SiteReports::new());
        fetch(&publisher, &mut known);
        assert_eq!(known.1.len(), 2000);
    }
}
