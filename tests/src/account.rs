//! Checks what a stopped installation left on disk: verifies the archives with the daemons' own command, compares both
//! sides entry by entry, and compares every frame with the cameras' logs.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use archive::unfinished::NoUnfinishedSegments;
use archive::{Archive, ArchiveError, VaultArchive};
use serde_json::Value;
use testbed::oracle::{self, Comparison, Recorded, Sent};
use testbed::rig::{Rig, programs, wait_until};
use timeline::coverage::{GapCause, Span, SpanKind, totals};
use timeline::{TimelineContext, timeline};
use wire::entry::Entry;
use wire::proto::Segment;
use wire::{LedgerId, Seq, SiteId, StreamId, TimeRange, UnixMicros};

use crate::scene::{EntryName, PATIENCE, Scene};

/// One camera's sent and recorded frames.
pub struct CameraAccount {
    pub camera: String,
    /// Frames that the camera sent.
    pub log: Vec<Sent>,
    /// Footage in the site's archive.
    pub at_site: Recorded,
    /// Footage in the vault.
    pub at_hub: Recorded,
    /// The log compared with the site's footage.
    pub site: Comparison,
    /// The log compared with the hub's footage.
    pub hub: Comparison,
    /// The timeline, from the beginning of the first run to the end of the last; the same on both sides.
    pub spans: Vec<Span>,
    /// The segments' entries at the site.
    pub segments: Vec<(EntryName, Segment)>,
}

/// Stops everything and checks the invariants: the archives verify and are equal, no frame is altered, and every missing
/// frame and every gap has an explanation.
pub fn stop_and_verify(scene: &mut Scene) -> anyhow::Result<Vec<CameraAccount>> {
    each(scene, |camera, log, site, archive, vault| {
        let account = CameraAccount::take(camera, log, site, archive, vault)?;
        account.check().with_context(|| format!("camera {camera} of {site}"))?;
        Ok(account)
    })
}

/// Stops everything and checks the invariants after a power cut: the archives verify, the hub has everything that the site
/// has, and no frame is altered or missing without an explanation. The hub may have more, because it salvages footage that
/// was sent live and then lost from the site's disk.
pub fn stop_and_verify_after_power_cut(scene: &mut Scene) -> anyhow::Result<()> {
    let frames = each(scene, |camera, log, site, archive, vault| {
        let stream = StreamId::new(camera, "main")?;
        let at_site = oracle::read_open_archive(archive, site, &stream)?;
        let at_hub = oracle::read_open_archive(vault, site, &stream)?;
        for (side, recorded) in [(archive, &at_site), (vault, &at_hub)] {
            let found = oracle::compare(&log, recorded, recorded)?;
            let wrong = found.lost + found.foreign + found.audio_wrong;
            ensure!(wrong == 0 && found.sent > 0, "camera {camera} in {}: {found:?}", side.dir().display());
            let unexplained = totals(&timeline_of(side, site, &stream)?).unexplained;
            ensure!(
                unexplained.is_zero(),
                "{camera} in {}: {unexplained:?} unexplained",
                side.dir().display()
            );
        }
        let missing = at_site.video.keys().filter(|frame| !at_hub.video.contains_key(*frame)).count();
        ensure!(missing == 0, "the hub lacks {missing} frames of {camera} that the site has");
        Ok(at_site.video.len())
    })?;
    ensure!(!frames.is_empty(), "nothing was recorded");
    Ok(())
}

/// Stops everything, verifies the archives and checks that the hub has all of each site's footage. Then evaluates each
/// camera.
fn each<T>(
    scene: &mut Scene,
    take: impl Fn(&str, Vec<Sent>, &SiteId, &Archive, &Archive) -> anyhow::Result<T>,
) -> anyhow::Result<Vec<T>> {
    scene.rig.stop()?;
    verify(&scene.rig)?;
    let rig = &scene.rig;
    let vault = open(&rig.vault)?;
    let mut accounts = Vec::new();
    for site in &rig.sites {
        let archive = open(&site.archive)?;
        equal(&archive, &vault)?;
        for camera in &site.cameras {
            let log = oracle::read_log(&site.camera_logs.join(format!("{}.log", camera.id)))?;
            accounts.push(take(&camera.id, log, &site.id, &archive, &vault)?);
        }
    }
    Ok(accounts)
}

/// One camera's result when a standby recorded too. Footage on either side counts.
pub struct MergedAccount {
    pub camera: String,
    /// The log compared with the footage of both sides combined.
    pub found: Comparison,
    /// Intervals missing on both sides, between the first and the last recording.
    pub holes: Vec<(UnixMicros, UnixMicros)>,
}

/// Stops everything and checks the invariants with standbys: the archives verify, the hub has everything that the site has,
/// and no frame is altered, or missing outside the timeline's holes.
pub fn stop_and_verify_merged(scene: &mut Scene) -> anyhow::Result<Vec<MergedAccount>> {
    each(scene, |camera, log, site, _, vault| {
        let recorded = oracle::read_merged(&[vault], site, &StreamId::new(camera, "main")?)?;
        let found = oracle::compare(&log, &recorded, &recorded)?;
        let wrong = found.lost + found.foreign + found.audio_wrong;
        ensure!(wrong == 0 && found.sent > 0, "{camera}: {found:?}, holes {:?}", recorded.gaps);
        Ok(MergedAccount { camera: camera.to_owned(), found, holes: recorded.gaps })
    })
}

impl MergedAccount {
    /// The length of the recording gap around `at`.
    pub fn gap_around(&self, at: UnixMicros) -> Duration {
        oracle::gap_around(&self.holes, at).map_or(Duration::ZERO, |(from, to)| to.since(from))
    }

    /// Holes that end no earlier than 2 s before `at`.
    pub fn holes_after(&self, at: UnixMicros) -> Vec<(UnixMicros, UnixMicros)> {
        self.holes.iter().copied().filter(|(_, to)| *to >= at - Duration::from_secs(2)).collect()
    }
}

/// Verifies each archive with its daemon.
fn verify(rig: &Rig) -> anyhow::Result<()> {
    let sites = rig.sites.iter().map(|site| ("site-agent", &site.archive));
    for (daemon, archive) in sites.chain([("dc-hub", &rig.vault)]) {
        let mut command = Command::new(programs::sibling_binary(daemon)?);
        let output = command.args(["verify", "--json"]).arg(archive).output().context("start verify")?;
        let text = String::from_utf8_lossy(&output.stdout);
        let last = text.lines().last().context("verify says something")?;
        let report: Value = serde_json::from_str(last).context("what verify says")?;
        let clean = ["without_bytes", "orphans", "open"].iter().all(|key| report[key] == 0);
        let whole = output.status.success() && report["ok"] == true && clean;
        ensure!(whole, "{daemon} verify {}: {last}", archive.display());
    }
    Ok(())
}

/// Opens an archive that its last user may not have released yet. An encrypted one is read with its rig's recovery key.
pub fn open(dir: &Path) -> anyhow::Result<Archive> {
    let archive = open_vault(dir)?.for_recorder();
    if let Some(file) = dir
        .ancestors()
        .map(testbed::rig::recovery_key_file)
        .find(|file| archive.has_encrypted() && file.exists())
    {
        archive.footage_keys().open_with(enroll::recovery_key::RecoveryKey::read(&file)?.hub_secret());
    }
    Ok(archive)
}

/// The same for a hub node's.
pub fn open_vault(dir: &Path) -> anyhow::Result<VaultArchive> {
    let mut opened = None;
    wait_until("the archive can be opened", PATIENCE, || match VaultArchive::open(dir) {
        Ok(archive) => {
            opened = Some(archive);
            Ok(true)
        }
        Err(ArchiveError::Locked(_)) => Ok(false),
        Err(error) => Err(error.into()),
    })?;
    opened.context("it was opened")
}

/// Checks that the hub has every entry that the site wrote, with its bytes, and that all are acked. The hub must also still
/// have everything that was restored from it.
fn equal(site: &Archive, vault: &Archive) -> anyhow::Result<()> {
    // Skip empty ledgers, which the hub may not know.
    for (ledger, ours) in site.ledgers().into_iter().filter(|(_, ours)| ours.next > 0) {
        let theirs =
            vault.ledger(&ledger).with_context(|| format!("the hub doesn't know ledger {ledger}"))?;
        if ours.restored {
            let more = ours.present().difference(&theirs.present());
            ensure!(more.is_empty(), "{ledger}: the hub wrote it, and only the site holds {more:?}");
            continue;
        }
        ensure!(
            (ours.next(), ours.head()) == (theirs.next(), theirs.head()),
            "ledger {ledger}: the site is at {}, the hub at {}",
            ours.next,
            theirs.next
        );
        ensure!(
            ours.present() == theirs.present(),
            "{ledger}: held {:?}, at the hub {:?}",
            ours.present(),
            theirs.present()
        );
    }
    Ok(())
}

/// Checks that the hub still has the acked entries, exactly as the site wrote them.
pub fn ensure_still_held(rig: &Rig, site: usize, acked: &BTreeSet<EntryName>) -> anyhow::Result<()> {
    ensure!(!acked.is_empty(), "nothing had been acked");
    let (ours, vault) = (open(&rig.sites[site].archive)?, open(&rig.vault)?);
    for name in acked {
        let ledger = LedgerId { origin: name.origin, stream: name.stream.clone() };
        ensure!(vault.is_present(&ledger, name.seq), "{ledger} entry {} was acked and is not held", name.seq);
        let bytes = |archive: &Archive| {
            archive.entry(&ledger, name.seq).map(|entry| entry.map(|one| one.bytes().clone()))
        };
        ensure!(bytes(&ours)? == bytes(&vault)?, "{ledger} entry {} was altered", name.seq);
    }
    Ok(())
}

impl CameraAccount {
    fn take(
        camera: &str,
        log: Vec<Sent>,
        site: &SiteId,
        archive: &Archive,
        vault: &Archive,
    ) -> anyhow::Result<Self> {
        let stream = StreamId::new(camera, "main")?;
        let at_site = oracle::read_open_archive(archive, site, &stream)?;
        let at_hub = oracle::read_open_archive(vault, site, &stream)?;
        let spans = timeline_of(archive, site, &stream)?;
        ensure!(spans == timeline_of(vault, site, &stream)?, "the sides tell different timelines");
        Ok(Self {
            camera: camera.to_owned(),
            site: oracle::compare(&log, &at_site, &at_site)?,
            hub: oracle::compare(&log, &at_site, &at_hub)?,
            segments: segments(archive, site, &stream)?,
            log,
            at_site,
            at_hub,
            spans,
        })
    }

    fn check(&self) -> anyhow::Result<()> {
        for (side, found) in [("site", &self.site), ("hub", &self.hub)] {
            let wrong = found.lost + found.foreign + found.audio_wrong;
            ensure!(wrong == 0, "at the {side}: {found:?}");
        }
        ensure!(self.at_site.video == self.at_hub.video, "the sides have different frames");
        let unexplained = totals(&self.spans).unexplained;
        ensure!(unexplained.is_zero(), "{unexplained:?} are unexplained: {:#?}", self.gaps());
        Ok(())
    }

    /// Checks that something was recorded, and that no frame between the first and the last is missing.
    pub fn ensure_no_gap(&self) -> anyhow::Result<()> {
        ensure!(self.site.sent > 0, "{}: nothing was recorded", self.camera);
        let missing = self.site.explained + self.hub.explained;
        ensure!(missing == 0, "{}: at the site {:?}, at the hub {:?}", self.camera, self.site, self.hub);
        ensure!(self.inner_gaps().is_empty(), "{}: {:#?}", self.camera, self.inner_gaps());
        Ok(())
    }

    /// Times without a recording, with their causes.
    pub fn gaps(&self) -> Vec<(UnixMicros, UnixMicros, GapCause)> {
        gaps(&self.spans)
    }

    /// Gaps between the first and the last recording.
    pub fn inner_gaps(&self) -> Vec<(UnixMicros, UnixMicros, GapCause)> {
        let recorded = |span: &Span| matches!(span.what, SpanKind::Recorded { .. });
        let first = self.spans.iter().position(recorded).unwrap_or(0);
        let last = self.spans.iter().rposition(recorded).unwrap_or(0);
        gaps(&self.spans[first..=last])
    }
}

fn gaps(spans: &[Span]) -> Vec<(UnixMicros, UnixMicros, GapCause)> {
    let gap = |span: &Span| match &span.what {
        SpanKind::Recorded { .. } => None,
        SpanKind::Gap { cause, .. } => Some((span.start, span.end, *cause)),
        _ => Some((span.start, span.end, GapCause::Unspecified)),
    };
    spans.iter().filter_map(gap).collect()
}

/// The whole timeline of a stream, without the ack state, which only a site knows.
fn timeline_of(archive: &Archive, site: &SiteId, stream: &StreamId) -> anyhow::Result<Vec<Span>> {
    let ledgers = archive.ledgers();
    let own = || ledgers.iter().filter(|(ledger, _)| ledger.stream == *stream).map(|(_, record)| record);
    let from = own().map(|record| record.opened()).min().context("the stream has a ledger")?;
    let to = own().map(|record| UnixMicros(record.last_us)).max().context("the stream has a ledger")?;
    let present = TimelineContext { now: wire::clock::wall(), ..TimelineContext::default() };
    let mut spans =
        timeline(archive, &NoUnfinishedSegments, (site, stream), TimeRange::new(from, to), present)?.spans;
    for span in &mut spans {
        if let SpanKind::Recorded { acked, .. } = &mut span.what {
            *acked = false;
        }
    }
    Ok(spans)
}

fn segments(
    archive: &Archive,
    site: &SiteId,
    stream: &StreamId,
) -> anyhow::Result<Vec<(EntryName, Segment)>> {
    let located = archive.query(site, stream, TimeRange::new(UnixMicros(0), UnixMicros::MAX))?;
    let segment = |entry: &Entry| entry.segment().cloned();
    let named = |origin, seq: Seq| EntryName { origin, stream: stream.clone(), seq };
    Ok(located
        .iter()
        .filter_map(|one| Some((named(one.ledger.origin, one.seq), segment(&one.entry)?)))
        .collect())
}
