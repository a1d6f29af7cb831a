//! The log of this daemon, and its copies of others.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use blake3::Hash;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot, watch};
use wire::clock::TrustedTime;

use crate::chain::ChainPosition;
use crate::files::LogFiles;
use crate::query::{Cursor, Filter, Page, search};
use crate::record::Record;

/// Maximum number of queued records. Further writers wait.
const WAITING_MAX: usize = 1024;
/// The size limit of each log: about ten million records.
const LOG_BYTES_MAX: u64 = 4 << 30;
/// Copies of logs: each daemon that lost its disk has begun another one.
const COPIES_MAX: usize = 100;
const PRUNE_INTERVAL: Duration = Duration::from_secs(3600);
const CLOCK_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The name of a log: its daemon, and a random part that is new if the daemon has lost its disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct LogName(String);

/// How far a log goes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogHead {
    pub log: LogName,
    pub lines: u64,
}

/// Lines of a log, for a copy of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicationBatch {
    pub log: LogName,
    /// The number of lines before these.
    pub(crate) first: u64,
    /// The hash in front of the last line before these.
    after: String,
    pub(crate) lines: String,
}

/// The audit log of a daemon. Clones share it.
#[derive(Clone)]
pub struct AuditLog(Arc<Inner>);

struct Inner {
    dir: PathBuf,
    name: LogName,
    keep: Duration,
    queue: mpsc::Sender<(Record, oneshot::Sender<bool>)>,
    end: watch::Sender<ChainPosition>,
    copies: Mutex<BTreeMap<LogName, LogFiles>>,
}

impl LogName {
    fn new(daemon: &str) -> Self {
        let drawn = wire::clock::random_id();
        let suffix = hex::encode(&drawn[..4]);
        Self(format!("{daemon}.{suffix}"))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The daemon that writes it.
    pub fn daemon(&self) -> &str {
        self.0.rsplit_once('.').map_or(&self.0, |(daemon, _)| daemon)
    }
}

impl TryFrom<String> for LogName {
    type Error = String;

    /// The name becomes the name of a folder.
    fn try_from(text: String) -> Result<Self, String> {
        let is_valid = text.rsplit_once('.').is_some_and(|(daemon, suffix)| {
            wire::id::check_slug(daemon).is_ok()
                && suffix.len() == 8
                && suffix.bytes().all(|byte| byte.is_ascii_hexdigit())
        });
        if is_valid { Ok(Self(text)) } else { Err("not a valid audit log name".to_owned()) }
    }
}

impl From<LogName> for String {
    fn from(name: LogName) -> Self {
        name.0
    }
}

impl AuditLog {
    /// Opens the logs in `dir`, and begins one for `daemon` if there is none. Records are kept for `keep`.
    pub fn open(dir: PathBuf, daemon: &str, keep: Duration) -> io::Result<Self> {
        fs::create_dir_all(&dir)?;
        let mut copies = BTreeMap::new();
        for entry in fs::read_dir(&dir)? {
            let entry = entry?;
            if let Ok(name) = LogName::try_from(entry.file_name().to_string_lossy().into_owned()) {
                copies.insert(name, LogFiles::open(entry.path())?);
            }
        }
        let own = copies.keys().find(|name| name.daemon() == daemon).cloned();
        let name = own.unwrap_or_else(|| LogName::new(daemon));
        let files = match copies.remove(&name) {
            Some(files) => files,
            None => LogFiles::open(dir.join(name.as_str()))?,
        };
        let end = watch::Sender::new(files.end());
        let (queue, waiting) = mpsc::channel(WAITING_MAX);
        let log =
            Self(Arc::new(Inner { dir, name, keep, queue, end: end.clone(), copies: Mutex::new(copies) }));
        tokio::task::spawn_blocking(move || write(files, waiting, &end));
        Ok(log)
    }

    /// Appends a record. Returns once it is on disk, or can't be written: then the daemon's log says so.
    pub async fn append(&self, record: Record) {
        self.try_append(record).await;
    }

    /// Likewise, and returns whether it is on disk.
    pub async fn try_append(&self, record: Record) -> bool {
        let (written, wait) = oneshot::channel();
        self.0.queue.send((record, written)).await.is_ok() && wait.await == Ok(true)
    }

    /// Doesn't wait. The record is lost if too many others do.
    pub fn append_later(&self, record: Record) {
        let _ = self.0.queue.try_send((record, oneshot::channel().0));
    }

    pub(crate) fn dir(&self) -> &Path {
        &self.0.dir
    }

    pub(crate) async fn until_longer_than(&self, lines: u64) {
        let _ = self.0.end.subscribe().wait_for(|end| end.lines > lines).await; // the sender is here
    }

    /// Finds records of all logs that are here. `before` is the end of the page before.
    pub fn search(&self, filter: &Filter, before: Option<&Cursor>, limit: usize) -> io::Result<Page> {
        let names: Vec<LogName> = self.0.copies.lock().keys().chain([&self.0.name]).cloned().collect();
        let logs: Vec<_> =
            names.into_iter().map(|name| (name.0.clone(), self.0.dir.join(name.as_str()))).collect();
        search(&logs, filter, before, limit)
    }

    /// How far this daemon's own log goes.
    pub fn head(&self) -> LogHead {
        LogHead { log: self.0.name.clone(), lines: self.0.end.borrow().lines }
    }

    /// The part of another daemon's log that the local copy lacks.
    pub fn missing(&self, theirs: &LogHead) -> Option<LogHead> {
        let copies = self.0.copies.lock();
        let lines = copies.get(&theirs.log).map_or(0, |copy| copy.end().lines);
        (lines < theirs.lines).then(|| LogHead { log: theirs.log.clone(), lines })
    }

    /// Lines of this daemon's own log that follow `from`, about `bytes_max` at most.
    pub fn lines_after(&self, from: &LogHead, bytes_max: usize) -> io::Result<Option<ReplicationBatch>> {
        if from.log != self.0.name {
            return Ok(None);
        }
        let dir = self.0.dir.join(self.0.name.as_str());
        let (start, lines) = LogFiles::lines_from(&dir, from.lines, bytes_max)?;
        let after = start.hash.to_hex().to_string();
        Ok((!lines.is_empty()).then(|| ReplicationBatch {
            log: from.log.clone(),
            first: start.lines,
            after,
            lines,
        }))
    }

    /// Stores lines of another daemon's log. Fails if they don't continue what is here.
    pub fn store_copy(&self, batch: &ReplicationBatch) -> io::Result<()> {
        let after = Hash::from_hex(&batch.after).map_err(io::Error::other)?;
        let mut copies = self.0.copies.lock();
        if !copies.contains_key(&batch.log) {
            if copies.len() >= COPIES_MAX || batch.log == self.0.name {
                return Err(io::Error::other(format!("no copy of {} is kept here", batch.log.as_str())));
            }
            copies.insert(batch.log.clone(), LogFiles::open(self.0.dir.join(batch.log.as_str()))?);
        }
        let Some(copy) = copies.get_mut(&batch.log) else { return Ok(()) };
        copy.append_copy(ChainPosition { lines: batch.first, hash: after }, &batch.lines)
    }

    /// Deletes records that are too old or too many: every hour, and as soon as the clock is trusted. Never returns.
    pub async fn keep_pruned(self) {
        loop {
            let (log, now, began) = (self.clone(), wire::clock::trusted(), wire::clock::now());
            let _ = tokio::task::spawn_blocking(move || log.prune(now)).await; // fails only when stopping
            while began.elapsed() < PRUNE_INTERVAL && (now.is_some() || wire::clock::trusted().is_none()) {
                tokio::time::sleep(CLOCK_POLL_INTERVAL).await;
            }
        }
    }

    fn prune(&self, now: Option<TrustedTime>) {
        let names: Vec<LogName> = self.0.copies.lock().keys().chain([&self.0.name]).cloned().collect();
        for name in names {
            let dir = self.0.dir.join(name.as_str());
            if let Err(error) = LogFiles::prune(&dir, now, self.0.keep, LOG_BYTES_MAX) {
                tracing::warn!(log = name.as_str(), %error, "can't delete old records of the audit log");
            }
        }
    }
}

/// Writes records until nobody can append any more. Those that came in meanwhile are written together.
fn write(
    mut files: LogFiles,
    mut waiting: mpsc::Receiver<(Record, oneshot::Sender<bool>)>,
    end: &watch::Sender<ChainPosition>,
) {
    let mut batch = Vec::new();
    while let Some(first) = waiting.blocking_recv() {
        batch.push(first);
        while let Ok(next) = waiting.try_recv() {
            batch.push(next);
        }
        let (mut records, written): (Vec<_>, Vec<_>) = batch.drain(..).unzip();
        if let Err(error) = files.append(wire::clock::wall(), &mut records) {
            let lost = records.len();
            tracing::error!(%error, lost, "can't write the audit log: check the daemon's disk");
        }
        let is_stored = end.send_replace(files.end()) != files.end();
        for written in written {
            let _ = written.send(is_stored); // whoever waits may be gone
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const YEAR: Duration = Duration::from_secs(365 * 24 * 3600);

    fn record(who: &str, site: &str) -> Record {
        Record {
            who: who.to_owned(),
            action: "play".to_owned(),
            site: Some(site.to_owned()),
            ..Record::default()
        }
    }

    fn found(log: &AuditLog, filter: &Filter) -> Vec<(String, String)> {
        let page = log.search(filter, None, 100).unwrap();
        assert_eq!(page.broken, []);
        let pair =
            |found: crate::query::MatchedRecord| (found.record.who, found.record.site.unwrap_or_default());
        page.records.into_iter().map(pair).collect()
    }

    #[tokio::test]
    async fn records_survive_and_are_found_newest_first() {
        let dir = tempfile::tempdir().unwrap();
        let open = || AuditLog::open(dir.path().to_owned(), "hub-1", YEAR).unwrap();
        let log = open();
        log.append(record("ada", "shop-1")).await;
        let head = log.head();
        drop(log);
        let log = open();
        assert_eq!(log.head(), head);
        for number in 2..=5 {
            log.append(record("vic", &format!("shop-{number}"))).await;
        }
        let all = found(&log, &Filter::default());
        assert_eq!((all.len(), all[0].1.as_str(), all[4].0.as_str()), (5, "shop-5", "ada"));
        let of_ada = Filter { who: Some("ada".to_owned()), ..Filter::default() };
        assert_eq!(found(&log, &of_ada), [("ada".to_owned(), "shop-1".to_owned())]);

        let (mut before, mut seen) = (None, Vec::new());
        loop {
            let page = log.search(&Filter::default(), before.as_ref(), 2).unwrap();
            seen.extend(page.records.iter().map(|found| found.number));
            let Some(next) = page.next else { break };
            before = Some(Cursor::decode(&next.encode()).unwrap());
        }
        assert_eq!(seen, [4, 3, 2, 1, 0]);
    }

    #[tokio::test]
    async fn a_copy_catches_up_and_rejects_lines_that_break_the_chain() {
        let (here, there) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let log = AuditLog::open(here.path().to_owned(), "hub-1", YEAR).unwrap();
        let other = AuditLog::open(there.path().to_owned(), "hub-2", YEAR).unwrap();
        for number in 0..10 {
            log.append(record("ada", &format!("shop-{number}"))).await;
        }
        let mut batches = 0;
        while let Some(missing) = other.missing(&log.head()) {
            let batch = log.lines_after(&missing, 300).unwrap().unwrap();
            other.store_copy(&batch).unwrap();
            other.store_copy(&batch).unwrap();
            batches += 1;
        }
        assert!(batches > 1);
        other.append(record("vic", "shop-10")).await;
        assert_eq!(found(&other, &Filter::default()).len(), 11);
        log.append(record("ada", "shop-11")).await;
        let missing = other.missing(&log.head()).unwrap();
        let mut forged = log.lines_after(&missing, 300).unwrap().unwrap();
        forged.lines = forged.lines.replace("ada", "eve");
        assert!(other.store_copy(&forged).unwrap_err().to_string().contains("doesn't continue"));
    }

    #[tokio::test]
    async fn a_changed_record_is_reported_and_an_incomplete_one_removed() {
        let dir = tempfile::tempdir().unwrap();
        let open = || AuditLog::open(dir.path().to_owned(), "hub-1", YEAR).unwrap();
        let log = open();
        for who in ["ada", "eve", "vic"] {
            log.append(record(who, "shop-1")).await;
        }
        let folder = dir.path().join(log.head().log.as_str());
        drop(log);
        let file = crate::files::paths(&folder).unwrap().pop().unwrap();
        let text = fs::read_to_string(&file).unwrap();
        fs::write(&file, text.replace("eve", "bob") + "0123 {\"who\":").unwrap();
        let log = open();
        log.append(record("ada", "shop-2")).await;
        let page = log.search(&Filter::default(), None, 10).unwrap();
        assert_eq!(page.records.len(), 4);
        assert_eq!(page.broken.iter().map(|(_, number)| *number).collect::<Vec<_>>(), [1]);
    }

    #[tokio::test]
    async fn damaged_bytes_neither_prevent_a_start_nor_delete_records() {
        for (damaged_at, records_left) in [(b'@', 2), (b'{', 1)] {
            let dir = tempfile::tempdir().unwrap();
            let open = || AuditLog::open(dir.path().to_owned(), "hub-1", YEAR).unwrap();
            let log = open();
            log.append(record("ada@example.com", "shop-1")).await;
            let folder = dir.path().join(log.head().log.as_str());
            drop(log);
            let file = crate::files::paths(&folder).unwrap().pop().unwrap();
            let mut bytes = fs::read(&file).unwrap();
            *bytes.iter_mut().find(|byte| **byte == damaged_at).unwrap() |= 0x80;
            fs::write(&file, &bytes).unwrap();
            let log = open();
            log.append(record("vic", "shop-2")).await;
            assert_eq!(log.search(&Filter::default(), None, 10).unwrap().records.len(), records_left);
            let files = fs::read_dir(&folder).unwrap().map(|file| fs::read(file.unwrap().path()).unwrap());
            assert_eq!(files.filter(|kept| kept.starts_with(&bytes)).count(), 1);
        }
    }

    #[tokio::test]
    async fn a_deleted_file_is_reported() {
        let dir = tempfile::tempdir().unwrap();
        let log = AuditLog::open(dir.path().to_owned(), "hub-1", YEAR).unwrap();
        for _ in 0..3 {
            log.append(Record { detail: "x".repeat(4 << 20), ..record("ada", "shop-1") }).await;
        }
        assert_eq!(found(&log, &Filter::default()).len(), 3);
        let files = crate::files::paths(&dir.path().join(log.head().log.as_str())).unwrap();
        fs::remove_file(&files[1]).unwrap();
        let broken = log.search(&Filter::default(), None, 10).unwrap().broken;
        assert_eq!(broken, [(log.head().log.0, 2)]);
    }

    #[test]
    fn malformed_log_names_and_paths_are_rejected() {
        for bad in ["../hub-1.01234567", "hub-1", "hub-1.0123456g", "a/b.01234567"] {
            assert!(LogName::try_from(bad.to_owned()).is_err(), "{bad}");
        }
        assert_eq!(LogName::try_from(LogName::new("hub-1").0).unwrap().daemon(), "hub-1");
    }
}
