//! The voters of the hub, and what they say about this site. Survives restarts.
//!
//! The file isn't synced, because heartbeats can't wait for the disk. If it is damaged or belongs to another hub, the site starts
//! with the configured hub.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::time::Instant;

use api::status::LineLoad;
use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use wire::discover::{ADDRESSES_MAX, HubAddress};
use wire::id::check_slug;
use wire::proto;
use wire::signing::Revocations;
use wire::transport::RevokedIssuers;

/// More voters than a hub can have.
const VOTERS_MAX: usize = wire::limits::NODES.max;
/// Nodes that were ever revoked.
const REVOKED_MAX: usize = 256;
/// More sites than a machine records for.
const HOSTING_MAX: usize = 64;

/// The latest information from the hub.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Roster {
    pub(super) revision: u64,
    /// Empty until the hub has sent it.
    pub(super) voters: Vec<Member>,
    /// The node with the site's archive.
    pub(super) owner: Option<String>,
    /// The highest known epoch.
    pub(super) epoch: Option<proto::Epoch>,
    /// Whether a standby would take over if the site stopped.
    pub(super) covered: bool,
    /// Whether a standby has authority.
    pub(super) away: bool,
    /// The cameras that the standby records.
    pub(super) recorded: BTreeSet<String>,
    /// The drill in which the site takes part.
    pub(super) drill: Option<proto::Drill>,
    /// Revoked nodes; never removed from this set.
    pub(super) revoked: BTreeSet<String>,
    /// Never withdrawn either.
    pub(super) revoked_issuers: RevokedIssuers,
    /// Instructions for recording cameras of other sites.
    pub(super) hosting: Vec<proto::Hosting>,
    /// How thin an operator has accepted the site's line to be.
    pub(super) accepted_line: Option<proto::LineShortfall>,
    /// When the last takeover or drill ended.
    standby_ended_at: Option<Instant>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Member {
    pub(super) node: String,
    /// Empty if the node is at the configured hub's address.
    pub(super) addresses: Vec<HubAddress>,
}

impl Roster {
    /// Without issuers: a site only hears which nodes they leave trusted, so its list would refuse every site.
    pub(super) fn revocations(&self) -> Revocations {
        Revocations { nodes: self.revoked.clone(), ..Revocations::default() }
    }

    /// Processes a hub node's message. Returns `true` if something has changed. `trusted` is true for the node of the replication
    /// session: it may also send an older revision, after its control log was restored from a backup.
    pub(super) fn apply_standing(
        &mut self,
        announced: proto::Standing,
        trusted: bool,
    ) -> Result<bool, String> {
        // Whatever the revision: a thief could have announced a very high one.
        let mut revoked_issuers = self.revoked_issuers.clone();
        revoked_issuers.add(RevokedIssuers::from_proto(&announced.revoked_issuers));
        if announced.revision < self.revision && !trusted {
            return Ok(std::mem::replace(&mut self.revoked_issuers, revoked_issuers) != self.revoked_issuers);
        }
        let voters = announced.voters.into_iter().map(Member::read).collect::<Result<Vec<_>, _>>()?;
        if voters.is_empty() || voters.len() > VOTERS_MAX {
            return Err(format!("it has {} voters, but 1 to {VOTERS_MAX} are possible", voters.len()));
        }
        let mut revoked = self.revoked.clone();
        revoked.extend(announced.revoked.into_iter().filter(|node| check_slug(node).is_ok()));
        if revoked.len() > REVOKED_MAX {
            return Err(format!("it has more than {REVOKED_MAX} revoked nodes"));
        }
        let owner = Some(announced.owner).filter(|owner| !owner.is_empty());
        let has_ended = (self.away || self.drill.is_some()) && !announced.away && announced.drill.is_none();
        let new = Self {
            revision: announced.revision,
            voters,
            owner,
            epoch: announced.epoch.into_iter().chain(self.epoch).max_by_key(order),
            covered: announced.covered,
            away: announced.away,
            recorded: announced.recorded.into_iter().collect(),
            drill: announced.drill,
            accepted_line: announced.accepted_line,
            standby_ended_at: has_ended.then(wire::clock::now).or(self.standby_ended_at),
            revoked,
            revoked_issuers,
            hosting: announced.hosting.into_iter().take(HOSTING_MAX).collect(),
        };
        let changed = new != *self;
        *self = new;
        Ok(changed)
    }

    /// Whether a standby's traffic may show in the measurement of the site's line.
    pub(super) fn is_line_shared(&self, now: Instant) -> bool {
        self.away
            || self.drill.is_some()
            || self.standby_ended_at.is_some_and(|at| now < at + LineLoad::LAGS_FOR)
    }

    /// Whether a site that records `cameras` can stop without losing footage that a standby would record.
    pub(super) fn has_taken_over(&self, cameras: &BTreeSet<String>) -> bool {
        if self.away { cameras.is_subset(&self.recorded) } else { !self.covered }
    }
}

impl Member {
    fn read(voter: proto::Voter) -> Result<Self, String> {
        check_slug(&voter.node).map_err(|error| format!("invalid name of a voter: {error}"))?;
        let addresses = voter.addresses.iter().take(ADDRESSES_MAX).map(|text| match text.parse() {
            Ok(address @ HubAddress::Fixed { .. }) => Ok(address),
            Ok(HubAddress::Srv(_)) => Err(format!("address `{text}` of {} has no port", voter.node)),
            Err(error) => Err(format!("address `{text}` of {}: {error}", voter.node)),
        });
        let mut addresses = addresses.collect::<Result<Vec<_>, _>>()?;
        addresses.dedup();
        Ok(Self { addresses, node: voter.node })
    }
}

/// Epochs are compared by this key.
fn order(epoch: &proto::Epoch) -> (u64, u64, u64) {
    (epoch.generation, epoch.salt, epoch.n)
}

#[derive(Serialize, Deserialize)]
struct SavedRoster {
    hub: String,
    revision: u64,
    voters: Vec<(String, Vec<String>)>,
    owner: Option<String>,
    epoch: Option<(u64, u64, u64)>,
    #[serde(default)]
    revoked: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "RevokedIssuers::is_empty")]
    revoked_issuers: RevokedIssuers,
}

impl VersionedState for SavedRoster {}

pub(super) fn save(path: &Path, hub: &HubAddress, roster: &Roster) -> io::Result<()> {
    let voter = |voter: &Member| {
        (voter.node.clone(), voter.addresses.iter().map(ToString::to_string).collect::<Vec<_>>())
    };
    let saved = SavedRoster {
        hub: hub.to_string(),
        revision: roster.revision,
        voters: roster.voters.iter().map(voter).collect(),
        owner: roster.owner.clone(),
        epoch: roster.epoch.as_ref().map(order),
        revoked: roster.revoked.clone(),
        revoked_issuers: roster.revoked_issuers.clone(),
    };
    StateFile::new(path).save_unsynced(&saved)
}

/// `None` if there is no valid file for this hub.
pub(super) fn load(path: &Path, hub: &HubAddress) -> Option<Roster> {
    let lost = "the site starts with the configured hub, which tells it the hub's other nodes";
    let saved = StateFile::<SavedRoster>::new(path).load_or_set_aside(lost)?;
    if saved.hub != hub.to_string() {
        return None;
    }
    let voter = |(node, addresses)| proto::Voter { node, id: 0, addresses };
    let announced = proto::Standing {
        revision: saved.revision,
        voters: saved.voters.into_iter().map(voter).collect(),
        owner: saved.owner.unwrap_or_default(),
        epoch: saved.epoch.map(|(generation, salt, n)| proto::Epoch { generation, salt, n }),
        revoked: saved.revoked.into_iter().collect(),
        revoked_issuers: saved.revoked_issuers.to_proto(),
        ..Default::default()
    };
    let mut roster = Roster::default();
    roster.apply_standing(announced, true).ok().map(|_| roster)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hub() -> HubAddress {
        "hub.example.test:7443".parse().unwrap()
    }

    fn announced(revision: u64, nodes: &[&str]) -> proto::Standing {
        let voter = |node: &&str| proto::Voter {
            node: (*node).to_owned(),
            id: 1,
            addresses: vec![format!("{node}.example.test:7443")],
        };
        proto::Standing {
            revision,
            voters: nodes.iter().map(voter).collect(),
            owner: nodes[0].to_owned(),
            epoch: Some(proto::Epoch { generation: 1, salt: 9, n: revision }),
            covered: true,
            ..Default::default()
        }
    }

    #[test]
    fn the_line_counts_as_shared_for_a_while_after_a_failback() {
        let mut roster = Roster::default();
        roster.apply_standing(proto::Standing { away: true, ..announced(1, &["hub-1"]) }, true).unwrap();
        let before = wire::clock::now();
        roster.apply_standing(announced(2, &["hub-1"]), true).unwrap();
        assert!(roster.is_line_shared(before));
        assert!(!roster.is_line_shared(wire::clock::now() + LineLoad::LAGS_FOR));
    }

    #[test]
    fn an_older_standing_is_accepted_only_from_the_session() {
        let mut roster = Roster::default();
        assert_eq!(roster.apply_standing(announced(5, &["hub-1", "hub-2"]), false), Ok(true));
        assert_eq!(roster.apply_standing(announced(5, &["hub-1", "hub-2"]), false), Ok(false));
        assert_eq!(roster.apply_standing(announced(4, &["hub-3"]), false), Ok(false));
        assert_eq!(roster.voters.len(), 2);
        assert_eq!(roster.apply_standing(announced(4, &["hub-3"]), true), Ok(true));
        assert_eq!(roster.owner.as_deref(), Some("hub-3"));
        assert_eq!(roster.epoch.unwrap().n, 5, "an epoch never falls");
    }

    #[test]
    fn a_takeover_is_complete_once_the_standby_records_all_cameras() {
        let cameras = BTreeSet::from(["till-1".to_owned(), "door-1".to_owned()]);
        let mut roster = Roster::default();
        assert!(roster.has_taken_over(&cameras), "nobody would");
        roster.apply_standing(announced(1, &["hub-1"]), true).unwrap();
        assert!(!roster.has_taken_over(&cameras));
        let away = proto::Standing { away: true, covered: false, ..announced(2, &["hub-1"]) };
        roster.apply_standing(away.clone(), true).unwrap();
        assert!(!roster.has_taken_over(&cameras), "it has authority, and records nothing yet");
        let some = proto::Standing { recorded: vec!["till-1".to_owned()], ..away };
        assert_eq!(roster.apply_standing(some.clone(), true), Ok(true));
        assert!(!roster.has_taken_over(&cameras));
        assert!(roster.has_taken_over(&BTreeSet::from(["till-1".to_owned()])));
        let all = proto::Standing { recorded: vec!["till-1".to_owned(), "door-1".to_owned()], ..some };
        roster.apply_standing(all, true).unwrap();
        assert!(roster.has_taken_over(&cameras));
    }

    #[test]
    fn an_invalid_standing_changes_nothing() {
        let mut roster = Roster::default();
        roster.apply_standing(announced(5, &["hub-1"]), true).unwrap();
        let before = roster.clone();
        let nobody = proto::Standing { revision: 6, ..Default::default() };
        let mut unnamed = announced(6, &["Hub 1"]);
        let mut homeless = announced(6, &["hub-1"]);
        homeless.voters[0].addresses = vec!["hub-1".to_owned()];
        unnamed.voters[0].addresses.clear();
        for wrong in [nobody, unnamed, homeless] {
            assert!(roster.apply_standing(wrong, true).is_err());
            assert_eq!(roster, before);
        }
    }

    #[test]
    fn a_saved_roster_is_loaded_for_the_same_hub_only() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("hub-voters");
        let mut roster = Roster::default();
        roster.apply_standing(announced(5, &["hub-1", "hub-2"]), true).unwrap();
        save(&path, &hub(), &roster).unwrap();
        let loaded = load(&path, &hub()).unwrap();
        assert_eq!((loaded.revision, &loaded.voters, &loaded.owner), (5, &roster.voters, &roster.owner));
        assert_eq!(loaded.epoch, roster.epoch);
        assert!(!loaded.covered, "that is for whoever is there now to say");
        assert!(load(&path, &"other.example.test:7443".parse().unwrap()).is_none());
        let text = std::fs::read(&path).unwrap();
        for cut in 0..text.len() {
            std::fs::write(&path, &text[..cut]).unwrap();
            assert!(load(&path, &hub()).is_none(), "{cut}");
        }
    }

    #[test]
    fn a_revocation_survives_later_standings_and_a_restart() {
        let mut roster = Roster::default();
        let revoking =
            proto::Standing { revoked: vec!["hub-3".to_owned()], ..announced(4, &["hub-1", "hub-2"]) };
        assert_eq!(roster.apply_standing(revoking, false), Ok(true));
        assert_eq!(roster.apply_standing(announced(5, &["hub-1", "hub-2", "hub-3"]), true), Ok(true));
        assert!(roster.revoked.contains("hub-3"));
        let issuers = RevokedIssuers([(wire::IssuerId([1; 16]), BTreeSet::new())].into());
        let lagging = proto::Standing { revoked_issuers: issuers.to_proto(), ..announced(1, &["hub-1"]) };
        assert_eq!(roster.apply_standing(lagging, false), Ok(true));
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("voters");
        save(&file, &hub(), &roster).unwrap();
        assert_eq!(load(&file, &hub()).unwrap().revoked, roster.revoked);
        assert_eq!(load(&file, &hub()).unwrap().revoked_issuers, issuers);
        let many = (0..=REVOKED_MAX).map(|at| format!("old-{at}")).collect();
        assert!(
            roster
                .apply_standing(proto::Standing { revoked: many, ..announced(6, &["hub-1"]) }, true)
                .is_err()
        );
    }
}
