//! How long something takes when it is repeated.

use std::cell::Cell;
use std::fmt;
use std::time::Duration;

use serde_json::json;
use testbed::rig::Daemon;

const REPETITIONS: usize = 200;
/// Slow work is repeated less often. With fewer than 100 repetitions, p99 is the maximum.
const DURATION_MAX: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug)]
pub(crate) struct Latency {
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
}

impl Latency {
    /// Of a small change of the control log through the API, which replaces the labels of a site.
    pub(crate) fn of_command(node: &Daemon, site: &str) -> anyhow::Result<Self> {
        let (client, number, path) = (node.client()?, Cell::new(0), format!("/sites/{site}/labels"));
        let labels = || json!({ "n": number.replace(number.get() + 1).to_string() });
        Self::of(|| client.put(&path, &labels()).map(drop))
    }

    pub(crate) fn of(work: impl Fn() -> anyhow::Result<()>) -> anyhow::Result<Self> {
        let once = |_| {
            let began = wire::clock::now();
            work().map(|()| began.elapsed().as_secs_f64() * 1000.0)
        };
        let began = wire::clock::now();
        let repetitions = (0..REPETITIONS).take_while(|done| *done == 0 || began.elapsed() < DURATION_MAX);
        let mut times = repetitions.map(once).collect::<anyhow::Result<Vec<_>>>()?;
        times.sort_by(f64::total_cmp);
        let percentile = |percent: usize| times[(times.len() * percent).div_ceil(100) - 1];
        Ok(Self { p50_ms: percentile(50), p99_ms: percentile(99) })
    }
}

impl fmt::Display for Latency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.1} ms (p50), {:.1} ms (p99)", self.p50_ms, self.p99_ms)
    }
}
