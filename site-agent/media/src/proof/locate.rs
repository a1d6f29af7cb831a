//! Finds the fragments that were altered, removed, moved or inserted.
//!
//! One fragment that is missing puts all later ones in the wrong position, so they are told apart by their hashes.

use std::collections::{BTreeMap, VecDeque};

use super::file::ExportContents;
use super::periods::Period;
use super::pieces::Piece;
use super::report::{Finding, FindingKind};

/// A fragment that the document lists.
struct Place<'a> {
    hash: &'a [u8],
    header_hash: &'a [u8],
    period: Period,
}

pub(super) fn fragments(pieces: &[Piece<'_>], found: &ExportContents) -> Vec<Finding> {
    let places = pieces.iter().flat_map(|piece| {
        let header_hash = &piece.segment.header_hash[..];
        piece.fragments().map(move |(_, fragment, period)| Place {
            hash: &fragment.hash,
            header_hash,
            period,
        })
    });
    let places: Vec<_> = places.collect();
    if places.is_empty() || places.iter().any(|place| place.hash.is_empty()) {
        return Vec::new();
    }
    let mut taken = take_places(&places, &found.hashes);
    let mut named = Vec::new();
    named.extend(moved(&taken).into_iter().map(|place| (FindingKind::Moved, place)));
    named.extend(
        altered_in_place(&places, &taken, found).into_iter().map(|place| (FindingKind::Altered, place)),
    );
    if !found.has_all_fragments {
        taken.push(None);
    }
    let mut is_free = vec![true; places.len()];
    taken.iter().flatten().for_each(|place| is_free[*place] = false);
    let mut last = None;
    for place in taken {
        let next = last.map_or(0, |last| last + 1);
        if place.is_some() {
            last = place;
        } else if is_free.get(next) == Some(&true) {
            (is_free[next], last) = (false, Some(next));
            named.push((FindingKind::Altered, next));
        } else {
            named.push((FindingKind::Inserted, last.unwrap_or(0)));
        }
    }
    if found.has_all_fragments {
        named.extend(
            (0..places.len()).filter(|place| is_free[*place]).map(|place| (FindingKind::Removed, place)),
        );
    }
    named.into_iter().map(|(kind, place)| kind.at(places[place].period)).collect()
}

/// For each fragment of the file, the first free place with its hash.
fn take_places(places: &[Place<'_>], hashes: &[Option<[u8; 32]>]) -> Vec<Option<usize>> {
    let mut free: BTreeMap<&[u8], VecDeque<usize>> = BTreeMap::new();
    for (index, place) in places.iter().enumerate() {
        free.entry(place.hash).or_default().push_back(index);
    }
    hashes.iter().map(|hash| free.get_mut(hash.as_ref()?.as_slice())?.pop_front()).collect()
}

/// Moving some fragments shifts those that they pass, too. The fewer of the two are named.
fn moved(taken: &[Option<usize>]) -> Vec<usize> {
    let in_file: Vec<usize> = taken.iter().flatten().copied().collect();
    let mut in_document = in_file.clone();
    in_document.sort_unstable();
    let rank = |place: usize| in_document.partition_point(|other| *other < place);
    let ranked: Vec<(usize, usize)> = in_file.iter().map(|place| rank(*place)).enumerate().collect();
    let runs = ranked.chunk_by(|before, next| before.1 + 1 == next.1);
    let moved = runs.filter(|run| run.len() <= run[0].0.abs_diff(run[0].1));
    moved.flatten().map(|(index, _)| in_file[*index]).collect()
}

/// Fragments whose recorded form is intact, but not what a player sees of it.
fn altered_in_place(places: &[Place<'_>], taken: &[Option<usize>], found: &ExportContents) -> Vec<usize> {
    let mut altered = Vec::new();
    // After a fragment that fails or is out of place, the next one may fail through no fault of its own.
    let mut expected = Some(0);
    for (place, fragment) in taken.iter().zip(&found.fragments) {
        let recorded = place.zip(fragment.as_ref().ok());
        let passes = recorded.is_some_and(|(place, found)| *places[place].header_hash == found.header_hash);
        if !passes && *place == expected {
            altered.extend(*place);
        }
        expected = place.filter(|_| passes).map(|place| place + 1);
    }
    altered
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fewer_fragments_are_the_moved_ones() {
        let moved = |order: &[usize]| moved(&order.iter().copied().map(Some).collect::<Vec<_>>());
        assert_eq!(moved(&[0, 1, 3, 4, 7]), [0; 0]);
        assert_eq!(moved(&[0, 5, 1, 2, 3, 4, 6]), [5]);
        assert_eq!(moved(&[0, 3, 4, 5, 1, 2]), [1, 2]);
        assert_eq!(moved(&[0, 5, 2, 3, 4, 1, 6]), [5, 1]);
        assert_eq!(moved(&[1, 0, 2]), [1, 0]);
    }
}
