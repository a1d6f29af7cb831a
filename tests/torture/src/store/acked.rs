//! The segments that sites know as acknowledged, and whether a node plays them as the camera sent them.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use archive::layout::segment_path;
use bytes::Bytes;
use holdfast_tests::scene::{PATIENCE, ends, number};
use media::export::read_export_fragments;
use media::proof::verify_export;
use serde_json::Value;
use testbed::oracle::{self, Hash};
use testbed::rig::{Daemon, Network, Rig, eventually};
use wire::clock::wall;
use wire::{LedgerId, OriginId, SegmentNumber, StreamId, UnixMicros};

/// Less than a frame lasts. An export that is shorter by this at both ends has the same frames, and none of a neighbour.
const MARGIN: Duration = Duration::from_millis(10);
/// For a node to learn of a move.
const SETTLING: Duration = Duration::from_secs(10);
const SEGMENTS_IN_EXPORT_MAX: usize = 30;

pub(crate) struct Acked {
    /// Those of each site. The first one's log has the frames of all.
    cameras: Vec<String>,
    from: UnixMicros,
    segments: BTreeMap<Name, Segment>,
    /// One segment's file.
    sample: Option<Vec<u8>>,
    /// How long a node may take until it plays a segment.
    patience: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Name {
    site: usize,
    camera: String,
    origin: OriginId,
    seq: u64,
}

struct Segment {
    period: Range<UnixMicros>,
    /// At the site.
    file: PathBuf,
    is_deleted: bool,
    fate: Fate,
}

/// The later, the worse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fate {
    Unplayed,
    Played,
    Lost,
    Altered,
}

/// A camera at a node.
struct Player<'a> {
    node: &'a Daemon,
    /// Below `/api/v1`.
    camera: String,
    sent: Vec<Hash>,
    patience: Duration,
}

impl Acked {
    pub(crate) fn new(cameras: Vec<String>) -> Self {
        Self { cameras, from: wall(), segments: BTreeMap::new(), sample: None, patience: SETTLING }
    }

    pub(crate) fn with_patience(self, patience: Duration) -> Self {
        Self { patience, ..self }
    }

    /// All cameras are recorded from now on.
    pub(crate) fn begin(&mut self) {
        self.from = wall();
    }

    pub(super) fn began(&self) -> UnixMicros {
        self.from
    }

    /// The start of the latest segment that was noted.
    pub(super) fn latest_start(&self) -> Option<UnixMicros> {
        self.segments.values().map(|segment| segment.period.start).max()
    }

    pub(crate) fn played(&self) -> usize {
        self.segments.len() - self.count(Fate::Unplayed)
    }

    pub(super) fn lost(&self) -> usize {
        self.count(Fate::Lost)
    }

    pub(super) fn altered(&self) -> usize {
        self.count(Fate::Altered)
    }

    fn count(&self, fate: Fate) -> usize {
        self.segments.values().filter(|segment| segment.fate == fate).count()
    }

    pub(super) fn sample(&self) -> anyhow::Result<&[u8]> {
        self.sample.as_deref().context("no site has deleted anything yet")
    }

    fn streams(&self, rig: &Rig<impl Network>) -> Vec<(usize, String)> {
        (0..rig.sites.len())
            .flat_map(|site| self.cameras.iter().map(move |camera| (site, camera.clone())))
            .collect()
    }

    fn spans(&self, site: &Daemon, camera: &str, to: UnixMicros) -> anyhow::Result<Vec<Value>> {
        let (from, to) = (self.from.0, to.0.max(self.from.0 + 1));
        let coverage =
            site.get(&format!("/sites/{}/cameras/{camera}/coverage?from={from}&to={to}", site.name))?;
        Ok(list(&coverage["spans"]).to_vec())
    }

    /// Waits until the sites have recorded beyond `until`, and know all before as acknowledged.
    pub(crate) fn await_all(&self, rig: &Rig<impl Network>, until: UnixMicros) -> anyhow::Result<()> {
        for (index, camera) in self.streams(rig) {
            let site = &rig.sites[index];
            // A hub that has lost such a segment withdraws its acknowledgement, and the site can't send it again.
            let is_deleted = |span: &Value| {
                let is_it = |name: &Name| {
                    (name.site, &name.camera) == (index, &camera)
                        && span["origin"] == name.origin.to_string()
                        && span["seq"] == name.seq
                };
                self.segments.iter().any(|(name, segment)| segment.is_deleted && is_it(name))
            };
            eventually(
                &format!("{camera} of {} is acknowledged until {}", site.name, until.0),
                self.patience.max(PATIENCE),
                || {
                    let spans = self.spans(site, &camera, until)?;
                    let is_open = |span: &&Value| {
                        !is_acked(span)
                            && span["state"] != "gap"
                            && span["state"] != "restoring"
                            && !is_deleted(span)
                    };
                    let open = spans.iter().find(is_open).or(spans.last().filter(|last| !is_acked(last)));
                    open.map_or(Ok(()), |span| bail!("the site has {span}"))
                },
            )?;
        }
        Ok(())
    }

    pub(crate) fn note(&mut self, rig: &Rig<impl Network>) -> anyhow::Result<()> {
        for (index, camera) in self.streams(rig) {
            let site = &rig.sites[index];
            for span in self.spans(site, &camera, wall())?.iter().filter(|span| is_acked(span)) {
                let origin =
                    span["origin"].as_str().unwrap_or_default().parse().context("a span's origin")?;
                let ledger = LedgerId { origin, stream: StreamId::new(&camera, "main")? };
                let file =
                    segment_path(&site.archive, &site.id, &ledger, SegmentNumber(number(&span["segment"])?));
                let (start, end) = ends(span);
                let name = Name { site: index, camera: camera.clone(), origin, seq: number(&span["seq"])? };
                let new = Segment { period: start..end, file, is_deleted: false, fate: Fate::Unplayed };
                // A short one is what the beginning has left of a segment.
                if end.since(start) > 2 * MARGIN {
                    self.segments.entry(name).or_insert(new).period = start..end;
                }
            }
        }
        Ok(())
    }

    /// Behind the agent's back, since its retention would spare the newest footage, which is most at risk.
    pub(crate) fn delete_at_sites(&mut self) -> anyhow::Result<()> {
        self.delete_where(|_| true).map(drop)
    }

    /// The same at one site. Returns the periods of the segments that it still had.
    pub(crate) fn delete_at_site(&mut self, site: usize) -> anyhow::Result<Vec<Range<UnixMicros>>> {
        self.delete_where(|name| name.site == site)
    }

    fn delete_where(&mut self, is_chosen: impl Fn(&Name) -> bool) -> anyhow::Result<Vec<Range<UnixMicros>>> {
        let mut periods = Vec::new();
        let chosen =
            self.segments.iter_mut().filter(|(name, segment)| is_chosen(name) && !segment.is_deleted);
        for (_, Segment { file, is_deleted, period, .. }) in chosen {
            if self.sample.is_none() {
                self.sample = Some(std::fs::read(&file).with_context(|| format!("read {}", file.display()))?);
            }
            std::fs::remove_file(&file).with_context(|| format!("delete {}", file.display()))?;
            *is_deleted = true;
            periods.push(period.clone());
        }
        Ok(periods)
    }

    /// Exports at a node the segments that end within `period`. Returns their number, which is not 0.
    pub(super) fn check_plays(
        &mut self,
        rig: &Rig<impl Network>,
        node: usize,
        period: Range<UnixMicros>,
    ) -> anyhow::Result<usize> {
        self.check_where(rig, node, |_, one| period.contains(&one.end))
            .with_context(|| format!("in {period:?}"))
    }

    /// Exports at a node all segments but these of one site.
    pub(crate) fn check_plays_except(
        &mut self,
        rig: &Rig<impl Network>,
        node: usize,
        (site, periods): (usize, &[Range<UnixMicros>]),
    ) -> anyhow::Result<usize> {
        self.check_where(rig, node, |of, one| of != site || !periods.contains(one))
    }

    /// Exports a period of a site's first camera once. A failure doesn't count as a loss.
    pub(crate) fn play(
        &self,
        rig: &Rig<impl Network>,
        (node, site): (usize, usize),
        period: &Range<UnixMicros>,
    ) -> anyhow::Result<()> {
        self.player(rig, (node, site), &self.cameras[0])?.play(period, &mut Fate::Unplayed)
    }

    fn player<'a>(
        &self,
        rig: &'a Rig<impl Network>,
        (node, site): (usize, usize),
        camera: &str,
    ) -> anyhow::Result<Player<'a>> {
        let site = &rig.sites[site];
        let log = oracle::read_log(&site.camera_logs.join(format!("{}.log", self.cameras[0])))?;
        let path = format!("/sites/{}/cameras/{camera}", site.name);
        Ok(Player {
            node: &rig.hubs[node],
            camera: path,
            sent: oracle::video_hashes(&log)?,
            patience: self.patience,
        })
    }

    fn check_where(
        &mut self,
        rig: &Rig<impl Network>,
        node: usize,
        is_chosen: impl Fn(usize, &Range<UnixMicros>) -> bool,
    ) -> anyhow::Result<usize> {
        let mut played = 0;
        for (index, camera) in self.streams(rig) {
            let player = self.player(rig, (node, index), &camera)?;
            let mut segments: Vec<_> = self
                .segments
                .iter_mut()
                .filter(|(name, one)| {
                    name.site == index && name.camera == camera && is_chosen(index, &one.period)
                })
                .collect();
            played += segments.len();
            let runs = segments.chunk_by_mut(|(one, before), (other, after)| {
                one.origin == other.origin && before.period.end == after.period.start
            });
            for run in runs.flat_map(|run| run.chunks_mut(SEGMENTS_IN_EXPORT_MAX)) {
                player.check(run)?;
            }
        }
        ensure!(played > 0, "nothing was acknowledged");
        Ok(played)
    }
}

impl Player<'_> {
    /// `run` has no gap.
    fn check(&self, run: &mut [(&Name, &mut Segment)]) -> anyhow::Result<()> {
        let Some((first, last)) = run.first().zip(run.last()) else { return Ok(()) };
        let (whole, mut fate) = (first.1.period.start..last.1.period.end, Fate::Played);
        let played =
            eventually("acknowledged footage plays", self.patience, || match self.play(&whole, &mut fate) {
                Err(error) if fate != Fate::Altered => Err(error),
                // What was altered once stays so.
                played => Ok(played),
            });
        let played = played.and_then(|played| played);
        for (name, segment) in run {
            let mut fate = Fate::Played;
            if played.is_err()
                && let Err(error) = self.play(&segment.period, &mut fate)
            {
                eprintln!("{fate:?}: {name:?}: {error:#}");
            }
            segment.fate = segment.fate.max(fate);
        }
        played
    }

    /// Sets `fate` to what the outcome means.
    fn play(&self, period: &Range<UnixMicros>, fate: &mut Fate) -> anyhow::Result<()> {
        let (from, to) = (period.start + MARGIN, period.end - MARGIN);
        let path = format!("{}/export.mp4?from={}&to={}", self.camera, from.0, to.0);
        let request = format!("GET {path} at {}", self.node.name);
        *fate = Fate::Lost;
        let file = Bytes::from(self.node.download(&path).with_context(|| request.clone())?);
        let report = verify_export(&file[..]);
        let covers = report.from_us <= from.0 && to.0 <= report.to_us && report.gaps.is_empty();
        ensure!(covers, "{request} lacks footage: {report:?}");
        *fate = Fate::Altered;
        ensure!(report.ok && report.proven == report.fragments, "{request} isn't proven: {report:?}");
        let mut frames = Vec::new();
        for fragment in read_export_fragments(&file)? {
            let fragment = fragment?;
            frames
                .extend(fragment.video.iter().map(|sample| oracle::frame_hash(fragment.codec, &sample.data)));
        }
        let is_as_sent = follow_camera(&frames, &self.sent, 2 * report.heads.len().saturating_sub(1));
        ensure!(is_as_sent, "{request}: its {} frames aren't the camera's, in its order", frames.len());
        *fate = Fate::Played;
        Ok(())
    }
}

/// Whether these are the camera's frames in its order, with none left out. Where an export changes to another recorder, it goes
/// back to that one's keyframe.
fn follow_camera(frames: &[Hash], sent: &[Hash], changes_max: usize) -> bool {
    let position = |frame: &Hash| sent.iter().position(|sent| sent == frame);
    let Some(positions) = frames.iter().map(position).collect::<Option<Vec<_>>>() else { return false };
    let steps = || positions.windows(2).map(|pair| pair[1].cmp(&(pair[0] + 1)));
    !frames.is_empty()
        && steps().all(Ordering::is_le)
        && steps().filter(|step| step.is_lt()).count() <= changes_max
}

fn is_acked(span: &Value) -> bool {
    span["state"] == "recorded" && !span["seq"].is_null() && span["acked"] == true
}

/// The elements of a list; none if it is something else.
pub(crate) fn list(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}
