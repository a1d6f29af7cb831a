//! Whose signatures count.

use media::proof::FindingKind::{Foreign, Forged, OtherKey, Revoked, Unsigned};
use media::proof::{FootageRole, ProofDocument, Trust, Verdict, verdict_line, verify_export_with};
use wire::signing::Signer;
use wire::signing::testing::Machine;

use super::{Scene, Signers, at, findings, gap};

impl Scene {
    fn trust_without(&self, revoked: &Machine) -> Trust {
        let mut authority = self.installation.authority();
        authority.revocations = revoked.revocation();
        Trust { authority: Some(authority), ..Trust::default() }
    }
}

#[test]
fn an_honest_export_names_recorder_hub_and_exporter() {
    let scene = Scene::new();
    let draft = scene.whole(scene.honest()).with(|document| document.seal(&scene.node.signer));
    let roots: Vec<_> = scene.installation.authority().fingerprints().collect();
    let by_fingerprint = Trust { fingerprints: roots.clone(), ..Trust::default() };
    let by_key = Trust { recorder_keys: scene.site.recorder_key.into_iter().collect(), ..Trust::default() };
    for (trust, verdict) in [
        (scene.trust(), Verdict::Verified),
        (by_fingerprint, Verdict::Verified),
        (Trust { is_own_file: true, ..Trust::default() }, Verdict::Verified),
        (by_key, Verdict::Unchecked),
        (Trust::default(), Verdict::Unchecked),
    ] {
        let report = draft.verify(&trust);
        assert_eq!((report.verdict, findings(&report)), (verdict, vec![]), "{:?}", report.problems);
        assert_eq!(report.authorities, [roots[0].to_string()]);
        let [footage] = &report.footage[..] else { panic!("{:?}", report.footage) };
        assert_eq!((footage.role, footage.from_us, footage.to_us), (FootageRole::Recorder, at(0), at(16)));
        let received = footage.received.as_ref().unwrap();
        assert_eq!(
            (received.by.name.as_str(), received.first_us, received.last_us),
            ("hub-1", at(100), at(136))
        );
        let exported = report.exported.unwrap();
        assert_eq!((exported.user.as_deref(), exported.signer.name.as_str()), (Some("anna"), "hub-1"));
    }
    let seekable = media::seekable::wrap(&draft.bytes()).unwrap();
    let report = verify_export_with(seekable.as_slice(), &scene.trust());
    assert_eq!((report.verdict, report.seekable), (Verdict::Verified, true));
    let cut = verify_export_with(&seekable[..seekable.len() - 1], &scene.trust());
    assert_eq!((cut.verdict, cut.ok), (Verdict::Failed, false));
}

#[test]
fn footage_that_arrives_late_is_named() {
    let mut scene = Scene::new();
    // Received at 136.
    scene.files[3].entry.end_us -= 1;
    let draft = scene.whole(scene.honest()).with(|document| {
        (document.to_us, document.requested_to_us, document.segments[3].shown_us.1) =
            (at(16) - 1, at(16) - 1, at(16) - 1);
    });
    let report = draft.signed_by(&scene.node).verify(&scene.trust());
    let parts: Vec<_> =
        report.footage.iter().map(|part| (part.from_us, part.received.as_ref().unwrap().late)).collect();
    assert_eq!(parts, [(at(0), false), (at(12), true)]);
    assert!(report.verdict == Verdict::Verified && verdict_line(&report).contains("reached the hub late"));
}

#[test]
fn another_installation_with_the_same_names_is_foreign() {
    let (real, fake) = (Scene::new(), Scene::new());
    let by_fingerprint =
        Trust { fingerprints: real.installation.authority().fingerprints().collect(), ..Trust::default() };
    for (recorder, exporter) in [(&fake, &fake), (&fake, &real), (&real, &fake)] {
        let draft = real.whole(recorder.honest()).signed_by(&exporter.node);
        for trust in [&real.trust(), &by_fingerprint] {
            let report = draft.verify(trust);
            assert_eq!((report.verdict, findings(&report)), (Verdict::Failed, vec![(Foreign, 0, 16)]));
        }
        assert_eq!(draft.verify(&Trust::default()).verdict, Verdict::Unchecked);
    }
}

#[test]
fn what_is_unsigned_is_intact_but_never_verified() {
    let scene = Scene::new();
    let report = scene.whole(scene.honest()).verify(&scene.trust());
    assert_eq!((report.ok, report.verdict, report.footage.len()), (true, Verdict::Unsigned, 0));
    let draft = scene.whole(Signers { recorder: &Signer::default(), node: Some(&scene.node) });
    let report = draft.signed_by(&scene.node).verify(&scene.trust());
    assert_eq!(
        (report.ok, report.verdict, findings(&report)),
        (true, Verdict::Unsigned, vec![(Unsigned, 0, 16)])
    );
}

#[test]
fn a_changed_document_or_receipt_is_forged() {
    let scene = Scene::new();
    let signed = || scene.whole(scene.honest()).signed_by(&scene.node);
    let report = signed().with(|document| document.exported = None).verify(&Trust::default());
    assert_eq!((report.verdict, findings(&report)), (Verdict::Failed, vec![(Forged, 0, 16)]));
    let swap =
        |document: &mut ProofDocument| document.segments[2].receipt = document.segments[0].receipt.clone();
    assert_eq!(
        findings(&signed().with(swap).signed_by(&scene.node).verify(&scene.trust())),
        [(Forged, 8, 12)]
    );
    let own_receipts = scene.whole(Signers { recorder: &scene.site.signer, node: Some(&scene.site) });
    assert_eq!(findings(&own_receipts.signed_by(&scene.site).verify(&scene.trust())), [(Forged, 0, 16)]);
    // The recorder signs a segment anew, but the next one follows the original.
    let other = scene.installation.site("shop-1");
    let anew = scene.whole(Signers { recorder: &other.signer, node: None }).document.segments[0].clone();
    let draft = signed().with(|document| document.segments[0] = anew).signed_by(&scene.site);
    assert_eq!(findings(&draft.verify(&scene.trust())), [(Forged, 0, 4)]);
}

#[test]
fn a_revoked_key_counts_only_with_a_receipt() {
    let scene = Scene::new();
    let trust = scene.trust_without(&scene.site);
    assert_eq!(scene.whole(scene.honest()).signed_by(&scene.site).verify(&trust).verdict, Verdict::Verified);
    let unconfirmed = || scene.whole(scene.honest()).with(|document| document.segments[3].receipt = None);
    let report = unconfirmed().signed_by(&scene.site).verify(&trust);
    assert_eq!((report.verdict, findings(&report)), (Verdict::Failed, vec![(Revoked, 12, 16)]));
    let report = unconfirmed().signed_by(&scene.site).verify(&scene.trust());
    assert_eq!((report.verdict, findings(&report)), (Verdict::Unconfirmed, vec![]));
    let thiefs_hub = Scene::new();
    let draft = scene.whole(Signers { recorder: &scene.site.signer, node: Some(&thiefs_hub.node) });
    assert_eq!(findings(&draft.signed_by(&scene.site).verify(&trust)), [(Revoked, 0, 16)]);

    // The export tells a verifier whose file is older.
    let mut known = scene.site.revocation();
    known.nodes.insert("hub-9".to_owned());
    scene.node.signer.set_revocations(known);
    let draft = unconfirmed().with(|document| document.seal(&scene.node.signer));
    assert_eq!(findings(&draft.verify(&scene.trust())), [(Revoked, 12, 16)]);
    let stated =
        wire::signing::Authority { revocations: scene.site.revocation(), ..scene.installation.authority() };
    assert_eq!(draft.document.authority, Some(stated.to_pem()));
}

#[test]
fn a_revoked_node_needs_another_to_vouch_for_it() {
    let scene = Scene::new();
    let (trust, other) = (scene.trust_without(&scene.node), scene.installation.node("hub-2"));
    let standby = || scene.whole(Signers { recorder: &scene.node.signer, node: Some(&scene.node) });
    let report = standby().signed_by(&other).verify(&trust);
    assert_eq!((report.verdict, report.footage[0].role), (Verdict::Verified, FootageRole::Standby));
    for exporter in [&scene.node, &scene.site] {
        assert_eq!(findings(&standby().signed_by(exporter).verify(&trust)), [(Revoked, 0, 16)]);
    }
    let report = scene.whole(scene.honest()).signed_by(&scene.site).verify(&trust);
    assert_eq!((report.verdict, report.footage[0].received.is_none()), (Verdict::Unconfirmed, true));
}

#[test]
fn a_revoked_exporter_proves_no_gap() {
    let scene = Scene::new();
    let trust = scene.trust_without(&scene.site);
    let draft = || {
        scene
            .export(scene.honest(), 0..12)
            .with(|document| document.gaps.push(gap(12, 16, "gap", "camera_down")))
    };
    assert_eq!(findings(&draft().signed_by(&scene.site).verify(&trust)), [(Revoked, 12, 16)]);
    for (until, verdict) in [(16, Verdict::Verified), (15, Verdict::Failed)] {
        let backed =
            draft().with(|document| document.gap_entries.push(scene.honest().camera_down(12, until)));
        assert_eq!(backed.signed_by(&scene.site).verify(&trust).verdict, verdict);
    }
}

#[test]
fn the_recorders_key_excludes_a_hub_as_forger() {
    let scene = Scene::new();
    let pinned = Trust { recorder_keys: scene.site.recorder_key.into_iter().collect(), ..scene.trust() };
    let (minted, partner) = (scene.installation.site("shop-1"), scene.installation.site("shop-2"));
    for (forger, role) in [
        (&minted, FootageRole::Recorder),
        (&scene.node, FootageRole::Standby),
        (&partner, FootageRole::OtherSite),
    ] {
        let draft =
            scene.whole(Signers { recorder: &forger.signer, node: Some(&scene.node) }).signed_by(&scene.node);
        let report = draft.verify(&scene.trust());
        assert_eq!((report.verdict, report.footage[0].role), (Verdict::Verified, role));
        let report = draft.verify(&pinned);
        assert_eq!((report.verdict, findings(&report)), (Verdict::Failed, vec![(OtherKey, 0, 16)]));
    }
    let draft = scene.export(scene.honest(), 0..12).with(|document| {
        document.gaps.push(gap(12, 16, "gap", "camera_down"));
        document.gap_entries.push(Signers { recorder: &minted.signer, node: None }.camera_down(12, 16));
    });
    assert_eq!(draft.signed_by(&scene.node).verify(&pinned).gap_signers, [None]);
}
