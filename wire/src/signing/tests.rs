use std::sync::Arc;

use bytes::Bytes;
use input::pem::Pem;
use proptest::prelude::*;
use prost::Message;
use rcgen::KeyPair;
use ring::signature::{ED25519, UnparsedPublicKey};

use super::testing::{Installation, Machine, with_signature, without_signature};
use super::*;
use crate::chain::ChainHead;
use crate::entry::Entry;
use crate::gateway::RecorderKey;
use crate::id::{LedgerId, OriginId, Seq, SiteId};
use crate::proto;
use crate::time::UnixMicros;
use crate::transport::{CertificateSubject, GatewayId};

const RECEIVED: UnixMicros = UnixMicros(0x0102);

struct Ledger {
    site: SiteId,
    id: LedgerId,
}

impl Ledger {
    fn new(site: &str, stream: &str, origin: u8) -> Self {
        let id = LedgerId { origin: OriginId([origin; 16]), stream: stream.parse().expect("a stream") };
        Self { site: SiteId::new(site).expect("a site"), id }
    }

    fn usual() -> Self {
        Self::new("shop-1", "till/main", 1)
    }

    fn place(&self) -> EntryPlace<'_> {
        EntryPlace { site: &self.site, ledger: &self.id, seq: Seq(7), head_before: ChainHead([9; 32]) }
    }

    fn signed_by(&self, machine: &Machine) -> Entry {
        machine.signer.sign_entry(self.place(), gap(2))
    }

    fn signatory(&self, machine: &Machine) -> Signatory {
        verify_entry(self.place(), &self.signed_by(machine)).expect("valid").expect("signed")
    }
}

fn gap(end_us: i64) -> Entry {
    Entry::new(
        UnixMicros(3),
        proto::entry::Kind::Gap(proto::Gap { start_us: 1, end_us, ..Default::default() }),
    )
}

fn signature(entry: &Entry) -> proto::Signature {
    proto::Signature::decode(entry.signature().clone()).expect("a signature")
}

fn shop() -> CertificateSubject {
    CertificateSubject::Site(Ledger::usual().site)
}

#[test]
fn a_stored_entry_names_its_signer_long_after_the_certificate_has_expired() {
    let (ours, ledger) = (Installation::new(), Ledger::usual());
    let site = ours.machine(&shop(), 2001);
    let written = ledger.signed_by(&site);
    let read = Entry::decode(written.bytes().clone()).unwrap();
    assert_eq!(read, written);
    assert_eq!(without_signature(&read), gap(2));
    let signatory = verify_entry(ledger.place(), &read).unwrap().unwrap();
    assert_eq!((&signatory.chain, signatory.recorder_key), (&site.chain, site.recorder_key));
    assert!(ours.authority().vouches_for(&signatory));
    assert!(!Installation::new().authority().vouches_for(&signatory), "same names, other keys");
    assert_eq!(verify_entry(ledger.place(), &gap(2)), Ok(None));
}

#[test]
fn the_signed_bytes_are_those_of_the_design() {
    let (ledger, site) = (Ledger::usual(), Installation::new().site("shop-1"));
    let entry = ledger.signed_by(&site);
    let covers = |signature: proto::Signature, label: &str, content: &[u8]| {
        let hashes = [&signature.certificates[0], &signature.recorder_key]
            .map(|bytes| *blake3::hash(bytes).as_bytes());
        let message = [label.as_bytes(), &[0], &hashes.concat(), content].concat();
        UnparsedPublicKey::new(&ED25519, &signature.recorder_key)
            .verify(&message, &signature.recorder_value)
            .is_ok()
    };
    let up_to = |entry: &Entry| {
        let head = ChainHead([9; 32]).after(entry.bytes());
        [&b"shop-1\0till/main\0"[..], &[1; 16], &[0, 0, 0, 0, 0, 0, 0, 7], &head.0].concat()
    };
    assert!(covers(signature(&entry), "holdfast entry v1", &up_to(&gap(2))));
    let receipt = site.forge_receipt(ledger.place(), &entry, RECEIVED).signature.unwrap();
    assert!(covers(
        receipt,
        "holdfast receipt v1",
        &[&up_to(&entry)[..], &[0, 0, 0, 0, 0, 0, 1, 2]].concat()
    ));
    let document = site.signer.sign_document(b"{}").unwrap();
    assert!(covers(document, "holdfast export v1", blake3::hash(b"{}").as_bytes()));
}

#[test]
fn signatures_and_receipts_are_valid_in_one_place_only() {
    let (ours, ledger) = (Installation::new(), Ledger::usual());
    let (entry, place) = (ledger.signed_by(&ours.site("shop-1")), ledger.place());
    let receipt = ours.node("hub-1").signer.sign_receipt(place, &entry, RECEIVED).unwrap();
    assert!(ours.authority().vouches_for(&verify_receipt(place, &entry, &receipt).unwrap()));
    let others = [
        Ledger::new("shop-2", "till/main", 1),
        Ledger::new("shop-1", "door/main", 1),
        Ledger::new("shop-1", "till/main", 2),
    ];
    let moved =
        [EntryPlace { seq: Seq(8), ..place }, EntryPlace { head_before: ChainHead([8; 32]), ..place }];
    for elsewhere in others.iter().map(Ledger::place).chain(moved) {
        assert_eq!(verify_entry(elsewhere, &entry), Err(SignatureError::Mismatch), "{elsewhere:?}");
        assert_eq!(
            verify_receipt(elsewhere, &entry, &receipt),
            Err(SignatureError::Mismatch),
            "{elsewhere:?}"
        );
    }
    assert_eq!(
        verify_entry(place, &with_signature(gap(3), &signature(&entry))),
        Err(SignatureError::Mismatch)
    );
    let backdated = proto::Receipt { received_us: 1, ..receipt.clone() };
    assert_eq!(verify_receipt(place, &entry, &backdated), Err(SignatureError::Mismatch));
    let signed_again = ledger.signed_by(&ours.site("shop-1"));
    assert_eq!(verify_receipt(place, &signed_again, &receipt), Err(SignatureError::Mismatch));
}

#[test]
fn nothing_can_follow_the_signature() {
    let ledger = Ledger::usual();
    let entry = ledger.signed_by(&Installation::new().site("shop-1"));
    // In protobuf, the last value of a field wins.
    let overridden = Entry::decode([&entry.bytes()[..], &gap(99).bytes()[..]].concat().into()).unwrap();
    assert_eq!(overridden.kind(), gap(99).kind());
    assert_eq!(verify_entry(ledger.place(), &overridden), Err(SignatureError::Malformed));
}

#[test]
fn the_recorders_key_can_be_neither_claimed_nor_removed() {
    let (ours, ledger) = (Installation::new(), Ledger::usual());
    let [real, minted] = [(); 2].map(|()| signature(&ledger.signed_by(&ours.site("shop-1"))));
    let with_recorder = |machine: &proto::Signature, recorder_key: &Bytes, recorder_value: &Bytes| {
        let (recorder_key, recorder_value) = (recorder_key.clone(), recorder_value.clone());
        let mixed = proto::Signature { recorder_key, recorder_value, ..machine.clone() };
        verify_entry(ledger.place(), &with_signature(gap(2), &mixed)).map(drop)
    };
    assert_eq!(with_recorder(&real, &real.recorder_key, &real.recorder_value), Ok(()));
    assert_eq!(
        with_recorder(&minted, &real.recorder_key, &real.recorder_value),
        Err(SignatureError::Mismatch)
    );
    assert_eq!(
        with_recorder(&real, &real.recorder_key, &minted.recorder_value),
        Err(SignatureError::Mismatch)
    );
    assert_eq!(with_recorder(&real, &real.recorder_key, &Bytes::new()), Err(SignatureError::Mismatch));
    assert_eq!(with_recorder(&real, &Bytes::new(), &Bytes::new()), Err(SignatureError::Mismatch));
}

#[test]
fn a_rotated_key_signs_from_then_on() {
    let (ledger, site) = (Ledger::usual(), Installation::new().site("shop-1"));
    let next = Arc::new(RecorderKey::from_seed(&[1; 32]));
    site.signer.clone().set_recorder_key(next.clone());
    assert_eq!(ledger.signatory(&site).recorder_key, Some(next.public()));
}

#[test]
fn only_an_authority_makes_certificates() {
    let (ours, theirs, ledger) = (Installation::new(), Installation::new(), Ledger::usual());
    let by_machine = ours.site("shop-2").forge_entry_as(&shop(), ledger.place(), gap(2));
    assert_eq!(verify_entry(ledger.place(), &by_machine), Err(SignatureError::BrokenChain));

    let issuer = signature(&ledger.signed_by(&ours.site("shop-1"))).certificates[1].clone();
    let foreign = signature(&ledger.signed_by(&theirs.site("shop-1")));
    let with_chain = |certificates: Vec<Bytes>| {
        let signature = proto::Signature { certificates, ..foreign.clone() };
        verify_entry(ledger.place(), &with_signature(gap(2), &signature))
    };
    let [own, their_issuer] = [0, 1].map(|at| foreign.certificates[at].clone());
    assert_eq!(with_chain(vec![own.clone(), issuer.clone()]), Err(SignatureError::BrokenChain));
    assert_eq!(with_chain(vec![own.clone(), their_issuer, issuer]), Err(SignatureError::BrokenChain));
    assert_eq!(with_chain(vec![own.clone(); CERTIFICATES_MAX + 1]), Err(SignatureError::Malformed));
    assert_eq!(with_chain(Vec::new()), Err(SignatureError::Malformed));
    let without_issuer = with_chain(vec![own]).unwrap().unwrap();
    assert!(!theirs.authority().vouches_for(&without_issuer), "that would hide a revoked issuer");
}

#[test]
fn who_signs_what() {
    let (ours, ledger) = (Installation::new(), Ledger::usual());
    let (site, node, place) = (ours.site("shop-1"), ours.node("hub-1"), ledger.place());
    let event = Entry::new(UnixMicros(0), proto::entry::Kind::Event(proto::Event::default()));
    assert_eq!(site.signer.sign_entry(place, event.clone()), event);
    assert_eq!(node.signer.sign_receipt(place, &event, RECEIVED), None);

    let entry = ledger.signed_by(&site);
    assert_eq!(node.signer.sign_entry(place, entry.clone()), entry);
    assert_eq!(site.signer.sign_receipt(place, &entry, RECEIVED), None);
    let own_receipt = site.forge_receipt(place, &entry, RECEIVED);
    assert_eq!(verify_receipt(place, &entry, &own_receipt), Err(SignatureError::NotANode));

    let gateway = CertificateSubject::Gateway(GatewayId::new(ledger.site.clone(), "a").unwrap());
    for unable in [Signer::default(), ours.machine(&gateway, 2020).signer] {
        assert_eq!((unable.holder(), unable.sign_entry(place, gap(2))), (None, gap(2)));
        assert_eq!(unable.sign_document(b""), None);
    }
}

#[test]
fn a_key_that_cant_be_used_is_trouble_and_having_none_is_not() {
    let ours = Installation::new();
    let site = ours.site("shop-1");
    assert_eq!((Signer::default().trouble(), site.signer.trouble()), (None, None));
    let gateway = CertificateSubject::Gateway(GatewayId::new(Ledger::usual().site, "a").unwrap());
    let trouble = ours.machine(&gateway, 2020).signer.trouble().unwrap();
    assert!(trouble.starts_with("this machine's certificate can't sign: "), "{trouble}");

    site.signer.note_missing_key("no such file".to_owned());
    assert!(site.signer.sign_document(b"").is_some());
    assert_eq!(site.signer.trouble().as_deref(), Some("no such file"));
    site.signer.set_recorder_key(Arc::new(RecorderKey::from_seed(&[1; 32])));
    assert_eq!(site.signer.trouble(), None);
}

#[test]
fn a_node_gives_no_receipt_for_what_a_revoked_key_has_signed() {
    let (ours, ledger) = (Installation::new(), Ledger::usual());
    let (stolen, replacement) = (ours.site("shop-1"), ours.replacement("shop-1"));
    let (node, standby) = (ours.node("hub-1"), ours.node("hub-2"));
    let receipts = |revocations| {
        node.signer.set_revocations(revocations);
        [&stolen, &replacement, &standby].map(|writer| {
            node.signer.sign_receipt(ledger.place(), &ledger.signed_by(writer), RECEIVED).is_some()
        })
    };
    assert_eq!(receipts(Revocations::default()), [true; 3]);
    assert_eq!(receipts(stolen.revocation()), [false, true, true]);
    assert_eq!(receipts(standby.revocation()), [true, true, false]);
    assert_eq!(receipts(ours.issuer_revocation(&[&replacement])), [false, true, false]);
    let for_ever = Revocations { sites: [(ledger.site.clone(), None)].into(), ..Default::default() };
    assert_eq!(receipts(for_ever), [false, false, true]);

    let mut unreadable = signature(&ledger.signed_by(&stolen));
    unreadable.certificates[0].truncate(100);
    for signature in [unreadable.encode_to_vec().into(), Bytes::from_static(&[0xff])] {
        assert_eq!(
            node.signer.sign_receipt(ledger.place(), &gap(2).with_signature(signature), RECEIVED),
            None
        );
    }
    assert!(node.signer.sign_receipt(ledger.place(), &gap(2), RECEIVED).is_some());
}

#[test]
fn revocations_add_up_and_a_part_says_the_same_about_its_machines() {
    let ours = Installation::new();
    let machines = [ours.site("shop-1"), ours.replacement("shop-1"), ours.site("shop-2"), ours.node("hub-1")];
    let [first, second, other, node] = &machines;
    let mut lists: Vec<_> = machines.iter().map(Machine::revocation).collect();
    lists.push(Revocations::default());
    lists.push(Revocations { sites: [(Ledger::usual().site, None)].into(), ..Default::default() });
    lists.extend([ours.issuer_revocation(&[first, second, node]), ours.issuer_revocation(&[second, other])]);
    for (one, another) in lists.iter().flat_map(|one| lists.iter().map(move |another| (one, another))) {
        let mut both = one.clone();
        both.add(another);
        for Machine { chain, .. } in &machines {
            assert_eq!(both.covers(chain), one.covers(chain) || another.covers(chain));
            assert_eq!(both.concerning([chain]).covers(chain), both.covers(chain));
        }
    }
    assert!(other.revocation().concerning([&first.chain, &node.chain]).is_empty());
}

#[test]
fn the_authoritys_file_keeps_roots_and_revocations() {
    let (old, new, ledger) = (Installation::new(), Installation::new(), Ledger::usual());
    let (site, node) = (old.site("shop-1"), new.node("hub-1"));
    let mut authority =
        Authority { roots: [old.authority().roots, new.authority().roots].concat(), ..Default::default() };
    for revoked in [site.revocation(), new.node("hub-2").revocation(), new.issuer_revocation(&[&node])] {
        authority.revocations.add(&revoked);
    }
    let (text, read) = (authority.to_pem(), |text: &str| Authority::from_pem(&Pem::parse(text.as_bytes())));
    assert_eq!(read(&text).unwrap(), authority);
    assert_eq!(read(&text.replace('\n', "\r\n")).unwrap(), authority);
    assert_eq!(read(&(text.clone() + &Authority::default().to_pem())).unwrap(), authority);
    assert_eq!(Pem::parse(text.as_bytes()).certificates().unwrap(), authority.roots);

    let lines: Vec<_> = text.lines().collect();
    let without = |line: usize| [&lines[..line], &lines[line + 1..]].concat().join("\n");
    for cut in [lines.len() - 1, lines.len() - 2] {
        assert!(matches!(read(&without(cut)), Err(AuthorityError::Revocations)), "line {cut}");
    }
    assert!(matches!(read(&without(2)), Err(AuthorityError::Pem(_))));

    let [site, node] = [&site, &node].map(|machine| ledger.signatory(machine));
    assert!(authority.vouches_for(&site) && authority.has_revoked(&site));
    assert!(authority.vouches_for(&node) && !authority.has_revoked(&node));
    let pinned = authority.pinned_to(&new.authority().fingerprints().collect::<Vec<_>>());
    assert_eq!((pinned.root_of(&site), pinned.root_of(&node)), (None, new.authority().fingerprints().next()));
}

#[test]
fn keys_of_other_tools_sign_too() {
    let (ours, ledger) = (Installation::new(), Ledger::usual());
    for algorithm in [&rcgen::PKCS_ECDSA_P384_SHA384, &rcgen::PKCS_ED25519] {
        let site = ours.machine_with_key(&shop(), 2020, KeyPair::generate_for(algorithm).unwrap());
        assert!(ours.authority().vouches_for(&ledger.signatory(&site)), "{algorithm:?}");
    }
}

proptest! {
    #[test]
    fn no_changed_bit_makes_an_entry_say_something_else(at in any::<prop::sample::Index>(), bit in 0..8u8) {
        let (ours, ledger) = (Installation::new(), Ledger::usual());
        let entry = ledger.signed_by(&ours.site("shop-1"));
        let real = verify_entry(ledger.place(), &entry).unwrap().unwrap();
        let mut bytes = entry.bytes().to_vec();
        let at = at.index(bytes.len());
        bytes[at] ^= 1 << bit;
        let changed = Entry::decode(bytes.into()).ok();
        let signatory = changed.as_ref().and_then(|changed| verify_entry(ledger.place(), changed).ok().flatten());
        // Nobody signs the wrapping of the issuer's certificate, and it says nothing.
        if let Some(signatory) = signatory.filter(|signatory| ours.authority().vouches_for(signatory)) {
            prop_assert_eq!((signatory.chain, signatory.recorder_key), (real.chain, real.recorder_key));
            prop_assert_eq!(changed.map(|changed| without_signature(&changed)), Some(gap(2)));
        }
    }
}
