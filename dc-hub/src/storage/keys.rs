//! Seals the hub keys to nodes, for the control log, and to the recovery key, for the store. `docs/design/store-keys.md`
//! has the reasons.

use anyhow::{Context, Result, anyhow, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use decide::NodeId;
use decide::control::store_keys::{HUB_KEYS_MAX, SealedKeys};
use decide::control::{ControlState, NodeRole, StoreRecord};
use store::{Bucket, HubKey, Keyring};
use wire::seal::{OpeningKey, SealingKey};
use wire::transport::Identity;

const FOLDER: &str = "keys";
/// An id and a secret.
const KEY_BYTES: usize = 8 + 32;

/// `None` without a store, and at a witness.
pub(super) fn open_keyring(
    state: &ControlState,
    me: NodeId,
    identity: &Identity,
) -> Result<Option<Keyring>, String> {
    let is_witness = state.nodes().get(&me).is_some_and(|node| node.role == NodeRole::Witness);
    let Some(record) = state.store().filter(|_| !is_witness) else { return Ok(None) };
    let keys = open_own(record, &identity.opening_key()).map_err(|error| error.to_string())?;
    Ok(Keyring::new(record.installation.clone(), keys))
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
pub(crate) fn seal_for(installation: &str, keys: &[HubKey], to: &str) -> Result<SealedKeys> {
    let bytes: Vec<u8> = keys.iter().flat_map(encode).collect();
    let sealed = SealingKey::from_text(to)?.seal_bytes(&node_purpose(installation), &bytes)?;
    Ok(SealedKeys { to: to.to_owned(), sealed: BASE64.encode(sealed) })
}

/// Makes a hub key, which may be used once this returns: its copy for the recovery key has been read back from the store.
pub(super) async fn make_key(bucket: &Bucket, installation: &str, recovery_key: &str) -> Result<HubKey> {
    let key = HubKey::random();
    let (name, to) = (object_name(key.id), SealingKey::from_text(recovery_key)?);
    let sealed = to.seal_bytes(&recovery_purpose(installation, &name), &encode(&key))?;
    bucket.check_marker(installation).await?;
    bucket.put(&name, sealed.clone().into()).await?;
    ensure!(
        bucket.get(&name).await? == sealed,
        "the store {} returns other bytes than it was given",
        bucket.url()
    );
    Ok(key)
}

/// Puts back the copies for the recovery key that have vanished from the store. Without them, no rebuild could read it.
/// Returns their names.
pub(super) async fn replace_missing_copies(
    bucket: &Bucket,
    record: &StoreRecord,
    keys: &[HubKey],
) -> Result<Vec<String>> {
    let (listed, to) = (bucket.list(FOLDER, None).await?, SealingKey::from_text(&record.recovery_key)?);
    let mut replaced = Vec::new();
    for key in keys {
        let name = object_name(key.id);
        let sealed = to.seal_bytes(&recovery_purpose(&record.installation, &name), &encode(key))?;
        if !listed.iter().any(|object| object.name == name && object.bytes == sealed.len() as u64) {
            tracing::error!(name, "a key was missing in the store or had the wrong size; writing it again");
            bucket.put(&name, sealed.into()).await?;
            replaced.push(name);
        }
    }
    Ok(replaced)
}

/// All keys in the store that the recovery key opens: at least one, in no useful order.
pub(crate) async fn recover(
    bucket: &Bucket,
    installation: &str,
    recovery: &OpeningKey,
) -> Result<Vec<HubKey>> {
    let (url, listed) = (bucket.url(), bucket.list(FOLDER, None).await?);
    ensure!(
        !listed.is_empty(),
        "the store {url} has no keys: `holdfast store init` has never completed there"
    );
    ensure!(
        listed.len() <= 2 * HUB_KEYS_MAX,
        "the store {url} has more objects in {FOLDER}/ than a hub writes"
    );
    let mut keys = Vec::new();
    for object in listed {
        let sealed = bucket.get(&object.name).await?;
        let opened = recovery.open_bytes(&recovery_purpose(installation, &object.name), &sealed);
        keys.extend(opened.as_deref().and_then(decode));
    }
    ensure!(!keys.is_empty(), "this is not the recovery key of the store {url}: it opens none of its keys");
    Ok(keys)
}

/// The keys that `record` names, in its order, and then the others.
pub(crate) fn in_order(record: &StoreRecord, mut found: Vec<HubKey>) -> Result<Vec<HubKey>> {
    let mut keys = Vec::new();
    for id in &record.keys {
        let at = found.iter().position(|key| key.id == *id);
        let lost =
            || anyhow!("{} is missing or damaged in the store: put back a copy of it", object_name(*id));
        keys.push(found.swap_remove(at.ok_or_else(lost)?));
    }
    Ok([keys, found].concat())
}

pub(super) fn object_name(id: u64) -> String {
    format!("{FOLDER}/{id:016x}")
}

fn node_purpose(installation: &str) -> String {
    format!("hub keys of {installation}")
}

/// For whatever is sealed to the recovery key in the object `name`.
pub(super) fn recovery_purpose(installation: &str, name: &str) -> String {
    format!("{name} of {installation}")
}

fn encode(key: &HubKey) -> Vec<u8> {
    [&key.id.to_be_bytes()[..], &key.secret].concat()
}

fn decode(bytes: &[u8]) -> Option<HubKey> {
    let (id, secret) = bytes.split_first_chunk()?;
    Some(HubKey { id: u64::from_be_bytes(*id), secret: secret.try_into().ok()? })
}

#[cfg(test)]
mod tests {
    use store::StoreSettings;

    use super::*;

    #[tokio::test]
    async fn keys_open_for_their_node_and_for_the_recovery_key_even_after_a_copy_was_deleted() {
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
        };
        assert_eq!(open_own(&record, &node).unwrap(), keys[..2]);
        assert!(open_own(&record, &other).is_err());
        let wrong = recover(&bucket, "ours", &other).await.unwrap_err().to_string();
        assert!(wrong.contains("not the recovery key"), "{wrong}");

        bucket.delete(&object_name(keys[0].id)).await.unwrap();
        assert!(in_order(&record, recover(&bucket, "ours", &recovery).await.unwrap()).is_err());
        replace_missing_copies(&bucket, &record, &keys[..2]).await.unwrap();
        assert_eq!(in_order(&record, recover(&bucket, "ours", &recovery).await.unwrap()).unwrap(), keys);
    }
}
