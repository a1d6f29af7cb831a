//! What people do: they found the hub, and place and release holds.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result};
use control_log::{ControlLog, Member, TwoVoterPolicy};
use custody::storage::keys::seal_for;
use hub_decide::HostId;
use hub_decide::control::store_keys::StoreKeyCommand;
use hub_decide::control::{
    BitsPerSecond, CameraSpec, ControlCommand, FailbackPolicy, HoldId, HoldSpec, HostKind, HostSpec,
    NodeRole, RecordingLoad, SiteSpec, StandbyTier,
};
use wire::UnixMicros;

use super::client;
use super::event::{Event, PromisedHold};
use super::network::node_id;
use super::node::node_name;
use super::world::{SITES, Site, StoreWorld};
use crate::mutant::Mutant;
use crate::time::secs;

const RATE: BitsPerSecond = BitsPerSecond(1_000_000);
const BY: &str = "simulator";

impl StoreWorld {
    pub(super) fn found_hub(&mut self) -> Result<()> {
        let member =
            |node| Member { role: NodeRole::Full, name: node_name(node), address: format!("h{node}:7443") };
        let members: BTreeMap<_, _> =
            (0..self.nodes.len()).map(|node| (node_id(node), member(node))).collect();
        let mut commands = vec![self.store_init()?];
        for site in &self.sites {
            commands.extend(registration(site)?);
            // Among several nodes, the keepers choose.
            let only = ControlCommand::SetVault { site: site.name.clone(), node: node_id(0) };
            commands.extend((self.nodes.len() == 1).then_some(only));
        }
        let running = self.nodes[0].running.as_ref().context("the first node isn't running")?;
        let (log, bucket) = (running.parts.log.clone(), client::bucket(0, &self.outbox));
        let installation = self.bucket.keyring.installation().to_owned();
        let founding = running.process.handle().spawn(async move {
            bucket.write_marker(&installation).await?;
            log.bootstrap(members, TwoVoterPolicy::Refuse).await?;
            log.leadership().wait_for(|leadership| leadership.leader.is_some()).await?;
            for command in commands {
                log.propose(command).await?.outcome?;
            }
            anyhow::Ok(())
        });
        self.finish(founding, Self::step)?
    }

    fn store_init(&self) -> Result<ControlCommand> {
        let (keyring, mut holders) = (&self.bucket.keyring, BTreeMap::new());
        let public_key =
            |node: usize| self.nodes[node].installed.identity.opening_key().sealing_key().to_text();
        for node in 0..self.nodes.len() {
            holders
                .insert(node_id(node), seal_for(keyring.installation(), keyring.keys(), &public_key(node))?);
        }
        let (installation, key) = (keyring.installation().to_owned(), keyring.keys()[0].id);
        Ok(ControlCommand::StoreKeys(StoreKeyCommand::Init {
            installation,
            recovery_key: public_key(0),
            key,
            holders,
        }))
    }

    /// Places a hold on footage that is about to expire, or has just, or releases one.
    pub(super) fn change_holds(&mut self) {
        let site = self.chance.below(SITES);
        if self.chance.permille(200) {
            let Some((hold, _)) = self.sites[site].holds.pop_first() else { return };
            self.log_line(|| format!("hold {hold} is released"));
            let release =
                ControlCommand::ReleaseHold { site: self.sites[site].name.clone(), hold, by: BY.to_owned() };
            return self.at_some_node(|log| async move { log.propose(release).await.ok().map(drop) });
        }
        let now = self.time.wall();
        let from = now - (self.settings.retention + self.chance.span(Duration::ZERO, secs(40))) + secs(10);
        let camera = self.chance.pick(&self.sites[site].cameras).clone();
        let spec = HoldSpec {
            cameras: self.chance.coin().then_some(camera).into_iter().collect(),
            from,
            to: from + self.chance.span(secs(1), secs(12)),
            until: now + self.chance.span(secs(20), secs(150)),
            reason: "a theft".to_owned(),
            by: BY.to_owned(),
        };
        self.place(site, spec);
    }

    /// Otherwise all footage would expire before the end, and there would be nothing to read.
    pub(super) fn hold_everything(&mut self) {
        let (now, hour) = (self.time.wall(), secs(3600));
        for site in 0..SITES {
            if !self.sites[site].holds.values().any(|hold| hold.spec.to > now) {
                let (reason, by) = ("the end".to_owned(), BY.to_owned());
                let cameras = Default::default();
                self.place(
                    site,
                    HoldSpec { cameras, from: now - hour, to: now + hour, until: now + 2 * hour, reason, by },
                );
            }
        }
    }

    fn place(&mut self, site: usize, spec: HoldSpec) {
        let (name, outbox, mutant) = (self.sites[site].name.clone(), self.outbox.clone(), self.mutant);
        let unplaced = HoldId(self.new_id());
        self.at_some_node(|log| async move {
            let mut id = unplaced;
            if mutant != Some(Mutant::UncommittedHold) {
                let placed = log
                    .propose(ControlCommand::PlaceHold { site: name.clone(), order: spec.clone() })
                    .await
                    .ok()?;
                id = placed.outcome.is_ok().then_some(HoldId(placed.index))?;
                log.wait_for(|state| state.at().is_some_and(|at| at.index >= id.0)).await;
            }
            let certain_from = log.state().hold_certain_from(&name, id).cloned().unwrap_or_default();
            outbox
                .send(Event::Promised { site, id, hold: Box::new(PromisedHold { spec, certain_from }) })
                .ok()
        });
    }

    /// Nothing happens if that node is dead.
    fn at_some_node<F: Future<Output = Option<()>> + Send + 'static>(
        &mut self,
        ask: impl FnOnce(ControlLog) -> F,
    ) {
        if let Some(running) = &self.chance.pick(&self.nodes).running {
            running.process.handle().spawn(ask(running.parts.log.clone()));
        }
    }
}

fn registration(Site { name, cameras, .. }: &Site) -> Result<[ControlCommand; 3]> {
    let (home, site) = (HostId::new(name.as_str())?, name.clone());
    let capacity = RecordingLoad { streams: 100, rate: RATE };
    let host = HostSpec {
        kind: HostKind::Site(site.clone()),
        capacity,
        domain: name.to_string(),
        draining: false,
        sites_at_once: None,
    };
    let spec = SiteSpec {
        home: home.clone(),
        priority: 5,
        tier: StandbyTier::Warm,
        failback: FailbackPolicy::Manual,
        uplink: RATE,
        streams_max: u32::MAX,
        prefer: Vec::new(),
    };
    let camera = CameraSpec { priority: 5, main_rate: RATE, sub_rate: None, single_session: false };
    let cameras = cameras.iter().map(|id| (id.clone(), camera)).collect();
    Ok([
        ControlCommand::SetHost { host: home, spec: host },
        ControlCommand::SetSite { site: site.clone(), spec },
        ControlCommand::SetSiteConfig {
            site,
            revision: 1,
            cameras,
            log_ins_since: None,
            certificate: UnixMicros(1),
        },
    ])
}
