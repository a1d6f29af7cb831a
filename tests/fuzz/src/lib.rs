//! Fuzz targets for every decoder of untrusted input. A decoder may reject input, but must not panic, hang or allocate
//! without bound.
//!
//! The tests run each target briefly on mutated seeds. `ops/fuzz.sh TARGET` does long, coverage-guided runs. Add
//! failing inputs to `tests/fuzz/seeds` to make them regression tests.

mod camera;
mod config;
mod database;
mod encrypted;
mod event_records;
mod fleet;
mod gateway;
mod hub;
mod index_objects;
mod joining;
mod media;
mod module_lines;
mod motion;
mod mutate;
mod packages;
mod provisioning;
mod rtsp_server;
mod sample;
mod seeds;
mod signatures;
mod typed;
mod wire;

pub use mutate::Mutator;
pub use seeds::seeds;

/// One or more decoders that are given the same input.
pub struct Target {
    /// Also the name of the target's seed folder.
    pub name: &'static str,
    /// Runs one input and returns whether it was accepted. All seeds except `broke-*` regressions must be accepted.
    pub run: fn(&[u8]) -> bool,
    /// Default number of inputs in tests: a few seconds' worth on a slow machine.
    pub inputs: u32,
}

pub const TARGETS: &[Target] = &[
    Target { name: "frames", run: wire::frames, inputs: 200_000 },
    Target { name: "tunnel", run: wire::tunnel, inputs: 100_000 },
    Target { name: "entries", run: wire::entries, inputs: 200_000 },
    Target { name: "pruned", run: wire::pruned, inputs: 50_000 },
    Target { name: "event_records", run: event_records::read, inputs: 20_000 },
    Target { name: "site_messages", run: hub::site_messages, inputs: 50_000 },
    Target { name: "hub_messages", run: wire::hub_messages, inputs: 50_000 },
    Target { name: "module_reports", run: hub::module_reports, inputs: 100_000 },
    Target { name: "configurations", run: hub::configurations, inputs: 100_000 },
    Target { name: "heartbeats", run: hub::heartbeats, inputs: 100_000 },
    Target { name: "joining", run: joining::joining, inputs: 20_000 },
    Target { name: "package_signatures", run: packages::signatures, inputs: 2_000 },
    Target { name: "journal", run: hub::journal, inputs: 1_000 },
    Target { name: "index_objects", run: index_objects::apply, inputs: 300 },
    Target { name: "index_contents", run: index_objects::unpack, inputs: 10_000 },
    Target { name: "database_log", run: database::log, inputs: 20_000 },
    Target { name: "segments", run: media::segments, inputs: 50_000 },
    Target { name: "encrypted_files", run: encrypted::files, inputs: 5_000 },
    Target { name: "previews", run: media::previews, inputs: 20_000 },
    Target { name: "feed_messages", run: media::feed_messages, inputs: 20_000 },
    Target { name: "exports", run: media::exports, inputs: 20_000 },
    Target { name: "seekable_exports", run: media::seekable_exports, inputs: 10_000 },
    Target { name: "encoded_pictures", run: media::encoded_pictures, inputs: 10_000 },
    Target { name: "signed_exports", run: signatures::signed_exports, inputs: 2_000 },
    Target { name: "signatures", run: signatures::signatures, inputs: 10_000 },
    Target { name: "authorities", run: signatures::authorities, inputs: 5_000 },
    Target { name: "motion_state", run: motion::state, inputs: 5_000 },
    Target { name: "motion_video", run: motion::video, inputs: 50_000 },
    Target { name: "rtsp", run: camera::rtsp, inputs: 2_000 },
    Target { name: "replay", run: recorder::card::client::fuzz_replay, inputs: 20_000 },
    Target { name: "tracks", run: recorder::recording::camera::fuzz_track, inputs: 20_000 },
    Target { name: "multicast_groups", run: camera::multicast_groups, inputs: 10_000 },
    Target { name: "onvif", run: camera::onvif, inputs: 100_000 },
    Target { name: "onvif_events", run: recorder::recording::camera::fuzz_detections, inputs: 5_000 },
    Target { name: "camera_dialogues", run: ops::commands::trial::fuzz_dialogue, inputs: 2_000 },
    Target { name: "camera_messages", run: provisioning::messages, inputs: 20_000 },
    Target { name: "fleet_toml", run: fleet::toml, inputs: 5_000 },
    Target { name: "fleet_csv", run: fleet::csv, inputs: 5_000 },
    Target { name: "till_journals", run: fleet::till_journal, inputs: 5_000 },
    Target { name: "gateway_requests", run: gateway::requests, inputs: 20_000 },
    Target { name: "gateway_messages", run: gateway::messages, inputs: 20_000 },
    Target { name: "rtsp_requests", run: rtsp_server::requests, inputs: 10_000 },
    Target { name: "rtp_packets", run: rtsp_server::packets, inputs: 5_000 },
    Target { name: "module_lines", run: module_lines::read, inputs: 20_000 },
    Target { name: "times", run: typed::times, inputs: 20_000 },
    Target { name: "posted_events", run: typed::posted_events, inputs: 20_000 },
    Target { name: "request_bodies", run: serve::fuzz_request_body, inputs: 20_000 },
    Target { name: "addresses", run: typed::addresses, inputs: 20_000 },
    Target { name: "proxies", run: typed::proxies, inputs: 20_000 },
    Target { name: "saved_files", run: typed::saved_files, inputs: 5_000 },
    Target { name: "site_toml", run: config::site, inputs: 2_000 },
    Target { name: "hub_toml", run: config::hub, inputs: 2_000 },
];

pub fn target(name: &str) -> Option<&'static Target> {
    TARGETS.iter().find(|target| target.name == name)
}
