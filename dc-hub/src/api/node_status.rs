//! The state of this node and its hub: for `GET /status`, for the other nodes, for `/healthz` and `/readyz`, and as metrics.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use api::status::{
    CertificateStatus, ControlLogHealth, HoldCounts, HubStatus, IncomingTransfer, NodeReport, NodeRetention,
    QuarantinedLedger, SingleCopy, SiteLink, SiteRemoval, StandbyTransfers, Status, StreamFindings,
    VaultStatus, WorkerState,
};
use archive::{LedgerRecord, LedgerSender};
use cluster::cameras::{self, StoredFootageCache};
use cluster::issuers::Issuers;
use cluster::time::NodeClock;
use control_log::ControlLog;
use custody::cases::Cases;
use custody::deletions::Deletions;
use custody::disks::DiskUpkeep;
use custody::holds;
use custody::keepers::Keepers;
use decide::control::ControlState;
use fleet::certificates::Certificates;
use fleet::plan::steps::{self, Sight};
use fleet::removed::{self, is_removed};
use people::alerts::Alerts;
use people::public_certificate::PublicCertificate;
use sender::storage::{DAY_S, StorageUsage};
use service::certificates;
use service::metrics::Encoder;
use service::workers::Workers;
use takeover::drills::DrillService;
use takeover::forwarding::ForwarderStatus;
use takeover::heartbeats::SiteAuthoritySource;
use takeover::quorum::{self, Quorum};
use takeover::standby::HeadStarts;
use wire::SiteId;

use super::footage_checks::FootageChecks;
use super::returning_sites::{is_returning, without_early_blame};
use crate::ingest::downlink::{Downlink, ForwardingHosts};
use crate::overview::{self, HubView, SitesOverview};

/// Number of quarantined ledgers in the status. The log lists all of them.
const QUARANTINED_SHOWN: usize = 20;

/// The same time after which a node abstains from votes.
const WRITE_WAIT_MAX: Duration = Duration::from_secs(2);

/// The data sources.
pub(crate) struct NodeStatus {
    pub(crate) alerts: Alerts,
    pub(crate) deletions: Arc<Deletions>,
    pub(crate) cases: Cases,
    pub(crate) downlink: Downlink,
    pub(crate) quorum: Quorum,
    pub(crate) drills: DrillService,
    pub(crate) forwarder: ForwarderStatus,
    pub(crate) disks: DiskUpkeep,
    pub(crate) footage_checks: FootageChecks,
    pub(crate) hub: HubView,
    pub(crate) certificates: Certificates,
    pub(crate) public_certificate: Arc<PublicCertificate>,
    pub(crate) issuers: Arc<Issuers>,
    pub(crate) head_starts: Arc<HeadStarts>,
    pub(crate) stored_footage: StoredFootageCache,
    pub(crate) workers: Workers,
    /// `standby.sites_max`. A witness has none, since it probes no cameras.
    pub(crate) watched_sites_max: Option<u32>,
}

impl NodeStatus {
    pub(crate) fn status(&self) -> HubStatus {
        let Downlink { hosts, node, .. } = &self.downlink;
        let (state, report) = (self.quorum.log().state(), self.report());
        let SitesOverview { mut links, with_footage } = self.hub.sites();
        links.retain(|site, _| !is_removed(&state, site.as_str()));
        let (snapshot, protections) = (self.quorum.cameras().latest(), self.quorum.standby_cameras());
        let view = self.quorum.recording_view(&snapshot, &state);
        let in_service = state.sites().iter().filter(|(_, site)| site.removed.is_none());
        let removed = state.sites().iter().filter_map(|(name, site)| {
            let removal = site.removed.as_ref()?;
            let (by, reason) = (removal.by.to_string(), removal.reason.clone());
            Some((name.to_string(), SiteRemoval { at: removal.at, by, reason }))
        });
        let removed: BTreeMap<_, _> = removed.collect();
        let protections = protections.iter().filter(|(camera, _)| !removed.contains_key(camera.site()));
        let doubted = self.sites_in_doubt(&links);
        let returning = self.returning_sites(&links);
        let gateways = state.sites().keys().map(|site| (site, self.quorum.gateway_statuses(&state, site)));
        let policies = |site: &SiteId| {
            let delayed = self.hub.delayed_policies(site).into_iter();
            (
                site.to_string(),
                delayed.map(|(stream, mode)| (stream.to_string(), mode.name().to_owned())).collect(),
            )
        };
        let nodes = self.hub.nodes(Some(report.clone()));
        let limits =
            overview::limits::of_hub(&state, &nodes, &self.downlink.intake.sites_with_too_many_cameras());
        let at_standbys = self.standby_findings(&state);
        let (has_majority, forbidden) = (self.hub.has_majority(), self.quorum.sites_with_forbidden_cameras());
        let sight = Sight { links: &links, has_majority, forbidden, now: wire::clock::wall() };
        let rollout = steps::rollout(&state, &sight);
        self.alerts.complete(HubStatus {
            alerts: Default::default(),
            approvals: people::accounts::approval_status(&state, wire::clock::wall()),
            name: node.clone(),
            software: wire::version::HUB_SOFTWARE.to_owned(),
            commit: wire::version::commit().map(str::to_owned),
            quorum: self.quorum.describe_voters(),
            problems: Vec::new(),
            omitted: None,
            rollout,
            vault: Some(report.vault),
            holds: Some(HoldCounts {
                at_risk: self
                    .hub
                    .keepers()
                    .map(|keepers| holds::at_risk(&state, keepers))
                    .unwrap_or_default(),
                ..holds::counts(&state)
            }),
            store: Some(self.hub.store(&nodes).summary),
            control_log: ControlLogHealth {
                trouble: report.trouble,
                no_majority: !has_majority,
                outdated_nodes: self.quorum.log().status().outdated_voters(),
            },
            nodes,
            versions: Vec::new(),
            single_copy: links.values().filter_map(|link| link.single_copy).reduce(|sum, one| SingleCopy {
                at_site_bytes: sum.at_site_bytes.saturating_add(one.at_site_bytes),
                at_hub_bytes: sum.at_hub_bytes.saturating_add(one.at_hub_bytes),
            }),
            names: (in_service.clone())
                .map(|(site, _)| (site.to_string(), cameras::site_names(&state, site, links.get(site))))
                .filter(|(_, names)| !names.is_empty())
                .collect(),
            recording: in_service
                .map(|(name, _)| (name.to_string(), view.site(name, links.get(name))))
                .collect(),
            kept_longer: self.disks.retention.kept_longer(&state, &links),
            lines: links
                .iter()
                .filter_map(|(site, link)| {
                    let load = link.line.filter(|_| link.connected);
                    Some((site.to_string(), self.quorum.line_with(&state, site, load)?))
                })
                .collect(),
            replicate: links.keys().map(policies).collect(),
            sites: links.into_iter().map(|(name, link)| (name.into(), link)).collect(),
            standby_cameras: protections
                .map(|(camera, known)| {
                    let known = known.clone().excused(doubted.contains(camera.site()));
                    let described = self.quorum.describe_protection(&state, camera, &known);
                    (camera.to_string(), without_early_blame(described, returning.contains(camera.site())))
                })
                .chain(self.quorum.cameras_without_possible_standby(&state))
                .collect(),
            protected_cameras: None,
            standby_flaws: (at_standbys.iter().filter(|(_, found)| !found.flaws.is_empty()))
                .map(|(camera, found)| (camera.clone(), found.flaws.clone()))
                .collect(),
            standby_detectors: (at_standbys.into_iter().filter(|(_, found)| !found.detectors.is_empty()))
                .map(|(camera, found)| (camera, found.detectors))
                .collect(),
            pairs: self.hub.pairs(),
            new_passwords: quorum::http::sites_with_exposed_passwords(&state),
            unprotected: self.unprotected(&state),
            gateways: gateways
                .filter(|(_, all)| !all.is_empty())
                .map(|(site, all)| (site.to_string(), all))
                .collect(),
            standbys: StandbyTransfers { bring: self.forwarder.snapshot(), brought: forwarding(hosts) },
            certificates: self.certificate_statuses(),
            limits,
            unapplied_settings: fleet::provisioning::unapplied_settings(&state),
            stopped_updates: fleet::updates::stopped(&state),
            removed,
            only_footage: with_footage
                .into_iter()
                .filter(|site| state.site(site).is_none())
                .map(String::from)
                .collect(),
            issuers: self.issuers.status(),
            copied_retention: custody::retention::copied(&state),
            differing_retention: custody::retention::differences(
                self.quorum.log(),
                self.downlink.keeping(),
                &self.disks.rules(),
            ),
            waiting_deletions: self
                .deletions
                .list(&state)
                .into_iter()
                .filter(api::deletions::WaitingDeletion::is_announced)
                .collect(),
            review: people::review::open(&state),
            unagreed_shorten_after_s: self.deletions.unagreed_wait().map(|wait| wait.as_secs()),
            workers: self.workers.list(),
            nodes_over_tcp: self.hub.nodes_over_tcp(),
        })
    }

    /// A late node learns late that cameras answer again. It takes seconds to be sure of an overload, and until then it doubts only
    /// what it knows of the sites whose lines were down, so that one stall hides no dead camera.
    fn sites_in_doubt(&self, links: &BTreeMap<SiteId, SiteLink>) -> BTreeSet<String> {
        const JUST_BACK: Duration = Duration::from_secs(30);
        let (load, now) = (&self.downlink.load, wire::clock::wall());
        let (is_sure, is_late) = (load.is_overloaded(), load.may_be_overloaded());
        let was_down = |link: &SiteLink| !link.connected || now.since(link.since_us) < JUST_BACK;
        links
            .iter()
            .filter(|(_, link)| is_sure || (is_late && was_down(link)))
            .map(|(site, _)| site.to_string())
            .collect()
    }

    /// The sites whose lines have just returned, by the heartbeats that this node hears itself.
    fn returning_sites(&self, links: &BTreeMap<SiteId, SiteLink>) -> BTreeSet<String> {
        let now = wire::clock::wall();
        let returning = self.downlink.sites.heard(|site, state| {
            let connected_since = links.get(site).filter(|link| link.connected).map(|link| link.since_us);
            is_returning(connected_since, state.last_beat_us, now)
        });
        returning.keys().map(ToString::to_string).collect()
    }

    /// What every node shows of this one.
    pub(crate) fn report(&self) -> NodeReport {
        let (state, rules) = (self.quorum.log().state(), self.disks.rules());
        let days = |time: Duration| time.as_secs_f64() / DAY_S;
        let (mut failed_workers, mut ending_certificates) =
            (self.workers.list(), self.certificate_statuses());
        failed_workers.retain(|worker| worker.state == WorkerState::Failed);
        ending_certificates.retain(|certificate| certificate.warning.is_some());
        let (keepers, is_draining) =
            (self.downlink.keepers.as_ref(), state.is_draining(self.issuers.relay().me()));
        let mut limits =
            overview::limits::of_node(self.downlink.sites.count_connected(), self.downlink.limits.sites_max);
        limits.extend(self.watched_sites_max.map(|max| overview::limits::of_watching(&state, max)));
        NodeReport {
            version: wire::version::VERSION.to_owned(),
            commit: wire::version::commit().map(str::to_owned),
            vault: self.vault(&state),
            store: self.hub.own_store(&state),
            retention: NodeRetention {
                keep_days_max: rules.policy.age_max.map(days),
                keep_bytes_max: rules.policy.bytes_max,
                keep_days_min: days(rules.spared_for),
            },
            drain: keepers.filter(|_| is_draining).map(Keepers::own_drain_progress),
            has_issuer: self.issuers.has_issuer(self.issuers.relay().me()),
            trouble: self.trouble_or_hanging_disk(),
            unreachable: self.hub.unreachable(),
            overloaded_since_us: self.downlink.load.overloaded_since(),
            failed_workers,
            ending_certificates,
            public_certificate: self.public_certificate.status(),
            unprotected: self.unprotected(&state).into_keys().collect(),
            alerts: self.alerts.of_node(),
            wrong_clocks_s: self
                .downlink
                .intake
                .clock
                .as_ref()
                .map(NodeClock::wrong_clocks_s)
                .unwrap_or_default(),
            cases_at_risk: self.cases.at_risk(),
            late_audit_records: self.downlink.provisioning.sites_with_late_records(),
            limits,
            unconfined_ffmpeg: serve::ffmpeg_sandbox_gaps().map(str::to_owned),
        }
    }

    /// Of nodes, and of the machines of other sites that may record for a site.
    fn standby_findings(&self, state: &ControlState) -> BTreeMap<String, StreamFindings> {
        let protections = self.quorum.standby_cameras();
        let found =
            protections.iter().filter(|(_, known)| !known.detectors.is_empty() || !known.flaws.is_empty());
        let mut all = BTreeMap::from_iter(found.map(|(camera, known)| {
            let (detectors, flaws) = (known.detectors.clone(), known.flaws.clone());
            (camera.to_string(), StreamFindings { detectors, flaws, ..StreamFindings::default() })
        }));
        for (name, site) in state.sites() {
            let machines = site.colocated_hosts.iter().filter_map(|host| SiteId::new(host.as_str()).ok());
            for mut told in
                machines.filter_map(|machine| self.downlink.sites.colocated_findings(&machine, name))
            {
                all.extend(
                    site.cameras.keys().filter_map(|id| Some((id.to_string(), told.remove(id.local())?))),
                );
            }
        }
        all
    }

    fn certificate_statuses(&self) -> Vec<CertificateStatus> {
        certificates::statuses(&self.certificates.all(), wire::clock::wall())
    }

    /// Sites in service without a gateway whose cameras this node may not connect to.
    fn unprotected(&self, state: &ControlState) -> BTreeMap<String, String> {
        let mut sites = self.downlink.intake.sites_without_allowed_addresses();
        sites.retain(|site, _| {
            !is_removed(state, site.as_str()) && state.joins().gateways_of(site).next().is_none()
        });
        sites.into_iter().map(|(site, lines)| (site.into(), lines)).collect()
    }

    fn vault(&self, state: &ControlState) -> VaultStatus {
        let vault = &self.downlink.vault;
        let mut archive =
            serve::archive_status(vault.archive(), &self.disks.retention_status, &self.disks.scrub_status);
        archive.stopped = vault.poisoned().map(str::to_owned);
        archive.outside_hours = self.footage_checks.outside_hours();
        let kept_bytes = archive.retention.kept_bytes.unwrap_or(0);
        let usage =
            StorageUsage::measure(vault.archive(), &self.disks.rules(), kept_bytes, wire::clock::wall());
        // With a store the disks are a cache, which is meant to fill.
        archive.storage =
            usage.filter(|_| !self.downlink.keeping().has_store()).map(|usage| usage.days_until_full());
        // Damaged footage of removed sites can't be repaired, since nobody would send it again.
        let of_removed = vault.archive().map_ledgers(|_, record| {
            (!record.damaged_ranges.is_empty() && is_removed(state, &record.site))
                .then(|| record.damaged().difference(&record.away()).len())
        });
        archive.scrub.wanted = archive.scrub.wanted.saturating_sub(of_removed.into_iter().sum());
        let over_quota = vault.over_quota().into_iter().map(|(site, why)| (site.to_string(), why));
        let (id, generation) = vault.archive().identity();
        VaultStatus {
            id: id.to_string(),
            generation,
            archive,
            open_segments: vault.journal().open_segments(),
            quarantined: self.quarantined(state),
            over_quota: over_quota.filter(|(site, _)| !is_removed(state, site)).collect(),
        }
    }

    /// Ledgers from which nothing more is accepted.
    fn quarantined(&self, state: &ControlState) -> Vec<QuarantinedLedger> {
        let shown = |record: &LedgerRecord| {
            let is_shown = !record.quarantined.is_empty() && !is_removed(state, &record.site);
            is_shown.then(|| QuarantinedLedger { site: record.site.clone(), why: record.quarantined.clone() })
        };
        let mut quarantined = self.downlink.vault.archive().map_ledgers(|_, record| shown(record));
        quarantined.truncate(QUARANTINED_SHOWN);
        quarantined
    }

    pub(crate) fn unhealthy_reason(&self) -> Option<String> {
        let Downlink { vault, intake, .. } = &self.downlink;
        let stopped = vault.poisoned().map(str::to_owned);
        stopped.or_else(|| trouble(self.quorum.log(), &*intake.site_authority))
    }

    /// A node whose vault has stopped still serves what it has and what the others have.
    pub(crate) fn not_ready_reason(&self) -> Option<String> {
        let alone = || "this node is not in contact with a majority of the hub's nodes".to_owned();
        self.trouble_or_hanging_disk().or_else(|| (!self.hub.has_majority()).then(alone))
    }

    /// A restart helps neither a disk that hangs nor a log that is behind, so `/healthz` leaves those out.
    fn trouble_or_hanging_disk(&self) -> Option<String> {
        let log = self.quorum.log();
        let hangs = || {
            "the disk of its control log hangs, so it neither votes nor learns what the others decide"
                .to_owned()
        };
        trouble(log, &*self.downlink.intake.site_authority)
            .or_else(|| (log.waiting_write() > WRITE_WAIT_MAX).then(hangs))
            .or_else(|| log.why_behind().map(str::to_owned))
    }

    pub(crate) fn encode_metrics(&self, metrics: &mut Encoder) {
        let Downlink { vault, sites, intake, .. } = &self.downlink;
        let state = self.quorum.log().state();
        let in_service = removed::in_service(sites, &state);
        vault.encode_metrics(|site| in_service.contains_key(site), metrics);
        self.disks.retention_status.encode_metrics(metrics);
        intake.encode_metrics(metrics);
        self.downlink.gateways.encode_metrics(&state, metrics);
        cluster::sites::metrics::encode(&in_service, metrics);
        vault.archive().encode_disk_metrics(metrics);
        vault.archive().encode_event_metrics(metrics);
        self.disks.scrub_status.encode_metrics(metrics);
        self.drills.encode_metrics(metrics);
        self.head_starts.encode_metrics(metrics);
        self.downlink.updates.iter().for_each(|updates| updates.encode_metrics(metrics));
        holds::encode_metrics(&state, metrics);
        self.forwarder.encode_metrics(metrics);
        quorum::http::encode_exposed_password_metrics(&state, metrics);
        let mut held = self.stored_footage.by_camera(vault);
        held.retain(|(site, _), _| !is_removed(&state, site.as_str()));
        let known = self.quorum.cameras();
        cameras::metrics::encode(&known.latest(), &known.unrecorded(), &held, metrics);
        certificates::encode_metrics(&self.certificates.all(), metrics);
        if let Status::Hub(hub) = Status::Hub(Box::new(self.status())).diagnosed(wire::clock::wall()) {
            overview::metrics::encode(&hub, metrics);
            overview::store::metrics::encode(&self.hub.store(&hub.nodes), metrics);
        }
    }
}

/// Why this node doesn't fully take part in the hub, if so.
fn trouble(log: &ControlLog, stands: &dyn SiteAuthoritySource) -> Option<String> {
    let stopped = log.stopped().borrow().as_ref().map(|why| {
        format!(
            "the control log has stopped: this node receives footage, but doesn't vote or run standbys. Check its disk and make room; the node then restarts by itself ({why})"
        )
    });
    stopped.or_else(|| log.excluded().borrow().clone()).or_else(|| stands.not_ready())
}

/// Hosts that are forwarding footage of standbys.
fn forwarding(hosts: &ForwardingHosts) -> Vec<IncomingTransfer> {
    let host = |(by, from): (LedgerSender, std::net::SocketAddr)| IncomingTransfer {
        host: by.host,
        site: by.site.into(),
        address: from.to_string(),
    };
    hosts.snapshot().into_iter().map(host).collect()
}
