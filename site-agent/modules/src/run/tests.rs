//! Real processes in their sandbox, with made-up frames.

use std::time::Duration;

use api::events::{DetectorState, EventRecord};
use archive::live::{LivePart, LiveSegments};
use archive::{Archive, ArchiveChange, NewRecord};
use media::{ArrivalTime, Segmenter, SegmenterConfig, SegmenterOutput, VideoFrame};
use tokio::sync::broadcast;
use wire::{OriginId, SiteId, clock};

use super::*;
use crate::feed::tests::fragment;
use crate::relief::SAME_KEYFRAME;
use crate::{ModuleHost, ModuleState};

const FRAME: Duration = Duration::from_millis(100);
const PATIENCE: Duration = Duration::from_secs(120);
/// Reports its start, then every frame, with a count that it keeps as its state.
const COUNTER: &str = r#"
import json, os, sys
def say(**line): print(json.dumps(line), flush=True)
count = int(os.environ.get("HOLDFAST_STATE", 0))
say(kind="running", id="x", open=True, text=str(count))
while head := sys.stdin.buffer.read(8):
    body = sys.stdin.buffer.read(int.from_bytes(head[:4], "big") - 8)
    if head[4:] == b"mdat":
        count += 1
        say(kind="frame", label=body[5:].decode(), text=str(count), state=str(count))
        if count == 2: sys.exit("out of luck")
"#;

struct Bench {
    context: RunContext,
    modules: RunningModules,
    boards: BTreeMap<&'static str, Detectors>,
    segmenter: Segmenter,
    frames: u32,
    began: wire::UnixMicros,
    receiver: broadcast::Receiver<NewRecord>,
    records: Vec<Arc<EventRecord>>,
    _dir: tempfile::TempDir,
}

fn ledger(stream: &str) -> LedgerId {
    LedgerId { origin: OriginId([1; 16]), stream: StreamId::new("door", stream).unwrap() }
}

fn counter() -> Module {
    let arguments = vec!["-c".into(), COUNTER.into()];
    Module { name: "count".to_owned(), program: "/usr/bin/python3".into(), arguments, ..Module::motion() }
}

impl Bench {
    async fn new(declared: Vec<Module>) -> Self {
        Self::on(declared, false).await
    }

    /// Only the sub stream has video.
    async fn on(declared: Vec<Module>, is_standby: bool) -> Self {
        let (dir, site) = (tempfile::tempdir().unwrap(), SiteId::new("shop-1").unwrap());
        let (archive, host) = (Archive::open(dir.path()).unwrap(), ModuleHost::default());
        host.set_modules(declared);
        let live = Arc::<LiveSegments>::default();
        let context = RunContext {
            site: site.clone(),
            archive: archive.clone(),
            live,
            host,
            fragment: FRAME,
            is_standby,
        };
        let (modules, mut boards) = (RunningModules::new(context.clone()), BTreeMap::new());
        let analysis = Analysis { modules: vec!["count".to_owned()], motion: None };
        for stream in ["main", "sub"] {
            let open =
                ArchiveChange::Open { ledger: ledger(stream), site: site.clone(), opened: clock::wall() };
            archive.submit(open).await.unwrap();
            let detectors = Detectors::clone(boards.entry(stream).or_default());
            let stream =
                AnalysedStream { ledger: ledger(stream), detectors, is_main: stream == "main", rate_bps: 1 };
            modules.set_stream(&analysis, stream);
        }
        let config = SegmenterConfig { segment: 20 * FRAME, fragment: FRAME, first_segment: 20 * FRAME };
        let mut segmenter = Segmenter::new(ledger("sub"), config, 0);
        segmenter.connected(fragment(0).track, None);
        let (receiver, began) = (archive.typed_events(), clock::wall() - PATIENCE);
        Self {
            context,
            modules,
            boards,
            segmenter,
            frames: 0,
            began,
            receiver,
            records: Vec::new(),
            _dir: dir,
        }
    }

    fn publish(&self, outputs: Vec<SegmenterOutput>) {
        for output in outputs {
            let SegmenterOutput::Part(part) = output else { continue };
            let part = LivePart {
                site: self.context.site.clone(),
                ledger: ledger("sub"),
                segment: part.segment,
                part: part.part,
                data: part.data,
                running_hash: part.running_hash,
                start: part.first_arrival.wall,
                end: part.last_arrival.wall,
                key: part.key,
                continues: part.continues,
                since: clock::now(),
            };
            // Like the recorder of another run.
            let other = LedgerId { origin: OriginId([2; 16]), ..ledger("sub") };
            self.context.live.publish(LivePart { ledger: other, ..part.clone() });
            self.context.live.publish(part);
        }
    }

    /// A camera that sends keyframes with their numbers in them. Slowly, for the limit on events.
    async fn play_until(&mut self, is_done: impl Fn(&Self) -> bool) {
        let deadline = clock::now() + PATIENCE;
        while !is_done(self) {
            assert!(clock::now() < deadline, "{:#?} {:#?}", self.records, self.boards);
            let (time, text) = (self.frames * FRAME, self.frames.to_string());
            let outputs = self.segmenter.video(VideoFrame {
                pts_90k: i64::from(self.frames) * 9000,
                rtp: self.frames * 9000,
                key: true,
                data: [&[0, 0, 0, 1 + text.len() as u8, 0x65], text.as_bytes()].concat().into(),
                arrival: ArrivalTime { wall: self.began + time, boot_us: time.as_micros() as u64 },
                sender_report: None,
            });
            self.frames += 1;
            self.publish(outputs);
            tokio::time::sleep(3 * FRAME).await;
            self.records.extend(std::iter::from_fn(|| self.receiver.try_recv().ok()).map(|new| new.record));
        }
    }

    /// The texts of the first records of a kind.
    fn texts(&self, kind: &str) -> Vec<u32> {
        let mut ids = std::collections::BTreeSet::new();
        let firsts =
            self.records.iter().filter(|record| record.details.kind == kind && ids.insert(record.id));
        firsts.map(|record| record.details.text.as_ref().unwrap().parse().unwrap()).collect()
    }

    fn detail(&self, stream: &str, state: DetectorState) -> Option<String> {
        self.boards[stream].all().pop().filter(|status| status.state == state).map(|status| status.detail)
    }
}

#[tokio::test]
async fn across_restarts_a_module_keeps_its_state_and_gets_no_frame_twice() {
    let mut bench = Bench::new(vec![counter()]).await;
    bench.play_until(|bench| bench.texts("frame").len() >= 3).await;
    let crash = bench.detail("sub", DetectorState::Failing);
    assert_eq!(crash.as_deref(), Some("it exited with status 1; its last message: out of luck"));
    assert_eq!(bench.texts("running"), [0, 2]);

    let mut track = fragment(0).track;
    track.sample_entry = [&track.sample_entry[..track.sample_entry.len() - 1], &[0xcf]].concat().into();
    let outputs = bench.segmenter.parameters(track, None);
    bench.publish(outputs);
    bench.play_until(|bench| bench.texts("running").len() == 3).await;
    bench.context.host.set_modules(vec![Module { cpu_percent: 99, ..counter() }]);
    bench.play_until(|bench| bench.texts("running").len() == 4).await;
    let counts = bench.texts("frame");
    assert!(counts.iter().copied().eq(1..=counts.len() as u32), "{counts:?}");

    let (site, camera, module) = (bench.context.site.clone(), "door".to_owned(), "count".to_owned());
    assert!(bench.context.host.states().put(ModuleState {
        site,
        camera,
        module,
        at: clock::wall(),
        text: "1000".into()
    }));
    bench.play_until(|bench| bench.texts("frame").contains(&1001)).await;

    let Bench { modules, mut receiver, mut records, boards, began, _dir, .. } = bench;
    modules.stop().await;
    records.extend(std::iter::from_fn(|| receiver.try_recv().ok()).map(|new| new.record));
    let (frames, runs): (Vec<_>, Vec<_>) = records.iter().partition(|record| record.details.kind == "frame");
    assert_eq!(runs.iter().filter(|record| !record.open).count(), 5, "each process's open event is ended");
    let number = |record: &EventRecord| record.details.label.as_ref().unwrap().parse::<u32>().unwrap();
    assert!(frames.is_sorted_by(|before, after| number(before) < number(after)), "{frames:#?}");
    assert!(frames.iter().all(|record| record.from_us >= began + number(record) * FRAME));
    assert!(boards.values().all(|board| board.all().is_empty()));
}

#[tokio::test]
async fn a_module_that_the_machine_lacks_fails_and_a_module_follows_the_recorded_streams() {
    let mut bench = Bench::new(Vec::new()).await;
    bench
        .play_until(|bench| {
            bench.detail("sub", DetectorState::Failing).is_some_and(|why| why.contains("no [[module]]"))
        })
        .await;
    assert!(!bench.context.host.has("count"));
    bench.context.host.set_modules(vec![Module { stream: ModuleStream::Main, ..counter() }]);
    bench.play_until(|bench| bench.detail("main", DetectorState::Waiting).is_some()).await;
    assert_eq!(bench.boards["sub"].all(), []);
    bench.modules.remove_stream(&ledger("main").stream);
    bench.play_until(|bench| !bench.texts("frame").is_empty()).await;
}

#[tokio::test]
async fn a_standby_says_how_far_its_module_has_watched_although_no_keyframe_follows() {
    let arguments = vec!["-c".into(), COUNTER.replace("count == 2", "False").into()];
    let mut bench = Bench::on(vec![Module { arguments, ..counter() }], true).await;
    bench.play_until(|bench| bench.texts("frame").len() >= 3).await;
    let Bench { modules, context, began, frames, _dir, .. } = bench;
    modules.stop().await;
    let watched = context.host.relief().watched_until(&context.site, "door").unwrap().since(began);
    assert!((3 * FRAME..=frames * FRAME).contains(&watched), "{watched:?} of {frames} frames");
}

#[tokio::test]
async fn a_module_goes_on_from_a_standby_that_has_handed_back_before_the_first_fragment() {
    let mut bench = Bench::new(vec![counter()]).await;
    bench.context.host.relief().set_watched_until(&bench.context.site, "door", bench.began + 8 * FRAME);
    bench.play_until(|bench| !bench.texts("frame").is_empty()).await;
    let first = bench.records.iter().find(|record| record.details.kind == "frame").unwrap();
    assert!(first.start_us >= bench.began + 8 * FRAME - SAME_KEYFRAME && first.follows_standby, "{first:?}");
}
