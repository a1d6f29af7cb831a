//! The recorder's own signing key, which gateways pin and which signs footage. It is made here, and no authority or hub ever has it.
//!
//! Only the agent writes the file, so that it stays readable for the agent whoever asks for a rotation.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use prost::Message;
use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use wire::gateway::{KEY_ROTATIONS_MAX, RecorderKey, RecorderPublicKey};
use wire::{SiteId, proto};

const KEY_FILE: &str = "gateway-key";
/// Exists from a request for a rotation until the agent takes it up.
const ROTATION_FILE: &str = "gateway-key.rotate";

pub(crate) struct SigningKey {
    pub(crate) key: Arc<RecorderKey>,
    /// From earlier keys to this one, oldest first.
    pub(super) successions: Vec<proto::KeySuccession>,
}

#[derive(Serialize, Deserialize)]
struct SavedKey {
    seed: [u8; 32],
    /// Encoded [`proto::KeySuccession`]s.
    successions: Vec<Vec<u8>>,
}

impl VersionedState for SavedKey {}

impl SavedKey {
    fn decode(&self) -> anyhow::Result<SigningKey> {
        let successions = self.successions.iter().map(|bytes| proto::KeySuccession::decode(&bytes[..]));
        let successions = successions.collect::<Result<_, _>>()?;
        Ok(SigningKey { key: Arc::new(RecorderKey::from_seed(&self.seed)), successions })
    }
}

/// The key of the recorder whose archive is in `dir`.
pub fn public_key(dir: &Path) -> anyhow::Result<RecorderPublicKey> {
    let signing =
        load(dir)?.context("this recorder has no key yet: start the agent with a hub configured")?;
    Ok(signing.key.public())
}

/// Asks the agent to replace the key by one that the present key signs.
pub fn request_rotation(dir: &Path) -> anyhow::Result<()> {
    let request = dir.join(ROTATION_FILE);
    match fs::File::create_new(&request) {
        Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => Ok(()),
        created => created.map(drop).with_context(|| format!("create {}", request.display())),
    }
}

/// An unreadable key is never replaced: the error may pass, and gateways would refuse a new key.
pub(crate) fn load_or_create(dir: &Path) -> anyhow::Result<SigningKey> {
    match load(dir)? {
        Some(key) => Ok(key),
        None => save(dir, &SavedKey { seed: RecorderKey::random_seed(), successions: Vec::new() }),
    }
}

/// The new key, if a rotation was requested.
pub(super) fn rotate_if_requested(dir: &Path, site: &SiteId) -> anyhow::Result<Option<SigningKey>> {
    // First, so that a request that can't be removed doesn't rotate for ever.
    if fs::remove_file(dir.join(ROTATION_FILE)).is_err() {
        return Ok(None);
    }
    let SigningKey { key, mut successions } = load_or_create(dir)?;
    let seed = RecorderKey::random_seed();
    let next = RecorderKey::from_seed(&seed).public();
    successions.push(key.sign_succession(site, &next));
    let kept = successions.iter().skip(successions.len().saturating_sub(KEY_ROTATIONS_MAX));
    let rotated = save(dir, &SavedKey { seed, successions: kept.map(Message::encode_to_vec).collect() })?;
    tracing::info!(
        key = %next,
        previous = %key.public(),
        "rotated the recorder's signing key, which the site's gateways trust; earlier footage verifies with the previous one"
    );
    Ok(Some(rotated))
}

pub(crate) fn load(dir: &Path) -> anyhow::Result<Option<SigningKey>> {
    let file = StateFile::<SavedKey>::new(dir.join(KEY_FILE));
    let read = || file.load()?.as_ref().map(SavedKey::decode).transpose();
    read().with_context(|| {
        format!(
            "read {} (if it is damaged, delete it and pin the new key at each gateway)",
            file.path().display()
        )
    })
}

fn save(dir: &Path, key: &SavedKey) -> anyhow::Result<SigningKey> {
    let file = StateFile::new(dir.join(KEY_FILE));
    file.save(key).with_context(|| format!("write {}", file.path().display()))?;
    key.decode()
}

#[cfg(test)]
mod tests {
    use wire::gateway::CameraList;

    use super::*;

    #[test]
    fn a_gateway_follows_rotations_that_it_has_missed() {
        let (dir, site) = (tempfile::tempdir().unwrap(), SiteId::new("shop-1").unwrap());
        let pinned = load_or_create(dir.path()).unwrap().key.public();
        for _ in 0..2 {
            request_rotation(dir.path()).unwrap();
            assert!(rotate_if_requested(dir.path(), &site).unwrap().is_some());
            assert!(rotate_if_requested(dir.path(), &site).unwrap().is_none());
        }
        let restarted = load_or_create(dir.path()).unwrap();
        let signed = CameraList::default().sign(&site, &restarted.key, &restarted.successions);
        let followed = signed.verify_pinned(&site, &pinned).unwrap().key;
        assert_ne!(followed, pinned);
        assert_eq!(followed, public_key(dir.path()).unwrap());
    }

    #[test]
    fn an_unreadable_key_is_left_alone() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(KEY_FILE), "{").unwrap();
        assert!(load_or_create(dir.path()).is_err());
        assert_eq!(fs::read(dir.path().join(KEY_FILE)).unwrap(), b"{");
    }
}
