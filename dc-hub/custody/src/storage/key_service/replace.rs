//! Lets the hub go on in an empty store, after its own was lost.
//!
//! The keys are written first, the control log decides next, and the marker comes last. So no node uses the new store before the
//! hub has given up the old one, and an attempt that was interrupted can be repeated.

use anyhow::{Context, Result, bail};
use decide::NodeId;
use decide::control::ControlCommand;
use decide::control::store_keys::{StoreKeyCommand, StoreKeyRefusal};
use store::{Bucket, PROBES, StoreError, key_object};
use wire::text::excerpt;

use super::init::{DownNodes, Trial};
use super::{KeyService, checked_recovery_key};
use crate::storage::{clock, keys};

impl KeyService {
    /// Returns what to tell the operator.
    pub(super) async fn replace(&self, recovery_key: &str, dry_run: bool) -> Result<String> {
        let state = cluster::sharing::current(&self.log).await?;
        let record = state.store().ok_or(StoreKeyRefusal::NoStore)?;
        checked_recovery_key(record, recovery_key)?;
        let (bucket, installation) = (self.bucket()?, &record.installation);
        let url = bucket.url();
        match bucket.check_marker_of(installation, record.generation()).await {
            Err(StoreError::NoMarker { .. }) => {}
            Ok(()) if record.replaced.is_some() => {
                return Ok(format!("The store {url} has replaced a lost one already, and the hub uses it."));
            }
            Ok(()) => bail!(
                "the store {url} is this hub's, so it isn't lost. If it lacks objects, run `holdfast store verify --accept-loss`"
            ),
            Err(error) => return Err(error.into()),
        }
        let empty = bucket.unmarked();
        check_empty(&empty).await?;
        let nodes = self.describe_all(url, DownNodes::Skip).await?;
        let mut all = keys::open_own(record, &self.identity.opening_key())?;
        let after = all.last().context("the hub has no key")?.id;
        if dry_run {
            return Ok(format!("give up all that the hub's store had, and refill the empty store {url}"));
        }

        keys::repair_copies(&empty, record, &all, keys::Compare::Contents).await?;
        let new = keys::make_key(&empty, installation, &record.recovery_key).await?;
        let key = new.id;
        all.push(new);
        let trial = Trial { installation: installation.clone(), key, is_unmarked: true };
        self.try_everywhere(&empty, nodes.into_keys().collect(), &trial).await?;
        let seal = |(node, to): (NodeId, &str)| Ok((node, keys::seal_for(installation, &all, to)?));
        let holders = state.store_key_recipients().into_iter().map(seal).collect::<Result<_>>()?;
        let replace = ControlCommand::StoreKeys(StoreKeyCommand::Replace { after, key, holders });
        let state = cluster::sharing::commit(&self.log, replace).await?;
        let generation = state.store().ok_or(StoreKeyRefusal::NoStore)?.generation();
        let marked = bucket.write_marker_of(installation, generation).await;
        marked
            .context("the lost store is given up, but the new one has no marker yet: repeat this command")?;
        tracing::warn!(url, "the hub has given up its store, and refills an empty one");
        Ok(format!(
            "The hub uses the store {url} from now on. It has withdrawn its acknowledgements, and nodes and sites upload what they \
             still have, held footage first."
        ))
    }
}

/// It may have what an earlier attempt has left, and the probes of running nodes.
async fn check_empty(bucket: &Bucket) -> Result<()> {
    let is_foreign = |name: &String| {
        let folder = name.split_once('/').map(|(folder, _)| folder);
        !folder.is_some_and(|folder| [key_object::FOLDER, PROBES, clock::FOLDER].contains(&folder))
    };
    let foreign = match bucket.any_object().await? {
        None => None,
        Some(name) if is_foreign(&name) => Some(name),
        Some(_) => bucket.list("", None).await?.into_iter().map(|object| object.name).find(is_foreign),
    };
    let Some(name) = foreign else { return Ok(()) };
    bail!(
        "the store {} is not empty (it has {}): name an empty bucket, prefix or folder in [store]. If only its marker is lost, \
         repeat `holdfast store init`",
        bucket.url(),
        excerpt(&name)
    )
}

#[cfg(test)]
mod tests {
    use store::StoreSettings;

    use super::*;

    #[tokio::test]
    async fn a_store_with_more_than_keys_and_probes_replaces_none() {
        let dir = tempfile::tempdir().unwrap();
        let bucket = Bucket::open(&StoreSettings::directory(dir.path())).unwrap().unmarked();
        check_empty(&bucket).await.unwrap();
        for name in ["keys/1", "probes/1", "clock/probe"] {
            bucket.put(name, "x".into()).await.unwrap();
        }
        check_empty(&bucket).await.unwrap();
        bucket.put("packs/a/1", "x".into()).await.unwrap();
        assert!(check_empty(&bucket).await.unwrap_err().to_string().contains("it has packs/a/1"));
    }
}
