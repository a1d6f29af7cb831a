//! Copies a case to the object store or, if the hub has none or that fails, to another full node.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, ensure};
use api::status::human;
use cluster::relay::{RelayStream, Streamed, call};
use cluster::{framing, sharing};
use decide::NodeId;
use decide::control::cases::{CaseCommand, CaseFile, CaseId, CaseRecord, Place};
use service::workers::Worker;
use tokio::io::AsyncWriteExt;
use tokio::time::timeout;

use super::folder::Pieces;
use super::placement::Nodes;
use super::{Cases, stored};

// The sender names the case. The receiver accepts, gets the files in pieces, and says whether it has them whole.
call!(pub(super) COPY = "cases/copy": CaseId => Streamed);
const INTERVAL: Duration = Duration::from_millis(500);
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// For one piece or answer.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// A receiver that reads its copy back more slowly than this, in bytes per second, is given up.
const RATE_MIN: u64 = 4 << 20;
/// Recording needs the rest, as it does beside an export.
const FREE_BYTES_MIN: u64 = 2_000_000_000;

type Reply = Result<(), String>;

pub(super) async fn run(cases: &Cases, worker: &Worker) {
    let mut failed = BTreeMap::<CaseId, Instant>::new();
    loop {
        let state = cases.log.state();
        let nodes = cases.nodes(&state);
        let is_due = |case: &CaseRecord| {
            let wants_node = nodes.wants_node(case) && nodes.can_have_two_copies();
            nodes.copier(case) == Some(cases.me) && (case.is_new || nodes.wants_upload(case) || wants_node)
        };
        failed.retain(|id, _| state.cases().get(id).is_some_and(|case| is_due(case)));
        let due = state.cases().all().iter().filter(|(id, case)| {
            is_due(case) && failed.get(*id).is_none_or(|at| at.elapsed() >= RETRY_INTERVAL)
        });
        // Somebody waits for a new one.
        let Some((id, case)) = due.min_by_key(|(id, case)| (!case.is_new, failed.get(*id).copied())) else {
            worker.rest_until(timeout(INTERVAL, cases.shared.copy_due.notified())).await;
            continue;
        };
        let copied = copy(cases, &nodes, id, case).await;
        let to = copied.as_ref().ok().copied().flatten();
        let mut failure = copied.err();
        if to.is_some() || case.is_new {
            let told = cases.commit(CaseCommand::Copied { id: id.clone(), to }).await;
            failure = failure.or(told.err().map(|error| error.to_string()));
        }
        if failure.is_some() || to.is_none() {
            failed.insert(id.clone(), wire::clock::now());
        }
        cases.note_failure(id, failure);
    }
}

/// Makes one copy, if any is wanted. An error says why each place has failed.
async fn copy(cases: &Cases, nodes: &Nodes, id: &str, case: &CaseRecord) -> Result<Option<Place>, String> {
    let mut failures = Vec::new();
    if nodes.wants_upload(case) {
        match upload(cases, id, case).await {
            Ok(()) => return Ok(Some(Place::Store)),
            Err(error) => failures.push(format!("{error:#}")),
        }
    }
    if nodes.wants_node(case) {
        for node in nodes.takers(case) {
            match send(cases, node, id, case).await {
                Ok(()) => return Ok(Some(Place::Node(node))),
                Err(error) => failures.push(format!("{}: {error:#}", cases.names(&[node].into()).concat())),
            }
        }
        if failures.is_empty() && nodes.can_have_two_copies() {
            failures.push("no further full node is up and not being drained".to_owned());
        }
    }
    if failures.is_empty() { Ok(None) } else { Err(failures.join("; ")) }
}

async fn pieces(cases: &Cases, id: &str, file: &CaseFile) -> anyhow::Result<Pieces> {
    Ok(Pieces::of(cases.open_here(id, file).await.with_context(|| format!("read {}", file.name))?))
}

async fn upload(cases: &Cases, id: &str, case: &CaseRecord) -> anyhow::Result<()> {
    let store = cases.storage.store().context("the node that has it can't use the store")?;
    store.check_marker().await?;
    // Only a backup tells a restored or rebuilt hub what the files are.
    cases.storage.await_backup(|state| state.cases().get(id).is_some()).await;
    for (number, file) in case.files.iter().enumerate() {
        stored::upload(&store, id, (number, file), pieces(cases, id, file).await?).await?;
    }
    // Had a folder been unmounted meanwhile, the objects would be on this machine's disk.
    Ok(store.check_marker().await?)
}

async fn send(cases: &Cases, node: NodeId, id: &str, case: &CaseRecord) -> anyhow::Result<()> {
    let mut stream = cases.relay.open(node, COPY, &id.to_owned()).await?;
    reply(&mut stream, STALL_TIMEOUT).await?;
    for file in &case.files {
        let mut pieces = pieces(cases, id, file).await?;
        while let Some(piece) = pieces.next().await? {
            if let Err(error) = timeout(STALL_TIMEOUT, framing::write(&mut stream.send, &piece)).await? {
                // It may have said why it has stopped reading.
                return reply(&mut stream, STALL_TIMEOUT).await.and(Err(error.into()));
            }
        }
    }
    reply(&mut stream, STALL_TIMEOUT + Duration::from_secs(case.bytes() / RATE_MIN)).await
}

async fn reply(stream: &mut RelayStream, within: Duration) -> anyhow::Result<()> {
    timeout(within, stream.read_json::<Reply>()).await??.map_err(|why| anyhow!(why))
}

pub(super) async fn accept(cases: Cases, from: NodeId, id: CaseId, mut stream: RelayStream) {
    let reply: Reply = receive(&cases, from, id, &mut stream).await.map_err(|error| format!("{error:#}"));
    let _ = stream.write_json(&reply).await; // the sender tries again
}

/// Names, sizes and fingerprints are those of this node's own control log.
async fn receive(cases: &Cases, from: NodeId, id: CaseId, stream: &mut RelayStream) -> anyhow::Result<()> {
    let mut state = cases.log.state();
    if state.cases().get(&id).is_none() {
        // A new case can arrive before its entry. A refusal would send the copy to a node that is a worse place for it.
        state = sharing::current(&cases.log).await?;
    }
    let (case, folder) = (state.cases().get(&id).context("it doesn't know the case")?, cases.folder(&id));
    let archive = cases.archive.clone();
    let free = tokio::task::spawn_blocking(move || archive.disk_status().first()?.free_bytes).await?;
    let needed = case.bytes().saturating_add(FREE_BYTES_MIN);
    ensure!(free.is_none_or(|free| free >= needed), "it needs {} free in its vault", human::bytes(needed));
    folder.write_note(&state, case).await.context("write to its vault")?;
    stream.write_json(&Reply::Ok(())).await?;
    for file in &case.files {
        let part = folder.path(&format!("{}.from-{}", file.name, from.0));
        let written = async {
            let (mut written, mut left) = (tokio::fs::File::create(&part).await?, file.bytes);
            while left > 0 {
                let piece = timeout(STALL_TIMEOUT, stream.read_message()).await??;
                left = left.checked_sub(piece.len() as u64).context("it is too long")?;
                written.write_all(&piece).await?;
            }
            written.flush().await?;
            written.sync_all().await?;
            anyhow::Ok(tokio::fs::rename(&part, folder.path(&file.name)).await?)
        };
        if let Err(error) = written.await {
            let _ = tokio::fs::remove_file(&part).await; // it may have filled the disk
            return Err(error.context(format!("write {}", file.name)));
        }
    }
    folder.sync().await?;
    Ok(cases.verify_here(&id, case).await?)
}
