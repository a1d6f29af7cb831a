//! Footage that must not be deleted.
