//! The ways to tamper with an export. Each says from what it did, not from any verifier, which seconds have to be named.

use std::ops::Range;

use media::proof::FindingKind::{self, *};
use media::proof::{DAMAGED, Trust};
use prost::Message;
use rand::RngExt;
use rand::rngs::Xoshiro256PlusPlus;
use rand::seq::IndexedRandom;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::proto::{GapCause, Receipt, Signature};
use wire::signing::testing::{Machine, with_signature};

use super::workshop::{
    Draft, Exported, FRAGMENTS, GAP, LENGTH, Placed, SEGMENTS, WHOLE, Workshop, fragments_of, second,
};
use crate::forgery::boxes;
use crate::scene::site;

pub(super) struct Tampering {
    pub(super) file: Exported,
    pub(super) trust: Trust,
    /// All findings, second by second.
    pub(super) expected: Vec<(FindingKind, i64)>,
}

type Way = fn(&mut Forger<'_>) -> Tampering;

macro_rules! ways {
    ($($name:ident)*) => { [$((stringify!($name), $name as Way)),*] };
}

pub(super) const WAYS: [(&str, Way); 21] = ways!(
    flip_a_sample flip_a_table break_a_box replace_fragments cut_out swap move_fragments insert_a_copy
    cut_and_list cut_and_invent_a_gap cut_and_claim_damage move_and_list swap_behind_damage swap_two_runs
    edit_an_entry edit_a_receipt edit_a_gap record_elsewhere splice_from_elsewhere steal_a_key make_up_at_the_hub
);

pub(super) struct Forger<'a> {
    pub(super) shop: &'a Workshop,
    pub(super) random: Xoshiro256PlusPlus,
}

fn named(kind: FindingKind, fragments: impl IntoIterator<Item = usize>) -> Vec<(FindingKind, i64)> {
    fragments.into_iter().map(|fragment| (kind, second(fragment))).collect()
}

fn during(kind: FindingKind, seconds: Range<i64>) -> Vec<(FindingKind, i64)> {
    seconds.map(|second| (kind, second)).collect()
}

fn in_order() -> Vec<usize> {
    (0..FRAGMENTS).collect()
}

impl<'a> Forger<'a> {
    fn among(&mut self, range: Range<usize>) -> usize {
        self.random.random_range(range)
    }

    /// One to three neighbours.
    fn some_fragments(&mut self) -> Range<usize> {
        let length = self.among(1..4);
        let first = self.among(0..FRAGMENTS - length + 1);
        first..first + length
    }

    /// What entries can show to be missing: a part of a segment, or a whole one between two others.
    fn removable(&mut self) -> Range<usize> {
        if self.random.random_bool(0.3) {
            return fragments_of(self.among(1..SEGMENTS - 1));
        }
        let length = self.among(1..LENGTH);
        let first = self.among(0..SEGMENTS) * LENGTH + self.among(0..LENGTH - length + 1);
        first..first + length
    }

    /// A machine of the installation, whose key the forger has.
    fn insider(&mut self) -> &'a Machine {
        let ours = &self.shop.ours;
        if self.random.random() { &ours.node } else { &ours.recorder }
    }

    fn an_authority(&mut self) -> Trust {
        if self.random.random() { self.shop.ours.by_ca() } else { self.shop.ours.by_fingerprint() }
    }

    fn any_trust(&mut self) -> Trust {
        match self.among(0..4) {
            0 => Trust::default(),
            1 => self.shop.ours.by_key(),
            _ => self.an_authority(),
        }
    }

    fn signed_again(&mut self, draft: Draft, expected: Vec<(FindingKind, i64)>) -> Tampering {
        Tampering { file: draft.export(self.insider()), trust: self.any_trust(), expected }
    }

    /// Changes the bytes of a genuine file. Its signature is left as it is, removed, or made again.
    fn edit(
        &mut self,
        expected: Vec<(FindingKind, i64)>,
        change: impl FnOnce(&mut Self, &mut Vec<Vec<u8>>),
    ) -> Tampering {
        let mut file = self.shop.genuine().export(self.insider());
        change(self, &mut file.fragments);
        match self.among(0..3) {
            0 => {}
            1 => file.document.signature = None,
            _ => file.sign(self.insider()),
        }
        Tampering { file, trust: self.any_trust(), expected }
    }

    /// Puts the fragments into another order than the document's: by cutting the file, or by exporting them again.
    fn reorder(&mut self, order: &[usize], expected: Vec<(FindingKind, i64)>) -> Tampering {
        if self.random.random() {
            return self
                .edit(expected, |_, all| *all = order.iter().map(|index| all[*index].clone()).collect());
        }
        let mut draft = self.shop.genuine();
        draft.fragments = order.iter().map(|index| draft.fragments[*index].clone()).collect();
        self.signed_again(draft, expected)
    }

    /// Flips a bit in one of a fragment's three boxes, in the bytes that `part` chooses by the box's length.
    fn flip(&mut self, which: usize, part: fn(usize) -> Range<usize>) -> Tampering {
        let fragment = self.among(0..FRAGMENTS);
        self.edit(named(Altered, [fragment]), |forger, all| {
            let mut three = boxes(&all[fragment]);
            let at = forger.among(part(three[which].len()));
            three[which][at] ^= 1 << forger.among(0..8);
            all[fragment] = three.concat();
        })
    }

    /// The draft without some fragments, which its document doesn't list either; and their time.
    fn without(&mut self, cut: &Range<usize>) -> (Draft, (i64, i64)) {
        let mut draft = self.shop.genuine();
        let period = (draft.period(cut.start).0, draft.period(cut.end - 1).1);
        draft.arrange(&(0..cut.start).chain(cut.end..FRAGMENTS).collect::<Vec<_>>());
        (draft, period)
    }

    fn made_up_by(&self, machine: &Machine, segment: usize) -> Draft {
        self.shop.with_other_run(segment, |place, entry| machine.signer.sign_entry(place, entry))
    }
}

/// Another content with the old signature.
fn rewritten(entry: &Entry, kind: Kind) -> String {
    let signature = Signature::decode(entry.signature().clone()).unwrap();
    hex::encode(with_signature(Entry::new(entry.at(), kind), &signature).bytes())
}

fn flip_a_sample(forger: &mut Forger<'_>) -> Tampering {
    forger.flip(2, |length| 8..length)
}

fn flip_a_table(forger: &mut Forger<'_>) -> Tampering {
    let which = forger.among(0..2);
    forger.flip(which, |length| 8..length)
}

fn break_a_box(forger: &mut Forger<'_>) -> Tampering {
    let which = forger.among(0..3);
    forger.flip(which, |_| 4..8)
}

fn replace_fragments(forger: &mut Forger<'_>) -> Tampering {
    let (replaced, mut draft) = (forger.some_fragments(), forger.shop.genuine());
    draft.fragments[replaced.clone()].clone_from_slice(&forger.shop.cartoon.fragments[replaced.clone()]);
    forger.signed_again(draft, named(Altered, replaced))
}

fn cut_out(forger: &mut Forger<'_>) -> Tampering {
    let (cut, mut order) = (forger.some_fragments(), in_order());
    order.drain(cut.clone());
    forger.reorder(&order, named(Removed, cut))
}

fn swap(forger: &mut Forger<'_>) -> Tampering {
    let (one, mut order) = (forger.among(0..FRAGMENTS - 1), in_order());
    let other = forger.among(one + 1..FRAGMENTS);
    order.swap(one, other);
    forger.reorder(&order, named(Moved, [one, other]))
}

/// Past more fragments than they are. Otherwise those have moved just as well.
fn move_fragments(forger: &mut Forger<'_>) -> Tampering {
    let (moved, mut order) = (forger.some_fragments(), in_order());
    order.drain(moved.clone());
    let places: Vec<_> = (0..=order.len()).filter(|to| to.abs_diff(moved.start) > moved.len()).collect();
    let to = *places.choose(&mut forger.random).unwrap();
    order.splice(to..to, moved.clone());
    forger.reorder(&order, named(Moved, moved))
}

fn insert_a_copy(forger: &mut Forger<'_>) -> Tampering {
    let (after, mut order) = (forger.among(0..FRAGMENTS), in_order());
    order.insert(after + 1, forger.among(0..after + 1));
    forger.reorder(&order, named(Inserted, [after]))
}

fn cut_and_list(forger: &mut Forger<'_>) -> Tampering {
    let cut = forger.some_fragments();
    let (draft, _) = forger.without(&cut);
    forger.signed_again(draft, named(Removed, cut))
}

fn cut_and_invent_a_gap(forger: &mut Forger<'_>) -> Tampering {
    let cut = forger.removable();
    let (mut draft, period) = forger.without(&cut);
    draft.add_gap(period, "gap", ["camera_down", "host_down", "not_scheduled"][forger.among(0..3)]);
    forger.signed_again(draft, named(Removed, cut))
}

/// An honest export can look the same, so the file passes. But the seconds are named.
fn cut_and_claim_damage(forger: &mut Forger<'_>) -> Tampering {
    let cut = forger.removable();
    let (mut draft, period) = forger.without(&cut);
    let (state, cause) = [(DAMAGED, "corrupt"), ("gap", "expired")][forger.among(0..2)];
    draft.add_gap(period, state, cause);
    forger.signed_again(draft, named(LeftOut, cut))
}

fn move_and_list(forger: &mut Forger<'_>) -> Tampering {
    let (moved, mut order, mut draft) = (forger.among(0..FRAGMENTS), in_order(), forger.shop.genuine());
    let passed = fragments_of((moved / LENGTH + forger.among(1..SEGMENTS)) % SEGMENTS);
    order.remove(moved);
    order.insert(if moved < passed.start { passed.end - 1 } else { passed.start }, moved);
    draft.arrange(&order);
    forger.signed_again(draft, named(Moved, [moved]))
}

/// Swaps two neighbouring pieces of this length. Both are said to show nothing, and a gap covers their time.
fn swap_unseen(forger: &mut Forger<'_>, mut draft: Draft, seam: usize, length: usize) -> Tampering {
    let (both, mut order) = (seam - length..seam + length, in_order());
    let (period, seam_us) =
        ((draft.period(both.start).0, draft.period(both.end - 1).1), draft.period(seam).0);
    order[both.clone()].rotate_left(length);
    draft.arrange(&order);
    for piece in &mut draft.document.segments {
        if period.0 <= piece.shown_us.0 && piece.shown_us.1 <= period.1 {
            piece.shown_us = (seam_us, seam_us);
        }
    }
    draft.add_gap(period, DAMAGED, "corrupt");
    forger.signed_again(draft, named(Moved, both))
}

fn swap_behind_damage(forger: &mut Forger<'_>) -> Tampering {
    let (seam, length) = (forger.among(0..SEGMENTS) * LENGTH + LENGTH / 2, forger.among(1..3));
    swap_unseen(forger, forger.shop.genuine(), seam, length)
}

/// The recorder has restarted, and signed both runs.
fn swap_two_runs(forger: &mut Forger<'_>) -> Tampering {
    let later = [1, 2, 4, 5][forger.among(0..4)];
    let draft = forger.made_up_by(&forger.shop.ours.recorder, later);
    swap_unseen(forger, draft, later * LENGTH, LENGTH)
}

/// A signature covers a segment, so all of its seconds are named.
fn edit_an_entry(forger: &mut Forger<'_>) -> Tampering {
    let (fragment, mut draft) = (forger.among(0..FRAGMENTS), forger.shop.genuine());
    draft.fragments[fragment] = forger.shop.cartoon.fragments[fragment].clone();
    let listed = &mut draft.document.segments[fragment / LENGTH];
    let entry = Placed::of(listed).entry;
    let mut segment = entry.segment().unwrap().clone();
    let hash = blake3::hash(&draft.fragments[fragment].1);
    segment.fragments[fragment % LENGTH].hash = hash.as_bytes().to_vec().into();
    (listed.entry, listed.receipt) = (Some(rewritten(&entry, Kind::Segment(segment))), None);
    forger.signed_again(draft, named(Forged, fragments_of(fragment / LENGTH)))
}

fn edit_a_receipt(forger: &mut Forger<'_>) -> Tampering {
    let (segment, mut draft) = (forger.among(0..SEGMENTS), forger.shop.genuine());
    let all = &mut draft.document.segments;
    match forger.among(0..3) {
        0 => {
            let genuine = hex::decode(all[segment].receipt.as_ref().unwrap()).unwrap();
            let mut receipt = Receipt::decode(genuine.as_slice()).unwrap();
            receipt.received_us -= forger.random.random_range(1..1_000_000_000);
            all[segment].receipt = Some(hex::encode(receipt.encode_to_vec()));
        }
        1 => all[segment].receipt = all[(segment + 1) % SEGMENTS].receipt.clone(),
        _ => draft.add_receipt(segment, &forger.shop.ours.recorder),
    }
    forger.signed_again(draft, named(Forged, fragments_of(segment)))
}

fn edit_a_gap(forger: &mut Forger<'_>) -> Tampering {
    let exporter = forger.insider();
    let mut file = forger.shop.genuine().export(exporter);
    file.document.gaps[0].cause = Some("not_scheduled".to_owned());
    if forger.random.random() {
        return Tampering { file, trust: forger.any_trust(), expected: during(Forged, WHOLE) };
    }
    let listed = &mut file.document.gap_entries[0];
    let entry = Placed::read(listed.origin, listed.seq, &listed.head_before, &listed.entry).entry;
    let Some(Kind::Gap(mut gap)) = entry.kind().cloned() else { panic!("{entry:?} is no gap") };
    gap.set_cause(GapCause::NotScheduled);
    (listed.entry, listed.receipt) = (rewritten(&entry, Kind::Gap(gap)), None);
    file.sign(exporter);
    Tampering { file, trust: forger.any_trust(), expected: during(Forged, GAP) }
}

/// A second installation with the same names, which may put the genuine root beside its own.
fn record_elsewhere(forger: &mut Forger<'_>) -> Tampering {
    let Workshop { ours, theirs, cartoon, .. } = forger.shop;
    let mut file = cartoon.clone().export(&theirs.node);
    if forger.random.random() {
        file.document.authority.as_mut().unwrap().push_str(&ours.installation.authority().to_pem());
        file.sign(&theirs.node);
    }
    if forger.among(0..3) == 0 {
        return Tampering { file, trust: ours.by_key(), expected: named(OtherKey, 0..FRAGMENTS) };
    }
    Tampering { file, trust: forger.an_authority(), expected: during(Foreign, WHOLE) }
}

/// One segment is made up by somebody without the recorder's key.
fn splice_from_elsewhere(forger: &mut Forger<'_>) -> Tampering {
    let (shop, segment) = (forger.shop, forger.among(0..SEGMENTS));
    let (draft, kind) = match forger.among(0..3) {
        0 => (forger.made_up_by(&shop.theirs.recorder, segment), Foreign),
        1 => (shop.with_other_run(segment, |_, entry| entry), Unsigned),
        _ => {
            let (neighbour, holder) =
                (shop.ours.installation.site("shop-8"), &shop.ours.recorder.chain.holder);
            (
                shop.with_other_run(segment, |place, entry| neighbour.forge_entry_as(holder, place, entry)),
                Forged,
            )
        }
    };
    let file = draft.export(forger.insider());
    Tampering { file, trust: forger.an_authority(), expected: named(kind, fragments_of(segment)) }
}

/// The thief signs and exports. What the hub had received before stays valid.
fn steal_a_key(forger: &mut Forger<'_>) -> Tampering {
    let (Workshop { ours, theirs, .. }, segment) = (forger.shop, forger.among(0..SEGMENTS));
    let (mut draft, mut revocations) =
        (forger.made_up_by(&ours.recorder, segment), ours.recorder.revocation());
    match forger.among(0..4) {
        0 => {}
        1 => draft.add_receipt(segment, &theirs.node),
        2 => {
            let stolen_too = ours.installation.node("hub-2");
            draft.add_receipt(segment, &stolen_too);
            revocations.add(&stolen_too.revocation());
        }
        _ => {
            // With the issuer's key, the thief makes a recorder and a node of his own.
            draft = forger.made_up_by(&ours.installation.replacement(site().as_str()), segment);
            draft.add_receipt(segment, &ours.installation.node("hub-1"));
            revocations = ours.installation.issuer_revocation(&[&ours.recorder, &ours.node]);
        }
    }
    let (file, trust) = (draft.export(&ours.recorder), ours.after(revocations));
    Tampering { file, trust, expected: named(Revoked, fragments_of(segment)) }
}

/// The hub signs as a standby, or issues itself a certificate of the site.
fn make_up_at_the_hub(forger: &mut Forger<'_>) -> Tampering {
    let (ours, segment) = (&forger.shop.ours, forger.among(0..SEGMENTS));
    let double = ours.installation.site(site().as_str());
    let signer = if forger.random.random() { &double } else { &ours.node };
    let mut draft = forger.made_up_by(signer, segment);
    draft.add_receipt(segment, &ours.node);
    let trust = Trust { recorder_keys: ours.by_key().recorder_keys, ..forger.any_trust() };
    Tampering { file: draft.export(&ours.node), trust, expected: named(OtherKey, fragments_of(segment)) }
}
