//! Finding, trying and changing cameras.
