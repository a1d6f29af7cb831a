//! The start of a run: builds the world, fills the log and starts every process.

use std::collections::BTreeSet;
use std::rc::Rc;

use decide::fence::EpochFence;
use wire::VaultId;

use crate::chance::Chance;
use crate::control::setup;
use crate::event::Event;
use crate::fault::{ScheduledFault, text};
use crate::indices::{HubIx, NodeIx, SiteIx};
use crate::model::camera::Camera;
use crate::model::clock::Clock;
use crate::mutant::Mutant;
use crate::node::Node;
use crate::oracle::Oracle;
use crate::params::Params;
use crate::queue::Queue;
use crate::reach::StateCoverage;
use crate::stage::{Chances, Stage};
use crate::state::archive::Archive;
use crate::state::control::{ControlLog, Entry, Gateway, HubNode, Names};
use crate::state::place::{Place, Site};
use crate::state::vault::Vault;
use crate::state::watched::Observations;
use crate::time::Time;
use crate::trace::Trace;
use crate::world::World;

impl World {
    pub fn new(params: Params, plan: Vec<ScheduledFault>, mutant: Option<Mutant>, trace: bool) -> Self {
        let seed = params.seed;
        let mut setup = Chance::of(seed, "setup");
        let machines = params.sites + params.hubs;
        let drift = |chance: &mut Chance| i64::try_from(chance.between(0, 200)).unwrap_or(0) - 100;
        let nodes = (0..machines).map(|index| {
            Node::new(text::node_name(NodeIx::at(index), params.sites), Clock::new(drift(&mut setup)))
        });
        let mut stage = Stage {
            nodes: nodes.collect(),
            net: crate::model::net::healthy(&params),
            mutant,
            now: Time::ZERO,
            zero: wire::clock::now(),
            queue: Queue::default(),
            conns: Vec::new(),
            open_conns: Vec::new(),
            chance: Chances {
                net: Chance::of(seed, "delays"),
                disk: Chance::of(seed, "disks"),
                record: Chance::of(seed, "recorders"),
                hub: Chance::of(seed, "hub"),
                log: Chance::of(seed, "log"),
            },
            oracle: Oracle::default(),
            reach: StateCoverage::default(),
            trace: Trace::new(trace),
            violations: Vec::new(),
            params,
        };
        let params = &stage.params;
        let site_ixs = (0..params.sites).map(|index| SiteIx(u8::try_from(index).unwrap_or(u8::MAX)));
        let sites = site_ixs.clone().map(|_| Site {
            cameras: (0..params.cameras).map(|_| Camera::new(params.camera_sessions)).collect(),
            downs: vec![0; params.cameras],
            refused: vec![Vec::new(); params.cameras],
            expired: 0,
            unprotected: 0,
            certificate: setup::CERTIFICATE,
        });
        let places = site_ixs.clone().map(|site| Place {
            site,
            node: site.node(),
            archive: Archive::default(),
            snapshot: None,
            restores: 0,
            run: None,
        });
        let owner = |site: SiteIx| NodeIx::at(params.sites + site.index() % params.hubs);
        let vaults = site_ixs.map(|site| {
            let mut vault = Vault::new(site, owner(site), VaultId(setup.id()));
            vault.store.over_holes_of = u64::from(mutant == Some(Mutant::Ranges));
            vault
        });
        let (sites, places, vaults) = (sites.collect(), places.collect(), vaults.collect());
        for (index, planned) in plan.iter().enumerate() {
            stage.queue.put(planned.at, Event::Fault(index));
        }
        stage.queue.put(Time::ZERO + stage.params.faulty, Event::Quiet);
        let end = Time::ZERO + stage.params.length();
        stage.queue.put(end - stage.params.still, Event::StopRecorders);
        if stage.params.status_asked {
            stage.queue.put(Time::ZERO, Event::Status);
        }
        let params = &stage.params;
        let names = Rc::new(Names::new(params.sites, params.hubs, params.cameras));
        let rules = Mutant::rules(mutant);
        let hub = |_| HubNode {
            state: decide::control::ControlState::default().with_injected_bug(rules),
            applied: 0,
            delivered: 0,
            leader_term: None,
            core: None,
            wake: Time::NEVER,
            runners: Vec::new(),
            probers: Vec::new(),
            probing: Vec::new(),
            challengers: Vec::new(),
        };
        let hubs = (0..params.hubs).map(hub).collect();
        let fences = (0..params.sites).map(|_| EpochFence::with_injected_bug(rules)).collect();
        let watched = Observations {
            accepted: vec![None; params.sites],
            wrong: vec![vec![vec![None; params.cameras]; params.sites]; params.hubs],
            reported: vec![vec![None; params.sites]; params.hubs],
            ..Observations::default()
        };
        let mut world = Self {
            gateways: vec![Gateway::default(); params.sites],
            stage,
            sites,
            places,
            vaults,
            plan,
            hubs,
            log: ControlLog::default(),
            voted: BTreeSet::new(),
            names,
            fences,
            watched,
            disturbed_at: Time::ZERO,
            active: BTreeSet::new(),
            stopped_at: Time::NEVER,
            done: false,
        };
        let params = world.stage.params.clone();
        world.stage.log(|| format!("{params:?}"));
        world.begin_log();
        if params.gateways.is_some() {
            world.site_ixs().for_each(|site| world.gateway_beats(site));
        }
        for node in 0..machines {
            world.stage.nodes[node].up = false;
            world.start_process(NodeIx::at(node));
        }
        for hub in world.hub_ixs() {
            let end = world.log.entries.len();
            world.apply_log(hub, end);
        }
        world
    }

    /// Fills the log with its initial entries and makes the first node the leader.
    fn begin_log(&mut self) {
        let commands = setup::commands(&self.stage.params, &self.names);
        self.log.term = 1;
        self.log.leader = Some(HubIx(0));
        let time = self.stage.nodes[0].clock.wall(Time::ZERO);
        for command in commands {
            if let decide::control::ControlCommand::Membership(membership) = &command {
                self.log.membership = membership.clone();
                self.voted = membership.voters();
            }
            self.log.entries.push(Entry { term: 1, time, command: Some(command) });
        }
        self.log.entries.push(Entry { term: 1, time, command: None });
    }
}
