//! `--as-of`: reads a bucket as it was at an earlier time, and then makes it so again.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use api::status::human;
use custody::storage::backups::names::{self, BackupName};
use decide::epoch::Generation;
use futures::{StreamExt, stream};
use input::time::Role;
use jiff::Timestamp;
use serde::Serialize;
use store::{Bucket, History, INDEX, IndexObject, Keyring, LockSettings, StoreError, Undone};
use wire::time::rfc3339_seconds;
use wire::{SiteId, UnixMicros};

const AT_ONCE: usize = 16;
/// After so many, it is the store that fails and not single objects.
const FAILURES_MAX: usize = 32;
/// A later object that is larger isn't the hub's, and isn't read.
const INDEX_OBJECT_BYTES_MAX: u64 = 16 << 20;
/// A later generation that is further ahead is forged, and would leave no number for the next.
const GENERATIONS_AHEAD_MAX: u64 = 1000;
const SITES_NAMED_MAX: usize = 20;

pub(super) struct Past {
    bucket: Bucket,
    time: UnixMicros,
    /// The bucket as it was.
    pub view: Bucket,
    pub notes: Vec<String>,
}

#[derive(Debug, Default, Serialize)]
pub struct RolledBack {
    pub as_of_us: UnixMicros,
    /// They had been deleted or overwritten since.
    pub restored_objects: u64,
    /// They were written later.
    pub hidden_objects: u64,
    /// By site.
    pub left_out: BTreeMap<SiteId, LeftOut>,
}

/// Footage that was stored later, as the later index objects say. They may be forged.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct LeftOut {
    pub from_us: UnixMicros,
    pub to_us: UnixMicros,
    pub bytes: u64,
}

impl Past {
    pub(super) async fn open(bucket: &Bucket, typed: &str, lock: Option<LockSettings>) -> Result<Self> {
        let now = Timestamp::from_microsecond(wire::clock::wall().0)?;
        let moment = input::time::read(typed, Role::Past, &now.to_zoned_datetime(input::zone::of_machine()))
            .context("--as-of")?;
        ensure!(moment.at <= now, "--as-of {} is in the future", moment.at);
        let time = UnixMicros(moment.at.as_microsecond());
        let mut notes = moment.notes;
        if lock.is_none_or(|lock| wire::clock::wall().since(time) > lock.length) {
            notes.push(
                "no lock of store.lock_days reaches from that time until now, so objects may be gone for good. If the hub reports \
                 an incomplete index, rebuild again with a later time"
                    .to_owned(),
            );
        }
        Ok(Self { bucket: bucket.clone(), time, view: bucket.before(time).await?, notes })
    }

    pub(super) fn context(&self) -> String {
        format!("can't use the store as it was at {}", rfc3339_seconds(self.time))
    }

    /// Sites may have followed a hub that was rebuilt since, and the new one has to be later than that.
    pub(super) async fn highest_generation(&self, then: Generation) -> Result<Generation> {
        let (mut histories, mut highest) = (self.bucket.histories(&format!("{}/", names::FOLDER)), then);
        while let Some(some) = histories.next().await? {
            let all = some.iter().filter_map(|one| Some(BackupName::parse(&one.name)?.generation));
            let is_likely = |one: &Generation| one.count <= then.count.saturating_add(GENERATIONS_AHEAD_MAX);
            highest = all.filter(is_likely).fold(highest, Ord::max);
        }
        Ok(highest)
    }

    /// Afterwards every reader sees the bucket as it was, without knowing of versions.
    pub(super) async fn roll_back(&self, keyring: &Keyring) -> Result<RolledBack> {
        let (mut histories, mut done) =
            (self.bucket.histories(""), RolledBack { as_of_us: self.time, ..RolledBack::default() });
        let mut failures = Vec::new();
        'pages: while let Some(some) = histories.next().await? {
            let undo = |history: History| async move {
                let name = wire::text::excerpt(&history.name);
                let undone = match self.bucket.undo(&history, self.time).await {
                    // A name that no request can carry mustn't prevent the rebuild.
                    Err(error @ StoreError::Failed { .. })
                        if !history.name.bytes().all(|byte| byte.is_ascii_graphic()) =>
                    {
                        eprintln!("warning: can't hide {name}, which isn't the hub's: {error}");
                        Undone::Nothing
                    }
                    undone => undone.with_context(|| format!("can't put {name} back"))?,
                };
                anyhow::Ok((undone, self.later_object(&history, keyring).await?))
            };
            let mut undoing = stream::iter(some).map(undo).buffer_unordered(AT_ONCE);
            while let Some(outcome) = undoing.next().await {
                match outcome {
                    Ok((undone, later)) => {
                        done.restored_objects += u64::from(undone == Undone::Restored);
                        done.hidden_objects += u64::from(undone == Undone::Hidden);
                        later.into_iter().for_each(|object| done.leave_out(&object));
                    }
                    Err(error) => failures.push(error),
                }
                if failures.len() == FAILURES_MAX {
                    break 'pages;
                }
            }
        }
        let (count, put_back) = (failures.len(), done.restored_objects + done.hidden_objects);
        let Some(first) = failures.into_iter().next() else { return Ok(done) };
        let (put_back, failed) = (human::count(put_back, "object"), human::count(count, "failure"));
        Err(first.context(format!("put back {put_back}, with {failed}: repeat the command for the rest")))
    }

    /// As it was first written. `None` for any other object, and for one that can't be read.
    async fn later_object(
        &self,
        history: &History,
        keyring: &Keyring,
    ) -> Result<Option<IndexObject>, StoreError> {
        let is_later =
            |first: &&store::Version| first.modified >= self.time && first.bytes <= INDEX_OBJECT_BYTES_MAX;
        let Some(first) =
            history.contents().next_back().filter(is_later).filter(|_| history.name.starts_with(INDEX))
        else {
            return Ok(None);
        };
        match self.bucket.get_version(&history.name, first).await {
            Ok(bytes) => Ok(IndexObject::open(keyring, &history.name, &bytes).ok()),
            Err(error @ (StoreError::Unreachable { .. } | StoreError::Throttled { .. })) => Err(error),
            Err(_) => Ok(None),
        }
    }
}

impl RolledBack {
    fn leave_out(&mut self, object: &IndexObject) {
        let Some(site) = SiteId::new(&object.site).ok().filter(|_| object.replaces.is_empty()) else {
            return;
        };
        for pack in object.ledgers.iter().flat_map(|update| &update.packs) {
            let (from_us, to_us) = (UnixMicros(pack.start_us), UnixMicros(pack.end_us));
            let known = self.left_out.entry(site.clone()).or_insert(LeftOut { from_us, to_us, bytes: 0 });
            *known = LeftOut {
                from_us: known.from_us.min(from_us),
                to_us: known.to_us.max(to_us),
                bytes: known.bytes.saturating_add(pack.bytes),
            };
        }
    }

    pub(super) fn describe(&self) -> String {
        let (restored, hidden) = (
            human::count(self.restored_objects, "object"),
            human::count(self.hidden_objects, "later object"),
        );
        let mut text = format!(
            "The store is as it was at {} again: {restored} restored, {hidden} hidden.\n",
            rfc3339_seconds(self.as_of_us)
        );
        if self.left_out.is_empty() {
            return text + "No footage was stored after that.\n";
        }
        text += "This footage was stored later and is left out. Sites send again what they still have:\n";
        for (site, LeftOut { from_us, to_us, bytes }) in self.left_out.iter().take(SITES_NAMED_MAX) {
            text += &format!(
                "  {site}: {} from {} to {}\n",
                human::bytes(*bytes),
                rfc3339_seconds(*from_us),
                rfc3339_seconds(*to_us)
            );
        }
        if self.left_out.len() > SITES_NAMED_MAX {
            text += &format!(
                "  and that of {} (--json lists all)\n",
                human::count(self.left_out.len() - SITES_NAMED_MAX, "more site")
            );
        }
        text
    }
}
