//! The entries in a proof, decoded. What can't be decoded is reported by those who ask for it.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use prost::Message;
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::proto::{Fragment, GapCause, Receipt, Segment};
use wire::signing::{self, EntryPlace, SignatureError, verify_entry, verify_receipt};
use wire::{LedgerId, OriginId, OriginKind, Seq, SiteId};

use super::periods::Period;
use super::report::{Finding, FindingKind};
use super::{GapProof, ProofDocument, SegmentProof, fragment_times};

/// An entry and its place in a ledger.
pub(super) struct PlacedEntry<'a> {
    site: &'a SiteId,
    pub(super) ledger: LedgerId,
    seq: Seq,
    head_before: ChainHead,
    pub(super) entry: Entry,
    receipt: Option<&'a str>,
    signer: OnceCell<Result<Option<signing::Signatory>, SignatureError>>,
}

/// An entry as the document has it, in hex.
struct ListedEntry<'a> {
    origin: OriginId,
    seq: Seq,
    entry: &'a str,
    head_before: &'a str,
    receipt: Option<&'a str>,
}

impl<'a> PlacedEntry<'a> {
    fn read(document: &'a ProofDocument, listed: &ListedEntry<'a>) -> Option<Self> {
        Some(Self {
            site: &document.site,
            ledger: LedgerId { origin: listed.origin, stream: document.stream.clone() },
            seq: listed.seq,
            head_before: ChainHead::from_bytes(&hex::decode(listed.head_before).ok()?)?,
            entry: Entry::decode(hex::decode(listed.entry).ok()?.into()).ok()?,
            receipt: listed.receipt,
            signer: OnceCell::new(),
        })
    }

    fn place(&self) -> EntryPlace<'_> {
        EntryPlace { site: self.site, ledger: &self.ledger, seq: self.seq, head_before: self.head_before }
    }

    /// `None` if it is unsigned.
    pub(super) fn signer(&self) -> Result<Option<&signing::Signatory>, SignatureError> {
        let signer = self.signer.get_or_init(|| verify_entry(self.place(), &self.entry));
        signer.as_ref().map(Option::as_ref).map_err(|error| *error)
    }

    /// The node that has received it, and when.
    pub(super) fn receipt(&self) -> Result<Option<(signing::Signatory, i64)>, SignatureError> {
        let Some(receipt) = self.receipt else { return Ok(None) };
        let receipt = hex::decode(receipt).ok().and_then(|bytes| Receipt::decode(bytes.as_slice()).ok());
        let receipt = receipt.ok_or(SignatureError::Malformed)?;
        Ok(Some((verify_receipt(self.place(), &self.entry, &receipt)?, receipt.received_us)))
    }
}

/// Consecutive fragments of one segment in the file.
pub(super) struct Piece<'a> {
    pub(super) listed: &'a SegmentProof,
    pub(super) placed: PlacedEntry<'a>,
    pub(super) segment: Segment,
    /// Of all fragments of the segment.
    pub(super) times: Vec<Period>,
    /// From the start of its first fragment to the end of its last.
    pub(super) period: Period,
}

impl<'a> Piece<'a> {
    /// Those that can be read.
    pub(super) fn all(document: &'a ProofDocument) -> Vec<Self> {
        document.segments.iter().filter_map(|listed| Self::read(document, listed)).collect()
    }

    fn read(document: &'a ProofDocument, listed: &'a SegmentProof) -> Option<Self> {
        let entry = ListedEntry {
            origin: listed.origin,
            seq: listed.seq?,
            entry: listed.entry.as_deref()?,
            head_before: listed.head_before.as_deref()?,
            receipt: listed.receipt.as_deref(),
        };
        let placed = PlacedEntry::read(document, &entry)?;
        let segment = placed.entry.segment()?.clone();
        let times: Vec<_> =
            fragment_times(&segment).into_iter().map(|time| (time.start.0, time.end.0)).collect();
        let (first, last) = listed.fragments;
        let own = times.get(usize::try_from(first.checked_sub(1)?).ok()?..usize::try_from(last).ok()?)?;
        let period = (own.first()?.0, own.last()?.1);
        Some(Self { listed, placed, segment, times, period })
    }

    /// Those in the file, each with its number and time.
    pub(super) fn fragments(&self) -> impl Iterator<Item = (u32, &Fragment, Period)> {
        let (first, last) = self.listed.fragments;
        let all = (1..).zip(&self.segment.fragments).zip(&self.times);
        all.map(|((number, fragment), time)| (number, fragment, *time))
            .filter(move |(number, ..)| (first..=last).contains(number))
    }

    pub(super) fn is_salvage(&self) -> bool {
        matches!(self.placed.entry.kind(), Some(Kind::Salvage(_)))
    }

    /// Whether its ledger's writer recorded it as it happened, so that segment numbers follow the time.
    pub(super) fn is_live(&self) -> bool {
        !self.is_salvage()
            && self.segment.recovered_from.is_none()
            && self.listed.origin.kind() != OriginKind::Card
    }
}

/// The pieces whose entries the next one in the ledger doesn't continue.
pub(super) fn unlinked(pieces: &[Piece<'_>]) -> Vec<Finding> {
    let heads =
        pieces.iter().map(|piece| ((piece.listed.origin, piece.placed.seq.0), piece.placed.head_before));
    let heads: BTreeMap<_, _> = heads.collect();
    let is_unlinked = |piece: &&Piece<'_>| {
        let PlacedEntry { ledger, seq, head_before, entry, .. } = &piece.placed;
        let next = seq.0.checked_add(1).and_then(|next| heads.get(&(ledger.origin, next)));
        next.is_some_and(|next| *next != head_before.after(entry.bytes()))
    };
    pieces.iter().filter(is_unlinked).map(|piece| FindingKind::Forged.at(piece.period)).collect()
}

/// The entry of a gap or a deletion.
pub(super) struct GapRecord<'a> {
    pub(super) placed: PlacedEntry<'a>,
    pub(super) period: Period,
    /// As a [`super::DeclaredGap`] spells it.
    pub(super) cause: String,
    pub(super) is_deletion: bool,
}

impl<'a> GapRecord<'a> {
    /// Those that can be read.
    pub(super) fn all(document: &'a ProofDocument) -> Vec<Self> {
        document.gap_entries.iter().filter_map(|listed| Self::read(document, listed)).collect()
    }

    fn read(document: &'a ProofDocument, listed: &'a GapProof) -> Option<Self> {
        let GapProof { origin, seq, entry, head_before, receipt } = listed;
        let entry =
            ListedEntry { origin: *origin, seq: *seq, entry, head_before, receipt: receipt.as_deref() };
        let placed = PlacedEntry::read(document, &entry)?;
        let (period, cause, is_deletion): (_, GapCause, _) = match placed.entry.kind()? {
            Kind::Gap(gap) => ((gap.start_us, gap.end_us), gap.cause(), false),
            Kind::Tombstone(gone) => ((gone.start_us, gone.end_us), gone.cause(), true),
            _ => return None,
        };
        let cause = cause.as_str_name().trim_start_matches("GAP_CAUSE_").to_ascii_lowercase();
        Some(Self { placed, period, cause, is_deletion })
    }
}
