//! Which format of the log a command needs.

use access::{AccountCommand, UserName};
use catalog::{CameraSettings, CameraTransport, MirrorCommand};

use super::alerts::AlertCommand;
use super::cases::CaseCommand;
use super::command::ControlCommand;
use super::fleet::{CameraChanges, FleetCommand, Settings};
use super::format::LogFormat;
use super::join::JoinCommand;
use super::retention::RetentionScope;
use super::storage::StorageCommand;
use super::store_keys::StoreKeyCommand;
use super::waits::WaitCommand;

impl ControlCommand {
    /// The earliest format that has this command, with the fields and values that it uses.
    pub fn format(&self) -> LogFormat {
        match self {
            Self::RaiseFormat { format } => LogFormat::BOUND_ACCOUNTS.max(*format),
            Self::Fleet(command) => of_fleet_command(command),
            Self::SetHost { spec, .. } if spec.sites_at_once.is_some() => LogFormat::SHARED_ROOM,
            Self::ShareRoomByPriority => LogFormat::ROOM_BY_PRIORITY,
            Self::SetPlannedOutage { plan: Some(plan), .. } if plan.is_update() => LogFormat::UPDATE_NOTICE,
            Self::Waits(WaitCommand::CoverSites) => LogFormat::SITE_WAITS,
            Self::Waits(_) => LogFormat::WAITS,
            Self::Alerts(command) if matches!(**command, AlertCommand::Progress { .. }) => {
                LogFormat::DELIVERY_PROGRESS
            }
            Self::Alerts(command) if matches!(**command, AlertCommand::Alarms(_)) => LogFormat::ALARMS,
            Self::Alerts(_) => LogFormat::FLEET,
            Self::Review(_) => LogFormat::REVIEWS,
            Self::Cases(command) => match &**command {
                CaseCommand::Share { .. } => LogFormat::SHARED_CASES,
                CaseCommand::Add { case, .. } if case.is_shared.is_some() => LogFormat::SHARED_CASES,
                _ => LogFormat::CASES,
            },
            Self::Updates(_) => LogFormat::UPDATES,
            Self::StoreKeys(StoreKeyCommand::Replace { .. }) => LogFormat::STORE_REPLACEMENT,
            Self::StoreKeys(_) => LogFormat::OBJECT_STORE,
            Self::Join(JoinCommand::SetHubNames(_)) => LogFormat::ONE_HUB,
            Self::Storage(StorageCommand::AddFetch { fetch, .. }) if fetch.stored => LogFormat::OBJECT_STORE,
            Self::Storage(StorageCommand::SetPolicies { modes, .. })
                if modes.values().any(|mode| *mode == wire::ReplicationMode::Events) =>
            {
                LogFormat::EVENTS
            }
            Self::Storage(StorageCommand::BeginPruning) => LogFormat::PRUNING,
            Self::Storage(StorageCommand::BeginCompression) => LogFormat::COMPRESSED_OBJECTS,
            Self::Issuers(_) | Self::Storage(_) => LogFormat::ONE_HUB,
            Self::ChangeRetention { changes, .. }
                if changes.iter().any(|change| change.scope == RetentionScope::DefaultAndCopies) =>
            {
                LogFormat::INHERITED_RETENTION
            }
            Self::Expire(_) | Self::ChangeRetention { .. } => LogFormat::OBJECT_STORE,
            Self::Accounts(command) => of_account_command(command),
            Self::Cameras { command, .. } => of_camera_command(command),
            Self::MoveVault { .. } | Self::SetElsewhere { .. } => LogFormat::ONE_HUB,
            Self::Encryption(_) => LogFormat::ENCRYPTION,
            Self::AcceptLine { .. } => LogFormat::LINES,
            Self::Losses(_) => LogFormat::LOSSES,
            Self::MoveVaults { .. } => LogFormat::OBJECT_STORE,
            _ => LogFormat::FIRST,
        }
    }
}

fn of_fleet_command(command: &FleetCommand) -> LogFormat {
    let part = match command {
        FleetCommand::Change(part) => part,
        FleetCommand::Release { cameras, .. } => return of_camera_changes(cameras),
        FleetCommand::Report { .. } => return LogFormat::FLEET,
    };
    let plans = part.sites.iter().flat_map(|site| &site.plan).flat_map(|plan| [&plan.own, &plan.resolved]);
    let settings = part.profiles.iter().flatten().map(|profile| &profile.settings).chain(plans);
    let cameras = part.sites.iter().map(|site| of_camera_changes(&site.cameras));
    let networks =
        part.sites.iter().flat_map(|site| &site.camera_networks).map(|_| LogFormat::FLEET_NETWORKS);
    let history = part.history_bytes_max.map(|_| LogFormat::SHORT_HISTORY);
    let default_rule = part.default_rule.map(|_| LogFormat::INHERITED_RETENTION);
    settings
        .map(of_settings)
        .chain(cameras)
        .chain(networks)
        .chain(history)
        .chain(default_rule)
        .max()
        .unwrap_or(LogFormat::FLEET)
}

fn of_camera_changes(changes: &CameraChanges) -> LogFormat {
    if !changes.unrecorded.is_empty() {
        return LogFormat::NEW_CAMERAS;
    }
    of_cameras(changes.edits().flat_map(|edit| edit.before.iter().chain(&edit.after))).max(LogFormat::FLEET)
}

fn of_settings(settings: &Settings) -> LogFormat {
    if settings.uplink_mbit.is_some() {
        LogFormat::LINES
    } else if settings.site.encrypt.is_some() {
        LogFormat::ENCRYPTION
    } else if !catalog::SiteHours::of(&settings.site).is_unstated() {
        LogFormat::HOURS
    } else if !settings.site.tuning_keys().is_empty() {
        LogFormat::CAMERA_TUNING
    } else if settings.partner.is_some() {
        LogFormat::PAIRS
    } else if settings.site.uses_events() {
        LogFormat::EVENTS
    } else {
        LogFormat::FLEET
    }
}

fn of_camera_command(command: &MirrorCommand) -> LogFormat {
    match command {
        MirrorCommand::Submit(change) => of_cameras(change.settings()),
        MirrorCommand::Report(catalog) => {
            let earlier = catalog.history.iter().flat_map(|revision| revision.change.settings());
            of_cameras(catalog.cameras.values().chain(earlier))
        }
        MirrorCommand::Stall(_) => LogFormat::FIRST,
    }
}

fn of_cameras<'a>(cameras: impl Iterator<Item = &'a CameraSettings>) -> LogFormat {
    let of_transport = |transport| match transport {
        CameraTransport::Tcp | CameraTransport::Udp => LogFormat::CAMERA_TRANSPORTS,
        CameraTransport::Multicast => LogFormat::MULTICAST,
    };
    cameras.filter_map(|camera| camera.transport).map(of_transport).max().unwrap_or(LogFormat::FIRST)
}

fn of_account_command(command: &AccountCommand) -> LogFormat {
    match command {
        _ if command.grants().iter().any(access::Grant::is_limited) => LogFormat::LIMITED_ROLES,
        AccountCommand::Approvals(access::ApprovalCommand::KeepFootage) => LogFormat::REQUEST_HOLDS,
        AccountCommand::ChangeOwnPassword { .. } | AccountCommand::Approvals(_) => LogFormat::LIMITED_ROLES,
        AccountCommand::CreateToken { token, .. } if token.posts_events.is_some() => LogFormat::EVENTS,
        AccountCommand::OfferAdminLink(link) if link.by.is_some() => LogFormat::ORIGINS,
        AccountCommand::RecordOrigins => LogFormat::ORIGINS,
        AccountCommand::EnrolSecondFactor { .. }
        | AccountCommand::UseCode { .. }
        | AccountCommand::ResetSecondFactor { .. }
        | AccountCommand::RequireSecondFactor { .. } => LogFormat::SECOND_FACTORS,
        AccountCommand::BindUser { .. }
        | AccountCommand::UnbindUser { .. }
        | AccountCommand::ClaimUser { .. }
        | AccountCommand::CreateBoundUser { .. }
        | AccountCommand::MoveIssuer { .. } => LogFormat::BOUND_ACCOUNTS,
        AccountCommand::UseAdminLink { user, .. }
        | AccountCommand::CreateUser { user, .. }
        | AccountCommand::SetGrants { user, .. }
        | AccountCommand::SetPassword { user, .. }
        | AccountCommand::RemoveUser { user }
        | AccountCommand::CreateToken { name: user, .. }
        | AccountCommand::RemoveToken { name: user }
        | AccountCommand::SetAccessCode { user, .. }
        | AccountCommand::RemoveAccessCode { user, .. } => of_name(user),
        AccountCommand::SetSessionKey(_)
        | AccountCommand::OfferAdminLink(_)
        | AccountCommand::EndSession { .. }
        | AccountCommand::SetLabels { .. } => LogFormat::FIRST,
    }
}

fn of_name(name: &UserName) -> LogFormat {
    let is_plain = name.as_str().chars().all(|c| c.is_alphanumeric() || ".-_@+".contains(c));
    if is_plain { LogFormat::FIRST } else { LogFormat::BOUND_ACCOUNTS }
}
