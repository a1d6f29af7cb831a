//! The audit log, as it is searched.
