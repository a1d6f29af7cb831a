//! The initial log contents: nodes, hosts, sites, cameras and standby assignments.

use std::collections::BTreeMap;

use decide::control::{
    BitsPerSecond, CameraSpec, ControlCommand, FailbackPolicy, HostKind, HostSpec, Membership, NodeRole,
    RecordingLoad, SiteSpec, StandbyTier,
};

use crate::indices::HubIx;
use crate::params::Params;
use crate::state::control::Names;

pub const MEGABIT: u64 = 1_000_000;
pub const UPLINK_MBIT: u64 = 100;
/// Issue time of each site's initial certificate.
pub const CERTIFICATE: wire::UnixMicros = wire::UnixMicros(1);

pub fn commands(params: &Params, names: &Names) -> Vec<ControlCommand> {
    let hubs = (0..params.hubs).map(|n| HubIx(u8::try_from(n).unwrap_or(u8::MAX)));
    let mut commands: Vec<ControlCommand> =
        hubs.clone().map(|hub| ControlCommand::AddNode { node: hub.id(), role: NodeRole::Full }).collect();
    let voters = hubs.clone().take(params.voters).map(HubIx::id);
    commands.push(ControlCommand::Membership(Membership::of(voters)));
    let capacity = RecordingLoad { streams: 100, rate: BitsPerSecond(1_000 * MEGABIT) };
    for hub in hubs.clone() {
        let host = names.hosts[hub.index()].clone();
        let spec = HostSpec {
            kind: HostKind::Node(hub.id()),
            capacity,
            domain: format!("dc-{}", hub.0),
            draining: false,
            sites_at_once: None,
        };
        commands.push(ControlCommand::SetHost { host, spec });
    }
    for (index, site) in names.sites.iter().enumerate() {
        let home = names.homes[index].clone();
        let kind = HostKind::Site(site.clone());
        let spec = HostSpec {
            kind,
            capacity,
            domain: format!("site-{index}"),
            draining: false,
            sites_at_once: None,
        };
        commands.push(ControlCommand::SetHost { host: home.clone(), spec });
        let spec = SiteSpec {
            home,
            priority: 5,
            tier: StandbyTier::Warm,
            failback: failback(params),
            uplink: BitsPerSecond(UPLINK_MBIT * MEGABIT),
            streams_max: u32::MAX,
            prefer: Vec::new(),
        };
        commands.push(ControlCommand::SetSite { site: site.clone(), spec });
        commands.push(ControlCommand::SetSiteConfig {
            site: site.clone(),
            revision: 1,
            cameras: cameras(params, names, index),
            log_ins_since: None,
            certificate: CERTIFICATE,
        });
        let owner = HubIx(u8::try_from(index % params.hubs).unwrap_or(u8::MAX));
        commands.push(ControlCommand::SetVault { site: site.clone(), node: owner.id() });
        let host = names.hosts[(index + 1) % params.hubs].clone();
        commands.push(ControlCommand::AssignStandby { site: site.clone(), host: Some(host) });
    }
    commands
}

fn failback(params: &Params) -> FailbackPolicy {
    if params.manual_failback {
        return FailbackPolicy::Manual;
    }
    FailbackPolicy::Automatic { stable_min: params.stable_min }
}

/// The cameras that a site registers.
pub fn cameras(params: &Params, names: &Names, site: usize) -> BTreeMap<decide::CameraId, CameraSpec> {
    let spec = CameraSpec {
        priority: 5,
        main_rate: BitsPerSecond(4 * MEGABIT),
        sub_rate: None,
        single_session: params.camera_sessions == 1 && params.single_session_declared,
    };
    names.cameras[site].iter().map(|camera| (camera.clone(), spec)).collect()
}
