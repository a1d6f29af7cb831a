//! Which node keeps a site, and which others have footage of it.

use std::sync::Arc;

use super::{Applied, CommandRefusal, ControlState, SiteRecord};
use crate::control::{FootagePeriod, LogPosition, NodeRole};
use crate::ids::{NodeId, SiteId};

impl ControlState {
    pub(super) fn set_vault(&mut self, name: &SiteId, node: NodeId) -> Applied {
        self.check_can_keep(node)?;
        let site = self.active_site_mut(name)?;
        site.vault = Some(node);
        site.elsewhere.remove(&node);
        Ok(Vec::new())
    }

    pub(super) fn move_vault(&mut self, at: LogPosition, name: &SiteId, from: NodeId, to: NodeId) -> Applied {
        self.check_can_keep(to)?;
        match self.known_site(name)?.vault {
            keeper if keeper == Some(to) => return Err(CommandRefusal::NoChange),
            keeper if keeper != Some(from) => return Err(CommandRefusal::KeeperChanged(name.clone())),
            _ => {}
        }
        let is_member = self.check_node(from).is_ok();
        let site = self.known_site_mut(name)?;
        site.vault = Some(to);
        site.elsewhere.remove(&to);
        if is_member {
            site.elsewhere.insert(from, FootagePeriod::all_before(at.time));
        }
        Ok(Vec::new())
    }

    pub(super) fn set_elsewhere(
        &mut self,
        name: &SiteId,
        node: NodeId,
        period: Option<FootagePeriod>,
    ) -> Applied {
        let site = self.known_site(name)?;
        if site.elsewhere.get(&node) == period.as_ref() {
            return Err(CommandRefusal::NoChange);
        }
        if site.vault == Some(node) {
            return Err(CommandRefusal::KeeperChanged(name.clone()));
        }
        match period {
            Some(period) => {
                self.check_can_keep(node)?;
                self.known_site_mut(name)?.elsewhere.insert(node, period)
            }
            None => self.known_site_mut(name)?.elsewhere.remove(&node),
        };
        Ok(Vec::new())
    }

    /// Nobody can ask a removed node for footage.
    pub(super) fn forget_footage_at(&mut self, removed: NodeId) {
        for site in self.sites.values_mut().filter(|site| site.elsewhere.contains_key(&removed)) {
            Arc::make_mut(site).elsewhere.remove(&removed);
        }
    }

    fn check_can_keep(&self, node: NodeId) -> Result<(), CommandRefusal> {
        self.check_node(node)?;
        match self.nodes.get(&node).is_some_and(|node| node.role == NodeRole::Witness) {
            true => Err(CommandRefusal::NodeIsWitness(node)),
            false => Ok(()),
        }
    }

    /// Also one that is out of service, since its footage is kept.
    fn known_site(&self, name: &SiteId) -> Result<&SiteRecord, CommandRefusal> {
        self.site(name).ok_or_else(|| CommandRefusal::UnknownSite(name.clone()))
    }

    fn known_site_mut(&mut self, name: &SiteId) -> Result<&mut SiteRecord, CommandRefusal> {
        self.sites.get_mut(name).map(Arc::make_mut).ok_or_else(|| CommandRefusal::UnknownSite(name.clone()))
    }
}
