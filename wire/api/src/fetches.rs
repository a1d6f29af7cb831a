//! Requests for footage that is still at its site.
