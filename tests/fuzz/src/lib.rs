//! Every decoder that sees bytes of others, as a function that takes anything: it may refuse, but not panic, hang or take
//! memory without bound.
//!
//! The tests feed each with changed seeds for a while. `ops/fuzz.sh TARGET` does it for hours, and looks for inputs that go
//! new ways. What is found becomes a file in `tests/fuzz/seeds`, and with that a test.

mod camera;
mod config;
mod hub;
mod joining;
mod media;
mod mutate;
mod provisioning;
mod seeds;
mod wire;

pub use mutate::Mutator;
pub use seeds::seeds;

/// A decoder, or a few that see the same bytes.
pub struct Target {
    /// Its name, also that of its folder of seeds.
    pub name: &'static str,
    /// Feeds it. Returns whether it could do something with the input, as it must with every seed that is not there for
    /// having broken it once.
    pub run: fn(&[u8]) -> bool,
    /// How many inputs the tests feed it by default: some seconds' worth on a slow machine.
    pub inputs: u32,
}

/// All of them.
pub const TARGETS: &[Target] = &[
    Target { name: "frames", run: wire::frames, inputs: 200_000 },
    Target { name: "entries", run: wire::entries, inputs: 200_000 },
    Target { name: "site_messages", run: hub::site_messages, inputs: 50_000 },
    Target { name: "hub_messages", run: wire::hub_messages, inputs: 50_000 },
    Target { name: "configurations", run: hub::configurations, inputs: 100_000 },
    Target { name: "heartbeats", run: hub::heartbeats, inputs: 100_000 },
    Target { name: "joining", run: joining::joining, inputs: 20_000 },
    Target { name: "journal", run: hub::journal, inputs: 1_000 },
    Target { name: "segments", run: media::segments, inputs: 50_000 },
    Target { name: "exports", run: media::exports, inputs: 20_000 },
    Target { name: "rtsp", run: camera::rtsp, inputs: 2_000 },
    Target { name: "onvif", run: camera::onvif, inputs: 100_000 },
    Target { name: "camera_messages", run: provisioning::messages, inputs: 20_000 },
    Target { name: "site_toml", run: config::site, inputs: 2_000 },
    Target { name: "hub_toml", run: config::hub, inputs: 2_000 },
];

/// The target of that name.
pub fn target(name: &str) -> Option<&'static Target> {
    TARGETS.iter().find(|target| target.name == name)
}
