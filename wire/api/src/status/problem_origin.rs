//! Who finds each kind of problem: the hub, a site, or both.

use super::problem_kind::ProblemKind;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    /// No site has it. Pages and alerts act on some of these, so a site can't report one under its name.
    Hub,
    /// The hub finds it from what a site sends anyway, and knows more: whether a standby or a partner records, and what
    /// concerns all sites alike. So a site leaves it out of its list.
    Both,
    /// The hub learns it from the site's list. The hub's own machines may have it too.
    Site,
}

impl ProblemKind {
    pub(super) fn origin(self) -> Origin {
        match self {
            Self::NotRecorded
            | Self::StreamNotRecorded
            | Self::FramesLost
            | Self::SoundNotRecorded
            | Self::RecordingUnplayable
            | Self::CameraCertificateChanged
            | Self::CameraDeviceChanged
            | Self::MulticastFails
            | Self::CardFailing
            | Self::CameraTampered
            // Its reason may quote the state of a module, which must stay at the site.
            | Self::DetectorFails
            | Self::SentWithoutDetector
            | Self::WillBeLost
            | Self::LineTooThin
            | Self::ClockOff
            // The hub calls it `SiteAway`.
            | Self::HubAway
            | Self::CertificateEnds
            | Self::PairDoesNotProtect
            | Self::RetentionShortens
            | Self::SettingsNotApplied => Origin::Both,

            Self::Unknown
            | Self::SiteAway
            | Self::NoHeartbeat
            | Self::ArrivalNotKnown
            | Self::BacklogGrows
            | Self::Twins
            | Self::NewPasswords
            | Self::RestoreApproval
            | Self::NotProtected
            | Self::ModulesNotProtected
            | Self::StandbyFails
            | Self::StandbyRecords
            | Self::StandbyHasAuthority
            | Self::OnlyPartnerRecords
            | Self::GatewayUnavailable
            | Self::GatewayRefused
            | Self::GatewayWithoutProofs
            | Self::GatewayOutdated
            | Self::NoMajority
            | Self::MajorityAtRisk
            | Self::NodeDown
            | Self::NodeNotKnown
            | Self::NodeOutside
            | Self::NodeOverloaded
            | Self::NodeClockOff
            | Self::NodeWithoutStore
            | Self::NoIssuer
            | Self::PublicCertificate
            | Self::OverQuota
            | Self::VaultFilling
            | Self::LimitReached
            | Self::StoreFailing
            | Self::StoreBehind
            | Self::StoreNotInitialised
            | Self::StoreIndexStale
            | Self::StoreIndexIncomplete
            | Self::StoreObjectsLost
            | Self::StoreBackupFailing
            | Self::StoreExpiryFailing
            | Self::StoreScrubFailing
            | Self::StoreUnprotected
            | Self::StoreKeepsDeleted
            | Self::StoreLifecycleRule
            | Self::AlertsFailing
            | Self::AlertRulesDiffer
            | Self::ReportFailing
            | Self::SitesOutdated
            | Self::SiteTooOld
            | Self::NodesOutdated
            | Self::UpdateStopped
            | Self::DeletionSuspended
            | Self::DeletionWaits
            | Self::WaitNotInForce
            | Self::DefaultNotInForce
            | Self::NoApprover
            | Self::ApprovalWaits
            | Self::WatchTokenUnlimited
            | Self::RestoreNotReviewed
            | Self::DomainHasMajority
            | Self::HoldSingleCopy
            | Self::HoldLost
            | Self::CaseSingleCopy
            | Self::CaseMissing => Origin::Hub,

            // The default, so that a new kind reaches the hub without further work.
            _ => Origin::Site,
        }
    }
}
