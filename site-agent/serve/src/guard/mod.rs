//! Who may ask, and the record of what they asked.

pub(crate) mod audit_quota;
pub(crate) mod audit_trail;
pub(crate) mod audit_views;
pub(crate) mod auth;
pub(crate) mod relayed;
pub(crate) mod revocation;
pub(crate) mod rights;
pub(crate) mod sight;
pub(crate) mod sign_in;
pub(crate) mod token;
