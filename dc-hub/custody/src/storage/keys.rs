//! Seals the hub keys to nodes, for the control log, and to the recovery key, for the store. `docs/design/store-keys.md`
//! has the reasons.

use std::collections::BTreeMap;

use anyhow::{Context, Result, anyhow, bail, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use decide::NodeId;
use decide::control::store_keys::{HUB_KEYS_MAX, SealedKeys, StoreKeyCommand};
use decide::control::{ControlState, NodeRole, StoreRecord};
use store::key_object::{FOLDER, KEY_BYTES, KeyObject, decode, encode};
pub(super) use store::key_object::{object_name, recovery_purpose};
use store::{Bucket, HubKey, Keyring, Listed, StoreError};
use wire::seal::{OpeningKey, SealingKey};
use wire::transport::Identity;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Compare {
    /// One listing.
    Sizes,
    /// Also a request for each key.
    Contents,
}

/// `None` without a store, and at a witness.
pub fn open_keyring(
    state: &ControlState,
    me: NodeId,
    identity: &Identity,
) -> Result<Option<Keyring>, String> {
    let is_witness = state.nodes().get(&me).is_some_and(|node| node.role == NodeRole::Witness);
    let Some(record) = state.store().filter(|_| !is_witness) else { return Ok(None) };
    let keys = open_own(record, &identity.opening_key()).map_err(|error| error.to_string())?;
    let replaced = |keyring: Keyring| match record.replaced {
        Some(replaced) => keyring.replaced(replaced.generation, replaced.at),
        None => keyring,
    };
    Ok(Keyring::new(record.installation.clone(), keys).map(replaced))
}

/// They are found by the public key, since a node has a new id after `dc-hub restore`.
pub(super) fn open_own(record: &StoreRecord, own: &OpeningKey) -> Result<Vec<HubKey>> {
    let to = own.sealing_key().to_text();
    let open = |sealed: &SealedKeys| {
        let bytes =
            own.open_bytes(&node_purpose(&record.installation), &BASE64.decode(&sealed.sealed).ok()?)?;
        let keys: Vec<HubKey> = bytes.chunks(KEY_BYTES).map(decode).collect::<Option<_>>()?;
        keys.iter().map(|key| &key.id).eq(&record.keys).then_some(keys)
    };
    record.holders.values().filter(|sealed| sealed.to == to).find_map(open).context(
        "this node doesn't have the store's keys: another full node passes them on when it is up. If none has them, run \
         `holdfast store unlock`",
    )
}

/// `to` is a node's public key.
pub fn seal_for(installation: &str, keys: &[HubKey], to: &str) -> Result<SealedKeys> {
    let bytes: Vec<u8> = keys.iter().flat_map(encode).collect();
    let sealed = SealingKey::from_text(to)?.seal_bytes(&node_purpose(installation), &bytes)?;
    Ok(SealedKeys { to: to.to_owned(), sealed: BASE64.encode(sealed) })
}

/// The commands that add the keys after the first `known`, and give all of them to all `recipients`.
pub(super) fn additions(
    installation: &str,
    all: &[HubKey],
    known: usize,
    recipients: &BTreeMap<NodeId, &str>,
) -> Result<Vec<StoreKeyCommand>> {
    let mut commands = Vec::new();
    for new in known.max(1)..all.len() {
        let mut holders = BTreeMap::new();
        for (node, to) in recipients {
            holders.insert(*node, seal_for(installation, &all[..=new], to)?);
        }
        commands.push(StoreKeyCommand::Rotate { after: all[new - 1].id, key: all[new].id, holders });
    }
    Ok(commands)
}

/// Makes a hub key, which may be used once this returns: its copy for the recovery key has been read back from the store. The caller
/// has checked that this is the right store.
pub(super) async fn make_key(bucket: &Bucket, installation: &str, recovery_key: &str) -> Result<HubKey> {
    let key = HubKey::random();
    let (name, to) = (object_name(key.id), SealingKey::from_text(recovery_key)?);
    let sealed = KeyObject::write(installation, &key, &to)?;
    bucket.put(&name, sealed.clone().into()).await?;
    ensure!(
        bucket.get(&name).await? == sealed,
        "the store {} returns other bytes than it was given",
        bucket.url()
    );
    Ok(key)
}

/// Writes the copies for the recovery key again that are missing or damaged. Without them, no rebuild could read the store.
/// Returns their names.
pub(super) async fn repair_copies(
    bucket: &Bucket,
    record: &StoreRecord,
    keys: &[HubKey],
    compare: Compare,
) -> Result<Vec<String>> {
    let (listed, to) = (bucket.list(FOLDER, None).await?, SealingKey::from_text(&record.recovery_key)?);
    let mut replaced = Vec::new();
    for key in keys {
        let (name, good) = (object_name(key.id), KeyObject::write(&record.installation, key, &to)?);
        let mut is_intact =
            listed.iter().any(|object| object.name == name && object.bytes == good.len() as u64);
        if is_intact && compare == Compare::Contents {
            let bytes = bucket.get(&name).await?;
            is_intact = KeyObject::parse(&bytes).is_some_and(|object| object.is_intact(key));
        }
        if !is_intact {
            tracing::error!(name, "a key was missing or damaged in the store; writing it again");
            bucket.put(&name, good.into()).await?;
            replaced.push(name);
        }
    }
    Ok(replaced)
}

/// Whether the store has keys of this hub, and none of another. It needs no marker.
pub(super) async fn are_in_store(bucket: &Bucket, record: &StoreRecord) -> Result<bool> {
    let (bucket, mut has_ours) = (bucket.unmarked(), false);
    for listed in list(&bucket).await? {
        let bytes = bucket.get(&listed.name).await?;
        let is_known = record.keys.iter().any(|id| object_name(*id) == listed.name);
        match KeyObject::parse(&bytes).map(|object| object.installation == record.installation) {
            Some(true) => has_ours |= is_known,
            Some(false) if !is_known => return Ok(false),
            _ => {}
        }
    }
    Ok(has_ours)
}

/// All keys in the store that the recovery key opens, in the order in which they were last written. It needs no marker.
pub async fn recover(bucket: &Bucket, recovery: &OpeningKey) -> Result<Keyring> {
    let marker = match bucket.installation().await {
        Ok(_) => Ok(()),
        Err(error @ (StoreError::NoMarker { .. } | StoreError::Damaged(_))) => Err(error),
        Err(error) => return Err(error.into()),
    };
    let (url, bucket) = (bucket.url(), bucket.unmarked());
    let mut listed = list(&bucket).await?;
    if listed.is_empty() {
        marker?;
        bail!("the store {url} has no keys: `holdfast store init` has never completed there");
    }
    listed.sort_by_key(|object| object.modified);
    let (mut installation, mut keys) = (None::<String>, Vec::new());
    for Listed { name, .. } in listed {
        let bytes = bucket.get(&name).await?;
        let Some(object) = KeyObject::parse(&bytes) else { continue };
        let Some(key) = object.open(&name, recovery) else { continue };
        let first = installation.get_or_insert_with(|| object.installation.to_owned());
        ensure!(
            first.as_str() == object.installation,
            "the store {url} has keys of two installations in {FOLDER}/"
        );
        keys.push(key);
    }
    installation.and_then(|installation| Keyring::new(installation, keys)).with_context(|| {
        format!("this is not the recovery key of the store {url}, or all of {FOLDER}/ is damaged: it opens no key there")
    })
}

async fn list(bucket: &Bucket) -> Result<Vec<Listed>> {
    let listed = bucket.list(FOLDER, None).await?;
    ensure!(
        listed.len() <= 2 * HUB_KEYS_MAX,
        "the store {} has more objects in {FOLDER}/ than a hub writes",
        bucket.url()
    );
    Ok(listed)
}

/// The keys that `record` names, in its order, and then the others.
pub fn in_order(record: &StoreRecord, mut found: Vec<HubKey>) -> Result<Vec<HubKey>> {
    let mut keys = Vec::new();
    for id in &record.keys {
        let at = found.iter().position(|key| key.id == *id);
        let lost =
            || anyhow!("{} is missing or damaged in the store: put back a copy of it", object_name(*id));
        keys.push(found.swap_remove(at.ok_or_else(lost)?));
    }
    Ok([keys, found].concat())
}

/// By the store's clock.
pub(super) async fn times_made(bucket: &Bucket) -> Result<Vec<wire::UnixMicros>> {
    Ok(bucket.list(FOLDER, None).await?.into_iter().map(|object| object.modified).collect())
}

fn node_purpose(installation: &str) -> String {
    format!("hub keys of {installation}")
}

#[cfg(test)]
mod tests {
    use store::StoreSettings;

    use super::*;

    #[tokio::test]
    async fn keys_open_for_their_node_and_for_the_recovery_key_even_after_damage() {
        let dir = tempfile::tempdir().unwrap();
        let bucket = Bucket::open(&StoreSettings::directory(dir.path())).unwrap();
        bucket.write_marker("ours").await.unwrap();
        let [recovery, node, other] = [1, 2, 3].map(|byte| OpeningKey::derive(&[byte; 32]));
        let public = recovery.sealing_key().to_text();
        let mut keys = Vec::new();
        for _ in 0..3 {
            keys.push(make_key(&bucket, "ours", &public).await.unwrap());
        }
        let record = StoreRecord {
            installation: "ours".to_owned(),
            recovery_key: public,
            since: wire::UnixMicros(0),
            keys: vec![keys[0].id, keys[1].id],
            holders: [(NodeId(1), seal_for("ours", &keys[..2], &node.sealing_key().to_text()).unwrap())]
                .into(),
            requests: [].into(),
            replaced: None,
        };
        assert_eq!(open_own(&record, &node).unwrap(), keys[..2]);
        assert!(open_own(&record, &other).is_err());
        let wrong = recover(&bucket, &other).await.unwrap_err().to_string();
        assert!(wrong.contains("not the recovery key"), "{wrong}");

        let recovered =
            async || in_order(&record, recover(&bucket, &recovery).await.unwrap().keys().to_vec());
        let repaired =
            async |compare: Compare| repair_copies(&bucket, &record, &keys[..2], compare).await.unwrap();
        let name = object_name(keys[0].id);
        bucket.delete(&name).await.unwrap();
        assert!(recovered().await.is_err());
        assert_eq!(repaired(Compare::Sizes).await, [name.as_str()]);
        let good = bucket.get(&name).await.unwrap();
        for at in [0, 4, 5, good.len() / 2, good.len() - 1] {
            let mut altered = good.to_vec();
            altered[at] ^= 1;
            bucket.put(&name, altered.into()).await.unwrap();
            assert_eq!(repaired(Compare::Contents).await, [name.as_str()], "byte {at}");
        }
        assert!(repaired(Compare::Contents).await.is_empty());

        std::fs::remove_file(dir.path().join(store::MARKER)).unwrap();
        assert_eq!(recovered().await.unwrap(), keys);
        assert!(are_in_store(&bucket, &record).await.unwrap());
        let theirs = StoreRecord { installation: "theirs".to_owned(), ..record.clone() };
        assert!(!are_in_store(&bucket, &theirs).await.unwrap());
        std::fs::remove_dir_all(dir.path().join(FOLDER)).unwrap();
        assert!(!are_in_store(&bucket, &record).await.unwrap(), "it may be unmounted");
    }

    #[test]
    fn keys_that_the_log_lacks_reach_every_node() {
        let (all, nodes) =
            ([(); 3].map(|()| HubKey::random()), [1, 2].map(|byte| OpeningKey::derive(&[byte; 32])));
        let public = nodes.each_ref().map(|node| node.sealing_key().to_text());
        let recipients = BTreeMap::from([(NodeId(1), public[0].as_str()), (NodeId(2), public[1].as_str())]);
        let mut record = StoreRecord {
            installation: "ours".to_owned(),
            recovery_key: String::new(),
            since: wire::UnixMicros(0),
            keys: vec![all[0].id],
            holders: [].into(),
            requests: [].into(),
            replaced: None,
        };
        for command in additions("ours", &all, 1, &recipients).unwrap() {
            let StoreKeyCommand::Rotate { after, key, holders } = command else { panic!("no rotation") };
            assert_eq!(record.keys.last(), Some(&after));
            record.keys.push(key);
            record.holders = holders;
        }
        for node in &nodes {
            assert_eq!(open_own(&record, node).unwrap(), all);
        }
    }
}
