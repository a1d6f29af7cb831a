//! Tells whether a column `Name` has the names of sites or of cameras.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use super::row::{Row, content, folded};

/// The positions of the columns.
#[derive(Clone, Copy)]
pub(super) struct NameCells {
    pub(super) site: Option<usize>,
    pub(super) camera: usize,
    pub(super) name: usize,
}

/// A site's name repeats in its rows, and cameras' names differ. Most sites decide, so that a misspelt name becomes a
/// mistake of its row. If the rows don't tell, a name belongs to the column that it follows.
pub(super) fn is_of_sites(rows: impl Iterator<Item = Row>, at: NameCells) -> bool {
    let (mut site, mut names) = (String::new(), BTreeMap::<String, Vec<String>>::new());
    for row in rows {
        let cell = |at: usize| row.cells.get(at).map(|cell| content(cell)).filter(|text| !text.is_empty());
        if let Some(next) = at.site.and_then(cell) {
            site = folded(next);
        }
        if let Some(name) = cell(at.name).filter(|_| !site.is_empty()) {
            names.entry(site.clone()).or_default().push(folded(name));
        }
    }
    let (repeated, different): (Vec<_>, Vec<_>) = (names.values().filter(|names| names.len() > 1))
        .partition(|names| names.iter().collect::<BTreeSet<_>>().len() == 1);
    match repeated.len().cmp(&different.len()) {
        Ordering::Equal => at.name < at.camera,
        more => more.is_gt(),
    }
}
