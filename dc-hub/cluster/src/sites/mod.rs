//! The state of each site, from its connection and its last heartbeat.

mod backlog;
mod colocated;
mod duplicate_agents;
pub mod metrics;
mod problems;
mod stranded;
mod view;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use api::control::ColocatedRecording;
use api::status::{LineLoad, ReportedProblem, RestoreProgress, SiteOutlook, StreamFindings};
use archive::LedgerSender;
use decide::{BootInstant, HostId};
use parking_lot::Mutex;
use wire::proto::{Beat, Hello, StreamBeat};
use wire::time::ClockOffset;
use wire::transport::{Carrier, SiteCertificate, peer_address, peer_certificate_expiry};
use wire::{OriginId, SiteId, UnixMicros, proto};

use crate::boot;
use backlog::BacklogTrend;
use colocated::ColocatedReport;
pub use colocated::REPORTS_MAX;
use duplicate_agents::{DuplicateAgent, RecentRuns};
use problems::ReportedList;
use stranded::StrandedSites;

/// How long a host's report about other sites is valid.
const REPORT_VALIDITY: Duration = Duration::from_secs(10);

/// How long a rejected restore request is remembered. Sites repeat it more often.
const RESTORE_REQUEST_VALIDITY: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, Default)]
pub struct SiteState {
    /// Whether it is connected.
    pub connected: bool,
    /// Since when.
    pub since_us: UnixMicros,
    pub address: String,
    /// The name of the site's line that its last session used.
    pub path: Option<String>,
    /// Only in a snapshot, and while it is connected.
    pub carrier: Option<Carrier>,
    /// Why it is not connected.
    pub detail: String,
    /// When its certificate expires.
    pub certificate_expires_us: UnixMicros,
    pub software: String,
    /// When its last heartbeat arrived, by the hub's clock.
    pub last_beat_us: UnixMicros,
    /// The states of its streams.
    pub cameras: Vec<StreamState>,
    pub names: BTreeMap<String, String>,
    /// Entries that are not acknowledged yet.
    pub unacked: u64,
    /// Time from the arrival of a frame at the site to its acknowledgement, median.
    pub live_lag_ms_p50: u32,
    /// The same, 99th percentile.
    pub live_lag_ms_p99: u32,
    /// Bytes received since the hub started.
    pub bytes_in: u64,
    /// What the site is still restoring from the hub.
    pub restoring: Option<RestoreProgress>,
    /// Whether it asks for footage that needs an operator's approval (`holdfast restore allow`).
    pub needs_restore_approval: bool,
    /// How far the site's clock is ahead of the hub's; `None` before it was measured.
    pub clock_offset_us: Option<i64>,
    /// Set if two agents run as this site at the same time: its disk was cloned or its certificate copied.
    pub twins: Option<[DuplicateAgent; 2]>,
    pub outlook: SiteOutlook,
    line: Option<LineLoad>,
    /// When something last arrived from it, or its session began or ended.
    pub last_contact: BootInstant,
    backlog: BacklogTrend,
    problems: ReportedList,
    /// Whether all entries have arrived that it offered in its present session.
    pub is_compared: bool,
    clock_is_wrong: bool,
    restore_refused_us: UnixMicros,
    /// 0 if it never had a session here.
    connection: u64,
    runs: RecentRuns,
}

/// The state of one stream, by the last heartbeat.
#[derive(Clone, Debug)]
pub struct StreamState {
    pub stream: String,
    /// `recording`, `connecting`, `down`, `refused`.
    pub state: &'static str,
    /// When the last durable frame arrived at the site.
    pub last_durable_us: i64,
    /// Details about the state.
    pub detail: String,
    pub findings: StreamFindings,
    pub sent_without_detector: bool,
    /// Entries around events that the site has yet to send.
    pub owed_entries: u64,
}

/// All sites that this node has heard since it was started. Most of its methods are about those that had a session here.
#[derive(Debug, Default)]
pub struct SiteRegistry(Mutex<Inner>);

#[derive(Debug, Default)]
struct Inner {
    sites: BTreeMap<SiteId, SiteState>,
    /// Reports of hosts about other sites.
    colocated_recordings: BTreeMap<SiteId, BTreeMap<String, ColocatedReport>>,
    /// When footage of a site last arrived from each host.
    brought: BTreeMap<LedgerSender, BootInstant>,
    connections: BTreeMap<SiteId, quinn::Connection>,
    /// When the certificate that each site showed last was issued.
    certificates: BTreeMap<SiteId, UnixMicros>,
    /// Since when each site that was heard has all its footage.
    complete_since: BTreeMap<SiteId, UnixMicros>,
    stranded: StrandedSites,
    next: u64,
}

/// Identifies a connection of a site. Only the newest one counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionTicket(u64);

impl SiteRegistry {
    /// A copy of all that had a session.
    pub fn snapshot(&self) -> BTreeMap<SiteId, SiteState> {
        self.heard(|_, state| state.had_session())
    }

    /// A copy of the wanted ones, with or without a session.
    pub fn heard(&self, is_wanted: impl Fn(&SiteId, &SiteState) -> bool) -> BTreeMap<SiteId, SiteState> {
        let (inner, now) = (self.0.lock(), wire::clock::wall());
        let wanted = inner.sites.iter().filter(|(site, state)| is_wanted(site, state));
        let mut sites: BTreeMap<_, _> = wanted.map(|(site, state)| (site.clone(), state.clone())).collect();
        let connections = inner.connections.clone();
        drop(inner);
        let boot = crate::boot();
        for (site, state) in &mut sites {
            // A connection moves between UDP and TCP, and its address changes with it.
            if let Some(connection) = connections.get(site) {
                state.address = peer_address(connection).to_string();
                state.carrier = Some(Carrier::of(connection.remote_address()));
            }
            state.twins = state.runs.duplicates(boot).cloned();
            state.needs_restore_approval = now.since(state.restore_refused_us) < RESTORE_REQUEST_VALIDITY;
        }
        sites
    }

    /// The state of one site.
    pub fn state(&self, site: &SiteId) -> Option<SiteState> {
        self.heard_of(site).filter(SiteState::had_session)
    }

    /// The same, also without a session.
    pub fn heard_of(&self, site: &SiteId) -> Option<SiteState> {
        self.0.lock().sites.get(site).cloned()
    }

    /// The modules that a site's heartbeats last listed for a camera.
    pub fn module_names(&self, site: &SiteId, camera: &str) -> BTreeSet<String> {
        let inner = self.0.lock();
        let streams = inner.sites.get(site).into_iter().flat_map(|state| &state.cameras);
        let streams = streams.filter(|stream| stream.stream.split('/').next() == Some(camera));
        let name = |detector: &api::events::DetectorStatus| match &detector.source {
            api::events::EventSource::Module(name) => Some(name.clone()),
            _ => None,
        };
        streams.flat_map(|stream| &stream.findings.detectors).filter_map(name).collect()
    }

    /// When the certificate expires that each site showed last.
    pub fn certificate_expiries(&self) -> Vec<(SiteId, UnixMicros)> {
        self.0.lock().sites.iter().map(|(site, state)| (site.clone(), state.certificate_expires_us)).collect()
    }

    /// What a site reports about its line, while it is connected.
    pub fn line(&self, site: &SiteId) -> Option<LineLoad> {
        self.0.lock().sites.get(site).filter(|state| state.connected)?.line
    }

    /// The lines of all connected sites. One that reports nothing counts as not measured.
    pub fn lines(&self) -> BTreeMap<SiteId, LineLoad> {
        let inner = self.0.lock();
        let connected = inner.sites.iter().filter(|(_, state)| state.connected);
        connected.map(|(site, state)| (site.clone(), state.line.unwrap_or_default())).collect()
    }

    /// The sites that are connected.
    pub fn connected(&self) -> BTreeSet<SiteId> {
        self.0.lock().connections.keys().cloned().collect()
    }

    /// These sites have a session with this node or another.
    pub fn note_sessions(&self, sites: &[SiteId]) {
        let mut inner = self.0.lock();
        sites.iter().for_each(|site| inner.stranded.note_session(site));
    }

    /// For how long a site has been heard although it has no session.
    pub fn stranded_for(&self, site: &SiteId) -> Option<Duration> {
        self.0.lock().stranded.lasted(site, wire::clock::now())
    }

    /// The number of other sites that are connected.
    pub fn count_other_connected(&self, site: &SiteId) -> usize {
        self.0.lock().connections.keys().filter(|other| *other != site).count()
    }

    pub fn count_connected(&self) -> usize {
        self.0.lock().connections.len()
    }

    /// Registers a connection. Returns the one that it replaces.
    pub fn register_connection(
        &self,
        site: &SiteId,
        connection: &quinn::Connection,
        hello: &Hello,
    ) -> (ConnectionTicket, Option<quinn::Connection>) {
        let mut inner = self.0.lock();
        inner.next += 1;
        let ticket = inner.next;
        let state = inner.sites.entry(site.clone()).or_default();
        state.connected = true;
        state.is_compared = false;
        state.since_us = wire::clock::wall();
        state.address = peer_address(connection).to_string();
        state.path = wire::id::check_slug(&hello.path).is_ok().then(|| hello.path.clone());
        state.detail.clear();
        state.restore_refused_us = UnixMicros::default();
        state.certificate_expires_us = peer_certificate_expiry(connection).unwrap_or_default();
        state.take_names(hello);
        state.connection = ticket;
        let now = boot();
        state.last_contact = now;
        if let Ok(origin) = OriginId::from_bytes(&hello.origin)
            && state.runs.handle_run(origin, &state.address.clone(), now)
        {
            tracing::error!(%site, twins = ?state.runs.duplicates(now), "two agents are running with the identity of this site: stop one of them");
        }
        (ConnectionTicket(ticket), inner.connections.insert(site.clone(), connection.clone()))
    }

    /// A connection for heartbeats has begun. It names the cameras to nodes at which the site has no session.
    pub fn note_hello(&self, site: &SiteId, hello: &Hello) {
        let mut inner = self.0.lock();
        let state = inner.sites.entry(site.clone()).or_default();
        if !state.connected {
            state.take_names(hello);
        }
    }

    /// A session was refused for the site's release. The status then shows the site with that reason.
    pub fn note_refusal(&self, site: &SiteId, hello: &Hello, why: &str) {
        let mut inner = self.0.lock();
        let state = inner.sites.entry(site.clone()).or_default();
        if !state.connected && state.detail != why {
            state.take_names(hello);
            state.since_us = wire::clock::wall();
            why.clone_into(&mut state.detail);
        }
    }

    /// Why footage of a site may be late, for display.
    pub fn delay_reason(&self, site: &SiteId) -> Option<String> {
        match self.0.lock().sites.get(site).filter(|state| state.had_session()) {
            Some(state) if state.connected => None,
            Some(state) => Some(format!("the site is not connected: {}", state.detail)),
            None => Some("the site has not connected since this hub was started".to_owned()),
        }
    }

    /// A connection has ended.
    pub fn unregister_connection(&self, site: &SiteId, ticket: ConnectionTicket, why: &str) {
        let mut inner = self.0.lock();
        let Some(state) = inner.sites.get_mut(site).filter(|state| state.connection == ticket.0) else {
            return;
        };
        state.connected = false;
        state.since_us = wire::clock::wall();
        state.last_contact = boot();
        why.clone_into(&mut state.detail);
        inner.connections.remove(site);
    }

    /// Applies a heartbeat from the machine with this certificate. `streams` are the names of its streams.
    pub fn handle_heartbeat(&self, shown: &SiteCertificate, streams: &[String], heartbeat: &Beat) {
        let outlook = heartbeat.outlook.as_ref().map(view::outlook);
        let (mut inner, now, site) = (self.0.lock(), wire::clock::wall(), &shown.site);
        if inner.certificates.get(site) != Some(&shown.issued) {
            inner.certificates.insert(site.clone(), shown.issued);
        }
        if let Some(since) = heartbeat.outlook.as_ref().and_then(|outlook| outlook.complete_since_us) {
            inner.complete_since.insert(site.clone(), UnixMicros(since).clamp_to_plausible());
        }
        inner.update_colocated(site, heartbeat, now);
        inner.stranded.note_heartbeat(site, wire::clock::now());
        let Some(state) = inner.sites.get_mut(site) else { return };
        state.last_beat_us = now;
        state.last_contact = boot();
        state.unacked = heartbeat.unacked_segments;
        state.live_lag_ms_p50 = heartbeat.live_lag_ms_p50;
        state.live_lag_ms_p99 = heartbeat.live_lag_ms_p99;
        if let Some(outlook) = outlook {
            state.outlook = outlook;
        }
        if let Some(reported) = heartbeat.outlook.as_ref().filter(|_| state.connected) {
            state.line =
                reported.line.as_ref().map(|line| LineLoad::from_report(line, reported.on_second_line));
            state.note_backlog(now, reported);
        }
        state.note_clock(site, heartbeat.clock_offset_us.map(ClockOffset));
        if !state.cameras.iter().map(|camera| &camera.stream).eq(streams) {
            state.cameras = streams.iter().map(|stream| StreamState::of(stream)).collect();
        }
        state.cameras.iter_mut().zip(&heartbeat.streams).for_each(|(camera, report)| camera.take(report));
    }

    pub fn handle_problems(&self, site: &SiteId, run: OriginId, list: &proto::SiteProblems) {
        let problems = ReportedProblem::all_from_proto(list);
        if let Some(state) = self.0.lock().sites.get_mut(site) {
            state.problems.replace(run, list.number, problems, boot());
        }
    }

    /// A heartbeat of this run keeps its list of problems valid. Returns that list's number, or 0 if there is none.
    pub fn confirm_problems(&self, site: &SiteId, run: OriginId) -> Option<u64> {
        self.0.lock().sites.get_mut(site).map(|state| state.problems.confirm(run, boot()))
    }

    /// What the site has told this node, if that still counts.
    pub fn reported_problems(&self, site: &SiteId) -> Vec<ReportedProblem> {
        self.0.lock().sites.get(site).map(|state| state.problems.at(boot())).unwrap_or_default()
    }

    /// When the certificate of the machine that was last heard for this site was issued. The control log learns
    /// this later.
    pub fn certificate(&self, site: &SiteId) -> Option<UnixMicros> {
        self.0.lock().certificates.get(site).copied()
    }

    /// Since when the site had all that it had recorded, when it was last heard.
    pub fn complete_since(&self, site: &SiteId) -> Option<UnixMicros> {
        self.0.lock().complete_since.get(site).copied()
    }

    /// Whether the site's last heartbeat named a stream that it receives, but can't write to its disk.
    pub fn has_unwritten_footage(&self, site: &SiteId) -> bool {
        let unwritten = [proto::RecordingState::DiskFull, proto::RecordingState::DiskFailed]
            .map(recorder::recording::virtual_server::state_name);
        let is_unwritten = |stream: &StreamState| unwritten.contains(&stream.state);
        self.0.lock().sites.get(site).is_some_and(|state| state.cameras.iter().any(is_unwritten))
    }

    pub fn set_compared(&self, site: &SiteId) {
        if let Some(state) = self.0.lock().sites.get_mut(site) {
            state.is_compared = true;
        }
    }

    /// What a site's machine records for another site, if its last report is recent.
    pub fn colocated_recording(&self, machine: &SiteId, site: &SiteId) -> Option<ColocatedRecording> {
        let report = self.0.lock().colocated_recordings.get(machine)?.get(site.as_str())?.recording.clone();
        (wire::clock::wall().since(report.heard_us) < REPORT_VALIDITY).then_some(report)
    }

    /// Likewise, by camera.
    pub fn colocated_findings(
        &self,
        machine: &SiteId,
        site: &SiteId,
    ) -> Option<BTreeMap<String, StreamFindings>> {
        self.colocated_recording(machine, site)?;
        Some(self.0.lock().colocated_recordings.get(machine)?.get(site.as_str())?.findings.clone())
    }

    /// Likewise, if it is the site's partner.
    pub fn partner_report(&self, machine: &SiteId, site: &SiteId) -> Option<Arc<proto::ColocatedSiteReport>> {
        self.colocated_recording(machine, site)?;
        self.0.lock().colocated_recordings.get(machine)?.get(site.as_str())?.of_partner.clone()
    }

    /// Whether this node has had a heartbeat of the site's own recorder lately.
    pub fn is_heard(&self, site: &SiteId) -> bool {
        let last = self.0.lock().sites.get(site).map(|state| state.last_beat_us);
        last.is_some_and(|last| wire::clock::wall().since(last) < REPORT_VALIDITY)
    }

    /// Whether the site has last named a release that gets no settings. False for a site that this node hasn't heard.
    pub fn is_too_old(&self, site: &SiteId) -> bool {
        self.0.lock().sites.get(site).is_some_and(|state| api::status::is_too_old(&state.software))
    }

    /// Footage has arrived. For forwarding hosts the time is remembered.
    pub fn note_footage(&self, by: &LedgerSender, now: BootInstant) {
        if by.host.is_some() {
            self.0.lock().brought.insert(by.clone(), now);
        }
    }

    /// When footage of a site last arrived from a host.
    pub fn last_footage(&self, site: &SiteId, host: &HostId) -> Option<BootInstant> {
        let by = LedgerSender { site: site.clone(), host: Some(host.to_string()) };
        self.0.lock().brought.get(&by).copied()
    }

    pub fn set_restore_progress(&self, site: &SiteId, report: RestoreProgress) {
        if let Some(state) = self.0.lock().sites.get_mut(site) {
            state.restoring = Some(report);
        }
    }

    /// Notes whether the site needs an approval for the footage that it asks for.
    pub fn set_needs_restore_approval(&self, site: &SiteId, needed: bool) {
        let (mut inner, now) = (self.0.lock(), wire::clock::wall());
        let Some(state) = inner.sites.get_mut(site) else { return };
        if needed && now.since(state.restore_refused_us) >= RESTORE_REQUEST_VALIDITY {
            tracing::warn!(
                %site,
                "the site needs approval to download footage recorded by its previous machine. If you trust its \
                 current machine, run `holdfast restore allow {site} --for 24h`"
            );
        }
        state.restore_refused_us = if needed { now } else { UnixMicros::default() };
    }

    pub fn add_received_bytes(&self, site: &SiteId, bytes: u64) {
        if let Some(state) = self.0.lock().sites.get_mut(site) {
            state.bytes_in += bytes;
            state.last_contact = boot();
        }
    }
}

impl SiteState {
    pub fn had_session(&self) -> bool {
        self.connection != 0
    }

    fn take_names(&mut self, hello: &Hello) {
        self.software.clone_from(&hello.software);
        self.names = hello.cameras.iter().map(|camera| (camera.id.clone(), camera.name.clone())).collect();
    }

    fn note_backlog(&mut self, now: UnixMicros, reported: &proto::Outlook) {
        let is_expected = reported.limited_by_plan || self.line.is_some_and(|line| line.is_thin());
        self.backlog.observe(now, reported.live_backlog_bytes.filter(|_| !is_expected));
    }

    /// Updates the clock offset, and logs when the clock becomes wrong or right again.
    fn note_clock(&mut self, site: &SiteId, offset: Option<ClockOffset>) {
        self.clock_offset_us = offset.map(|offset| offset.0);
        let Some(offset) = offset else { return };
        let is_wrong = offset.is_notable(self.clock_is_wrong);
        match (std::mem::replace(&mut self.clock_is_wrong, is_wrong), is_wrong) {
            (false, true) => tracing::warn!(
                %site,
                "the site's clock is {offset} compared to the hub's, so its recordings use the hub's time. \
                 Set the site's clock or enable NTP"
            ),
            (true, false) => {
                tracing::info!(%site, "the site's clock is back in sync with the hub's")
            }
            _ => {}
        }
    }
}

impl Inner {
    fn update_colocated(&mut self, machine: &SiteId, heartbeat: &Beat, now: UnixMicros) {
        if heartbeat.colocated.is_empty() {
            self.colocated_recordings.remove(machine);
            return;
        }
        let all = heartbeat
            .colocated
            .iter()
            .take(REPORTS_MAX)
            .map(|report| (report.site.clone(), ColocatedReport::of(report, now)));
        self.colocated_recordings.insert(machine.clone(), all.collect());
    }
}

impl StreamState {
    fn of(stream: &str) -> Self {
        Self {
            stream: stream.to_owned(),
            state: "unknown",
            last_durable_us: 0,
            detail: String::new(),
            findings: StreamFindings::default(),
            sent_without_detector: false,
            owed_entries: 0,
        }
    }

    /// Updates in place, since heartbeats arrive by the thousand.
    fn take(&mut self, report: &StreamBeat) {
        self.state = recorder::recording::virtual_server::state_name(report.state());
        self.last_durable_us = report.last_durable_us;
        self.detail.clone_from(&report.detail);
        (self.sent_without_detector, self.owed_entries) = (report.sent_without_detector, report.owed_entries);
        if let Some(findings) = report.findings.as_deref() {
            self.findings = findings.into();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_colocated_report_is_kept() {
        let (sites, machine) = (SiteRegistry::default(), SiteId::new("shop-2").unwrap());
        let site = |n: usize| SiteId::new(format!("other-{n}")).unwrap();
        let says = |count: usize| {
            let recorder = |state: proto::RecordingState, last_durable_us| proto::ColocatedCamera {
                recorder: Some(proto::StreamBeat {
                    state: state.into(),
                    last_durable_us,
                    ..Default::default()
                }),
                ..Default::default()
            };
            let cameras = [
                recorder(proto::RecordingState::Recording, 9),
                recorder(proto::RecordingState::Down, 3),
                recorder(proto::RecordingState::Recording, 11),
                proto::ColocatedCamera::default(),
            ];
            let beside = |n| proto::ColocatedSiteReport {
                site: site(n).to_string(),
                cameras: cameras.to_vec(),
                ..Default::default()
            };
            let heartbeat = Beat { colocated: (0..count).map(beside).collect(), ..Beat::default() };
            let shown = SiteCertificate { site: machine.clone(), issued: UnixMicros(1) };
            sites.handle_heartbeat(&shown, &[], &heartbeat);
        };
        assert_eq!(sites.colocated_recording(&machine, &site(0)), None);
        says(REPORTS_MAX + 1);
        let report = sites.colocated_recording(&machine, &site(0)).unwrap();
        assert_eq!((report.cameras, report.recording, report.last_durable_us), (4, 2, UnixMicros(9)));
        assert_eq!(
            sites.colocated_recording(&machine, &site(REPORTS_MAX)),
            None,
            "more than anybody may name"
        );
        assert_eq!(sites.colocated_recording(&site(0), &machine), None);
        says(0);
        assert_eq!(sites.colocated_recording(&machine, &site(0)), None);
    }
}
