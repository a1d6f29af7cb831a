//! The kinds of problems.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Clients should treat kinds that they don't know as `other`.
// Ids of problems depend on a kind's position, so new kinds go to the end, before `Other`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ProblemKind {
    NotRecorded,
    ArchiveStopped,
    DiskFull,
    Unknown,
    WillBeLost,
    NoMajority,
    WorkerFailed,
    Twins,
    CameraCertificateChanged,
    FramesLost,
    StreamNotRecorded,
    SiteAway,
    HubAway,
    NoHeartbeat,
    OverQuota,
    Quarantined,
    Disk,
    Damaged,
    IndexDamaged,
    HoldsNotSafe,
    NodeOutside,
    NewPasswords,
    NotProtected,
    GatewayUnavailable,
    GatewayRefused,
    GatewayWithoutProofs,
    Unconfined,
    StandbyFails,
    CertificateEnds,
    DeletionSuspended,
    StandbyRecords,
    StandbyHasAuthority,
    RestoreApproval,
    ClockOff,
    ScrubLate,
    GatewayOutdated,
    IndexRebuilt,
    NodeDown,
    MajorityAtRisk,
    NodeNotKnown,
    ArrivalNotKnown,
    BacklogGrows,
    VaultFilling,
    NoIssuer,
    StoreFailing,
    StoreBehind,
    StoreNotInitialised,
    NodeWithoutStore,
    StoreIndexStale,
    StoreIndexIncomplete,
    StoreObjectsLost,
    StoreBackupFailing,
    StoreExpiryFailing,
    HubDoesNotStore,
    StoreScrubFailing,
    StoreUnprotected,
    StoreKeepsDeleted,
    StoreLifecycleRule,
    AlertsFailing,
    AlertRulesDiffer,
    ReportFailing,
    RetentionShortens,
    SettingsNotApplied,
    SitesOutdated,
    NodesOutdated,
    CameraTampered,
    DetectorFails,
    SentWithoutDetector,
    ModulesNotProtected,
    CardFailing,
    PairDoesNotProtect,
    OnlyPartnerRecords,
    MulticastFails,
    // Only a site of the previous release reports it. Rules for alerts may name it.
    TooOldForPruning,
    NotSigning,
    NodeClockOff,
    ClockInDoubt,
    DeletionWaits,
    WaitNotInForce,
    CaseSingleCopy,
    CaseMissing,
    SoundNotRecorded,
    RecordingUnplayable,
    LimitReached,
    PublicCertificate,
    UpdateStopped,
    RestoreNotReviewed,
    SecondLine,
    LineBudgetLow,
    LineBudgetUsedUp,
    CameraDeviceChanged,
    NodeOverloaded,
    NotEncrypting,
    PlainFootage,
    FootageLocked,
    KeysWithheld,
    LineTooThin,
    DefaultNotInForce,
    EncryptingForOldKey,
    RetentionNotReached,
    RecordedOutsideHours,
    NoApprover,
    ApprovalWaits,
    WatchTokenUnlimited,
    DomainHasMajority,
    HoldSingleCopy,
    HoldLost,
    SiteTooOld,
    #[serde(other)]
    Other,
}

impl ProblemKind {
    /// Somebody has asked to destroy evidence.
    pub fn announces_destruction(self) -> bool {
        matches!(self, Self::DeletionWaits | Self::RetentionShortens)
    }

    /// Whoever it warns of could silence it, so nobody can.
    pub fn is_unsilenceable(self) -> bool {
        self.announces_destruction() || self == Self::RestoreNotReviewed
    }

    /// It says who records a site's cameras, if not the site's own recorder.
    pub fn is_of_recording(self) -> bool {
        matches!(self, Self::NotRecorded | Self::Unknown | Self::StandbyRecords | Self::StandbyHasAuthority)
            || self == Self::OnlyPartnerRecords
    }

    /// It says that the hub has lost touch with a site.
    pub fn is_of_link(self) -> bool {
        matches!(self, Self::SiteAway | Self::ArrivalNotKnown | Self::NoHeartbeat)
    }
}

#[cfg(test)]
mod tests {
    use super::ProblemKind;

    /// Silences and running alerts know a problem by its id, also across an update.
    #[test]
    fn released_kinds_keep_their_positions() {
        assert_eq!(ProblemKind::KeysWithheld as u16, 95);
        assert_eq!(ProblemKind::HoldLost as u16, 106);
    }
}
