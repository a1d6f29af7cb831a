//! Operational faults at a site: shutdowns, cameras that hang or refuse sessions, full disks, invalid certificates and
//! configuration changes.

use std::time::Duration;

use decide::control::{BitsPerSecond, ControlCommand, SiteSpec, StandbyTier};
use decide::heartbeat::ShutdownNotice;
use wire::UnixMicros;
use wire::proto::GapCause;

use crate::control::setup;
use crate::event::Event;
use crate::fault::Fault;
use crate::indices::{HubIx, NodeIx, SiteIx};
use crate::model::disk::WriteError;
use crate::time::{Time, secs};
use crate::world::World;

/// Time allowed for recording to resume after a full disk has space again.
const AFTER_FULL: Duration = secs(5);
const RAIN_FACTOR: u64 = 10;

impl World {
    /// Announces a graceful shutdown to every reachable hub node.
    pub(super) fn announce_shutdown(&mut self, node: NodeIx) {
        let Some(site) = self.site_at(node).filter(|_| !self.stage.node(node).paused) else { return };
        let Some(origin) = self.places[site.index()].run.as_ref().map(|run| run.origin) else { return };
        let name = self.names.sites[site.index()].clone();
        for hub in self.hub_ixs() {
            if self.stage.net.flows(node, self.hub_node(hub)) && self.is_admitted(site, hub) {
                self.with_core(hub, |core, now, _| {
                    core.handle_goodbye(now, &name, origin, ShutdownNotice::Shutdown)
                });
            }
        }
    }

    /// Changes a camera's password, which ends its sessions.
    pub(super) fn camera_refuses(&mut self, site: SiteIx, camera: usize) {
        self.sites[site.index()].cameras[camera].refuse(self.stage.now);
        self.sessions_end(site, camera, self.stage.now, GapCause::CameraRefused);
    }

    /// Unfreezes a camera and ends its old sessions.
    pub(super) fn camera_thaws(&mut self, site: SiteIx, camera: usize) {
        let since = self.sites[site.index()].cameras[camera].frozen;
        self.sites[site.index()].cameras[camera].thaw(self.stage.now);
        if let Some(since) = since.filter(|_| self.sites[site.index()].cameras[camera].frozen.is_none()) {
            self.sessions_end(site, camera, since, GapCause::CameraDown);
        }
    }

    pub(super) fn fill_disk(&mut self, node: NodeIx) {
        self.stage.node_mut(node).disk_full += 1;
        self.update_disk_full(node);
    }

    pub(super) fn empty_disk(&mut self, node: NodeIx) {
        self.stage.node_mut(node).disk_full -= 1;
        self.update_disk_full(node);
    }

    fn update_disk_full(&mut self, node: NodeIx) {
        let (now, full) = (self.stage.now, self.stage.node(node).disk_full > 0);
        for place in self.places.iter_mut().filter(|place| place.node == node) {
            let trouble = full.then_some(WriteError::Full);
            let before = std::mem::replace(&mut place.archive.disk.trouble, trouble);
            if place.site.node() != node || before == trouble {
                continue;
            }
            for refused in &mut self.sites[place.site.index()].refused {
                match full {
                    true => refused.push((now - self.stage.params.fragment, Time::NEVER)),
                    false => {
                        if let Some(last) = refused.iter_mut().rfind(|span| span.1 == Time::NEVER) {
                            last.1 = now + AFTER_FULL;
                        }
                    }
                }
            }
        }
    }

    /// Revokes a site's machine, as if stolen. It keeps recording, but its footage no longer counts.
    pub(super) fn revoke_machine(&mut self, site: SiteIx) {
        let until = Some(self.sites[site.index()].certificate);
        let site = self.names.sites[site.index()].clone();
        self.propose_directly(ControlCommand::RevokeSite { site, until });
    }

    /// Replaces a site's machine with one that has a new certificate.
    pub(super) fn replace_machine(&mut self, site: SiteIx) {
        self.stop_process(site.node(), true);
        let certificate = &mut self.sites[site.index()].certificate;
        *certificate = UnixMicros(certificate.0 + 1);
        self.stage.after(secs(1), Event::Start(site.node()));
    }

    /// Whether this hub node accepts the site's certificate.
    pub fn is_admitted(&self, site: SiteIx, hub: HubIx) -> bool {
        let own = &self.sites[site.index()];
        let known = self.hubs[hub.index()].state.site(&self.names.sites[site.index()]);
        own.expired == 0 && known.is_none_or(|known| known.trusts(own.certificate))
    }

    /// Registers each connected site's configuration in the log, like `dc-hub/takeover/src/quorum/registration.rs`.
    pub fn register_sites(&mut self) {
        for site in self.site_ixs() {
            let keeper = self.vaults[self.vault_of(site).index()].node;
            let Some(hub) = self.hub_of(keeper).filter(|hub| self.can_connect(site, *hub)) else { continue };
            let (name, cameras) =
                (self.names.sites[site.index()].clone(), self.names.cameras[site.index()].clone());
            self.with_core(hub, |core, _, _| core.handle_cameras(&name, cameras.iter().cloned().collect()));
            if let Some(command) = self.next_registration(site) {
                self.propose_directly(command);
            }
        }
    }

    /// Whether the site's agent and this hub node are both running and able to connect.
    pub fn can_connect(&self, site: SiteIx, hub: HubIx) -> bool {
        let (home, there) = (site.node(), self.hub_node(hub));
        let awake = |node| self.stage.node(node).up && !self.stage.node(node).paused;
        awake(home) && awake(there) && self.stage.net.flows(home, there) && self.is_admitted(site, hub)
    }

    fn next_registration(&self, site: SiteIx) -> Option<ControlCommand> {
        let own = &self.sites[site.index()];
        let name = self.names.sites[site.index()].clone();
        let known = self.newest_state().site(&name)?;
        let tier = if own.unprotected > 0 { StandbyTier::None } else { StandbyTier::Warm };
        let thin = self.active_faults().find_map(|fault| match fault {
            Fault::Thin(of, mbit) if *of == site => Some(u64::from(*mbit)),
            _ => None,
        });
        let uplink = BitsPerSecond(thin.unwrap_or(setup::UPLINK_MBIT) * setup::MEGABIT);
        if known.spec.tier != tier || known.spec.uplink != uplink {
            let spec = SiteSpec { tier, uplink, ..known.spec.clone() };
            return Some(ControlCommand::SetSite { site: name, spec });
        }
        // A site without a standby registers no cameras.
        let mut cameras = match tier {
            StandbyTier::None => Default::default(),
            _ => setup::cameras(&self.stage.params, &self.names, site.index()),
        };
        if self.active_faults().any(|fault| *fault == Fault::Rain(site)) {
            cameras.values_mut().for_each(|camera| camera.main_rate.0 *= RAIN_FACTOR);
        }
        let new = known.cameras != cameras || known.certificate != own.certificate;
        new.then(|| ControlCommand::SetSiteConfig {
            site: name,
            revision: known.revision + 1,
            cameras,
            log_ins_since: None,
            certificate: own.certificate,
        })
    }
}
