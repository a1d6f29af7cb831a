//! Places on hosts: who gets one, who keeps it.

use std::collections::BTreeMap;

use super::*;
use crate::authority::AuthorityStage;
use crate::control::{BitsPerSecond, CameraSpec, ControlCommand, ControlEvent, HostKind, SiteSpec};
use crate::fixtures::{Log, camera, camera_spec, host_spec, hub, secs, site, site_spec};
use crate::ids::{CameraId, NodeId};
use crate::standby::admission::placement_after_host_loss;

/// Nine sites with two cameras each, three at each node; the nodes have room for no more than these.
fn full_hub() -> Log {
    let mut log = Log::fleet(9);
    for n in 4..=9 {
        log.must(ControlCommand::AssignStandby { site: site(n), host: Some(hub(n.div_ceil(3))) });
    }
    for n in 1..=3 {
        log.must(ControlCommand::SetHost {
            host: hub(n),
            spec: host_spec(HostKind::Node(NodeId(n)), "dc", 6),
        });
    }
    log
}

fn grown(n: u64, revision: u64, cameras: u64, main_rate: BitsPerSecond) -> ControlCommand {
    let spec = CameraSpec { main_rate, ..camera_spec() };
    let cameras: BTreeMap<CameraId, CameraSpec> =
        (1..=cameras).map(|c| (camera(&site(n), c), spec)).collect();
    ControlCommand::SetSiteConfig {
        site: site(n),
        revision,
        cameras,
        log_ins_since: None,
        certificate: wire::UnixMicros(1),
    }
}

#[test]
fn a_site_that_outgrows_its_standby_host_displaces_no_other_site() {
    for (cameras, rate) in [(6, camera_spec().main_rate), (2, BitsPerSecond(u64::MAX))] {
        let mut world = World::with(full_hub(), 1);
        let before = world.events.len();
        world.commit(grown(1, 2, cameras, rate));
        world.advance(secs(30));
        let moved = |(_, event): &&(_, ControlEvent)| matches!(event, ControlEvent::StandbyAssigned { site: name, .. } if *name != site(1));
        assert_eq!(world.events[before..].iter().find(moved), None, "{cameras} cameras");
        assert_eq!(world.log.state.site(&site(1)).unwrap().placement, None);
        for n in [2, 3] {
            world.places.get_mut(&n).unwrap().alive = false;
        }
        world.until(secs(10), |world| [2, 3].iter().all(|n| world.stage(*n) == AuthorityStage::Recording));
        world.commit(grown(1, 3, 2, camera_spec().main_rate));
        world.until(secs(5), |world| world.log.state.site(&site(1)).unwrap().placement.is_some());
    }
}

#[test]
fn a_site_that_grows_moves_to_a_host_with_room() {
    let mut log = full_hub();
    log.must(ControlCommand::SetHost { host: hub(3), spec: host_spec(HostKind::Node(NodeId(3)), "dc", 20) });
    let mut world = World::with(log, 2);
    world.commit(grown(1, 2, 6, camera_spec().main_rate));
    world.until(secs(5), |world| world.log.state.site(&site(1)).unwrap().placement == Some(hub(3)));
}

#[test]
fn after_the_loss_of_a_node_the_sites_are_where_the_plan_said() {
    for seed in 0..24 {
        // Five sites, and room for two on each node.
        let mut log = Log::fleet(0);
        for n in 1..=3 {
            let spec = host_spec(HostKind::Node(NodeId(n)), &format!("dc-{n}"), 4);
            log.must(ControlCommand::SetHost { host: hub(n), spec });
        }
        for n in 1..=5 {
            log.add_site(n);
            let priority = if seed % 2 == 0 { 1 } else { n as u8 };
            log.must(ControlCommand::SetSite { site: site(n), spec: SiteSpec { priority, ..site_spec(n) } });
            log.must(ControlCommand::AssignStandby {
                site: site(n),
                host: Some(hub((n + seed / 6) % 3 + 1)),
            });
        }
        let (mut world, lost) = (World::with(log, seed), seed % 3 + 1);
        world.advance(secs(5));
        let plan = placement_after_host_loss(&world.log.state, &[hub(lost)].into());
        assert_eq!(plan.unplaced.len(), 1);
        world.kill(lost, secs(1));
        world.advance(secs(40));
        let sites = world.log.state.sites().iter();
        let placed = sites.filter_map(|(name, site)| Some((name.clone(), site.placement.clone()?)));
        assert_eq!(BTreeMap::from_iter(placed), plan.placed, "seed {seed}");
    }
}

#[test]
fn the_second_node_that_probes_is_in_another_domain_than_the_standby() {
    let mut log = Log::fleet(10);
    for (n, domain) in [(1, "east"), (2, "east"), (3, "west")] {
        log.must(ControlCommand::SetHost {
            host: hub(n),
            spec: host_spec(HostKind::Node(NodeId(n)), domain, 20),
        });
    }
    let is_apart = |log: &Log| (1..=10).all(|n| log.state.backup_prober(&site(n)) == Some(&hub(3)));
    assert!(!is_apart(&log), "the entries of an earlier format are replayed as they were applied");
    log.must(ControlCommand::RaiseFormat { format: crate::control::LogFormat::DOMAINS });
    assert!(is_apart(&log));
}
