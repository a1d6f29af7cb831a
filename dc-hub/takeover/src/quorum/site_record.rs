//! A site's record in the control log, as the API shows it.

use std::collections::BTreeMap;

use api::control as shown;
use api::control::Internal;
use api::status::SiteRemoval;
use decide::authority::{AuthorityState, StandbyMode};
use decide::control::{
    CameraSpec, Drill, DrillPolicy, DrillSpec, FailbackPolicy, LastDrill, PlannedOutage, RemovedSite,
    RestoreApproval, SiteRecord, SiteSpec, StandbyTier,
};
use decide::{Epoch, HostId};

pub(super) fn record(site: &SiteRecord) -> shown::SiteRecord {
    let drills = match site.drills_allowed {
        DrillPolicy::All => "all",
        DrillPolicy::ShadowOnly => "shadow",
        DrillPolicy::None => "none",
    };
    shown::SiteRecord {
        spec: spec(&site.spec),
        revision: site.revision,
        cameras: by_name(&site.cameras, camera),
        epoch: epoch(site.epoch),
        life: authority(&site.authority),
        placement: site.placement.as_ref().map(HostId::to_string),
        vault: site.vault.map(|node| node.0),
        plan: site.planned_outage.as_ref().map(outage),
        pinned: site.pinned,
        revoked: site.revoked,
        removed: site.removed.as_ref().map(removal),
        drill: site.drill.as_deref().map(running_drill),
        drilled: site.last_drills.iter().map(|(kind, last)| (kind.name().into(), last_drill(last))).collect(),
        last_good_drill: site.last_passed_drill,
        drills: drills.to_owned(),
        restore: site.restore_approval.as_ref().map(approval),
        certificate: site.certificate,
        revoked_until: site.revoked_until,
        neighbours: names(&site.colocated_hosts),
        no_footage_from: names(&site.hosts_without_footage),
        round: Internal::of(&site.round),
        giving_back: Internal::of(&site.failback),
        assisted: Internal::of(&site.assisted),
        handed_over: Internal::of(&site.handed_over),
        why: Internal::of(&site.last_decision),
        holds: Internal::of(&site.holds),
        holds_revision: site.holds_revision,
        hosted: Internal::of(&site.past_standbys),
        log_ins_since: site.log_ins_since,
        exposed: Internal::of(&site.exposed_passwords),
        reserved: Internal::of(&site.reserved),
    }
}

pub(super) fn names(ids: impl IntoIterator<Item = impl ToString>) -> Vec<String> {
    ids.into_iter().map(|id| id.to_string()).collect()
}

pub(super) fn by_name<V, T>(map: &BTreeMap<impl ToString, V>, show: impl Fn(&V) -> T) -> BTreeMap<String, T> {
    map.iter().map(|(id, value)| (id.to_string(), show(value))).collect()
}

fn spec(spec: &SiteSpec) -> shown::SiteSpec {
    shown::SiteSpec {
        home: spec.home.to_string(),
        priority: spec.priority,
        tier: tier(spec.tier),
        failback: match spec.failback {
            FailbackPolicy::Automatic { stable_min } => {
                shown::FailbackPolicy::Automatic { stable_min: stable_min.into() }
            }
            FailbackPolicy::Manual => shown::FailbackPolicy::Manual,
            FailbackPolicy::Never => shown::FailbackPolicy::Never,
        },
        uplink: spec.uplink.0,
        prefer: names(&spec.prefer),
        streams_max: spec.streams_max,
    }
}

pub(super) fn tier(tier: StandbyTier) -> shown::Tier {
    match tier {
        StandbyTier::Hot => shown::Tier::Hot,
        StandbyTier::Warm => shown::Tier::Warm,
        StandbyTier::Cold => shown::Tier::Cold,
        StandbyTier::None => shown::Tier::None,
    }
}

fn camera(&CameraSpec { priority, main_rate, sub_rate, single_session }: &CameraSpec) -> shown::CameraSpec {
    shown::CameraSpec { priority, main: main_rate.0, sub: sub_rate.map(|rate| rate.0), single_session }
}

fn epoch(Epoch { generation, n }: Epoch) -> shown::Epoch {
    shown::Epoch { n, generation: shown::LogGeneration { count: generation.count, salt: generation.salt } }
}

pub(super) fn authority(state: &AuthorityState) -> shown::AuthorityState {
    match state {
        AuthorityState::Home => shown::AuthorityState::Home,
        AuthorityState::Suspect => shown::AuthorityState::Suspect,
        AuthorityState::Standby { epoch: held, host, mode } => {
            let mode = match mode {
                StandbyMode::Armed => shown::StandbyMode::Armed,
                StandbyMode::Recording => shown::StandbyMode::Recording,
            };
            shown::AuthorityState::Standby { epoch: epoch(*held), host: host.to_string(), mode }
        }
        AuthorityState::Healing { epoch: held, host } => {
            shown::AuthorityState::Healing { epoch: epoch(*held), host: host.to_string() }
        }
        AuthorityState::Failback { epoch: held, host } => {
            shown::AuthorityState::Failback { epoch: epoch(*held), host: host.to_string() }
        }
    }
}

pub(super) fn outage(outage: &PlannedOutage) -> shown::PlannedOutage {
    match outage.clone() {
        PlannedOutage::Maintenance { until, by } => shown::PlannedOutage::Maintenance { until, by },
        PlannedOutage::Goodbye { origin, goodbye } => {
            shown::PlannedOutage::Bye { origin: origin.to_string(), bye: Internal::of(&goodbye) }
        }
    }
}

pub(super) fn removal(removed: &RemovedSite) -> SiteRemoval {
    SiteRemoval { at: removed.at, by: removed.by.clone(), reason: removed.reason.clone() }
}

pub(super) fn approval(approval: &RestoreApproval) -> shown::RestoreApproval {
    let RestoreApproval { certificate, until, by } = approval.clone();
    shown::RestoreApproval { until, by, certificate }
}

fn order(order: &DrillSpec) -> shown::DrillOrder {
    let DrillSpec { id, kind, shadow, length, by } = order.clone();
    shown::DrillOrder { id, kind: kind.name().to_owned(), shadow, length: length.into(), by }
}

pub(super) fn running_drill(drill: &Drill) -> shown::RunningDrill {
    let begun = Internal::of(&drill.begun);
    shown::RunningDrill { order: order(&drill.order), over: drill.failure_over, index: drill.index, begun }
}

fn last_drill(last: &LastDrill) -> shown::LastDrill {
    shown::LastDrill {
        begun: last.begun,
        good: last.passed,
        order: last.order.as_ref().map(order),
        interrupted: last.interrupted,
        index: last.index,
        told_by: last.measured_by.map(|node| node.0),
    }
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;
    use serde_json::{json, to_value};

    use super::*;

    #[test]
    fn a_record_is_shown_with_the_members_that_releases_sent_and_can_be_read() {
        let mut sent = to_value(crate::quorum::colocated::tests::site()).unwrap();
        let epoch = json!({ "generation": { "count": 1, "salt": u64::MAX }, "n": 2 });
        let length = json!({ "secs": 30, "nanos": 5 });
        let order = json!({ "id": "d", "kind": "wan", "shadow": true, "length": length, "by": "ada" });
        for (member, value) in [
            ("life", json!("Suspect")),
            ("life", json!({ "Standby": { "epoch": epoch, "host": "hub-1", "mode": "Armed" } })),
            ("life", json!({ "Healing": { "epoch": epoch, "host": "hub-1" } })),
            ("life", json!({ "Failback": { "epoch": epoch, "host": "hub-1" } })),
            (
                "cameras",
                json!({ "shop-1/a": { "priority": 1, "main": 2, "sub": 3, "single_session": true } }),
            ),
            ("plan", json!({ "Maintenance": { "until": 1, "by": "ada" } })),
            ("giving_back", json!({ "index": 1, "by": null })),
            ("removed", json!({ "at": 1, "by": "ada", "reason": "closed" })),
            ("restore", json!({ "certificate": 1, "until": 2, "by": "ada" })),
            ("drills", json!("shadow")),
            ("drill", json!({ "index": 1, "order": order, "begun": null, "over": true })),
            (
                "drilled",
                json!({ "wan": {
                "index": 1, "begun": 2, "good": true, "order": order, "interrupted": false, "told_by": 3,
            } }),
            ),
        ] {
            sent[member] = value;
            assert_eq!(to_value(record(&SiteRecord::deserialize(&sent).unwrap())).unwrap(), sent);
            shown::SiteRecord::deserialize(&sent).unwrap();
        }
    }
}
