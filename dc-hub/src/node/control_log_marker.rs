//! Ties a vault to its control log by a small file in the vault's folder.
//!
//! The control log knows which footage is held and which sites are revoked. If it is missing, because its
//! disk was lost or isn't mounted, the node must not create a new one: footage might be deleted that the old
//! log protects. So a node whose vault names a log doesn't start without it, and no node accepts sites before
//! it knows the voters.
//!
//! A log that was restored from a backup counts as the same log.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use cluster::config::ControlLogConfig;
use control_log::{ControlLog, wait_for_failure_reason};
use decide::NodeId;
use decide::control::{ControlLogId, ControlState};
use serde::{Deserialize, Serialize};
use service::state_file::{self, StateFile};
use takeover::quorum::SiteAuthorityView;

/// In the vault's folder.
const FILE: &str = "control-log.json";

/// The contents of the marker file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ControlLogMarker {
    /// The control log that the vault belongs to.
    log: ControlLogId,
    /// The node that used the vault last.
    node: NodeId,
}

impl state_file::VersionedState for ControlLogMarker {}

/// Why a vault can't be used with the present control log.
#[derive(Debug, thiserror::Error)]
pub enum LogBindingError {
    #[error(
        "the control log of this node is missing: control.dir {} is empty, but the vault {} belongs to a control log. Mount its disk. If it is lost and the hub has other nodes, remove this node (holdfast node remove NAME --lost), give it a control.node that was never used, start it, and add it again (holdfast node add). If this is the only node, restore the control log from a backup (dc-hub restore --from FILE, or --without-backup if there is none)", control.display(), vault.display()
    )]
    Missing {
        /// `control.dir`
        control: PathBuf,
        /// `vault.dir`
        vault: PathBuf,
    },
    #[error(
        "the vault {} doesn't belong to the control log in control.dir: correct the configuration or mount the right disk. To use them together from now on, delete {}", vault.display(), vault.join(FILE).display()
    )]
    Other {
        /// `vault.dir`
        vault: PathBuf,
    },
    /// The file can't be read or written.
    #[error("can't access {}, which ties the vault to its control log: {source}", file.display())]
    File { file: PathBuf, source: io::Error },
}

/// Reads the file; `None` if the vault was never used with a control log.
fn read(vault: &Path) -> Result<Option<ControlLogMarker>, LogBindingError> {
    let file = vault.join(FILE);
    StateFile::new(&file).load().map_err(|source| LogBindingError::File { file, source })
}

/// Unties the vault from its control log, after an operator has restored one.
pub fn unbind_vault(vault: &Path) -> Result<(), LogBindingError> {
    let file = vault.join(FILE);
    match std::fs::remove_file(&file) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => {
            Err(LogBindingError::File { file, source })
        }
        _ => Ok(()),
    }
}

/// Fails if the vault's control log is missing. Changes nothing.
pub fn check(vault: &Path, control: &ControlLogConfig) -> Result<Option<ControlLogMarker>, LogBindingError> {
    let marker = read(vault)?;
    if let Some(marker) = marker
        && !ControlLog::exists(&control.dir)
        // With a new id and other nodes that can add it, the operator has already acted.
        && (marker.node == control.node || control.members.len() == 1)
    {
        return Err(LogBindingError::Missing { control: control.dir.clone(), vault: vault.to_owned() });
    }
    Ok(marker)
}

/// Accepts sites once this node knows its control log, and ties the vault to it.
pub struct VaultLogBinding {
    vault: PathBuf,
    node: NodeId,
    marker: Option<ControlLogMarker>,
    site_authority: Arc<SiteAuthorityView>,
}

impl VaultLogBinding {
    /// Fails if the vault's control log is missing. Call it before anything is created in `control.dir`.
    pub fn new(
        vault: &Path,
        control: &ControlLogConfig,
        site_authority: Arc<SiteAuthorityView>,
    ) -> Result<Self, LogBindingError> {
        let marker = check(vault, control)?;
        Ok(Self { vault: vault.to_owned(), node: control.node, marker, site_authority })
    }

    /// Whether this node may create a control log if it has none.
    pub fn may_create_log(&self) -> bool {
        self.marker.is_none()
    }

    /// Accepts sites if the log has voters. Returns whether there is nothing left to do.
    pub fn update(&mut self, state: &ControlState) -> Result<bool, LogBindingError> {
        if state.membership().voters().is_empty() {
            return Ok(false);
        }
        if let Some(log) = state.lineage() {
            self.mark(log)?;
        }
        self.site_authority.accept_sites();
        // Logs of earlier versions have no lineage before their next leader sets one.
        Ok(state.lineage().is_some())
    }

    fn mark(&mut self, log: ControlLogId) -> Result<(), LogBindingError> {
        let marker = ControlLogMarker { log, node: self.node };
        match self.marker {
            Some(known) if known == marker => return Ok(()),
            Some(known) if known.log != log => {
                return Err(LogBindingError::Other { vault: self.vault.clone() });
            }
            _ => {}
        }
        let file = self.vault.join(FILE);
        StateFile::new(&file).save(&marker).map_err(|source| LogBindingError::File { file, source })?;
        self.marker = Some(marker);
        Ok(())
    }

    /// Checks after every log entry, until there is nothing left to do.
    pub async fn follow(mut self, log: ControlLog) {
        let (mut entries, mut excluded) = (log.follow(), log.excluded());
        loop {
            let applied = tokio::select! {
                applied = entries.next() => applied,
                why = wait_for_failure_reason(&mut excluded) => return self.site_authority.refuse_sites(why),
            };
            let Some(applied) = applied else { return };
            match self.update(&applied.state) {
                Ok(false) => {}
                Ok(true) => return,
                Err(error) => {
                    tracing::error!(%error, "this node is refusing connections from all sites");
                    return self.site_authority.refuse_sites(error.to_string());
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use control_log::{Member, TwoVoterPolicy};
    use decide::Term;
    use decide::control::{ControlCommand, LogPosition, Membership, NodeRole};
    use takeover::heartbeats::SiteAuthoritySource;
    use wire::UnixMicros;

    use super::*;

    /// A node with a vault and a folder for its log.
    struct NodeDirs(tempfile::TempDir);

    impl NodeDirs {
        fn vault(&self) -> PathBuf {
            self.0.path().join("vault")
        }

        fn new() -> Self {
            let place = Self(tempfile::tempdir().unwrap());
            std::fs::create_dir_all(place.vault()).unwrap();
            place
        }

        fn log_is_there(&self, there: bool) {
            let control = self.0.path().join("control");
            std::fs::create_dir_all(&control).unwrap();
            match there {
                true => std::fs::write(control.join("CURRENT"), "").unwrap(),
                false => std::fs::remove_dir_all(control).unwrap(),
            }
        }

        fn start(
            &self,
            node: u64,
            others: &[u64],
        ) -> Result<(VaultLogBinding, Arc<SiteAuthorityView>), LogBindingError> {
            let member = |id: &u64| {
                let (name, address) = (format!("hub-{id}"), format!("hub-{id}:7443"));
                (NodeId(*id), Member { role: NodeRole::Full, name, address })
            };
            let control = ControlLogConfig {
                node: NodeId(node),
                role: NodeRole::Full,
                dir: self.0.path().join("control"),
                members: [node].iter().chain(others).map(member).collect::<BTreeMap<_, _>>(),
                two_voters: TwoVoterPolicy::Refuse,
            };
            let site_authority = Arc::new(SiteAuthorityView::new("hub-1"));
            Ok((VaultLogBinding::new(&self.vault(), &control, site_authority.clone())?, site_authority))
        }
    }

    fn known(log: u64) -> ControlState {
        let mut state = ControlState::with_initial_nodes([(NodeId(1), NodeRole::Full)]);
        state.set_lineage(ControlLogId(log));
        let at = LogPosition { index: 1, term: Term(1), time: UnixMicros(0) };
        state.apply(at, &ControlCommand::Membership(Membership::of([NodeId(1)]))).unwrap();
        state
    }

    #[test]
    fn sites_are_accepted_once_the_log_is_known_and_the_vault_names_it() {
        let place = NodeDirs::new();
        let (mut admission, site_authority) = place.start(1, &[]).unwrap();
        assert!(admission.may_create_log());
        assert!(!admission.update(&ControlState::default()).unwrap());
        assert!(site_authority.not_ready().is_some_and(|why| why.contains("control log")));
        assert!(admission.update(&known(7)).unwrap());
        assert_eq!(site_authority.not_ready(), None);
        assert_eq!(
            read(&place.vault()).unwrap(),
            Some(ControlLogMarker { log: ControlLogId(7), node: NodeId(1) })
        );
    }

    #[test]
    fn a_node_that_lost_its_control_log_needs_a_new_id_to_start() {
        let place = NodeDirs::new();
        place.log_is_there(true);
        place.start(1, &[2, 3]).unwrap().0.update(&known(7)).unwrap();
        place.log_is_there(false);
        let refused = |node, others: &[u64]| place.start(node, others).err().unwrap().to_string();
        assert!(refused(1, &[2, 3]).contains("node add"));
        assert!(refused(1, &[]).contains("dc-hub restore --from"));
        assert!(refused(4, &[]).contains("is missing"), "nobody could add it");
        let (mut anew, site_authority) = place.start(4, &[2, 3]).unwrap();
        assert!(!anew.may_create_log() && site_authority.not_ready().is_some());
        assert!(anew.update(&known(7)).unwrap() && site_authority.not_ready().is_none());
    }

    #[test]
    fn a_vault_is_bound_to_one_log_until_an_operator_overrides_it() {
        let place = NodeDirs::new();
        place.log_is_there(true);
        place.start(1, &[]).unwrap().0.update(&known(7)).unwrap();
        let (mut other, site_authority) = place.start(1, &[]).unwrap();
        assert!(matches!(other.update(&known(8)), Err(LogBindingError::Other { .. })));
        assert!(site_authority.not_ready().is_some());
        unbind_vault(&place.vault()).unwrap();
        assert!(place.start(1, &[]).unwrap().0.update(&known(8)).unwrap());
    }
}
