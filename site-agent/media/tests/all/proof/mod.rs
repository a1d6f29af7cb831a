//! Signed exports of a ledger with four segments of four seconds, and each rule of their verification.

mod seconds;
mod signers;

use bytes::Bytes;
use media::export::{Exporter, proof_box};
use media::proof::*;
use prost::Message;
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::proto::{Gap, GapCause};
use wire::signing::testing::{Installation, Machine};
use wire::signing::{EntryPlace, Signer};
use wire::{SegmentNumber, Seq, SiteId, UnixMicros};

use crate::frames::{File, START_US, alaw, files, ledger, segmenter, tick, video_track};

fn at(second: i64) -> i64 {
    START_US + second * 1_000_000
}

/// As kind, first second, and the second at which they end.
fn findings(report: &Report) -> Vec<(FindingKind, i64, i64)> {
    let second = |at: i64| (at - START_US) / 1_000_000;
    report.findings.iter().map(|found| (found.kind, second(found.from_us), second(found.to_us))).collect()
}

fn gap(from: i64, to: i64, state: &str, cause: &str) -> DeclaredGap {
    let (state, cause) = (state.to_owned(), Some(cause.to_owned()));
    DeclaredGap { from_us: at(from), to_us: at(to), state, cause, detail: String::new() }
}

struct Scene {
    installation: Installation,
    site: Machine,
    node: Machine,
    files: Vec<File>,
}

/// An export that can still be changed.
struct Draft {
    front: Bytes,
    fragments: Vec<Bytes>,
    index: Bytes,
    document: ProofDocument,
}

/// Who signs a ledger's entries, and who their arrival.
#[derive(Clone, Copy)]
struct Signers<'a> {
    recorder: &'a Signer,
    node: Option<&'a Machine>,
}

impl Signers<'_> {
    fn enter(self, seq: u64, head_before: ChainHead, kind: Kind) -> (GapProof, ChainHead) {
        let (site, ledger) = (SiteId::new("shop-1").unwrap(), ledger());
        let place = EntryPlace { site: &site, ledger: &ledger, seq: Seq(seq), head_before };
        let entry = self.recorder.sign_entry(place, Entry::new(UnixMicros(at(0)), kind));
        let received = UnixMicros(at(100 + 12 * i64::try_from(seq).unwrap()));
        let receipt = self.node.map(|node| node.forge_receipt(place, &entry, received));
        let listed = GapProof {
            origin: ledger.origin,
            seq: Seq(seq),
            entry: hex::encode(entry.bytes()),
            head_before: head_before.to_string(),
            receipt: receipt.map(|receipt| hex::encode(receipt.encode_to_vec())),
        };
        (listed, head_before.after(entry.bytes()))
    }

    fn camera_down(self, from: i64, to: i64) -> GapProof {
        let gap = Gap {
            start_us: at(from),
            end_us: at(to),
            cause: GapCause::CameraDown.into(),
            detail: String::new(),
        };
        self.enter(9, ChainHead([1; 32]), Kind::Gap(gap)).0
    }
}

impl Scene {
    fn new() -> Self {
        let mut segmenter = segmenter();
        let mut outputs = segmenter.connected(video_track(320), Some(alaw()));
        outputs.extend((0..17 * 25).flat_map(|number| tick(&mut segmenter, number, 25, 0)));
        outputs.extend(segmenter.cut());
        let installation = Installation::new();
        let (site, node) = (installation.site("shop-1"), installation.node("hub-1"));
        Self { installation, site, node, files: files(outputs) }
    }

    fn trust(&self) -> Trust {
        Trust { authority: Some(self.installation.authority()), ..Trust::default() }
    }

    fn honest(&self) -> Signers<'_> {
        Signers { recorder: &self.site.signer, node: Some(&self.node) }
    }

    fn whole(&self, signers: Signers<'_>) -> Draft {
        self.export(signers, 0..16)
    }

    /// These seconds, in this order, for a request of all 16.
    fn export(&self, signers: Signers<'_>, seconds: impl IntoIterator<Item = u32>) -> Draft {
        let mut head = ChainHead::genesis(&ledger());
        let mut entries = Vec::new();
        for (seq, file) in (0..).zip(&self.files) {
            let (listed, after) = signers.enter(seq, head, Kind::Segment(file.entry.clone()));
            head = after;
            entries.push(listed);
        }
        let (mut exporter, front) = Exporter::begin(&self.files[0].header(), Some(&alaw()), None);
        let (mut fragments, mut segments) = (Vec::new(), Vec::<SegmentProof>::new());
        for second in seconds {
            let (file, listed, part) =
                (&self.files[second as usize / 4], &entries[second as usize / 4], second % 4 + 1);
            fragments.push(exporter.fragment(&file.header(), &file.parts[part as usize].data).unwrap().data);
            let shown_us = (at(second.into()), at(i64::from(second) + 1));
            match segments.last_mut() {
                Some(last) if last.seq == Some(listed.seq) && last.fragments.1 + 1 == part => {
                    (last.fragments.1, last.shown_us.1) = (part, shown_us.1);
                }
                _ => segments.push(SegmentProof {
                    origin: listed.origin,
                    segment: SegmentNumber(file.entry.number),
                    seq: Some(listed.seq),
                    entry: Some(listed.entry.clone()),
                    head_before: Some(listed.head_before.clone()),
                    fragments: (part, part),
                    shown_us,
                    receipt: listed.receipt.clone(),
                }),
            }
        }
        let document = ProofDocument {
            format: ProofDocument::FORMAT,
            site: SiteId::new("shop-1").unwrap(),
            stream: ledger().stream,
            from_us: segments[0].shown_us.0,
            to_us: segments.last().unwrap().shown_us.1,
            requested_from_us: at(0),
            requested_to_us: at(16),
            segments,
            gaps: Vec::new(),
            conflicts: Vec::new(),
            file_hash: blake3::hash(&[&front[..], &fragments.concat()[..]].concat()).to_hex().to_string(),
            gap_entries: Vec::new(),
            recorders: Vec::new(),
            clock: Vec::new(),
            chosen_recorder: None,
            exported: Some(DeclaredExport { at_us: at(200), user: Some("anna".to_owned()), case: None }),
            authority: None,
            signature: None,
        };
        Draft { front, fragments, index: exporter.finish(), document }
    }
}

impl Draft {
    fn with(mut self, change: impl FnOnce(&mut ProofDocument)) -> Self {
        change(&mut self.document);
        self
    }

    /// As a forger would: whatever the document says.
    fn signed_by(self, machine: &Machine) -> Self {
        self.with(|document| {
            document.authority = Some(machine.signer.authority().to_pem());
            document.sign(&machine.signer);
        })
    }

    fn bytes(&self) -> Vec<u8> {
        let proof = proof_box(&self.document.encode());
        [&self.front[..], &self.fragments.concat()[..], &proof[..], &self.index[..]].concat()
    }

    fn verify(&self, trust: &Trust) -> Report {
        verify_export_with(self.bytes().as_slice(), trust)
    }
}
