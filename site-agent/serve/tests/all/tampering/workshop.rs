//! A genuine signed export, and every tool and key with which to forge it.
//!
//! It has 24 fragments of a second in six segments. Between the twelfth and the thirteenth, the camera was down for 5 s.

use std::ops::Range;
use std::time::Duration;

use archive::unfinished::NoUnfinishedSegments;
use bytes::Bytes;
use media::SegmenterOutput;
use media::export::{Exporter, find_proof, proof_box};
use media::proof::{DeclaredGap, ProofDocument, SegmentProof, Trust, fragment_times};
use media::read::Header;
use playback::StreamFootage;
use playback::export::export_range;
use prost::Message;
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::proto::{Gap, GapCause, Segment};
use wire::signing::testing::{Installation, Machine};
use wire::signing::{EntryPlace, Revocations};
use wire::{LedgerId, OriginId, Seq, SiteId, TimeRange, UnixMicros};

use crate::clip::{SendOptions, h264};
use crate::scene::{A, B, Scene, at, ledger, segmenter, site, stream};

pub(super) const FRAGMENTS: usize = 24;
pub(super) const SEGMENTS: usize = 6;
/// In a segment.
pub(super) const LENGTH: usize = FRAGMENTS / SEGMENTS;
/// In seconds, as are all ranges of `i64` here.
pub(super) const GAP: Range<i64> = 12..17;
pub(super) const WHOLE: Range<i64> = 0..29;

/// The second in which a fragment was recorded.
pub(super) fn second(fragment: usize) -> i64 {
    let second = i64::try_from(fragment).unwrap();
    if second < GAP.start { second } else { second + GAP.end - GAP.start }
}

pub(super) fn fragments_of(segment: usize) -> Range<usize> {
    segment * LENGTH..(segment + 1) * LENGTH
}

/// What a recorder has written.
pub(super) struct Take {
    /// Each with its file's header.
    pub(super) fragments: Vec<(Header, Bytes)>,
    pub(super) segments: Vec<Segment>,
}

impl Take {
    fn record(origin: u8, sound: u8) -> [Vec<SegmenterOutput>; 2] {
        let (mut segmenter, options) =
            (segmenter(origin), SendOptions { sound: Some(sound), ..SendOptions::default() });
        [0.0, 17.0].map(|start| {
            let mut outputs = h264().send_as(&mut segmenter, at(start), &options);
            outputs.extend(segmenter.cut());
            outputs
        })
    }

    fn new(origin: u8, sound: u8) -> Self {
        let (mut header, mut take) = (None, Self { fragments: Vec::new(), segments: Vec::new() });
        for output in Self::record(origin, sound).into_iter().flatten() {
            match output {
                SegmenterOutput::Part(part) if part.part == 0 => header = Header::parse(&part.data).ok(),
                SegmenterOutput::Part(part) => take.fragments.push((header.clone().unwrap(), part.data)),
                SegmenterOutput::Closed(segment) => take.segments.push(*segment),
            }
        }
        assert_eq!((take.fragments.len(), take.segments.len()), (FRAGMENTS, SEGMENTS));
        take
    }
}

/// An installation with the machines that every export here involves.
pub(super) struct Company {
    pub(super) installation: Installation,
    pub(super) recorder: Machine,
    pub(super) node: Machine,
}

impl Company {
    fn new() -> Self {
        let installation = Installation::new();
        Self { recorder: installation.site(site().as_str()), node: installation.node("hub-1"), installation }
    }

    pub(super) fn by_ca(&self) -> Trust {
        self.after(Revocations::default())
    }

    pub(super) fn after(&self, revocations: Revocations) -> Trust {
        let mut authority = self.installation.authority();
        authority.revocations = revocations;
        Trust { authority: Some(authority), ..Trust::default() }
    }

    pub(super) fn by_fingerprint(&self) -> Trust {
        Trust { fingerprints: self.installation.authority().fingerprints().collect(), ..Trust::default() }
    }

    pub(super) fn by_key(&self) -> Trust {
        Trust { recorder_keys: self.recorder.recorder_key.into_iter().collect(), ..Trust::default() }
    }

    pub(super) fn with_key(&self, trust: Trust) -> Trust {
        Trust { recorder_keys: self.by_key().recorder_keys, ..trust }
    }

    /// Records, and gives the proof of an export of it all, with the node's receipts.
    async fn proof(&self, sound: u8) -> ProofDocument {
        let scene = Scene::empty().await;
        scene.archive.set_signer(self.recorder.signer.clone());
        scene.open(A, 0.0).await;
        let [first, second] = Take::record(A, sound);
        scene.enter(A, first).await;
        let (start_us, end_us) = (at(11.96).0, at(17.0).0);
        let gap = Gap { start_us, end_us, cause: GapCause::CameraDown.into(), detail: "no answer".into() };
        scene.append(A, 17.0, Kind::Gap(gap)).await;
        scene.enter(A, second).await;
        let (site, stream, mut file) = (site(), stream(), Vec::new());
        let footage = StreamFootage::new(&scene.archive, &NoUnfinishedSegments, &site, &stream);
        export_range(&footage, TimeRange::new(at(0.0), at(28.96)), &mut file).unwrap();
        let mut document = ProofDocument::decode(find_proof(&file).unwrap().payload).unwrap();
        assert_eq!((document.segments.len(), document.gap_entries.len()), (SEGMENTS, 1));
        for listed in &mut document.segments {
            listed.receipt = Some(Placed::of(listed).receipt(&self.node));
        }
        for listed in &mut document.gap_entries {
            let placed = Placed::read(listed.origin, listed.seq, &listed.head_before, &listed.entry);
            listed.receipt = Some(placed.receipt(&self.node));
        }
        document
    }
}

/// An entry of a proof.
pub(super) struct Placed {
    site: SiteId,
    ledger: LedgerId,
    seq: Seq,
    head_before: ChainHead,
    pub(super) entry: Entry,
}

impl Placed {
    pub(super) fn of(listed: &SegmentProof) -> Self {
        let (head_before, entry) = (listed.head_before.as_ref().unwrap(), listed.entry.as_ref().unwrap());
        Self::read(listed.origin, listed.seq.unwrap(), head_before, entry)
    }

    pub(super) fn read(origin: OriginId, seq: Seq, head_before: &str, entry: &str) -> Self {
        Self {
            site: site(),
            ledger: LedgerId { origin, stream: stream() },
            seq,
            head_before: ChainHead::from_bytes(&hex::decode(head_before).unwrap()).unwrap(),
            entry: Entry::decode(hex::decode(entry).unwrap().into()).unwrap(),
        }
    }

    pub(super) fn place(&self) -> EntryPlace<'_> {
        EntryPlace { site: &self.site, ledger: &self.ledger, seq: self.seq, head_before: self.head_before }
    }

    /// In hex, for a second after the entry was written. Any machine will do.
    pub(super) fn receipt(&self, by: &Machine) -> String {
        let received = self.entry.at() + Duration::from_secs(1);
        hex::encode(by.forge_receipt(self.place(), &self.entry, received).encode_to_vec())
    }
}

pub(super) struct Workshop {
    pub(super) ours: Company,
    /// Another installation with the same names.
    pub(super) theirs: Company,
    genuine: Draft,
    /// What the other installation has recorded at the same time.
    pub(super) cartoon: Draft,
    /// The same times in another ledger.
    other_run: Take,
}

impl Workshop {
    pub(super) async fn open() -> Self {
        let (ours, theirs) = (Company::new(), Company::new());
        let genuine = Draft { fragments: Take::new(A, 0xd5).fragments, document: ours.proof(0xd5).await };
        let cartoon = Draft { fragments: Take::new(A, 0x55).fragments, document: theirs.proof(0x55).await };
        Self { ours, theirs, genuine, cartoon, other_run: Take::new(B, 0x55) }
    }

    pub(super) fn genuine(&self) -> Draft {
        self.genuine.clone()
    }

    /// One segment is from a ledger of its own, so that no chain is broken. `sign` gets its unsigned entry.
    pub(super) fn with_other_run(
        &self,
        segment: usize,
        sign: impl FnOnce(EntryPlace<'_>, Entry) -> Entry,
    ) -> Draft {
        let mut draft = self.genuine();
        draft.fragments[fragments_of(segment)]
            .clone_from_slice(&self.other_run.fragments[fragments_of(segment)]);
        let recorded = self.other_run.segments[segment].clone();
        let entry = Entry::new(UnixMicros(recorded.end_us), Kind::Segment(recorded));
        let (site, ledger) = (site(), ledger(B));
        let place = EntryPlace {
            site: &site,
            ledger: &ledger,
            seq: Seq(0),
            head_before: ChainHead::genesis(&ledger),
        };
        let listed = &mut draft.document.segments[segment];
        (listed.origin, listed.seq, listed.receipt) = (ledger.origin, Some(place.seq), None);
        listed.head_before = Some(place.head_before.to_string());
        listed.entry = Some(hex::encode(sign(place, entry).bytes()));
        draft
    }
}

/// What is to be exported, and what is to be said about it.
#[derive(Clone)]
pub(super) struct Draft {
    pub(super) fragments: Vec<(Header, Bytes)>,
    pub(super) document: ProofDocument,
}

impl Draft {
    /// When a fragment was recorded. Only before [`Self::arrange`].
    pub(super) fn period(&self, fragment: usize) -> (i64, i64) {
        let placed = Placed::of(&self.document.segments[fragment / LENGTH]);
        let TimeRange { start: from, end: to } =
            fragment_times(placed.entry.segment().unwrap())[fragment % LENGTH];
        (from.0, to.0)
    }

    /// Keeps these fragments in this order, and says so in the document.
    pub(super) fn arrange(&mut self, order: &[usize]) {
        let number = |fragment: usize| u32::try_from(fragment % LENGTH + 1).unwrap();
        let pieces = order.chunk_by(|before, next| before + 1 == *next && next % LENGTH > 0).map(|piece| {
            let (first, last) = (piece[0], piece[piece.len() - 1]);
            SegmentProof {
                fragments: (number(first), number(last)),
                shown_us: (self.period(first).0, self.period(last).1),
                ..self.document.segments[first / LENGTH].clone()
            }
        });
        let pieces: Vec<_> = pieces.collect();
        (self.document.from_us, self.document.to_us) =
            (pieces[0].shown_us.0, pieces[pieces.len() - 1].shown_us.1);
        self.document.segments = pieces;
        self.fragments = order.iter().map(|index| self.fragments[*index].clone()).collect();
    }

    pub(super) fn add_receipt(&mut self, segment: usize, by: &Machine) {
        let listed = &mut self.document.segments[segment];
        listed.receipt = Some(Placed::of(listed).receipt(by));
    }

    pub(super) fn add_gap(&mut self, (from_us, to_us): (i64, i64), state: &str, cause: &str) {
        let (state, cause) = (state.to_owned(), Some(cause.to_owned()));
        self.document.gaps.push(DeclaredGap { from_us, to_us, state, cause, detail: String::new() });
    }

    /// Exports it. The document's hashes are made to fit before it is signed.
    pub(super) fn export(mut self, exporter: &Machine) -> Exported {
        let (first, seconds) = (&self.fragments[0].0, u64::try_from(self.fragments.len()).unwrap());
        let (mut writer, header) =
            Exporter::begin(first, first.audio.as_ref(), Some(Duration::from_secs(seconds)));
        let write = |(header, data): &(Header, Bytes)| writer.fragment(header, data).unwrap().data.to_vec();
        let fragments = self.fragments.iter().map(write).collect();
        self.document.authority = Some(exporter.signer.authority().to_pem());
        let mut exported = Exported { header, fragments, document: self.document, index: writer.finish() };
        exported.sign(exporter);
        exported
    }
}

/// A file in parts.
#[derive(Clone)]
pub(super) struct Exported {
    header: Bytes,
    /// Each is `uuid`, `moof` and `mdat`.
    pub(super) fragments: Vec<Vec<u8>>,
    pub(super) document: ProofDocument,
    index: Bytes,
}

impl Exported {
    fn content(&self) -> Vec<u8> {
        [&self.header[..], &self.fragments.concat()].concat()
    }

    pub(super) fn sign(&mut self, exporter: &Machine) {
        self.document.file_hash = blake3::hash(&self.content()).to_hex().to_string();
        self.document.sign(&exporter.signer);
    }

    pub(super) fn bytes(&self) -> Vec<u8> {
        [&self.content()[..], &proof_box(&self.document.encode()), &self.index].concat()
    }
}
