//! Turns what detectors observe into ledger entries.
