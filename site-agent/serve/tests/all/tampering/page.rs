//! What the page says about intact files, and what it accepts in its form.

use media::proof::{DeclaredCase, DeclaredExport, FootageRole, Trust, Verdict};
use media::seekable::wrap;
use prost::Message;
use rcgen::KeyPair;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::proto::{Salvage, Segment, SegmentName, Signature};
use wire::signing::testing::{Machine, with_signature_bytes};

use super::workshop::{Draft, Placed, Workshop};
use crate::scene::{B, at, ledger, stream};
use crate::verifiers::{Form, show, verify_export_with};

/// The page's words, once both verifiers have come to this verdict.
#[track_caller]
pub(super) fn words(file: &[u8], trust: &Trust, verdict: Verdict) -> String {
    let report = verify_export_with(file, trust);
    assert_eq!(report.verdict, verdict, "{report:#?}");
    let words = show(file, &Form::of(trust)).words;
    assert!(!["undefined", "null", "NaN", "[object"].iter().any(|slip| words.contains(slip)), "{words}");
    words
}

#[track_caller]
pub(super) fn assert_says(words: &str, wanted: &[&str]) {
    for part in wanted {
        assert!(words.contains(part), "{part:?} is missing in\n{words}");
    }
}

pub(super) fn with_second_segment_by(shop: &Workshop, machine: &Machine) -> Draft {
    shop.with_other_run(1, |place, entry| machine.signer.sign_entry(place, entry))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_genuine_export_is_verified_only_with_something_to_trust() {
    let shop = Workshop::open().await;
    let (ours, mut draft) = (&shop.ours, shop.genuine());
    let case = Some(DeclaredCase { number: "4711".to_owned(), reason: "Theft at the till".to_owned() });
    draft.document.exported = Some(DeclaredExport { at_us: at(60.0).0, user: Some("anna".to_owned()), case });
    let mut exported = draft.export(&ours.node);
    let root = ours.by_fingerprint().fingerprints[0].to_string();
    for file in [exported.bytes(), wrap(&exported.bytes()).unwrap()] {
        for trust in [ours.by_ca(), ours.by_fingerprint(), ours.with_key(ours.by_ca())] {
            let said = [
                "✓ Verified",
                "Recorded and signed by the recorder of site shop-7.",
                "Received by hub node hub-1 from 2023-11-14 22:13:25.000 UTC to",
                "Time\n2023-11-14 22:14:20.000 UTC\nPerson\nanna\nCase\n4711\nReason\nTheft at the till",
                "Signed by site shop-7. Cause: camera down.",
            ];
            assert_says(&words(&file, &trust, Verdict::Verified), &said);
        }
        let said = ["Intact, signer not checked", "only what the file says", &root];
        assert_says(&words(&file, &Trust::default(), Verdict::Unchecked), &said);
    }
    exported.document.signature = None;
    let unsigned = words(&exported.bytes(), &ours.by_ca(), Verdict::Unsigned);
    assert!(unsigned.starts_with("Intact, unsigned") && !unsigned.contains("anna"), "{unsigned}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_fingerprint_fails_and_can_be_compared_with_the_files() {
    let shop = Workshop::open().await;
    let (file, wrong) = (shop.genuine().export(&shop.ours.node).bytes(), shop.theirs.by_fingerprint());
    let own = shop.ours.by_fingerprint().fingerprints[0].to_string();
    assert_says(
        &words(&file, &wrong, Verdict::Failed),
        &[&own, &wrong.fingerprints[0].to_string(), "proves nothing"],
    );
    assert_eq!(verify_export_with(file.as_slice(), &wrong).untrusted_authorities, [own]);
    let said = words(&file, &wrong, Verdict::Failed);
    assert!(
        said.starts_with("✕ The fingerprint that you typed differs") && !said.contains("other faults"),
        "{said}"
    );
    assert!(words(&file, &shop.theirs.by_ca(), Verdict::Failed).starts_with("✕ Failed"), "nothing was typed");
    let mut altered = file;
    let frame = altered.windows(4).position(|kind| kind == b"mdat").unwrap() + 200;
    altered[frame] ^= 1;
    assert_says(&words(&altered, &wrong, Verdict::Failed), &["typed differs", "other faults too"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn footage_of_other_machines_is_named_as_theirs() {
    let shop = Workshop::open().await;
    let node = &shop.ours.node;
    let salvage = shop.with_other_run(1, |place, entry| {
        let origin = ledger(B).origin.0.to_vec().into();
        let continues = Some(SegmentName { origin, stream: stream().to_string(), number: 1 });
        let salvage = Salvage { continues, segment: entry.segment().cloned(), parts_end: 0 };
        node.signer.sign_entry(place, Entry::new(entry.at(), Kind::Salvage(salvage)))
    });
    let partner = shop.ours.installation.site("shop-8");
    for (mut draft, role, said) in [
        (with_second_segment_by(&shop, node), FootageRole::Standby, "by the standby on hub node hub-1"),
        (
            with_second_segment_by(&shop, &partner),
            FootageRole::OtherSite,
            "site shop-8, as a partner or host",
        ),
        (salvage, FootageRole::Salvage, "Received by the hub, not signed by the recorder"),
    ] {
        draft.add_receipt(1, node);
        let file = draft.export(node).bytes();
        assert_eq!(verify_export_with(file.as_slice(), &Trust::default()).footage[1].role, role);
        assert_says(&words(&file, &shop.ours.by_ca(), Verdict::Verified), &[said]);
        let said = [
            "✕ Failed",
            "22:13:24.000 UTC to\n2023-11-14 22:13:28.000 UTC\nNot signed by the recorder's key",
        ];
        assert_says(&words(&file, &shop.ours.by_key(), Verdict::Failed), &said);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn footage_that_reached_the_hub_late_is_named() {
    let shop = Workshop::open().await;
    let mut draft = shop.genuine();
    let placed = Placed::of(&draft.document.segments[1]);
    let receipt = shop.ours.node.forge_receipt(placed.place(), &placed.entry, at(3600.0));
    draft.document.segments[1].receipt = Some(hex::encode(receipt.encode_to_vec()));
    let words = words(&draft.export(&shop.ours.node).bytes(), &shop.ours.by_ca(), Verdict::Verified);
    assert_says(&words, &["reached the hub late", "hub-1 at 2023-11-14 23:13:20.000 UTC.\nLATE"]);
    assert_eq!(words.matches("LATE").count(), 1, "{words}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recorder_cant_make_old_footage_look_prompt_by_the_end_that_it_signs() {
    let shop = Workshop::open().await;
    let mut draft = shop.with_other_run(1, |place, entry| {
        let segment = Segment { end_us: at(3600.0).0, ..entry.segment().unwrap().clone() };
        shop.ours.recorder.signer.sign_entry(place, Entry::new(at(3600.0), Kind::Segment(segment)))
    });
    draft.add_receipt(1, &shop.ours.node);
    // Without the fragment that lasts until then.
    draft.arrange(&[4, 5, 6]);
    let document = &mut draft.document;
    (document.requested_from_us, document.requested_to_us) = (document.from_us, document.to_us);
    (document.gaps, document.gap_entries) = (Vec::new(), Vec::new());
    let words = words(&draft.export(&shop.ours.recorder).bytes(), &shop.ours.by_ca(), Verdict::Verified);
    assert_says(&words, &["reached the hub late", "LATE"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn footage_that_is_dated_after_its_arrival_is_named() {
    let shop = Workshop::open().await;
    let mut draft = shop.genuine();
    let placed = Placed::of(&draft.document.segments[1]);
    let receipt = shop.ours.node.forge_receipt(placed.place(), &placed.entry, at(-3600.0));
    draft.document.segments[1].receipt = Some(hex::encode(receipt.encode_to_vec()));
    let words = words(&draft.export(&shop.ours.node).bytes(), &shop.ours.by_ca(), Verdict::Verified);
    assert_says(&words, &["dated after it reached the hub", "hub-1 at 2023-11-14 21:13:20.000 UTC.\nEARLY"]);
    assert_eq!(words.matches("EARLY").count(), 1, "{words}");
}

#[tokio::test(flavor = "multi_thread")]
async fn both_verifiers_refuse_a_signature_whose_unsigned_bytes_are_malformed() {
    let shop = Workshop::open().await;
    let with_overflow =
        |signature: Signature| [signature.encode_to_vec(), vec![0x78], vec![0xff; 9], vec![0x7f]].concat();
    let with_other_algorithm = |mut signature: Signature| {
        // The issuer's certificate gets a null parameter behind the outer name of its algorithm.
        let mut der = signature.certificates[1].to_vec();
        let name = [0x30, 0x0a, 0x06, 0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x04, 0x03, 0x02];
        let outer = der.windows(name.len()).rposition(|bytes| bytes == name).unwrap();
        der[outer + 1] += 2;
        der.splice(outer + name.len()..outer + name.len(), [0x05, 0x00]);
        let length = u16::try_from(der.len() - 4).unwrap();
        der[2..4].copy_from_slice(&length.to_be_bytes());
        signature.certificates[1] = der.into();
        signature.encode_to_vec()
    };
    for change in [with_overflow, with_other_algorithm] {
        let draft = shop.with_other_run(1, |place, entry| {
            let signed = shop.ours.recorder.signer.sign_entry(place, entry.clone());
            with_signature_bytes(entry, change(Signature::decode(signed.signature().clone()).unwrap()))
        });
        words(&draft.export(&shop.ours.node).bytes(), &shop.ours.by_ca(), Verdict::Failed);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_arrived_before_a_revocation_stays_verified() {
    let shop = Workshop::open().await;
    let (ours, successor) = (&shop.ours, shop.ours.installation.node("hub-2"));
    let mut revocations = ours.recorder.revocation();
    revocations.add(&ours.node.revocation());
    let file = shop.genuine().export(&successor).bytes();
    for revocations in [revocations, ours.installation.issuer_revocation(&[&successor])] {
        let said = [
            "site shop-7 (key revoked)",
            "hub node hub-1 (key revoked)",
            "before it knew of the key's revocation",
        ];
        assert_says(&words(&file, &ours.after(revocations), Verdict::Verified), &said);
    }
    let mut replacement = with_second_segment_by(&shop, &ours.installation.replacement("shop-7"));
    replacement.add_receipt(1, &ours.node);
    words(
        &replacement.export(&ours.node).bytes(),
        &ours.after(ours.recorder.revocation()),
        Verdict::Verified,
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_of_other_kinds_are_checked_too() {
    let shop = Workshop::open().await;
    for algorithm in [&rcgen::PKCS_ECDSA_P384_SHA384, &rcgen::PKCS_ED25519] {
        let key = KeyPair::generate_for(algorithm).unwrap();
        let node = shop.ours.installation.machine_with_key(&shop.ours.node.chain.holder, 2051, key);
        let mut draft = with_second_segment_by(&shop, &node);
        draft.add_receipt(1, &node);
        let mut exported = draft.export(&node);
        words(&exported.bytes(), &shop.ours.by_ca(), Verdict::Verified);
        exported.document.gaps[0].detail.push('.');
        words(&exported.bytes(), &shop.ours.by_ca(), Verdict::Failed);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_browser_without_cryptography_verifies_no_signer_and_says_so() {
    let shop = Workshop::open().await;
    let form = Form { without_cryptography: true, ..Form::of(&shop.ours.by_ca()) };
    let mut cartoon = shop.cartoon.clone().export(&shop.theirs.node);
    let shown = show(&cartoon.bytes(), &form);
    assert_says(
        &shown.words,
        &["Intact, signer not checked", "No signature was checked: this browser offers no"],
    );
    assert!(!shown.words.contains("hub-1"), "{}", shown.words);
    cartoon.fragments.remove(3);
    assert_says(&show(&cartoon.bytes(), &form).words, &["✕ Failed", "22:13:24.000 UTC\nRemoved"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_form_takes_what_people_save_and_paste() {
    let shop = Workshop::open().await;
    let (ours, file) = (&shop.ours, shop.genuine().export(&shop.ours.node).bytes());
    let ca = |bytes: &[u8]| Form { ca: Some(bytes.to_vec()), ..Form::default() };
    let fingerprints = |fingerprints: String| Form { fingerprints, ..Form::default() };
    let keys = |keys: String| Form { keys, ..Form::of(&ours.by_ca()) };
    let (authority, other) = (ours.installation.authority(), shop.theirs.installation.authority().to_pem());
    let (pem, root) = (authority.to_pem(), authority.fingerprints().next().unwrap().to_string());
    let key = ours.recorder.recorder_key.unwrap().to_string();
    let utf16: Vec<u8> = format!("\u{feff}{pem}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for form in [
        ca(pem.replace('\n', " \r\n\u{a0} ").as_bytes()),
        ca(format!("{pem:?}").as_bytes()),
        ca(&utf16),
        ca(&authority.roots[0]),
        ca(format!("{other}{pem}").as_bytes()),
        fingerprints(format!("sha256 Fingerprint={root}\r\n")),
        fingerprints(format!("“{}\n{}”.", &root[..48], &root[48..]).replace(':', " ").to_lowercase()),
        keys(format!("{}, {}", "0".repeat(64), key.to_uppercase())),
    ] {
        assert_says(&show(&file, &form).words, &["✓ Verified"]);
    }
    for (form, said) in [
        (ca(format!("#{pem}{other}").as_bytes()), "✕ Failed"),
        (ca(&pem.as_bytes()[..200]), "a certificate that is cut off"),
        (ca(&pem.as_bytes()[..pem.len() - 10]), "a list of revocations that is cut off"),
        (ca(b""), "contains no certificate"),
        (fingerprints(root[3..].to_owned()), "not a fingerprint"),
        (fingerprints("SHA256=".to_owned()), "not a fingerprint"),
        (keys(format!("{key}g")), "not a recorder's key"),
    ] {
        assert_says(&show(&file, &form).words, &[said]);
    }
}
