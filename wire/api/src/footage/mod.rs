//! Sites and cameras with their footage: coverage, gaps, events, exports, disks.
