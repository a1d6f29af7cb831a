//! Broken durability promises, by category.

use serde_json::{Value, json};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Category {
    /// The archive can't be opened, or verification missed bit rot.
    Archive,
    /// An entry's file is missing or altered.
    File,
    /// An entry is missing or altered, or its held state is wrong.
    Entry,
    /// Fragments of an uncommitted segment are lost.
    Fragments,
    /// A seq or segment number was reused for different contents.
    Name,
}

/// A broken promise and its description.
#[derive(Clone, Debug)]
pub(super) struct BrokenPromise(pub(super) Category, pub(super) String);

/// Counts broken promises by category.
pub(super) fn by_kind(broken: &[BrokenPromise]) -> Value {
    let of = |about| broken.iter().filter(|one| one.0 == about).count();
    json!({
        "archive": of(Category::Archive), "files": of(Category::File), "entries": of(Category::Entry),
        "fragments": of(Category::Fragments), "names": of(Category::Name),
    })
}
