//! Command-line options for a run.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, ensure};
use clap::{Args, Parser, ValueEnum};
use wan::options::{PathOptions, seconds};
use wan::{Outage, Settings};

/// Times are in seconds since the start of the run.
#[derive(Args, Clone, Debug)]
pub struct Options {
    /// The line.
    #[command(flatten)]
    pub path: PathOptions,
    /// Outages in both directions, as start:length in seconds
    #[arg(long, value_delimiter = ',', value_parser = outage)]
    pub outage: Vec<Outage>,
    /// Length of the run in seconds
    #[arg(long = "for", default_value_t = 20.0)]
    pub for_s: f64,
    /// Start of the measurement interval in seconds
    #[arg(long = "from", default_value_t = 5.0)]
    pub from_s: f64,
    /// Congestion controller of the QUIC connection
    #[arg(long, default_value = "holdfast")]
    pub congestion: Congestion,
    /// Maximum UDP payload rate (holdfast controller only)
    #[arg(long)]
    pub ceiling_mbit: Option<f64>,
    /// Number of bulk streams
    #[arg(long, default_value_t = 8)]
    pub streams: usize,
    /// Override the per-stream flow control window
    #[arg(long)]
    pub stream_window_kib: Option<u32>,
    /// Override the socket buffer size at both ends
    #[arg(long)]
    pub socket_buffer_kib: Option<usize>,
    /// Start time of the QUIC connection; set it beyond --for to run only TCP
    #[arg(long, default_value_t = 0.0)]
    pub ours_at: f64,
    /// Disable segmentation offload
    #[arg(long)]
    pub no_gso: bool,
    /// Competing TCP flows, by algorithm: cubic, bbr, or any other that the kernel supports
    #[arg(long, value_delimiter = ',')]
    pub beside: Vec<String>,
    /// Start time of the TCP flows
    #[arg(long, default_value_t = 0.0)]
    pub beside_at: f64,
    /// End time of the TCP flows; defaults to the end of the run
    #[arg(long)]
    pub beside_until: Option<f64>,
    /// Add a high-priority live stream at this rate
    #[arg(long)]
    pub live_kbit: Option<f64>,
    /// Interval between chunks of the live stream
    #[arg(long, default_value_t = 1000.0)]
    pub live_chunk_ms: f64,
    /// Application sending rate during --source-limit
    #[arg(long, requires = "source_limit")]
    pub source_limit_kbit: Option<f64>,
    /// Interval in which the sender is application-limited, as from:to in seconds
    #[arg(long, requires = "source_limit_kbit", value_parser = interval)]
    pub source_limit: Option<(f64, f64)>,
    /// Write a CSV trace with one row per 100 ms to this file
    #[arg(long)]
    pub trace: Option<PathBuf>,
}

/// A congestion controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Congestion {
    /// Holdfast's controller.
    Holdfast,
    /// quinn's CUBIC.
    Cubic,
    /// quinn's BBR.
    Bbr,
}

#[derive(Parser)]
#[command(no_binary_name = true, args_override_self = true)]
struct OptionsParser {
    #[command(flatten)]
    options: Options,
}

impl Options {
    /// Parses arguments, excluding the program name. Later options override earlier ones.
    pub fn parse<'a>(words: impl IntoIterator<Item = &'a str>) -> anyhow::Result<Self> {
        Ok(OptionsParser::try_parse_from(words)?.options)
    }

    pub(crate) fn wan(&self) -> anyhow::Result<Settings> {
        ensure!(self.from_s < self.for_s, "--from must be before --for");
        ensure!(
            self.path.mbit.or(self.path.policer_mbit).is_some(),
            "a rate is required: pass --mbit or --policer-mbit"
        );
        let mut settings = self.path.settings()?;
        settings.a_to_b.outages.clone_from(&self.outage);
        settings.b_to_a.outages.clone_from(&self.outage);
        Ok(settings)
    }

    /// The averaging window in seconds, long enough for a controller to react.
    pub(crate) fn window(&self) -> f64 {
        (2.0 * self.path.rtt_ms / 1000.0).max(0.3)
    }

    /// The source limit in kbit/s and its end time, if one applies at `now`.
    pub(crate) fn source_limit_at(&self, now: Duration) -> Option<(f64, Duration)> {
        let ((from, to), now) = (self.source_limit?, now.as_secs_f64());
        let kbit = self.source_limit_kbit.filter(|_| (from..to).contains(&now))?;
        Some((kbit, Duration::from_secs_f64(to)))
    }

    pub(crate) fn beside_end(&self) -> Duration {
        Duration::from_secs_f64(self.beside_until.unwrap_or(self.for_s).min(self.for_s))
    }

    pub(crate) fn end(&self) -> Duration {
        Duration::from_secs_f64(self.for_s)
    }
}

fn outage(text: &str) -> Result<Outage, String> {
    let outage = || {
        let (at, length) = pair(text, "at:for")?;
        anyhow::Ok(Outage { at: seconds(at)?, length: seconds(length)? })
    };
    outage().map_err(|error| format!("{error:#}"))
}

fn interval(text: &str) -> Result<(f64, f64), String> {
    pair(text, "from:to").map_err(|error| format!("{error:#}"))
}

fn pair(text: &str, form: &str) -> anyhow::Result<(f64, f64)> {
    let (one, other) = text.split_once(':').with_context(|| format!("write {form}, in seconds"))?;
    Ok((one.parse()?, other.parse()?))
}
