//! Folds the problems of a status into troubles: one for each thing that somebody has to repair.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use api::status::{CameraRecording, HubStatus, NodeState, Problem, ProblemKind as Kind, Severity};
use wire::UnixMicros;

use crate::site_facts::{Plan, SiteFacts};
use crate::subject::Subject;

/// The time that sites get to find their keeper again after its start.
const RECONNECTING: Duration = Duration::from_secs(30);

/// All that is wrong at one instant.
#[derive(Clone, Debug, Default)]
pub struct Troubles {
    /// By a key that stays the same while their problems come and go.
    pub by_key: BTreeMap<String, Trouble>,
    pub(crate) labels: BTreeMap<String, BTreeMap<String, String>>,
    /// Their other problems can't be seen now.
    hidden_sites: BTreeSet<String>,
    silent_nodes: BTreeSet<String>,
}

#[derive(Clone, Debug)]
pub struct Trouble {
    pub subject: Subject,
    /// Never empty.
    pub problems: Vec<Problem>,
    /// It was to be expected.
    pub is_planned: bool,
    /// These two only if it is about a whole site.
    pub(crate) site_name: Option<String>,
    pub(crate) is_recorder_down: bool,
}

impl Trouble {
    pub fn severity(&self) -> Severity {
        self.problems.iter().map(|problem| problem.severity).min().unwrap_or(Severity::Notice)
    }
}

impl Troubles {
    /// `status` must be diagnosed.
    pub fn fold(status: &HubStatus, facts: &dyn Fn(&str) -> SiteFacts, now: UnixMicros) -> Self {
        let silent = status.nodes.iter().filter(|node| node.state != NodeState::Up);
        let mut troubles =
            Self { silent_nodes: silent.map(|node| node.name.clone()).collect(), ..Self::default() };
        let mut by_site: BTreeMap<&str, Vec<&Problem>> = BTreeMap::new();
        for problem in &status.problems {
            // Neither a site's state nor its planned outage has a part in a deletion at the hub.
            match problem.site.as_ref().filter(|_| problem.kind != Kind::DeletionWaits) {
                Some(site) => by_site.entry(site).or_default().push(problem),
                None => troubles.add(troubles.subject_at_hub(problem), problem.clone(), false),
            }
        }
        for (name, problems) in by_site {
            let site = SiteView::new(status, name, facts(name), &troubles.silent_nodes, now);
            for problem in problems {
                let (subject, mut problem) = (site.subject(problem), problem.clone());
                let is_of_site = matches!(subject, Subject::Site(_));
                // Nothing is lost yet, but somebody has to go there.
                if is_of_site && problem.kind.is_of_recording() && site.facts.plan != Plan::Failover {
                    problem.severity = problem.severity.min(Severity::Warning);
                }
                let is_planned = match (&subject, site.facts.plan) {
                    (Subject::Node(_), _) => false,
                    _ if problem.kind.announces_destruction() || problem.kind.is_of_approvals() => false,
                    (_, Plan::Outage) => true,
                    (_, Plan::Failback) => is_of_site,
                    _ => is_of_site && site.is_reconnecting,
                };
                troubles.add(subject, problem, is_planned);
            }
            if let Some(trouble) = troubles.by_key.get_mut(&Subject::Site(name.to_owned()).key()) {
                trouble.site_name = status.names.get(name).and_then(|names| names.site.clone());
                trouble.is_recorder_down = status.recording.get(name).is_some_and(|site| site.recorder_down);
            }
            if site.is_away {
                troubles.hidden_sites.insert(name.to_owned());
            }
            troubles.labels.insert(name.to_owned(), site.facts.labels);
        }
        troubles
    }

    /// All that a node without a majority can be sure of.
    pub fn of_lone_node(status: &HubStatus) -> Self {
        let mut troubles = Self::default();
        let of_kind = |kind| status.problems.iter().find(|problem| problem.kind == kind);
        if let Some(problem) = of_kind(Kind::NoMajority).or_else(|| of_kind(Kind::NodeOutside)) {
            let (id, node) = (format!("{}-{}", problem.id, status.name), Some(status.name.clone()));
            let subject = Subject::Single { id, kind: Kind::NoMajority, site: None, camera: None, node };
            troubles.add(subject, problem.clone(), false);
        }
        troubles
    }

    /// False also if a larger trouble keeps it from being seen.
    pub fn is_gone(&self, subject: &Subject) -> bool {
        let is_hidden = match subject {
            Subject::Node(_) | Subject::Single { kind: Kind::DeletionWaits, .. } => false,
            Subject::Single { kind, .. } if kind.is_of_approvals() => false,
            _ if subject.site().is_some_and(|site| self.hidden_sites.contains(site)) => true,
            Subject::Site(_) | Subject::Camera { .. } => false,
            Subject::Single { site: Some(site), camera: Some(camera), .. } => {
                let camera = Subject::Camera { site: site.clone(), camera: camera.clone() };
                let is_dead =
                    |trouble: &Trouble| trouble.problems.iter().any(|one| one.kind.is_of_recording());
                self.by_key.get(&camera.key()).is_some_and(is_dead)
            }
            Subject::Single { node: Some(node), .. } => self.silent_nodes.contains(node),
            Subject::Single { kind, .. } => needs_all_nodes(*kind) && !self.silent_nodes.is_empty(),
        };
        !is_hidden && !self.by_key.contains_key(&subject.key())
    }

    fn add(&mut self, subject: Subject, problem: Problem, is_planned: bool) {
        let new =
            Trouble { subject, problems: Vec::new(), is_planned, site_name: None, is_recorder_down: false };
        self.by_key.entry(new.subject.key()).or_insert(new).problems.push(problem);
    }

    fn subject_at_hub(&self, problem: &Problem) -> Subject {
        let node = match problem.kind {
            Kind::NodeDown | Kind::NodeNotKnown => problem.node.as_ref(),
            Kind::MajorityAtRisk | Kind::NoIssuer | Kind::StoreBehind => self.silent_nodes.first(),
            _ => None,
        };
        node.map_or_else(|| Subject::single(problem), |node| Subject::Node(node.clone()))
    }
}

struct SiteView<'a> {
    name: &'a str,
    facts: SiteFacts,
    /// Cameras that aren't recorded at the site although its recorder works.
    dead_cameras: BTreeSet<&'a str>,
    /// Its recorder is lost, or a standby has authority.
    is_out: bool,
    /// It tells the hub nothing about itself.
    is_away: bool,
    /// The silent node that explains why its footage doesn't arrive.
    blamed_node: Option<String>,
    is_reconnecting: bool,
}

impl<'a> SiteView<'a> {
    fn new(
        status: &'a HubStatus,
        name: &'a str,
        facts: SiteFacts,
        silent_nodes: &BTreeSet<String>,
        now: UnixMicros,
    ) -> Self {
        let (recording, link) = (status.recording.get(name), status.sites.get(name));
        let cameras = recording.map_or(&[][..], |site| &site.cameras);
        let is_at_site = |camera: &CameraRecording| camera.is_well();
        let is_connected = link.is_none_or(|link| link.connected);
        let keeper = link.and_then(|link| link.keeper.as_ref());
        let silent_keeper = keeper.filter(|keeper| silent_nodes.contains(*keeper));
        let works = recording.is_some_and(|site| site.recorder_works());
        // A standby also helps a working recorder with single cameras, even if those are all that it has.
        let is_lost = !works && cameras.iter().any(|camera| camera.recorded_now != Some(true));
        let is_taken_over = recording.is_some_and(|site| site.authority_at_standby.is_some());
        let is_out = is_lost || is_taken_over;
        let is_dead = |camera: &&CameraRecording| camera.is_at_fault() || !is_out && !is_at_site(camera);
        let has_just_started = status.nodes.iter().any(|node| {
            Some(&node.name) == keeper && node.since_us.is_some_and(|since| now.since(since) < RECONNECTING)
        });
        let former_keeper = silent_nodes.first().filter(|_| facts.is_displaced);
        Self {
            name,
            dead_cameras: cameras.iter().filter(is_dead).map(|camera| camera.id.as_str()).collect(),
            is_out,
            is_away: is_lost || !is_connected || is_taken_over && !facts.is_returning,
            blamed_node: silent_keeper.or(former_keeper).filter(|_| !is_out).cloned(),
            is_reconnecting: has_just_started && !is_out,
            facts,
        }
    }

    fn subject(&self, problem: &Problem) -> Subject {
        let (kind, site) = (problem.kind, self.name.to_owned());
        let is_of_stream = matches!(kind, Kind::StreamNotRecorded | Kind::CameraCertificateChanged);
        let comes_with_it = is_of_stream
            || matches!(kind, Kind::StandbyFails | Kind::FramesLost | Kind::BacklogGrows)
            || matches!(kind, Kind::GatewayUnavailable | Kind::GatewayWithoutProofs);
        match (&problem.camera, &self.blamed_node) {
            // A site's own words must not change what is told about the hub's findings.
            _ if problem.reported_kind.is_some() => Subject::single(problem),
            (Some(camera), _) if self.dead_cameras.contains(camera.as_str()) => {
                Subject::Camera { site, camera: camera.clone() }
            }
            (_, Some(node)) if kind.is_of_link() => Subject::Node(node.clone()),
            _ if kind.is_of_link() || kind.is_of_recording() => Subject::Site(site),
            _ if comes_with_it && self.is_out && self.is_away => Subject::Site(site),
            (Some(camera), _) if is_of_stream => Subject::Camera { site, camera: camera.clone() },
            _ => Subject::single(problem),
        }
    }
}

/// Problems of the whole hub that any one node may be the only one to report.
fn needs_all_nodes(kind: Kind) -> bool {
    matches!(kind, Kind::MajorityAtRisk | Kind::NoIssuer | Kind::AlertRulesDiffer | Kind::CertificateEnds)
        || kind == Kind::PublicCertificate
        || matches!(kind, Kind::StoreFailing | Kind::StoreBehind | Kind::StoreIndexIncomplete)
        || matches!(kind, Kind::StoreObjectsLost | Kind::StoreExpiryFailing | Kind::StoreScrubFailing)
        || matches!(kind, Kind::StoreUnprotected | Kind::StoreKeepsDeleted | Kind::StoreLifecycleRule)
}
