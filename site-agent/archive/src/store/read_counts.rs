//! Counts what a thread reads. Tests use this to check that costs depend on what has changed, not on the
//! size of the archive. Unlike times, counts are exact.

use std::cell::Cell;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadCounts {
    /// Rows of the index.
    pub rows: usize,
    /// Names in folders.
    pub names: usize,
    /// Copied records of ledgers.
    pub records: usize,
}

thread_local! {
    static WORK: Cell<ReadCounts> = const { Cell::new(ReadCounts { rows: 0, names: 0, records: 0 }) };
}

/// Runs `act` and returns what this thread has read meanwhile.
pub fn measure<T>(act: impl FnOnce() -> T) -> (T, ReadCounts) {
    WORK.set(ReadCounts::default());
    (act(), WORK.get())
}

pub(super) fn row_read() {
    let work = WORK.get();
    WORK.set(ReadCounts { rows: work.rows + 1, ..work });
}

pub(super) fn names_listed(count: usize) {
    let work = WORK.get();
    WORK.set(ReadCounts { names: work.names + count, ..work });
}

pub(super) fn records_copied(count: usize) {
    let work = WORK.get();
    WORK.set(ReadCounts { records: work.records + count, ..work });
}
