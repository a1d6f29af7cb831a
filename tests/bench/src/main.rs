//! `holdfast-bench`: benchmarks of Holdfast and of common alternatives, with real processes.
//!
//! Figures depend on the machine, so results record the machine and its load, and are void if it distorted them. The
//! daemons run as installed, apart from their configuration.

mod age;
mod apply;
mod archive;
mod browser;
mod canned_camera;
mod chain;
mod coverage;
mod cpu;
mod events;
mod events_uplink;
mod failover;
mod findings;
mod fleet;
mod footage;
mod gateway;
mod ingest;
mod lab;
mod latency;
mod live_ingest;
mod loopback;
mod mediamtx;
mod motion;
mod pair;
mod reconcile;
mod record;
mod relay;
mod report;
mod results;
mod rtsp;
mod series;
mod shop;
mod shop_cameras;
mod shop_footage;
mod signing;
mod slow_site;
mod soak;
mod store;
mod storm;
mod wan_bench;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};

#[derive(Parser)]
#[command(name = "holdfast-bench", version, about = "Holdfast measured beside what people use today")]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Catch-up over an emulated WAN, beside rsync over ssh and rclone; needs root
    Wan(wan_bench::Args),
    /// An hour of a bad line: one connection that survives it, nothing durable sent twice; needs root
    Soak(soak::Args),
    /// A shop whose eight cameras make more than its line carries: live pictures, a fetch, a takeover, a till; needs root
    Shop(shop::Args),
    /// The packages run a chain of such shops for hours, with faults and full disks: what grows, lost frames, false alerts; needs root
    Chain(chain::Args),
    /// Recorders killed over and over, three voters, a WAN: how long the gap is; needs root
    Failover(failover::Args),
    /// CPU and memory of a camera gateway while a standby records through it, beside `ssh -L`; needs root
    Gateway(gateway::Args),
    /// CPU and memory of a site that records and replicates, beside ffmpeg and MediaMTX; needs root
    Record(record::Args),
    /// What signing its footage and checking the hub's receipts add to the CPU time of that site; needs root
    Signing(record::Args),
    /// CPU and memory of a site that records a camera and serves it to many RTSP viewers, beside MediaMTX; needs root
    Rtsp(rtsp::Args),
    /// CPU of motion detection for each camera, beside ffmpeg decoding the same stream
    Motion(motion::Args),
    /// Playback at the node that has the footage, and relayed through another node; needs root
    Relay(relay::Args),
    /// What an object store costs a node, the rate of uploads, the size of the index, and the start of a new node; needs root
    Store(store::Args),
    /// The bytes that a site sends with `replicate = "events"`, beside one with `live`; needs root
    EventsUplink(events_uplink::Args),
    /// The bytes on the line of a pair in calm times, beside those of one copy; needs root
    Pair(pair::Args),
    /// A backlog over loopback, synced, beside rsync over ssh, rclone, bare QUIC and the disk; needs root
    Ingest(ingest::Args),
    /// Live footage of many sites at one hub node: processor time, its growth with the load, and acknowledgements
    LiveIngest(live_ingest::Args),
    /// The live footage that a hub node takes with one and with several disks that sync slowly, and a site on such a disk; needs root
    SlowDisks(live_ingest::slow_disks::Args),
    /// Beats of many sites at one hub node: what that costs it
    Fleet(fleet::Args),
    /// Takeovers among hundreds of sites with standbys: one, a hundred at once, with a node dead, and none after a cut of all lines
    Storm(storm::Args),
    /// `holdfast apply` for 200 sites and for ten times as many: planning, applying, applying again
    Apply(apply::Args),
    /// 24,000 cameras after ten changes of all their passwords: state, memory, a command, a new node, restore and rebuild
    Passwords(apply::passwords::Args),
    /// Two archives, nearly equal: what it costs to find out what is wanted
    Reconcile(reconcile::Args),
    /// An archive of a million segments: its start, a step of retention, memory; needs root
    Archive(archive::Args),
    /// A vault after a month and after three years of retention: start, memory, index size, coverage
    Age(age::Args),
    /// 16 live tiles in a browser: their delay by a clock in the picture, and the time of a failover; needs root
    Live,
    /// The timeline of nine cameras over 30 days in a browser: first paint and frame times; needs root
    Timeline(browser::TimelineArgs),
    /// How long the API takes for a day's coverage of 16 cameras
    Coverage(coverage::Args),
    /// How long a search of a site's month takes among 10 million events
    Events(events::Args),
    #[command(hide = true)]
    FleetBare(fleet::bare::Args),
    #[command(hide = true)]
    IngestBare(fleet::bare::ListenArgs),
    /// A trace of holdfast-line as a picture
    Plot(report::plot::Args),
    /// Tables and charts of the results so far
    Report(report::Args),
}

fn main() -> ExitCode {
    let done = match Arguments::parse().command {
        Command::Wan(args) => wan_bench::run(&args),
        Command::Soak(args) => soak::run(&args),
        Command::Shop(args) => shop::run(&args),
        Command::Chain(args) => chain::run(&args),
        Command::Failover(args) => failover::run(&args),
        Command::Gateway(args) => gateway::run(&args),
        Command::Record(args) => record::run(&args),
        Command::Signing(args) => signing::run(&args),
        Command::Rtsp(args) => rtsp::run(&args),
        Command::Motion(args) => motion::run(&args),
        Command::Relay(args) => relay::run(&args),
        Command::Store(args) => store::run(&args),
        Command::EventsUplink(args) => events_uplink::run(&args),
        Command::Pair(args) => pair::run(&args),
        Command::Ingest(args) => ingest::run(&args),
        Command::LiveIngest(args) => live_ingest::run(&args),
        Command::SlowDisks(args) => live_ingest::slow_disks::run(&args),
        Command::Fleet(args) => fleet::run(&args),
        Command::Storm(args) => storm::run(&args),
        Command::Apply(args) => apply::run(&args),
        Command::Passwords(args) => apply::passwords::run(&args),
        Command::Reconcile(args) => reconcile::run(&args),
        Command::Archive(args) => archive::run(&args),
        Command::Age(args) => age::run(&args),
        Command::Live => browser::live(),
        Command::Timeline(args) => browser::timeline(&args),
        Command::Coverage(args) => coverage::run(&args),
        Command::Events(args) => events::run(&args),
        Command::FleetBare(args) => fleet::bare::run(&args),
        Command::IngestBare(args) => ingest::bare::receive(&args),
        Command::Plot(args) => report::plot::run(&args),
        Command::Report(args) => report::run(&args),
    };
    match done {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("holdfast-bench: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// The default path for a benchmark's results, next to the build.
fn default_results(name: &str) -> anyhow::Result<PathBuf> {
    use anyhow::Context;
    let own = std::env::current_exe().context("find this program")?;
    let target = own.ancestors().find(|folder| folder.ends_with("target")).map(PathBuf::from);
    Ok(target.unwrap_or_else(|| PathBuf::from("target")).join("bench").join(name))
}
