//! Faults as text: `at 30s cut s0 h1 for 60s`.

use std::fmt;
use std::time::Duration;

use super::{Directions, Fault, Lie, ScheduledFault};
use crate::indices::{NodeIx, SiteIx};
use crate::time::{Time, micros};

/// A machine's name: sites first.
pub fn node_name(node: NodeIx, sites: usize) -> String {
    if node.index() < sites { format!("s{}", node.0) } else { format!("h{}", node.index() - sites) }
}

/// Formats a fault in the schedule syntax.
pub fn describe(fault: &Fault, sites: usize) -> String {
    let name = |node: &NodeIx| node_name(*node, sites);
    match fault {
        Fault::Cut(a, b, Directions::Both) => format!("cut {} {}", name(a), name(b)),
        Fault::Cut(a, b, Directions::There) => format!("cut {} {} there", name(a), name(b)),
        Fault::Cut(a, b, Directions::Back) => format!("cut {} {} back", name(a), name(b)),
        Fault::Clog(a, b, by) => format!("clog {} {} {}", name(a), name(b), CompactDuration(*by)),
        Fault::Loss(a, b, permille) => format!("loss {} {} {permille}", name(a), name(b)),
        Fault::UdpBlock(a, b) => format!("udp-block {} {}", name(a), name(b)),
        Fault::Kill(node) => format!("kill {}", name(node)),
        Fault::Power(node) => format!("power {}", name(node)),
        Fault::Pause(node) => format!("pause {}", name(node)),
        Fault::Slow(node, by) => format!("slow {} {}", name(node), CompactDuration(*by)),
        Fault::Thin(site, mbit) => format!("thin {site} {mbit}"),
        Fault::Rain(site) => format!("rain {site}"),
        Fault::Camera(site, camera) => format!("camera {site} {camera}"),
        Fault::Wall(node, by) => format!("wall {} {by}", name(node)),
        Fault::Stall(node, by) => format!("stall {} {}", name(node), CompactDuration(*by)),
        Fault::Snapshot(site) => format!("snapshot {site}"),
        Fault::Restore(site) => format!("restore {site}"),
        Fault::Dark(site) => format!("dark {site}"),
        Fault::Elect => "elect".to_owned(),
        Fault::Replace => "replace".to_owned(),
        Fault::Rot(site) => format!("rot {site}"),
        Fault::Stop(node) => format!("stop {}", name(node)),
        Fault::Freeze(site, camera) => format!("freeze {site} {camera}"),
        Fault::Refuse(site, camera) => format!("refuse {site} {camera}"),
        Fault::Full(node) => format!("full {}", name(node)),
        Fault::Expire(site) => format!("expire {site}"),
        Fault::Unprotect(site) => format!("unprotect {site}"),
        Fault::Revoke(site) => format!("revoke {site}"),
        Fault::GatewayDown(site) => format!("gateway {site} down"),
        Fault::GatewayCut(site, hub) => format!("gateway {site} cut {}", name(hub)),
        Fault::GatewayLies(site, Lie::Replay) => format!("gateway {site} replays"),
        Fault::GatewayLies(site, Lie::Delay) => format!("gateway {site} delays"),
        Fault::GatewayLies(site, Lie::Withhold) => format!("gateway {site} withholds"),
    }
}

/// Parses one line of a schedule. The node name `hub` expands to one fault per hub node.
pub fn read(line: &str, sites: usize, hubs: usize) -> Result<Vec<ScheduledFault>, String> {
    let wrong = || format!("can't read `{line}`: write for example `at 30s cut s0 h1 for 60s`");
    let mut words: Vec<&str> = line.split_whitespace().collect();
    let lasts = match words.as_slice() {
        [.., "for", length] => {
            let length = duration(length).ok_or_else(wrong)?;
            words.truncate(words.len() - 2);
            length
        }
        _ => Duration::ZERO,
    };
    let ["at", at, what @ ..] = words.as_slice() else { return Err(wrong()) };
    let at = Time::ZERO + duration(at).ok_or_else(wrong)?;
    let each: Vec<Vec<String>> = if what.contains(&"hub") {
        let hub = |n: usize| what.iter().map(|word| word.replace("hub", &format!("h{n}"))).collect();
        (0..hubs).map(hub).collect()
    } else {
        vec![what.iter().map(|word| (*word).to_owned()).collect()]
    };
    let read = |words: Vec<String>| {
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let fault = fault(&words, sites, hubs).ok_or_else(wrong)?;
        Ok(ScheduledFault { at, fault, lasts })
    };
    each.into_iter().map(read).collect()
}

fn fault(words: &[&str], sites: usize, hubs: usize) -> Option<Fault> {
    let node = |name: &str| {
        let number: usize = name.get(1..)?.parse().ok()?;
        match name.get(..1)? {
            "s" if number < sites => Some(NodeIx::at(number)),
            "h" if number < hubs => Some(NodeIx::at(sites + number)),
            _ => None,
        }
    };
    let site = |name: &str| node(name).filter(|node| node.index() < sites).map(|node| SiteIx(node.0));
    Some(match words {
        ["cut", a, b] => Fault::Cut(node(a)?, node(b)?, Directions::Both),
        ["cut", a, b, "there"] => Fault::Cut(node(a)?, node(b)?, Directions::There),
        ["cut", a, b, "back"] => Fault::Cut(node(a)?, node(b)?, Directions::Back),
        ["clog", a, b, by] => Fault::Clog(node(a)?, node(b)?, duration(by)?),
        ["loss", a, b, permille] => Fault::Loss(node(a)?, node(b)?, permille.parse().ok()?),
        ["udp-block", a, b] => Fault::UdpBlock(node(a)?, node(b)?),
        ["kill", a] => Fault::Kill(node(a)?),
        ["power", a] => Fault::Power(node(a)?),
        ["pause", a] => Fault::Pause(node(a)?),
        ["slow", a, by] => Fault::Slow(node(a)?, duration(by)?),
        ["camera", a, camera] => Fault::Camera(site(a)?, camera.parse().ok()?),
        ["wall", a, by] => Fault::Wall(node(a)?, by.parse().ok()?),
        ["stall", a, by] => Fault::Stall(node(a)?, duration(by)?),
        ["snapshot", a] => Fault::Snapshot(site(a)?),
        ["restore", a] => Fault::Restore(site(a)?),
        ["dark", a] => Fault::Dark(site(a)?),
        ["elect"] => Fault::Elect,
        ["replace"] => Fault::Replace,
        ["rot", a] => Fault::Rot(site(a)?),
        ["stop", a] => Fault::Stop(node(a)?),
        ["freeze", a, camera] => Fault::Freeze(site(a)?, camera.parse().ok()?),
        ["refuse", a, camera] => Fault::Refuse(site(a)?, camera.parse().ok()?),
        ["full", a] => Fault::Full(node(a)?),
        ["expire", a] => Fault::Expire(site(a)?),
        ["thin", a, mbit] => Fault::Thin(site(a)?, mbit.parse().ok()?),
        ["rain", a] => Fault::Rain(site(a)?),
        ["unprotect", a] => Fault::Unprotect(site(a)?),
        ["revoke", a] => Fault::Revoke(site(a)?),
        ["gateway", a, "down"] => Fault::GatewayDown(site(a)?),
        ["gateway", a, "cut", b] => Fault::GatewayCut(site(a)?, node(b)?),
        ["gateway", a, "replays"] => Fault::GatewayLies(site(a)?, Lie::Replay),
        ["gateway", a, "delays"] => Fault::GatewayLies(site(a)?, Lie::Delay),
        ["gateway", a, "withholds"] => Fault::GatewayLies(site(a)?, Lie::Withhold),
        _ => return None,
    })
}

/// Reads `250ms`, `30s`, `5m`, `2h`.
pub fn duration(text: &str) -> Option<Duration> {
    let digits = text.find(|c: char| !c.is_ascii_digit() && c != '.')?;
    let count: f64 = text[..digits].parse().ok()?;
    let unit = match &text[digits..] {
        "ms" => 0.001,
        "s" => 1.0,
        "m" => 60.0,
        "h" => 3600.0,
        _ => return None,
    };
    Some(Duration::from_micros((count * unit * 1e6) as u64))
}

/// Displays a duration as `30s` or `250ms`.
pub struct CompactDuration(pub Duration);

impl fmt::Display for CompactDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let us = micros(self.0);
        if us.is_multiple_of(1_000_000) {
            write!(f, "{}s", us / 1_000_000)
        } else {
            write!(f, "{}ms", us / 1_000)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_round_trip_through_text() {
        let lines = [
            "cut s0 h1",
            "cut s0 h1 there",
            "clog s1 h0 1500ms",
            "loss h0 h1 200",
            "udp-block s0 h2",
            "kill s0",
            "power h2",
            "pause h0",
            "slow h0 3s",
            "camera s1 0",
            "wall s0 -7200",
            "stall h0 2s",
            "snapshot s0",
            "restore s0",
            "dark s1",
            "elect",
            "replace",
            "rot s1",
            "stop s1",
            "freeze s0 1",
            "refuse s1 0",
            "full s0",
            "expire s1",
            "unprotect s0",
            "revoke s1",
            "gateway s1 down",
            "gateway s0 cut h2",
            "gateway s0 replays",
        ];
        for line in lines {
            let planned = read(&format!("at 2m {line} for 3s"), 2, 3).unwrap();
            assert_eq!(describe(&planned[0].fault, 2), line);
            assert_eq!((planned[0].at, planned[0].lasts), (Time(120_000_000), Duration::from_secs(3)));
        }
        assert_eq!(read("at 1s cut s0 hub for 1s", 2, 3).unwrap().len(), 3);
        for wrong in ["cut s0 h0", "at 1s cut s2 h0", "at 1s dance s0", "at one cut s0 h0"] {
            assert!(read(wrong, 2, 3).is_err(), "{wrong}");
        }
    }
}
