//! The next step of each site that isn't set up yet. Pure.

use std::collections::{BTreeMap, BTreeSet};

use api::status::{NextStep, Rollout, SetUpStep, SiteLink};
use decide::SiteId;
use decide::control::ControlState;
use decide::control::join::Invitation;
use wire::UnixMicros;

use super::delivery::{Contact, waits_for};
use super::present::{self, Present};
use super::settings::shown_labels;

/// What the control log doesn't say.
pub struct Sight<'a> {
    pub links: &'a BTreeMap<SiteId, SiteLink>,
    pub has_majority: bool,
    /// Sites with a camera whose address their standby may not connect to.
    pub forbidden: BTreeSet<SiteId>,
    pub now: UnixMicros,
}

struct Steps<'a> {
    state: &'a ControlState,
    sight: &'a Sight<'a>,
    /// Whether the latest join command of a site still works, unless it was used or cancelled.
    commands: BTreeMap<&'a SiteId, bool>,
    /// Machines that record for other sites, and so may need no cameras of their own.
    hosts: BTreeSet<&'a str>,
}

pub fn rollout(state: &ControlState, sight: &Sight<'_>) -> Rollout {
    let unused = state.joins().tokens.iter().filter(|token| token.used.is_none() && !token.cancelled);
    let commands = unused.filter_map(|token| match &token.invitation {
        Invitation::Site(invitation) => Some((&invitation.site, token.check_usable(sight.now).is_ok())),
        Invitation::Node(_) | Invitation::Gateway(_) => None,
    });
    let hosts = state.sites().iter().flat_map(|(id, site)| {
        let partner = state.planned_partner(id).map(|partner| partner.site.as_str());
        site.colocated_hosts.iter().map(|host| host.as_str()).chain(partner)
    });
    let steps = Steps { state, sight, commands: commands.collect(), hosts: hosts.collect() };
    present::sites(state).map(|site| (site.id.to_string(), steps.next(&site))).collect()
}

impl Steps<'_> {
    fn next(&self, site: &Present) -> Option<NextStep> {
        let (step, detail) =
            if site.has_joined() { self.after_joining(site)? } else { self.before_joining(&site.id) };
        let labels = shown_labels(&site.labels);
        Some(NextStep { step, detail, labels, waiting_cameras: site.count_waiting_cameras() })
    }

    fn before_joining(&self, site: &SiteId) -> (SetUpStep, String) {
        match self.commands.get(site) {
            Some(true) => (SetUpStep::Join, String::new()),
            _ if self.state.joins().sites.contains_key(site) => (SetUpStep::Connect, String::new()),
            Some(false) => (SetUpStep::Invite, "its join command has expired".to_owned()),
            None => (SetUpStep::Invite, String::new()),
        }
    }

    fn after_joining(&self, site: &Present) -> Option<(SetUpStep, String)> {
        if let Some(why) = site.rejection() {
            return Some((SetUpStep::CorrectCameras, why.to_string()));
        }
        if site.count_waiting_cameras() > 0 {
            let contact = Contact::new(self.sight.links.get(&site.id), self.sight.has_majority);
            return Some((
                SetUpStep::WaitForCameras,
                waits_for(self.state, site, contact).unwrap_or_default(),
            ));
        }
        let catalog = site.mirror.map(|mirror| &mirror.catalog);
        if catalog.is_some_and(|catalog| catalog.cameras.is_empty() && catalog.in_file.is_empty()) {
            return (!self.hosts.contains(site.id.as_str())).then(|| (SetUpStep::AddCameras, String::new()));
        }
        // With a gateway, the standby needs no route of its own.
        let needs_route = self.state.joins().gateways_of(&site.id).next().is_none();
        (needs_route && self.sight.forbidden.contains(&site.id))
            .then(|| (SetUpStep::AllowNetwork, String::new()))
    }
}
