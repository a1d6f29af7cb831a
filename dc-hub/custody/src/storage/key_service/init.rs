//! Gives a hub its store. Nothing depends on the store before the last step, which is one entry of the control log, so an
//! attempt that was interrupted can be repeated, also with another recovery key.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Context, Result, bail, ensure};
use api::status::StoreProtection;
use cluster::relay::{NodeReach, call};
use decide::NodeId;
use decide::control::NodeRole;
use decide::control::store_keys::StoreKeyCommand;
use serde::{Deserialize, Serialize};
use store::{Bucket, MARKER, PROBES, StoreError};
use wire::seal::SealingKey;
use wire::text::{excerpt, format_error_chain};

use super::KeyService;
use crate::storage::{keys, protection};

call!(DESCRIBE = "store.describe": () => NodeDescription);
call!(TRY = "store.try": Trial => ());

#[derive(Serialize, Deserialize)]
struct NodeDescription {
    url: String,
    public_key: String,
}

/// What a node must find in its store, if that is the same one.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Trial {
    pub(super) installation: String,
    pub(super) key: u64,
    /// The store that replaces a lost one gets its marker last.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_unmarked: bool,
}

/// What a full node that is down means for a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DownNodes {
    Refuse,
    Skip,
}

impl KeyService {
    pub(super) fn answer_init_questions(self: &Arc<Self>) {
        self.relay.answer(DESCRIBE, self, |service, ()| async move {
            let bucket = service.bucket().map_err(|error| format_error_chain(&*error))?;
            Ok(NodeDescription { url: bucket.url().to_owned(), public_key: service.public_key() })
        });
        self.relay.answer(TRY, self, |service, trial| async move {
            service.try_here(&trial).await.map_err(|error| format_error_chain(&*error))
        });
    }

    /// Returns what to tell the operator.
    pub(super) async fn init(&self, recovery_key: &str, dry_run: bool) -> Result<String> {
        let recovery_key = SealingKey::from_text(recovery_key).context("recovery_public_key")?.to_text();
        let (state, bucket) = (self.log.state(), self.bucket()?);
        let url = bucket.url();
        if let Some(record) = state.store() {
            ensure!(
                record.recovery_key == recovery_key,
                "this hub has a store already, with another recovery key. That key stays valid, and can't be replaced"
            );
            if let Err(error) = bucket.check_marker_of(&record.installation, record.generation()).await {
                let is_repairable = matches!(
                    error,
                    StoreError::NoMarker { .. }
                        | StoreError::Damaged(_)
                        | StoreError::OtherInstallation { .. }
                );
                if !(is_repairable && keys::are_in_store(&bucket, record).await?) {
                    return Err(error.into());
                }
                if dry_run {
                    return Ok(format!("write {MARKER} in the store {url} again"));
                }
                bucket.write_marker_of(&record.installation, record.generation()).await?;
                tracing::warn!(url, %error, "wrote the store's marker again");
                return Ok(format!(
                    "The store {url} has this hub's keys, so its {MARKER} was written again."
                ));
            }
            return Ok(format!("The hub uses the store {url} already, with this recovery key."));
        }
        let lineage =
            state.lineage().context("the hub's nodes haven't formed a cluster yet: start all of them")?;
        let installation = format!("{:016x}", lineage.0);
        let nodes = self.describe_all(url, DownNodes::Refuse).await?;
        let has_marker = check_unused(&bucket, &installation).await?;
        if dry_run {
            return Ok(format!("use the store {url}"));
        }
        if !has_marker {
            bucket.write_marker(&installation).await?;
        }
        let tried = bucket.try_out().await.context("can't try what the store does")?;
        let own = protection::describe(self.config.now().store.as_ref(), Some(tried), &state);
        let found = StoreProtection::of(&[(&self.name(), &own)], None);
        let key = keys::make_key(&bucket, &installation, &recovery_key).await?;
        let id = key.id;
        let trial = Trial { installation: installation.clone(), key: id, is_unmarked: false };
        self.try_everywhere(&bucket, nodes.keys().copied().collect(), &trial).await?;
        let key = [key];
        let seal = |(node, to): (NodeId, String)| Ok((node, keys::seal_for(&installation, &key, &to)?));
        let holders = nodes.into_iter().map(seal).collect::<Result<_>>()?;
        self.commit(StoreKeyCommand::Init { installation, recovery_key, key: id, holders }).await?;
        tracing::info!(url, "the hub has a store now");
        let done = format!("The hub uses the store {url} from now on, and uploads the footage that it has.");
        let others = (self.relay.members().len() > 1)
            .then(|| format!("That is so at {}; `holdfast store status` asks all nodes.", self.name()));
        Ok([vec![done], found.findings, vec![found.verdict], Vec::from_iter(others)].concat().join(" "))
    }

    /// Fails unless all of `nodes` find the new key in their store, and can write there.
    pub(super) async fn try_everywhere(
        &self,
        bucket: &Bucket,
        nodes: Vec<NodeId>,
        trial: &Trial,
    ) -> Result<()> {
        let tried = self.relay.ask_all(nodes, TRY, trial).await;
        let Some((node, Err(error))) = tried.into_iter().find(|(_, tried)| tried.is_err()) else {
            return Ok(());
        };
        let _ = bucket.delete(&keys::object_name(trial.key)).await; // one that stays does no harm
        let name = self.relay.label(node);
        Err(error).context(format!("{name} can't use the same store as {}", self.name()))
    }

    /// The public keys of the full nodes.
    pub(super) async fn describe_all(
        &self,
        own_url: &str,
        down: DownNodes,
    ) -> Result<BTreeMap<NodeId, String>> {
        let (state, mut nodes) = (self.log.state(), BTreeMap::new());
        for (node, member) in self.relay.members() {
            let name = &member.name;
            if state.nodes().get(&node).is_some_and(|known| known.removed) {
                continue;
            }
            let described = match (self.relay.reach(node), member.role) {
                (_, NodeRole::Witness) => continue,
                (NodeReach::Down { .. }, _) if down == DownNodes::Skip => continue,
                (NodeReach::Down { .. }, _) => bail!("{name} is down: start it, or remove it from the hub"),
                _ => {
                    self.relay.ask(node, DESCRIBE, &()).await.with_context(|| {
                        format!("every full node must have [store], but {name} isn't ready")
                    })?
                }
            };
            // One share can be mounted at different paths.
            let are_folders = [own_url, &described.url].iter().all(|url| url.starts_with("file:"));
            ensure!(
                are_folders || described.url == own_url,
                "{name} has the store {}, and {} has {own_url}: all nodes need the same",
                described.url,
                self.name()
            );
            nodes.insert(node, described.public_key);
        }
        Ok(nodes)
    }

    async fn try_here(&self, trial: &Trial) -> Result<()> {
        let (bucket, probe) = (self.bucket()?, format!("{PROBES}/{:016x}", wire::clock::seed()));
        let bucket = match trial.is_unmarked {
            true => bucket.unmarked(),
            false => bucket.check_marker(&trial.installation).await.map(|()| bucket.clone())?,
        };
        bucket.get(&keys::object_name(trial.key)).await?;
        bucket.put_probe(&probe, bytes::Bytes::from_static(b"probe")).await?;
        let listed = bucket.list(PROBES, None).await?;
        ensure!(
            listed.iter().any(|object| object.name == probe),
            "the store doesn't list what it has just taken"
        );
        Ok(bucket.delete(&probe).await?)
    }
}

/// The store must be empty, but for what an earlier attempt of this hub has left. Returns whether it has the marker.
async fn check_unused(bucket: &Bucket, installation: &str) -> Result<bool> {
    let url = bucket.url();
    let Some(object) = bucket.any_object().await? else { return Ok(false) };
    match bucket.check_marker(installation).await {
        Err(StoreError::NoMarker { .. }) => bail!(
            "the store {url} is not empty (it has {}): give the hub a bucket, prefix or folder of its own",
            excerpt(&object)
        ),
        other => other?,
    }
    let folders = bucket.folders("").await?;
    ensure!(
        folders.iter().all(|folder| ["keys", PROBES].contains(&folder.as_str())),
        "this hub has used the store {url} before, but its control log is of an earlier time: use `dc-hub rebuild`"
    );
    Ok(true)
}

#[cfg(test)]
mod tests {
    use store::StoreSettings;

    use super::*;

    #[tokio::test]
    async fn only_an_empty_store_or_an_interrupted_attempt_is_accepted() {
        let dir = tempfile::tempdir().unwrap();
        let bucket = Bucket::open(&StoreSettings::directory(dir.path())).unwrap();
        let refusal = async |installation| check_unused(&bucket, installation).await.unwrap_err().to_string();
        assert!(!check_unused(&bucket, "ours").await.unwrap());
        std::fs::write(dir.path().join("holiday.jpg"), "").unwrap();
        assert!(refusal("ours").await.contains("not empty (it has holiday.jpg)"));
        bucket.write_marker("ours").await.unwrap();
        bucket.put("keys/1", bytes::Bytes::new()).await.unwrap();
        assert!(check_unused(&bucket, "ours").await.unwrap());
        assert!(refusal("theirs").await.contains("another installation"));
        bucket.put("packs/1", bytes::Bytes::new()).await.unwrap();
        assert!(refusal("ours").await.contains("dc-hub rebuild"));
    }
}
