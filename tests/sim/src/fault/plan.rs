//! Generates fault schedules from a seed.
//!
//! Each seed enables a random subset of the fault kinds (swarm testing), because a run with few kinds reaches states
//! that a run with all of them never does.

use std::time::Duration;

use super::{Directions, Fault, Lie, ScheduledFault};
use crate::chance::Chance;
use crate::indices::{NodeIx, SiteIx};
use crate::params::Params;
use crate::time::{Time, ms, secs};

/// Kinds of faults a seed may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    CutOne,
    CutWan,
    Clog,
    Loss,
    UdpBlock,
    KillSite,
    KillHub,
    Power,
    Pause,
    Camera,
    Wall,
    Stall,
    Copy,
    Rot,
    Dark,
    Elect,
    Replace,
}

const KINDS: [Kind; 17] = [
    Kind::CutOne,
    Kind::CutWan,
    Kind::Clog,
    Kind::Loss,
    Kind::UdpBlock,
    Kind::KillSite,
    Kind::KillHub,
    Kind::Power,
    Kind::Pause,
    Kind::Camera,
    Kind::Wall,
    Kind::Stall,
    Kind::Copy,
    Kind::Rot,
    Kind::Dark,
    Kind::Elect,
    Kind::Replace,
];

pub fn of(params: &Params) -> Vec<ScheduledFault> {
    let mut chance = Chance::of(params.seed, "faults");
    let kinds: Vec<Kind> = KINDS.into_iter().filter(|_| chance.permille(400)).collect();
    let mut plan = Vec::new();
    let mut at = Time::ZERO + secs(5);
    while !kinds.is_empty() {
        at += chance.until_next(params.fault_every);
        if at >= Time::ZERO + params.faulty {
            break;
        }
        let kind = *chance.pick(&kinds);
        let lasts = lasting(&mut chance);
        plan.extend(faults(kind, params, &mut chance).into_iter().map(|fault| ScheduledFault {
            at,
            fault,
            lasts,
        }));
    }
    plan
}

/// Flapping links, interrupted every few minutes by a calm period in which a recorder dies.
pub fn flapping(params: &Params) -> Vec<ScheduledFault> {
    let mut chance = Chance::of(params.seed, "flaps");
    let mut plan = Vec::new();
    let mut at = Time::ZERO + secs(60);
    let end = Time::ZERO + params.faulty;
    while at + secs(600) < end {
        let rest = at + chance.span(secs(60), secs(400));
        loop {
            at += chance.until_next(params.fault_every);
            if at >= rest {
                break;
            }
            let kind = *chance.pick(&[Kind::CutOne, Kind::CutWan, Kind::CutWan]);
            let lasts = flap(&mut chance).min(rest.since(at));
            plan.extend(faults(kind, params, &mut chance).into_iter().map(|fault| ScheduledFault {
                at,
                fault,
                lasts,
            }));
        }
        at = rest + chance.span(secs(60), secs(90));
        let site = NodeIx::at(chance.below(params.sites));
        let fault = if chance.coin() { Fault::Kill(site) } else { Fault::Power(site) };
        plan.push(ScheduledFault { at, fault, lasts: chance.span(secs(20), secs(60)) });
        at += secs(180);
    }
    plan
}

/// Operational faults that stop a camera from being recorded, or hide its state from the hub.
pub fn status(params: &Params) -> Vec<ScheduledFault> {
    let mut chance = Chance::of(params.seed, "status faults");
    let mut plan = Vec::new();
    let mut at = Time::ZERO + secs(30);
    loop {
        at += chance.until_next(params.fault_every);
        if at >= Time::ZERO + params.faulty {
            return plan;
        }
        let lasts = chance.span(secs(3), secs(90));
        let planned = |after: Duration, fault, lasts| ScheduledFault { at: at + after, fault, lasts };
        let site = SiteIx(NodeIx::at(chance.below(params.sites)).0);
        let (node, camera) = (site.node(), chance.below(params.cameras));
        let hub = NodeIx::at(params.sites + chance.below(params.hubs));
        let wan =
            |ways| (0..params.hubs).map(move |hub| Fault::Cut(node, NodeIx::at(params.sites + hub), ways));
        match chance.below(16) {
            0 => plan.push(planned(ms(0), Fault::Camera(site, camera), lasts)),
            1 => plan.push(planned(ms(0), Fault::Refuse(site, camera), lasts)),
            2 => plan.push(planned(ms(0), Fault::Freeze(site, camera), lasts)),
            3 | 4 => plan.push(planned(ms(0), Fault::Kill(node), lasts)),
            5 => plan.push(planned(ms(0), Fault::Pause(node), lasts)),
            6 => plan.push(planned(ms(0), Fault::Stop(node), lasts)),
            7 => plan.extend(wan(Directions::Both).map(|fault| planned(ms(0), fault, lasts))),
            8 => plan.push(planned(ms(0), Fault::Full(node), lasts)),
            9 => plan.push(planned(ms(0), Fault::Expire(site), lasts)),
            10 => plan.push(planned(ms(0), Fault::Revoke(site), lasts)),
            11 => plan.push(planned(ms(0), Fault::Wall(node, 7_200), lasts)),
            12 => plan.push(planned(ms(0), Fault::Kill(hub), lasts)),
            // A hub node is restarted while a site is without power.
            13 => {
                plan.push(planned(ms(0), Fault::Dark(site), lasts + secs(30)));
                plan.push(planned(secs(15), Fault::Kill(hub), secs(2)));
            }
            // A recorder dies, and then a hub node that may be its standby.
            14 => {
                plan.push(planned(ms(0), Fault::Kill(node), lasts + secs(30)));
                plan.push(planned(secs(12), Fault::Kill(hub), lasts));
            }
            // The site recovers, disables its standby, and dies again while the standby still has authority.
            _ => {
                plan.push(planned(ms(0), Fault::Kill(node), secs(10)));
                plan.push(planned(secs(12), Fault::Unprotect(site), lasts + secs(60)));
                plan.push(planned(secs(18), Fault::Kill(node), lasts));
            }
        }
    }
}

/// Lines and gateways that fail together, alternating with calm periods in which a recorder dies while its gateway
/// tries to hide that.
pub fn gateways(params: &Params) -> Vec<ScheduledFault> {
    let mut chance = Chance::of(params.seed, "gateway faults");
    let mut plan = if params.isolation_holds { Vec::new() } else { of(params) };
    for start in [30, 310].map(|start| Time::ZERO + secs(start)) {
        let site = SiteIx(NodeIx::at(chance.below(params.sites)).0);
        let calm = start + secs(120);
        for _ in 0..chance.between(2, 16) {
            let at = start + chance.span(Duration::ZERO, secs(110));
            let lasts = lasting(&mut chance).min(calm.since(at));
            let hubs: Vec<_> = (0..params.hubs).map(|hub| NodeIx::at(params.sites + hub)).collect();
            let faults = match chance.below(12) {
                0..5 => hubs.iter().map(|hub| Fault::Cut(site.node(), *hub, Directions::Both)).collect(),
                5..8 => vec![Fault::GatewayDown(site)],
                8..10 => vec![Fault::GatewayCut(site, *chance.pick(&hubs))],
                10 => vec![Fault::GatewayLies(site, *chance.pick(&[Lie::Delay, Lie::Withhold]))],
                _ => vec![Fault::Kill(site.node())],
            };
            plan.extend(faults.into_iter().map(|fault| ScheduledFault { at, fault, lasts }));
        }
        let lie = *chance.pick(&[Lie::Replay, Lie::Delay]);
        plan.push(ScheduledFault {
            at: calm + secs(1),
            fault: Fault::GatewayLies(site, lie),
            lasts: secs(100),
        });
        let at = calm + chance.span(secs(70), secs(80));
        plan.push(ScheduledFault { at, fault: Fault::Kill(site.node()), lasts: secs(20) });
    }
    plan
}

/// Overloaded hub nodes, to which all sites may have to reconnect at once. In the calm between, a recorder dies.
pub fn crowds(params: &Params) -> Vec<ScheduledFault> {
    let mut chance = Chance::of(params.seed, "crowds");
    let hubs = || (0..params.hubs).map(|hub| NodeIx::at(params.sites + hub));
    let mut plan = Vec::new();
    for start in [30, 330].map(|start| Time::ZERO + secs(start)) {
        let (cut, lag) = (chance.span(secs(13), secs(60)), chance.span(ms(500), secs(5)));
        if chance.permille(667) {
            let lines = (0..params.sites).flat_map(|site| hubs().map(move |hub| (NodeIx::at(site), hub)));
            let cuts = lines.map(|(site, hub)| Fault::Cut(site, hub, Directions::Both));
            plan.extend(cuts.map(|fault| ScheduledFault { at: start, fault, lasts: cut }));
        }
        // The overload may end while the crowd is still coming back.
        let (at, lasts) = (start + (cut - secs(1)), chance.span(secs(2), secs(50)));
        plan.extend(hubs().map(|hub| ScheduledFault { at, fault: Fault::Slow(hub, lag), lasts }));
        let site = NodeIx::at(chance.below(params.sites));
        plan.push(ScheduledFault { at: start + secs(200), fault: Fault::Power(site), lasts: secs(20) });
    }
    plan
}

/// Recorders die while nodes are late, their lines are thin, and their cameras' rates are or were high.
pub fn strain(params: &Params) -> Vec<ScheduledFault> {
    let mut chance = Chance::of(params.seed, "strained deaths");
    let mut plan = Vec::new();
    for start in [30, 330].map(|start| Time::ZERO + secs(start)) {
        let site = NodeIx::at(chance.below(params.sites));
        let thin = Fault::Thin(SiteIx(site.0), *chance.pick(&[3, 6, 12, 60]));
        plan.push(ScheduledFault { at: start, fault: thin, lasts: secs(200) });
        if chance.permille(667) {
            let (at, lasts) = (start + chance.span(secs(5), secs(40)), chance.span(secs(10), secs(60)));
            plan.push(ScheduledFault { at, fault: Fault::Rain(SiteIx(site.0)), lasts });
        }
        for hub in (0..params.hubs).map(|hub| NodeIx::at(params.sites + hub)) {
            let fault = Fault::Slow(hub, chance.span(ms(200), secs(3)));
            let (at, lasts) = (start + chance.span(secs(30), secs(65)), chance.span(secs(5), secs(90)));
            plan.extend(chance.permille(750).then_some(ScheduledFault { at, fault, lasts }));
        }
        let fault = if chance.coin() { Fault::Kill(site) } else { Fault::Power(site) };
        plan.push(ScheduledFault { at: start + secs(60), fault, lasts: secs(60) });
    }
    plan
}

/// The length of a link outage: roughly log-uniform from 100 ms to 40 s.
fn flap(chance: &mut Chance) -> Duration {
    let scale = chance.between(0, 8);
    chance.span(ms(100 << scale), ms(200 << scale)).min(secs(40))
}

/// Whether the schedule is free of faults that delay a healthy recorder's heartbeats.
pub fn has_clean_beats(plan: &[ScheduledFault]) -> bool {
    !plan.iter().any(|planned| matches!(planned.fault, Fault::Clog(..) | Fault::Loss(..) | Fault::Pause(_)))
}

/// A random fault duration between 50 ms and 4 minutes.
fn lasting(chance: &mut Chance) -> Duration {
    match chance.below(6) {
        0 => chance.span(ms(50), ms(900)),
        1 | 2 => chance.span(secs(1), secs(10)),
        3 | 4 => chance.span(secs(10), secs(45)),
        _ => chance.span(secs(45), secs(240)),
    }
}

fn faults(kind: Kind, params: &Params, chance: &mut Chance) -> Vec<Fault> {
    let nodes = params.sites + params.hubs;
    let site = NodeIx::at(chance.below(params.sites));
    let hub = NodeIx::at(params.sites + chance.below(params.hubs));
    let any = NodeIx::at(chance.below(nodes));
    let site_ix = SiteIx(site.0);
    let hubs = || (params.sites..nodes).map(NodeIx::at);
    let ways = *chance.pick(&[Directions::Both, Directions::Both, Directions::There, Directions::Back]);
    match kind {
        // Also between hub nodes.
        Kind::CutOne if any != hub => vec![Fault::Cut(any, hub, ways)],
        Kind::CutOne => vec![Fault::Cut(site, hub, ways)],
        Kind::CutWan => hubs().map(|hub| Fault::Cut(site, hub, ways)).collect(),
        Kind::Clog => vec![Fault::Clog(site, hub, chance.span(ms(200), secs(8)))],
        Kind::Loss => vec![Fault::Loss(site, hub, u32::try_from(chance.between(10, 600)).unwrap_or(0))],
        Kind::UdpBlock if chance.coin() => hubs().map(|hub| Fault::UdpBlock(site, hub)).collect(),
        Kind::UdpBlock => vec![Fault::UdpBlock(site, hub)],
        Kind::KillSite => vec![Fault::Kill(site)],
        Kind::KillHub => vec![Fault::Kill(hub)],
        Kind::Power => vec![Fault::Power(any)],
        Kind::Pause => vec![Fault::Pause(any)],
        Kind::Camera => vec![Fault::Camera(site_ix, chance.below(params.cameras))],
        Kind::Wall => {
            let by = i64::try_from(chance.between(1, 10_000)).unwrap_or(0);
            vec![Fault::Wall(any, if chance.coin() { by } else { -by })]
        }
        Kind::Stall => vec![Fault::Stall(any, chance.span(ms(100), secs(4)))],
        Kind::Copy if chance.coin() => vec![Fault::Snapshot(site_ix)],
        Kind::Copy => vec![Fault::Restore(site_ix)],
        Kind::Rot => vec![Fault::Rot(site_ix)],
        Kind::Dark => vec![Fault::Dark(site_ix)],
        Kind::Elect => vec![Fault::Elect],
        Kind::Replace => vec![Fault::Replace],
    }
}
