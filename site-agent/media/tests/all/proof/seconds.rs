//! Which second is wrong.

use media::proof::FindingKind::{Altered, Inserted, LeftOut, Moved, Removed, Repeated};
use media::proof::{DAMAGED, DeclaredGap, TAIL, Verdict};

use super::{Bytes, Scene, Signers, at, findings, gap};

fn flipped(fragment: &Bytes, at: usize) -> Bytes {
    let mut bytes = fragment.to_vec();
    bytes[at] ^= 1;
    bytes.into()
}

#[test]
fn a_changed_file_names_the_second_and_no_other() {
    let scene = Scene::new();
    let changed = |change: &dyn Fn(&mut Vec<Bytes>)| {
        let mut draft = scene.whole(scene.honest()).signed_by(&scene.node);
        change(&mut draft.fragments);
        let report = draft.verify(&scene.trust());
        assert_eq!(report.verdict, Verdict::Failed);
        findings(&report)
    };
    for index in [0, 4, 6, 15] {
        let second = i64::try_from(index).unwrap();
        assert_eq!(changed(&|all| drop(all.remove(index))), [(Removed, second, second + 1)]);
        let picture = |all: &mut Vec<Bytes>| all[index] = flipped(&all[index], all[index].len() - 1);
        assert_eq!(changed(&picture), [(Altered, second, second + 1)]);
        // Its time in the player, which isn't part of the recorded form.
        let time = |all: &mut Vec<Bytes>| {
            let tfdt = all[index].windows(4).rposition(|kind| kind == b"tfdt").unwrap();
            all[index] = flipped(&all[index], tfdt + 14);
        };
        assert_eq!(changed(&time), [(Altered, second, second + 1)]);
    }
    assert_eq!(changed(&|all| all.swap(2, 9)), [(Moved, 2, 3), (Moved, 9, 10)]);
    assert_eq!(changed(&|all| all[3..12].rotate_left(1)), [(Moved, 3, 4)]);
    assert_eq!(changed(&|all| all.insert(6, all[5].clone())), [(Inserted, 5, 6)]);
}

#[test]
fn a_removal_is_not_a_gap_even_if_the_exporter_signs_it() {
    let scene = Scene::new();
    for (from, to) in [(5, 7), (4, 8), (3, 13), (0, 2), (15, 16)] {
        let without = |state, cause| {
            let draft = scene
                .export(scene.honest(), (0..16).filter(|second| !(from..to).contains(&i64::from(*second))));
            draft.with(|document| document.gaps.push(gap(from, to, state, cause)))
        };
        let report = without("gap", "camera_down").signed_by(&scene.node).verify(&scene.trust());
        assert_eq!((report.verdict, findings(&report)), (Verdict::Failed, vec![(Removed, from, to)]));
        let report = without(DAMAGED, "corrupt").signed_by(&scene.node).verify(&scene.trust());
        assert_eq!((report.verdict, findings(&report)), (Verdict::Verified, vec![(LeftOut, from, to)]));
        // An honest exporter states no cause that it can't show.
        let sealed = without("gap", "camera_down").with(|document| document.seal(&scene.node.signer));
        let report = sealed.verify(&scene.trust());
        assert_eq!((report.verdict, findings(&report)), (Verdict::Verified, vec![(LeftOut, from, to)]));
    }
}

#[test]
fn only_the_recorder_can_explain_a_skipped_segment() {
    let scene = Scene::new();
    let explained_by = |signers: Signers<'_>| {
        let draft = scene.export(scene.honest(), (0..4).chain(8..16)).with(|document| {
            document.gaps.push(gap(4, 8, "gap", "camera_down"));
            document.gap_entries.push(signers.camera_down(4, 8));
        });
        draft.signed_by(&scene.node).verify(&scene.trust())
    };
    let report = explained_by(scene.honest());
    assert_eq!((report.verdict, findings(&report)), (Verdict::Verified, vec![]));
    assert_eq!(report.gap_signers[0].as_ref().unwrap().name, "shop-1");
    let minted = scene.installation.site("shop-1");
    assert_eq!(findings(&explained_by(Signers { recorder: &minted.signer, node: None })), [(Removed, 4, 8)]);
}

#[test]
fn a_shorter_request_hides_neither_a_removal_nor_a_move() {
    let scene = Scene::new();
    let draft =
        scene.export(scene.honest(), (0..5).chain(6..16)).with(|document| document.requested_to_us = at(5));
    assert_eq!(findings(&draft.signed_by(&scene.node).verify(&scene.trust())), [(Removed, 5, 6)]);

    for (seconds, seam, moved) in [([1, 2, 0], 1, (Moved, 0, 1)), ([4, 2, 3], 4, (Moved, 4, 5))] {
        let draft = scene.export(scene.honest(), seconds).with(|document| {
            (document.requested_from_us, document.requested_to_us) = (at(seam), at(seam));
            document.gaps.push(gap(0, 0, DAMAGED, "corrupt"));
            document.segments.iter_mut().for_each(|segment| segment.shown_us = (at(seam), at(seam)));
        });
        let report = draft.signed_by(&scene.node).verify(&scene.trust());
        assert_eq!((report.verdict, findings(&report)), (Verdict::Failed, vec![moved]));
    }
}

#[test]
fn a_loop_is_named() {
    let scene = Scene::new();
    let draft = scene.export(scene.honest(), (0..4).chain(2..16));
    let draft = draft.with(|document| document.segments[1].shown_us = (at(4), at(4)));
    let report = draft.signed_by(&scene.node).verify(&scene.trust());
    assert_eq!((report.verdict, findings(&report)), (Verdict::Failed, vec![(Moved, 2, 4), (Repeated, 2, 4)]));
}

#[test]
fn a_segment_may_go_back_to_its_keyframe_after_something_was_left_out() {
    let scene = Scene::new();
    for state in [DAMAGED, TAIL] {
        let draft = scene.export(scene.honest(), (0..2).chain(0..16)).with(|document| {
            document.gaps.push(DeclaredGap { cause: None, ..gap(2, 3, state, "") });
            document.segments[1].shown_us.0 = at(3);
        });
        let report = draft.signed_by(&scene.node).verify(&scene.trust());
        assert_eq!((report.verdict, findings(&report)), (Verdict::Verified, vec![(Repeated, 0, 2)]));
    }
}
