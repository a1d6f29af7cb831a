//! Why a command was refused. A refused command stays in the log, but changes nothing.

use access::AccountRefusal;
use serde::{Deserialize, Serialize};

use super::alert_refusal::AlertRefusal;
use super::cases::CaseRefusal;
use super::certificate::StaleSiteConfig;
use super::drill::DrillPolicy;
use super::fleet::FleetRefusal;
use super::hold::{HoldId, InvalidHold};
use super::join::JoinRefusal;
use super::membership::VoteTally;
use super::store_keys::StoreKeyRefusal;
use super::updates::UpdateRefusal;
use crate::authority::{AuthorityStage, InvalidTransition};
use crate::epoch::{Epoch, Term, VoteRound};
use crate::ids::{CameraId, HostId, NodeId, SiteId};

/// Why a command was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum CommandRefusal {
    /// The id was used before.
    #[error("{0} was used before: choose a new id")]
    NodeIdUsed(NodeId),
    #[error("{0} is not in the control log: add it first")]
    UnknownNode(NodeId),
    #[error("{0} was permanently removed from the voters")]
    NodeRemoved(NodeId),
    #[error("{0} has had too many issuers: first run `holdfast node revoke-issuer {0}`")]
    TooManyIssuersOfNode(HostId),
    #[error("{max} issuers are revoked already: replace the authority", max = wire::transport::ISSUERS_MAX)]
    TooManyRevokedIssuers,
    #[error("{max} fetches are in progress already", max = super::storage::HUB_FETCHES_MAX)]
    TooManyFetches,
    /// A witness keeps no archive.
    #[error("{0} is a witness and stores no footage: specify a full node")]
    NodeIsWitness(NodeId),
    /// The site has another keeper than the command assumes.
    #[error("the vault of site {0} has moved in the meantime: try again")]
    KeeperChanged(SiteId),
    /// The site configures too many colocated hosts.
    #[error("{0} colocated hosts are configured, at most {max} are allowed", max = super::COLOCATED_HOSTS_MAX)]
    TooManyColocatedHosts(usize),
    /// The site's configuration doesn't name this host.
    #[error("site {site} doesn't list {host} as a colocated host")]
    NotColocated { site: SiteId, host: HostId },
    #[error("site {0} is not in the control log: add it first")]
    UnknownSite(SiteId),
    #[error("host {0} is not in the control log: add it first")]
    UnknownHost(HostId),
    /// The name belongs to another host.
    #[error("host name {0} belongs to another machine: rename one of them")]
    HostNameTaken(HostId),
    #[error("host {0} is permanently revoked: add it under a new name")]
    HostRevoked(HostId),
    /// The remaining voters would not be a majority.
    #[error("without {0} the remaining voters would not be a majority: add a node first")]
    NoMajorityLeft(HostId),
    #[error("site {0} is permanently revoked: add it under a new name")]
    SiteRevoked(SiteId),
    /// The site was taken out of service.
    #[error(
        "site {0} was removed: a new certificate puts it back into service, see `holdfast site add` or `holdfast init --renew`"
    )]
    SiteRemoved(SiteId),
    /// The site's certificate is revoked.
    #[error("the certificate of site {0} is revoked: create a new one with `holdfast init`")]
    CertificateRevoked(SiteId),
    #[error("the recorder of site {site} belongs to host {home}, which can't be changed")]
    HomeIsFixed { site: SiteId, home: HostId },
    /// The host can't stand by for the site.
    #[error("host {host} can't be the standby of {site}: {why}")]
    NotEligible { host: HostId, site: SiteId, why: IneligibleReason },
    /// The site's machine has another certificate by now.
    #[error("the certificate of site {0} has changed in the meantime: try again")]
    CertificateChanged(SiteId),
    /// The configuration is not newer than the present one.
    #[error("rejected the configuration of site {site}: {why}")]
    StaleSiteConfig { site: SiteId, why: StaleSiteConfig },
    #[error(transparent)]
    Cameras(#[from] catalog::Rejection),
    /// A round of this term is open already.
    #[error("round {0:?} is open already")]
    RoundAlreadyOpen(VoteRound),
    /// The round doesn't exist or was closed.
    #[error("round {0:?} is not open")]
    RoundNotOpen(VoteRound),
    /// The round was opened by an earlier leader.
    #[error("round {round:?} was opened in term {opened:?}, this is term {now:?}")]
    StaleTerm {
        round: VoteRound,
        opened: Term,
        /// When the verdict was proposed.
        now: Term,
    },
    /// The host doesn't have authority over the site.
    #[error("{asked} is not the active recorder of {site}; {holder} is")]
    NoAuthority { site: SiteId, asked: HostId, holder: HostId },
    #[error("not confirmed by a majority of the voters: {0:?}")]
    NoMajority(Vec<VoteTally>),
    /// Authority has changed since this was decided.
    #[error("the site's active recorder has changed in the meantime: the epoch is {now}, not {expected}")]
    EpochMoved { expected: Epoch, now: Epoch },
    /// No camera of the site answers.
    #[error("no camera of {0} responds, so a standby would have nothing to record")]
    NoCameraAnswers(SiteId),
    /// The site's state doesn't allow this.
    #[error(transparent)]
    InvalidTransition(#[from] InvalidTransition),
    /// There is no planned outage that allows this.
    #[error("{0} has no planned outage: put it into maintenance first")]
    NoPlannedOutage(SiteId),
    /// The site is frozen.
    #[error(
        "failover of {0} is frozen because many sites became unreachable at once: check the network first"
    )]
    Frozen(SiteId),
    /// Only an operator may return authority to this site.
    #[error("failback of {0} must be started by an operator: see `holdfast failback`")]
    ManualFailbackOnly(SiteId),
    /// Site and standby have not recorded in parallel for long enough.
    #[error("site and standby have recorded {keyframes} keyframes of {camera} in parallel, 2 are needed")]
    OverlapTooShort { camera: CameraId, keyframes: u64 },
    /// A drill can only begin while the site has authority.
    #[error("{site} is in state {stage:?}: a drill can only start while the site's own recorder is active")]
    NotAtHome {
        site: SiteId,
        /// Where its recorder is in its life.
        stage: AuthorityStage,
    },
    /// An outage of the site is planned.
    #[error("an outage of {0} is planned (maintenance or a restart): try again afterwards")]
    OutagePlanned(SiteId),
    #[error("{0} has no standby, so there is nothing to test: see `holdfast why {0}`")]
    NoStandby(SiteId),
    #[error("a drill of {site} is running already (log entry {drill})")]
    DrillRunning {
        site: SiteId,
        /// The entry that began it.
        drill: u64,
    },
    /// The site's configuration forbids it.
    #[error(
        "{site} allows {} (standby.drills in its site.toml)",
        match allowed {
            DrillPolicy::ShadowOnly => "only shadow drills",
            _ => "drills",
        }
    )]
    DrillNotAllowed { site: SiteId, allowed: DrillPolicy },
    /// Too short or too long.
    #[error("a drill lasts 5 s to 15 min, not {0:?}")]
    InvalidDrillLength(std::time::Duration),
    /// The drill doesn't exist or has ended.
    #[error("no such drill of {0} is running")]
    DrillNotRunning(SiteId),
    /// The site is disconnected from the network by its drill.
    #[error("{0} is disconnected by its drill and can't be reached: it reconnects when the drill ends")]
    SiteCutOff(SiteId),
    /// The hold is invalid.
    #[error("invalid hold: {0}")]
    InvalidHold(InvalidHold),
    /// The same hold exists already.
    #[error("site {site} already has the same hold, number {hold}")]
    DuplicateHold { site: SiteId, hold: HoldId },
    /// A site has so many at most.
    #[error("site {0} has 32 holds already: release one first, see `holdfast hold list {0}`")]
    TooManyHolds(SiteId),
    /// The hold doesn't exist or was released.
    #[error("site {site} has no hold {hold} in force: see `holdfast hold list {site}`")]
    HoldNotFound { site: SiteId, hold: HoldId },
    /// The hold has not expired yet.
    #[error("hold {hold} of site {site} has not expired yet: release it to end it early")]
    HoldNotExpired { site: SiteId, hold: HoldId },
    /// The site has confirmed outdated holds.
    #[error("site {0} confirmed an outdated list of holds")]
    HoldsOutdated(SiteId),
    #[error("deletion is suspended: check `holdfast hold list`, then run `holdfast resume-deletion`")]
    DeletionSuspended,
    #[error("the retention of site {0} has changed in the meantime: try again")]
    RetentionChanged(SiteId),
    #[error("at most {max} rules of retention can be changed at once", max = super::retention::RETENTION_CHANGES_MAX)]
    TooManyRetentionChanges,
    #[error(
        "at most {max} cameras of site {0} can have a retention of their own: set one for the site instead",
        max = super::retention::CAMERA_RULES_MAX
    )]
    TooManyCameraRules(SiteId),
    #[error(
        "too many changes wait to delete something: cancel some, or let them pass. See `holdfast deletions`"
    )]
    TooManyWaits,
    #[error(transparent)]
    Alerts(#[from] AlertRefusal),
    #[error(transparent)]
    Cases(#[from] CaseRefusal),
    #[error(transparent)]
    Updates(#[from] UpdateRefusal),
    #[error(transparent)]
    Join(#[from] JoinRefusal),
    #[error(transparent)]
    Fleet(#[from] FleetRefusal),
    #[error(transparent)]
    StoreKeys(#[from] StoreKeyRefusal),
    #[error(transparent)]
    Account(#[from] AccountRefusal),
    #[error("epoch {0} is not higher than the current epoch")]
    KnownEpoch(Epoch),
    #[error("there is nothing to change")]
    NoChange,
}

/// Why a host can't stand by for a site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum IneligibleReason {
    /// It has authority already.
    #[error("it is already the active recorder")]
    HasAuthority,
    /// It is the host of the site's own recorder.
    #[error("it is the site's own machine")]
    IsHome,
    /// It belongs to another site.
    #[error("it belongs to another site")]
    OtherSite,
    #[error("it is revoked")]
    Revoked,
    /// No footage arrived from it.
    #[error("no footage arrives from it")]
    NoFootage,
    #[error("it is being drained")]
    Draining,
    /// It has no free capacity.
    #[error("it has no free capacity")]
    NoCapacity,
    /// The site is configured without a standby.
    #[error("the site is configured without a standby (standby.tier)")]
    TierNone,
    #[error("it is a witness")]
    Witness,
    /// The hub has more sites than one of its nodes can watch.
    #[error("the hub has more sites than its nodes can watch (standby.sites_max)")]
    Unwatched,
}
