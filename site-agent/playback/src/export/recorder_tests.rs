//! Exports of a time that several recorders have recorded. Frames carry their numbers.

#![allow(clippy::unwrap_used, reason = "a test's helpers panic like the test itself")]

use std::ops::Range;

use archive::fixtures::{append, ledger, site};
use archive::unfinished::NoUnfinishedSegments;
use archive::{ArchiveChange, OpenSegment, VaultArchive, VaultChange};
use media::proof::{RecorderKind, Report, verify_export};
use media::read::SegmentAssembler;
use tempfile::TempDir;
use wire::proto::entry::Kind;
use wire::proto::{Salvage, Segment, SegmentName};
use wire::signing::testing::Installation;
use wire::{LedgerId, OriginId, OriginKind, SegmentNumber, Seq, TimeRange, UnixMicros};

use super::{Export, ExportError, RecorderChoice, Selection};
use crate::StreamFootage;
use crate::tests::{FRAME_MS, at, frames_in, record};

const SITE: u8 = 1;
const STANDBY: u8 = 2;
/// The standby's frames have numbers of their own.
const STANDBY_FRAMES: Range<u8> = 108..132;

struct Machine {
    archive: VaultArchive,
    _dir: TempDir,
}

impl Machine {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        Self { archive: VaultArchive::open(dir.path()).unwrap(), _dir: dir }
    }

    /// From 0 to 4 s.
    fn record_site(&self) -> Vec<Segment> {
        record(&self.archive, &ledger(SITE), 0..16, |frame| frame * FRAME_MS)
    }

    /// From 2 to 8 s.
    fn record_standby(&self) {
        let open = ArchiveChange::OpenStandby { ledger: ledger(STANDBY), site: site(), opened: at(0) };
        self.archive.submit_blocking(open).unwrap();
        record(&self.archive, &ledger(STANDBY), STANDBY_FRAMES, |frame| (frame - 100) * FRAME_MS);
    }

    /// Stores the first fragment of a segment that `site_machine` has, as a hub does with an unfinished one.
    fn salvage(&self, site_machine: &Self, segment: &Segment) {
        let (vault, of) = (ledger(9), ledger(SITE));
        let open = ArchiveChange::OpenSalvage { ledger: vault.clone(), site: site(), opened: at(0) };
        self.archive.submit_blocking(open).unwrap();
        let reader = site_machine.archive.reader(&of, segment).unwrap();
        let parts = [0, 1].map(|part| reader.part(part).unwrap());
        let mut assembler = SegmentAssembler::begin(SegmentNumber(0), &parts[0]).unwrap();
        assembler.push(&parts[1]).unwrap();
        let mut file = OpenSegment::create(self.archive.dir(), &vault, SegmentNumber(0)).unwrap();
        parts.iter().for_each(|part| file.append(part).unwrap());
        let name = SegmentName {
            origin: of.origin.0.to_vec().into(),
            stream: of.stream.to_string(),
            number: segment.number,
        };
        let salvage = Salvage { continues: Some(name), segment: assembler.finish(), parts_end: 0 };
        append(&self.archive, &vault, Kind::Salvage(salvage), Some(file.close())).unwrap();
        self.received_promptly(&vault, 1);
    }

    fn received_promptly(&self, ledger: &LedgerId, entries: usize) {
        let times = vec![Some(at(8000)); entries];
        let change = VaultChange::ReceivedEarlier { ledger: ledger.clone(), first: Seq(0), times };
        self.archive.submit_blocking(change).unwrap();
    }

    fn export(&self, choice: Option<&str>) -> Result<(Vec<u8>, Report), ExportError> {
        let (site, stream) = (site(), ledger(SITE).stream);
        let footage = StreamFootage::new(&self.archive, &NoUnfinishedSegments, &site, &stream);
        let choice = choice.map(|text| text.parse::<RecorderChoice>().unwrap());
        let plan = Selection::make(&footage, TimeRange::new(at(0), at(7750)), choice.as_ref())?
            .plan(&footage, false)?;
        let file = Export::begin(&self.archive, &NoUnfinishedSegments, plan)
            .collect::<Result<Vec<_>, _>>()?
            .concat();
        let report = verify_export(file.as_slice());
        assert!(report.ok, "{:?}", report.problems);
        Ok((frames_in(&file), report))
    }

    fn frames(&self, choice: Option<&str>) -> Vec<u8> {
        self.export(choice).unwrap().0
    }

    fn refusal(&self, choice: &str) -> String {
        match self.export(Some(choice)) {
            Err(ExportError::NoSuchRecorder(text)) => text,
            other => panic!("{choice}: {other:?}"),
        }
    }
}

#[test]
fn a_choice_gives_the_same_frames_whichever_recording_arrived_first() {
    let (site, hub) = (Machine::new(), Machine::new());
    for machine in [&site, &hub] {
        machine.record_site();
        machine.record_standby();
    }
    site.received_promptly(&ledger(SITE), 2);
    hub.received_promptly(&ledger(STANDBY), 3);
    assert!(site.frames(None).contains(&9) && !site.frames(None).contains(&109));
    assert!(hub.frames(None).contains(&109) && !hub.frames(None).contains(&9));
    for machine in [&site, &hub] {
        assert_eq!(machine.frames(Some("site")), Vec::from_iter(0..16));
        assert_eq!(machine.frames(Some(" Standby ")), Vec::from_iter(STANDBY_FRAMES));
        assert_eq!(machine.frames(Some("02020202")), Vec::from_iter(STANDBY_FRAMES));
    }
}

#[test]
fn an_export_names_all_recorders_and_what_was_not_chosen() {
    let (installation, hub) = (Installation::new(), Machine::new());
    hub.archive.set_signer(installation.site(site().as_str()).signer);
    hub.record_site();
    hub.archive.set_signer(installation.node("hub-2").signer);
    hub.record_standby();
    let named = |report: &Report| {
        let times = |from_us, to_us| UnixMicros(from_us)..UnixMicros(to_us);
        let recorders = report.recorders.iter();
        Vec::from_iter(
            recorders.map(|one| (one.kind, one.machine.clone(), times(one.from_us, one.to_us), one.chosen)),
        )
    };
    let expected = |is_standby_chosen| {
        [
            (RecorderKind::Site, Some(site().to_string()), at(0)..at(3750), false),
            (RecorderKind::Standby, Some("hub-2".to_owned()), at(2000)..at(7750), is_standby_chosen),
        ]
    };
    let (_, report) = hub.export(None).unwrap();
    assert_eq!((named(&report), report.chosen_recorder), (expected(false).to_vec(), None));

    let (frames, report) = hub.export(Some("hub-2")).unwrap();
    assert_eq!(frames, Vec::from_iter(STANDBY_FRAMES));
    assert_eq!((named(&report), report.chosen_recorder.as_deref()), (expected(true).to_vec(), Some("hub-2")));
    let gaps = report.gaps.iter().map(|gap| (gap.state.as_str(), gap.cause.as_ref(), gap.from_us, gap.to_us));
    assert_eq!(Vec::from_iter(gaps), [("not_chosen", None, at(0).0, at(2000).0)]);
}

#[test]
fn salvage_counts_for_its_recorder_and_gives_way_to_the_whole_segment() {
    let (site, hub) = (Machine::new(), Machine::new());
    hub.salvage(&site, &site.record_site()[1]);
    let (frames, report) = hub.export(Some("site")).unwrap();
    assert_eq!(frames, [8, 9]);
    let recorders = report.recorders.iter().map(|one| (one.origin, one.kind));
    assert_eq!(Vec::from_iter(recorders), [(ledger(SITE).origin, RecorderKind::Site)]);

    hub.record_site();
    assert_ne!(hub.frames(None), site.frames(None), "what was received first wins");
    assert_eq!(hub.frames(Some("site")), site.frames(Some("site")));
}

#[test]
fn a_choice_that_names_no_single_recorder_is_refused_with_those_there_are() {
    let hub = Machine::new();
    assert!(matches!(hub.export(Some("site")), Err(ExportError::Nothing)));
    hub.record_site();
    for choice in ["standby", "hub-9", "0101010"] {
        assert!(
            hub.refusal(choice).ends_with(&format!("are: site (run {})", ledger(SITE).origin)),
            "{choice}"
        );
    }
    for (number, frames) in [(3, 16..24), (4, 24..32)] {
        let card = LedgerId { origin: OriginId([number; 16]).with_kind(OriginKind::Card), ..ledger(SITE) };
        record(&hub.archive, &card, frames, |frame| frame * FRAME_MS);
    }
    assert!(hub.refusal("ca4d5e37").contains("several runs"));
    assert_eq!(hub.frames(Some("card")), Vec::from_iter(16..32));
    for text in ["", " ", "a&b=c", "hub 1", &"a".repeat(65)] {
        assert!(text.parse::<RecorderChoice>().is_err(), "{text}");
    }
}
