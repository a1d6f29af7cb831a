//! Sends segments back to their site, for example because a file is damaged there.
//!
//! The file is verified before it is sent. If it is damaged here as well, it is requested from the site. A
//! site only gets its own segments. One without an intact file here is read from the object store. While that fails, the site
//! is told to try later: it would give the segment up if it heard that the hub doesn't have it.
//!
//! Footage of standbys is always sent. Footage that the site's own machines recorded is limited to a daily
//! amount for repairs. More of it needs an approval by an operator, since the certificate may be in the wrong
//! hands. A site that encrypts gets nothing at all unless its address is confirmed.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use archive::compare::{FileCheckResult, check};
use archive::{Archive, ArchiveChange, SegmentEntry, SegmentReader};
use decide::moves::IndexState;
use fleet::encryption::Recorder;
use tokio::sync::Semaphore;
use wire::proto::{Chunk, Fetch, Fetched, FetchedCode, Recall};
use wire::transport::SiteCertificate;
use wire::{LedgerId, SegmentNumber, Seq, SiteId, frame};

use super::Downlink;
use super::repair_quota::{REPAIR_BYTES_PER_DAY, RepairQuota};
use super::site_connection::SiteConnection;

/// Segments that are read at the same time for all sites; other requests wait.
const CONCURRENT_READS_MAX: usize = 4;
/// Timeout of a request.
const REQUEST: Duration = Duration::from_secs(10);
/// The largest request, with a thousand ledgers.
const REQUEST_BYTES_MAX: usize = 256 << 10;
/// Timeout of sending to a site.
const SEND_TIMEOUT: Duration = Duration::from_secs(60);
/// Size of the sent chunks.
const CHUNK: u64 = 256 << 10;
/// Everything else is sent first.
const PRIORITY: i32 = -10;

/// Limits for fetches.
#[derive(Clone, Debug)]
pub struct FetchLimiter {
    turns: Arc<Semaphore>,
    repairs: Arc<RepairQuota>,
}

impl Default for FetchLimiter {
    fn default() -> Self {
        Self { turns: Arc::new(Semaphore::new(CONCURRENT_READS_MAX)), repairs: Arc::default() }
    }
}

/// A request for a list of what the hub has, which stays open.
pub(super) struct RecallRequest {
    pub(super) recall: Recall,
    pub(super) send: quinn::SendStream,
    pub(super) reader: frame::Reader<quinn::RecvStream>,
}

/// The answer to a request.
enum FetchAnswer {
    Held(Box<SegmentEntry>, SegmentReader),
    Refused(FetchedCode, String),
}

/// Answers one request. An error only affects its stream. Returns the request if it stays open.
pub(super) async fn answer(
    peer: &SiteConnection,
    recorder: &Recorder,
    stream: (quinn::SendStream, quinn::RecvStream),
) -> Option<RecallRequest> {
    let answered = try_answer(peer, recorder, stream).await;
    if let Err(error) = &answered {
        tracing::debug!(site = %peer.site, error = wire::text::format_error_chain(&**error), "answer a fetch");
    }
    answered.ok().flatten()
}

async fn try_answer(
    peer: &SiteConnection,
    recorder: &Recorder,
    (mut send, receive): (quinn::SendStream, quinn::RecvStream),
) -> anyhow::Result<Option<RecallRequest>> {
    send.set_priority(PRIORITY).context("set priority")?;
    let mut reader = frame::Reader::new(receive, REQUEST_BYTES_MAX);
    let request = tokio::time::timeout(REQUEST, reader.next::<Fetch>()).await.context("no request came")?;
    let Some(request) = request.context("read request")? else { return Ok(None) };
    if let Some(recall) = request.recall {
        return Ok(Some(RecallRequest { recall, send, reader }));
    }
    let _turn = peer.downlink.fetches.turns.acquire().await.context("wait for a turn")?;
    let answer =
        match peer.downlink.key_release.as_ref().and_then(|release| release.obstacle_to_footage(recorder)) {
            Some(why) => FetchAnswer::Refused(FetchedCode::NeedsApproval, why),
            None => look_up(&peer.downlink, &recorder.certificate, request).await?,
        };
    match answer {
        FetchAnswer::Refused(code, detail) => {
            let fetched = Fetched { code: code.into(), bytes: 0, detail };
            frame::write(&mut send, &fetched).await.context("answer")?;
        }
        FetchAnswer::Held(placed, file) => {
            let SegmentEntry { ledger, seq, segment } = *placed;
            tracing::info!(site = %peer.site, %ledger, %seq, "restoring a segment to its site");
            let code = FetchedCode::Held.into();
            let fetched = Fetched { code, bytes: segment.bytes, detail: String::new() };
            frame::write(&mut send, &fetched).await.context("answer")?;
            send_file(&mut send, file, segment.bytes).await?;
        }
    }
    let _ = send.finish(); // it may be reset already
    Ok(None)
}

async fn look_up(
    downlink: &Downlink,
    certificate: &SiteCertificate,
    request: Fetch,
) -> anyhow::Result<FetchAnswer> {
    let (site, shared, certificate) = (&certificate.site, downlink.clone(), certificate.clone());
    let found = tokio::task::spawn_blocking(move || find(&shared, &certificate, &request));
    let Found { placed, is_counted } = match found.await.context("look for the segment")?? {
        Ok(found) => found,
        Err(refusal) => return Ok(refusal),
    };
    let archive = downlink.vault.archive().clone();
    if let Some(keepers) =
        downlink.keepers.as_ref().filter(|_| !archive.is_present(&placed.ledger, placed.seq))
        && let Err(why) = keepers.pull_segment(&placed).await
    {
        return Ok(FetchAnswer::Refused(FetchedCode::Unspecified, why));
    }
    let (bytes, has_store) = (placed.segment.bytes, downlink.keeping().has_store());
    let answer = tokio::task::spawn_blocking(move || open(&archive, placed, has_store))
        .await
        .context("check the segment")??;
    // Or the site's retries during an outage of the store would use up its repairs for the day.
    if is_counted && has_store && matches!(answer, FetchAnswer::Refused(FetchedCode::Unspecified, _)) {
        downlink.fetches.repairs.give_back(site, bytes);
    }
    Ok(answer)
}

/// A segment that its site may have.
struct Found {
    placed: SegmentEntry,
    /// Whether it was counted as a repair without approval.
    is_counted: bool,
}

/// Why the store may have footage of a site that this node doesn't know of.
fn index_doubt(downlink: &Downlink, site: &SiteId) -> Option<String> {
    let storage = downlink.storage.as_ref()?;
    let keeping = storage.keeping_of(site);
    (keeping.has_store() && keeping.index() != IndexState::UpToDate).then(|| match storage.failure() {
        Some(failure) => format!("the hub can't use its object store: {}", failure.why),
        None => "the hub hasn't read all of its object store's index".to_owned(),
    })
}

/// The segment, if this node or a former keeper has it and the site may have it.
fn find(
    downlink: &Downlink,
    certificate: &SiteCertificate,
    request: &Fetch,
) -> anyhow::Result<Result<Found, FetchAnswer>> {
    let (archive, site) = (downlink.vault.archive(), &certificate.site);
    let no = |code, detail: &str| Ok(Err(FetchAnswer::Refused(code, detail.to_owned())));
    let ledger = LedgerId::from_proto(request.ledger.as_ref()).context("request")?;
    let seq = Seq(request.seq);
    let Some(record) = archive.ledger(&ledger).filter(|record| record.site == site.as_str()) else {
        return no(FetchedCode::NotYours, "this site has no such ledger");
    };
    let is_elsewhere = record.elsewhere().contains(seq.0);
    let entry = archive.entry(&ledger, seq)?.filter(|_| is_elsewhere || archive.is_present(&ledger, seq));
    let Some(segment) = entry.as_ref().and_then(|entry| entry.segment()).cloned() else {
        if is_elsewhere {
            return no(FetchedCode::Unspecified, "its entry is still on the node that kept this site before");
        }
        return match index_doubt(downlink, site).filter(|_| !record.expired().contains(seq.0)) {
            Some(why) => no(FetchedCode::Unspecified, &why),
            None => no(FetchedCode::NotHeld, "the hub doesn't have this segment"),
        };
    };
    let approval = record
        .is_recorded_by_site()
        .then(|| check_approval(downlink, certificate, request.repair, segment.bytes));
    match approval.unwrap_or(Ok(false)) {
        Ok(is_counted) => Ok(Ok(Found { placed: SegmentEntry { ledger, seq, segment }, is_counted })),
        Err(why) => no(FetchedCode::NeedsApproval, &why),
    }
}

fn open(archive: &Archive, placed: SegmentEntry, has_store: bool) -> anyhow::Result<FetchAnswer> {
    let no = |code, detail: &str| Ok(FetchAnswer::Refused(code, detail.to_owned()));
    let SegmentEntry { ledger, seq, segment } = &placed;
    let is_only_in_store = || archive.is_present(ledger, *seq) && !archive.has_file(ledger, *seq);
    if !is_only_in_store() {
        let path = archive.segment_path(ledger, SegmentNumber(segment.number))?;
        match check(&path, segment, &mut |_, _| true) {
            FileCheckResult::Intact => {}
            FileCheckResult::Unknown(error) => return no(FetchedCode::Unspecified, &error.to_string()),
            FileCheckResult::Interrupted => return no(FetchedCode::Unspecified, "the hub is stopping"),
            finding @ (FileCheckResult::Damaged
            | FileCheckResult::Missing
            | FileCheckResult::ReadError(_)) => {
                archive.submit_blocking(ArchiveChange::Damaged { ledger: ledger.clone(), seq: *seq })?;
                if !is_only_in_store() {
                    tracing::error!(
                        %ledger, %seq, ?finding,
                        "can't restore a segment to its site: the hub's copy is damaged too, and is marked for repair"
                    );
                    return no(FetchedCode::NotHeld, "the hub's copy is damaged as well");
                }
            }
        }
    }
    // What comes from the store is compared with its entry.
    match archive.reader(ledger, segment) {
        Ok(file) => Ok(FetchAnswer::Held(Box::new(placed), file)),
        Err(error) if has_store => no(FetchedCode::Unspecified, &error.to_string()),
        Err(error) => Err(error.into()),
    }
}

/// Checks whether the site may fetch this much footage of its own machines. Returns whether it was counted as a repair. The error
/// tells how to allow it.
fn check_approval(
    downlink: &Downlink,
    certificate: &SiteCertificate,
    repair: bool,
    bytes: u64,
) -> Result<bool, String> {
    let site = &certificate.site;
    if downlink.intake.site_authority.may_restore(certificate, wire::clock::wall()) {
        downlink.sites.set_needs_restore_approval(site, false);
        return Ok(false);
    }
    if repair && downlink.fetches.repairs.take(wire::clock::now(), site, bytes) {
        return Ok(true);
    }
    downlink.sites.set_needs_restore_approval(site, true);
    let what = match repair {
        true => format!("more than {} MB a day for repairs", REPAIR_BYTES_PER_DAY >> 20),
        false => "what earlier machines of this site recorded".to_owned(),
    };
    Err(format!("an approval at the hub for {what}: `holdfast restore allow {site} --for 24h`"))
}

async fn send_file(send: &mut quinn::SendStream, file: SegmentReader, bytes: u64) -> anyhow::Result<()> {
    let file = Arc::new(file);
    for offset in (0..bytes).step_by(CHUNK as usize) {
        let (file, length) = (Arc::clone(&file), CHUNK.min(bytes - offset));
        let read = tokio::task::spawn_blocking(move || file.range(offset, length));
        let data = read.await.context("read segment")??;
        let sent = tokio::time::timeout(SEND_TIMEOUT, frame::write(send, &Chunk { data })).await;
        sent.context("timeout while sending")?.context("send segment")?;
    }
    Ok(())
}
