use wire::UnixMicros;

use super::*;

/// Renames a camera. An empty name stands for no camera.
fn edit(camera: &str, before: &str, after: &str) -> CameraEdit {
    let named = |name: &str| {
        (!name.is_empty()).then(|| CameraSettings { name: name.to_owned(), ..CameraSettings::default() })
    };
    CameraEdit { camera: camera.to_owned(), before: named(before), after: named(after) }
}

fn change(id: u64, edits: impl Into<Vec<CameraEdit>>) -> CatalogChange {
    CatalogChange {
        id: ChangeId(id),
        by: "root".to_owned(),
        at: UnixMicros(0),
        force: false,
        edits: edits.into(),
    }
}

fn catalog(edits: impl IntoIterator<Item = CameraEdit>) -> Catalog {
    let mut catalog = Catalog::default();
    for (id, edit) in (1000..).zip(edits) {
        assert_eq!(catalog.record(change(id, [edit]), Ok(())).rejection, None);
    }
    catalog
}

#[test]
fn a_change_of_outdated_settings_is_rejected_as_a_whole() {
    let mut catalog = catalog([edit("a", "", "1"), edit("a", "1", "2")]);
    let before = catalog.cameras.clone();
    let late = catalog.record(change(1, [edit("b", "", "1"), edit("a", "1", "3")]), Ok(()));
    assert_eq!((late.number, late.rejection), (3, Some(Rejection::Conflict("a".to_owned()))));
    assert_eq!(catalog.cameras, before);
    assert_eq!(
        catalog.check(&[edit("b", "", "1"), edit("b", "", "2")]),
        Err(Rejection::Exists("b".to_owned()))
    );
}

#[test]
fn only_changes_of_the_same_camera_conflict_with_a_base_revision() {
    let catalog = catalog([edit("a", "", "1"), edit("b", "", "1"), edit("a", "1", "2")]);
    assert!(catalog.check_unchanged_since(2, &[edit("b", "1", "2")]).is_ok());
    assert!(catalog.check_unchanged_since(2, &[edit("a", "2", "3")]).is_err());
    assert!(catalog.check_unchanged_since(4, &[edit("b", "1", "2")]).is_err());
}

#[test]
fn a_camera_that_the_file_overrides_can_only_be_removed() {
    let mut catalog = catalog([edit("a", "", "1")]);
    catalog.in_file.insert("a".to_owned(), "A".to_owned());
    assert_eq!(catalog.check(&[edit("a", "1", "2")]), Err(Rejection::InFile("a".to_owned())));
    assert_eq!(catalog.check(&[edit("a", "1", "")]), Ok(()));
}

#[test]
fn every_revision_can_be_restored() {
    let edits = [edit("a", "", "1"), edit("b", "", "1"), edit("a", "1", "2"), edit("b", "1", "")];
    for number in 0..edits.len() {
        let mut latest = catalog(edits.clone());
        latest.record(change(1, [edit("c", "never there", "1")]), Ok(()));
        latest.record(change(2, latest.roll_back(number as u64).unwrap()), Ok(()));
        assert_eq!(latest.cameras, catalog(edits[..number].to_vec()).cameras);
    }
}

#[test]
fn cameras_history_and_queue_are_bounded() {
    let full = catalog((0..CAMERAS_MAX).map(|n| edit(&n.to_string(), "", "1")));
    assert!(full.is_within_limits());
    assert_eq!(full.check(&[edit("a", "", "1")]), Err(Rejection::TooManyCameras(CAMERAS_MAX)));
    assert_eq!(full.roll_back(235), Err(Rejection::UnknownRevision(235)));
    assert_eq!(full.roll_back(236).unwrap().len(), 20);
    let mut mirror = CatalogMirror::default();
    let submit = |n: u64| mirror.apply(&MirrorCommand::Submit(change(n, [edit(&n.to_string(), "", "1")])));
    assert_eq!((0..17).try_for_each(submit), Err(Rejection::TooManyWaiting));
}

#[test]
fn pending_changes_stack_and_stay_queued_until_the_site_reports_them() {
    let (first, second) = (change(1, [edit("a", "", "1")]), change(2, [edit("a", "1", "2")]));
    let mut mirror = CatalogMirror::default();
    mirror.apply(&MirrorCommand::Submit(first.clone())).unwrap();
    mirror.apply(&MirrorCommand::Submit(second.clone())).unwrap();
    assert!(mirror.apply(&MirrorCommand::Submit(change(3, [edit("a", "1", "3")]))).is_err());
    let mut at_site = Catalog::default();
    at_site.record(first, Ok(()));
    mirror.apply(&MirrorCommand::Report(at_site)).unwrap();
    assert_eq!((mirror.expected().revision(), mirror.waiting), (2, vec![second]));
}

#[test]
fn the_history_is_limited_in_bytes_and_keeps_its_last_revision() {
    let name = |revision: u64, bytes| revision.to_string().repeat(bytes);
    for (bytes, kept) in [(200, 9), (1800, 4), (20_000, 1)] {
        let first = edit("a", "", &name(1, bytes));
        let catalog = catalog(
            [first].into_iter().chain((1..9).map(|n| edit("a", &name(n, bytes), &name(n + 1, bytes)))),
        );
        assert_eq!((catalog.history.len(), catalog.revision()), (kept, 9));
        assert_eq!(catalog.roll_back(8).unwrap(), [edit("a", &name(9, bytes), &name(8, bytes))]);
    }
}
