//! Failure drills and their reports.
