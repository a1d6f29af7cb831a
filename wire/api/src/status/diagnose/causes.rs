//! Finds the problems that have one cause, so that pages and text can show them as one.

use std::collections::BTreeMap;

use crate::status::hub::SiteLink;
use crate::status::problem::{Problem, ProblemKind as Kind};
use crate::status::recording::SiteRecording;

/// The problems that stand for others.
#[derive(Default)]
struct Leads<'a> {
    /// By site: the most urgent one about the cameras of a recorder that doesn't work.
    recorders: BTreeMap<&'a str, &'a Problem>,
    /// By site and camera.
    cameras: BTreeMap<(&'a str, &'a str), &'a Problem>,
    /// By node.
    nodes: BTreeMap<&'a str, &'a Problem>,
    /// By site: a budget that is used up.
    budgets: BTreeMap<&'a str, &'a Problem>,
}

/// Sets `part_of`, unless a problem's diagnosis has found its cause already.
pub(crate) fn link_causes(
    problems: &mut [Problem],
    recording: &BTreeMap<String, SiteRecording>,
    links: &BTreeMap<String, SiteLink>,
) {
    let leads = Leads::of(problems, recording);
    let ids = Vec::from_iter(problems.iter().map(|one| leads.lead(one, links).map(|lead| lead.id.clone())));
    for (problem, id) in problems.iter_mut().zip(ids) {
        problem.part_of = problem.part_of.take().or(id);
    }
}

impl<'a> Leads<'a> {
    fn of(problems: &'a [Problem], recording: &BTreeMap<String, SiteRecording>) -> Self {
        let mut leads = Self::default();
        for problem in problems {
            if let (Kind::NodeDown, Some(node)) = (problem.kind, problem.node.as_deref()) {
                leads.nodes.insert(node, problem);
            }
            if let (Kind::LineBudgetUsedUp, Some(site)) = (problem.kind, problem.site.as_deref()) {
                leads.budgets.insert(site, problem);
            }
            let (Some(site), true) = (problem.site.as_deref(), problem.kind.is_of_recording()) else {
                continue;
            };
            if recording.get(site).is_some_and(|site| !site.recorder_works()) {
                let lead = leads.recorders.entry(site).or_insert(problem);
                if problem.urgency() < lead.urgency() {
                    *lead = problem;
                }
            } else if let Some(camera) = problem.camera.as_deref() {
                leads.cameras.insert((site, camera), problem);
            }
        }
        leads
    }

    fn lead(&self, problem: &Problem, links: &BTreeMap<String, SiteLink>) -> Option<&'a Problem> {
        let kind = problem.kind;
        if kind == Kind::MajorityAtRisk {
            return self.nodes.values().next().copied();
        }
        let site = problem.site.as_deref()?;
        if let Some(lead) = self.recorders.get(site).copied() {
            // Cameras with the same kind of problem stay equals. Pages and text count them.
            let follows = (kind.is_of_recording() && kind != lead.kind)
                || kind.is_of_link()
                || matches!(kind, Kind::StreamNotRecorded | Kind::ArchiveStopped | Kind::DiskFull);
            return follows.then_some(lead);
        }
        match kind {
            Kind::StreamNotRecorded | Kind::StandbyFails | Kind::CameraCertificateChanged => {
                self.cameras.get(&(site, problem.camera.as_deref()?)).copied()
            }
            Kind::SiteAway | Kind::ArrivalNotKnown => {
                let link = links.get(site).filter(|link| link.interruption.is_some())?;
                self.nodes.get(link.keeper.as_deref()?).copied()
            }
            // The site chooses the severity of what it reports, and must not play down the hub's finding.
            Kind::BacklogGrows => {
                self.budgets.get(site).copied().filter(|lead| lead.severity == problem.severity)
            }
            _ => None,
        }
    }
}
