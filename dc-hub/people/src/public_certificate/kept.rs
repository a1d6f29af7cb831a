//! What a node stores of the public certificate. The file has private keys, so it is in no backup, and nothing here is `Debug`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, anyhow};
use cluster::config::AcmeConfig;
use input::pem::{self, Pem};
use parking_lot::Mutex;
use rustls::sign::CertifiedKey;
use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use wire::UnixMicros;

use super::schedule::Attempt;

const FILE: &str = "public-certificate.json";
/// Of names and authorities whose last attempt is remembered.
const SUBJECTS_MAX: usize = 8;

/// Nodes share a certificate if they want the same name from the same authority.
pub(super) fn subject_of(settings: &AcmeConfig) -> String {
    format!("{} {}", settings.name, settings.directory)
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Certificate {
    pub(super) subject: String,
    /// In PEM format, as is the key.
    pub(super) chain: String,
    pub(super) key: String,
    pub(super) obtained_us: UnixMicros,
    pub(super) expires_us: UnixMicros,
    /// The nodes that were revoked before it was ordered, and so never had its key.
    pub(super) revoked_nodes: BTreeSet<String>,
}

impl Certificate {
    pub(super) fn for_tls(&self) -> anyhow::Result<CertifiedKey> {
        let (chain, key) = (Pem::parse(self.chain.as_bytes()), Pem::parse(self.key.as_bytes()));
        let read = || pem::certified_key(chain.certificates()?, key.private_key()?);
        read().map_err(|error| anyhow!("the public certificate {error}"))
    }
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Kept {
    /// Of this node's account at the authority. It never leaves the node.
    account_key: Option<String>,
    certificate: Option<Certificate>,
    /// The last one for each subject.
    attempts: BTreeMap<String, Attempt>,
}

impl VersionedState for Kept {}

#[derive(Default)]
struct State {
    kept: Kept,
    for_tls: Option<Arc<CertifiedKey>>,
    is_changed: bool,
    unsaved: Option<String>,
}

/// Changes apply at once, and reach the disk with [`Store::save`].
pub(super) struct Store {
    file: Mutex<StateFile<Kept>>,
    state: Mutex<State>,
}

impl Store {
    /// A certificate for another subject is forgotten.
    pub(super) fn open(vault: &Path, subject: Option<&str>) -> Self {
        let file = StateFile::<Kept>::new(vault.join(FILE));
        let lost = "the public certificate comes from another node, or is ordered again";
        let mut kept = file.load_or_set_aside(lost).unwrap_or_default();
        let certificate = kept.certificate.take().filter(|stored| Some(stored.subject.as_str()) == subject);
        let store = Self { file: Mutex::new(file), state: Mutex::new(State { kept, ..State::default() }) };
        if let Some(Err(error)) = certificate.map(|certificate| store.adopt(certificate)) {
            tracing::error!(%error, "{lost}");
        }
        store
    }

    pub(super) fn certificate(&self) -> Option<Certificate> {
        self.state.lock().kept.certificate.clone()
    }

    pub(super) fn for_tls(&self) -> Option<Arc<CertifiedKey>> {
        self.state.lock().for_tls.clone()
    }

    /// Takes it if it is newer than the present one.
    pub(super) fn adopt(&self, certificate: Certificate) -> anyhow::Result<()> {
        let (for_tls, mut state) = (certificate.for_tls()?, self.state.lock());
        if state.kept.certificate.as_ref().is_none_or(|own| own.obtained_us < certificate.obtained_us) {
            let until = wire::time::rfc3339(certificate.expires_us);
            tracing::info!(until, "using a public certificate");
            state.kept.certificate = Some(certificate);
            (state.for_tls, state.is_changed) = (Some(Arc::new(for_tls)), true);
        }
        Ok(())
    }

    pub(super) fn attempt(&self, subject: &str) -> Option<Attempt> {
        self.state.lock().kept.attempts.get(subject).cloned()
    }

    pub(super) fn learn(&self, subject: &str, attempt: Attempt) {
        self.replace_attempt(subject, attempt, Attempt::supersedes);
    }

    /// Each number is granted once.
    pub(super) fn grant(&self, subject: &str, attempt: Attempt) -> bool {
        self.replace_attempt(subject, attempt, |new, known| new.number > known.number || new == known)
    }

    fn replace_attempt(&self, subject: &str, new: Attempt, replaces: fn(&Attempt, &Attempt) -> bool) -> bool {
        let mut state = self.state.lock();
        let attempts = &mut state.kept.attempts;
        if attempts.get(subject).is_some_and(|known| !replaces(&new, known)) {
            return false;
        }
        attempts.remove(subject);
        if attempts.len() >= SUBJECTS_MAX {
            let oldest = attempts.values().map(|attempt| attempt.at_us).min();
            attempts.retain(|_, attempt| Some(attempt.at_us) != oldest);
        }
        attempts.insert(subject.to_owned(), new);
        state.is_changed = true;
        true
    }

    /// In PEM format. The first call makes it.
    pub(super) fn account_key(&self) -> anyhow::Result<String> {
        let mut state = self.state.lock();
        if let Some(key) = &state.kept.account_key {
            return Ok(key.clone());
        }
        let key = wire::new_key().context("create a key")?.serialize_pem();
        (state.kept.account_key, state.is_changed) = (Some(key.clone()), true);
        Ok(key)
    }

    /// Whether all changes so far are on disk now.
    pub(super) async fn save(self: &Arc<Self>) -> bool {
        let store = self.clone();
        tokio::task::spawn_blocking(move || store.save_now()).await.unwrap_or(false)
    }

    fn save_now(&self) -> bool {
        let (file, mut state) = (self.file.lock(), self.state.lock());
        if !std::mem::take(&mut state.is_changed) && state.unsaved.is_none() {
            return true;
        }
        let kept = state.kept.clone();
        // Handshakes must not wait for the disk.
        drop(state);
        let failed = file.save(&kept).err();
        let is_saved = failed.is_none();
        self.state.lock().unsaved =
            failed.map(|error| format!("can't write {}: {error}", file.path().display()));
        is_saved
    }

    pub(super) fn trouble(&self) -> Option<String> {
        self.state.lock().unsaved.clone()
    }
}

#[cfg(test)]
mod tests {
    use decide::NodeId;

    use super::*;

    fn certificate(obtained: i64) -> Certificate {
        let made = rcgen::generate_simple_self_signed(["hub.example.com".to_owned()]).unwrap();
        Certificate {
            subject: "a".to_owned(),
            chain: made.cert.pem(),
            key: made.signing_key.serialize_pem(),
            obtained_us: UnixMicros(obtained),
            expires_us: UnixMicros(100),
            revoked_nodes: BTreeSet::new(),
        }
    }

    #[test]
    fn the_newest_certificate_that_works_is_kept_until_its_name_or_authority_changes() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path(), Some("a"));
        store.adopt(certificate(2)).unwrap();
        store.adopt(certificate(1)).unwrap();
        assert!(store.adopt(Certificate { key: certificate(3).key, ..certificate(3) }).is_err());
        assert!(store.save_now());
        let after_restart =
            |subject| Store::open(dir.path(), subject).certificate().map(|own| own.obtained_us);
        assert_eq!([Some("a"), Some("b"), None].map(after_restart), [Some(UnixMicros(2)), None, None]);
    }

    #[test]
    fn an_attempt_is_granted_to_one_node_also_across_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let claim = |node| Attempt::after(None, NodeId(node), UnixMicros(1));
        let store = Store::open(dir.path(), None);
        assert!(store.grant("a", claim(1)) && store.save_now());
        let store = Store::open(dir.path(), None);
        assert!(!store.grant("a", claim(2)) && store.grant("b", claim(2)));
        assert!(store.grant("a", Attempt::after(Some(&claim(1)), NodeId(2), UnixMicros(2))));
    }

    #[test]
    fn a_file_that_cannot_be_written_is_reported_until_it_can() {
        let dir = tempfile::tempdir().unwrap();
        let vault = dir.path().join("vault");
        let store = Store::open(&vault, Some("a"));
        store.adopt(certificate(1)).unwrap();
        assert!(!store.save_now() && store.trouble().is_some_and(|why| why.contains(FILE)));
        std::fs::create_dir(&vault).unwrap();
        assert!(store.save_now() && store.trouble().is_none() && vault.join(FILE).exists());
    }
}
