//! The attacks, each in a file of its own.

mod camera_address;
mod download;
mod event_time;
mod forged_past;
mod ledgers;
mod long_names;
mod memory;
mod old_number;
mod other_site;
mod revision;

use super::Attack;

pub(super) const ALL: &[Attack] = &[
    Attack { name: "old-segment-number", run: old_number::run },
    Attack { name: "event-at-the-end-of-time", run: event_time::run },
    Attack { name: "camera-address", run: camera_address::run },
    Attack { name: "unfinished-parts", run: memory::unfinished_parts },
    Attack { name: "parts-faster-than-the-disk", run: memory::fast_parts },
    Attack { name: "many-ledgers", run: ledgers::run },
    Attack { name: "recovered-from-another-site", run: other_site::run },
    Attack { name: "forged-past", run: forged_past::run },
    Attack { name: "download-history", run: download::run },
    Attack { name: "long-names", run: long_names::run },
    Attack { name: "last-revision", run: revision::run },
];
