//! What it takes for the verdict `verified`: a checked authority, and for each piece a receipt or a named key.

use media::proof::{FindingKind, ShowTime, Trust, Verdict, next_steps, statements, verdict_line};
use wire::UnixMicros;

use super::page::{assert_says, with_second_segment_by, words};
use super::workshop::{Draft, Workshop};
use crate::verifiers::verify_export_with;

/// Leaves the times out of statements.
struct AnyTime;

impl ShowTime for AnyTime {
    fn at(&self, _: UnixMicros) -> String {
        String::new()
    }

    fn range(&self, _: UnixMicros, _: UnixMicros) -> String {
        String::new()
    }
}

/// As a site exports it while its line is down.
fn without_receipts(mut draft: Draft) -> Draft {
    draft.document.segments.iter_mut().for_each(|listed| listed.receipt = None);
    draft.document.gap_entries.iter_mut().for_each(|listed| listed.receipt = None);
    draft
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_verified_without_an_authority() {
    let shop = Workshop::open().await;
    let file = shop.genuine().export(&shop.ours.node).bytes();
    for (trust, heading) in [
        (Trust::default(), "ntact, signer not checked"),
        (shop.ours.by_key(), "ntact, authority not checked"),
    ] {
        assert_says(&words(&file, &trust, Verdict::Unchecked), &[heading, "certificate or fingerprint"]);
        let report = verify_export_with(file.as_slice(), &trust);
        assert_says(&verdict_line(&report), &[heading]);
        assert_says(&next_steps(&report).concat(), &["give --ca or --fingerprint"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_thief_signs_is_not_verified_even_if_no_revocation_is_known() {
    let shop = Workshop::open().await;
    let ours = &shop.ours;
    let key = ours.recorder.recorder_key.unwrap().to_string();
    let plain = with_second_segment_by(&shop, &ours.recorder);
    let mut with_own_hub = plain.clone();
    with_own_hub.add_receipt(1, &shop.theirs.node);
    for draft in [plain, with_own_hub] {
        let file = draft.export(&ours.recorder).bytes();
        for trust in [ours.by_fingerprint(), ours.by_ca()] {
            let said = words(&file, &trust, Verdict::Unconfirmed);
            assert_says(
                &said,
                &["Intact, not confirmed by a hub", "a stolen recorder", "Ask for a new export"],
            );
            assert_eq!(said.matches("Not confirmed by a hub.").count(), 1, "only one piece lacks it: {said}");
            let report = verify_export_with(file.as_slice(), &trust);
            assert!(verdict_line(&report).starts_with("intact, not confirmed by a hub"), "{report:?}");
            assert_says(
                &next_steps(&report).concat(),
                &["export it again", "a fresh ca.pem", "--recorder-key"],
            );
            assert!(!said.contains(&key), "the thief's key is offered for copying: {said}");
            assert!(statements(&report, &AnyTime).iter().all(|one| !one.text.contains(&key)));
        }
        let fresh = || ours.after(ours.recorder.revocation());
        words(&file, &fresh(), Verdict::Failed);
        words(&file, &ours.with_key(fresh()), Verdict::Failed);
    }
    let honest = shop.genuine().export(&ours.node).bytes();
    assert_says(&words(&honest, &ours.by_ca(), Verdict::Verified), &[key.as_str()]);
    let report = verify_export_with(honest.as_slice(), &ours.by_ca());
    assert!(statements(&report, &AnyTime).iter().any(|one| one.text.contains(&key)));
}

#[tokio::test(flavor = "multi_thread")]
async fn another_sites_footage_is_verified_only_if_the_hub_has_taken_it() {
    let shop = Workshop::open().await;
    let ours = &shop.ours;
    let partner = ours.installation.site("shop-8");
    let mut draft = with_second_segment_by(&shop, &partner);
    let after_the_pair = draft.clone().export(&partner).bytes();
    for trust in [ours.by_fingerprint(), ours.by_ca()] {
        assert_says(&words(&after_the_pair, &trust, Verdict::Unconfirmed), &["Another site signed a part."]);
        words(&after_the_pair, &ours.with_key(trust), Verdict::Failed);
    }
    draft.add_receipt(1, &partner);
    words(&draft.clone().export(&partner).bytes(), &ours.by_ca(), Verdict::Failed);
    draft.add_receipt(1, &ours.node);
    words(&draft.export(&partner).bytes(), &ours.by_ca(), Verdict::Verified);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_key_of_a_machine_that_broke_proves_what_the_hub_never_received() {
    let shop = Workshop::open().await;
    let ours = &shop.ours;
    let successor = ours.installation.replacement("shop-7");
    let replaced = || ours.after(ours.recorder.revocation());
    let mut draft = without_receipts(shop.genuine());
    // The gap is then the exporter's word.
    draft.document.gaps[0].cause = None;
    draft.document.gap_entries.clear();
    draft.arrange(&Vec::from_iter(0..12));
    draft.document.requested_to_us = draft.document.gaps[0].to_us;
    for exporter in [&ours.recorder, &successor, &ours.node] {
        let file = draft.clone().export(exporter).bytes();
        let before = words(&file, &ours.with_key(ours.by_fingerprint()), Verdict::Verified);
        assert!(before.contains("not confirmed by a hub") && !before.contains("REVOKED"), "{before}");

        assert_says(&words(&file, &replaced(), Verdict::Failed), &["also revoked when it is replaced"]);
        let report = verify_export_with(file.as_slice(), &replaced());
        assert!(report.intact && report.findings.iter().all(|one| one.kind == FindingKind::Revoked));
        let steps = next_steps(&report).concat();
        assert!(steps.contains("After a replacement") && !steps.contains("--"), "{steps}");
        words(&file, &ours.with_key(replaced()), Verdict::Failed);

        let vouching = || Trust { is_never_stolen: true, ..replaced() };
        words(&file, &vouching(), Verdict::Failed);
        let named = ours.with_key(vouching());
        assert_says(&words(&file, &named, Verdict::Verified), &["A REVOKED key signed a part"]);
        assert_says(
            &verdict_line(&verify_export_with(file.as_slice(), &named)),
            &["a REVOKED key signed a part"],
        );
        let misnamed = Trust { recorder_keys: Vec::from_iter(successor.recorder_key), ..vouching() };
        words(&file, &misnamed, Verdict::Failed);
    }
}
