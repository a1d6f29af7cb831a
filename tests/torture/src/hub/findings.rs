//! Counts checks, and collects those that failed.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde_json::{Value, json};
use testbed::rig::wait_until;

/// How long after a change the nodes may still answer differently.
pub(super) const SETTLING: Duration = Duration::from_secs(10);

/// Shared by the threads that ask at the same time.
pub(super) struct Findings {
    began: Instant,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// What is the case with the nodes.
    situation: String,
    checks: u64,
    falsehoods: Vec<Value>,
}

impl Findings {
    pub(super) fn new() -> Self {
        Self { began: wire::clock::now(), state: Mutex::default() }
    }

    pub(super) fn begin(&self, situation: &str) {
        eprintln!("{:4} s: {situation}", self.began.elapsed().as_secs());
        situation.clone_into(&mut self.state.lock().situation);
    }

    /// For what must hold at every moment. The error has to name the node, the request and the wrong answer.
    pub(super) fn check<T>(&self, claim: &str, check: impl FnOnce() -> anyhow::Result<T>) -> Option<T> {
        let result = check();
        let mut state = self.state.lock();
        state.checks += 1;
        let error = match result {
            Ok(value) => return Some(value),
            Err(error) => format!("{error:#}"),
        };
        eprintln!("FALSE: {claim}: {error}");
        let at = wire::time::rfc3339(wire::clock::wall());
        let falsehood = json!({ "while": state.situation, "claim": claim, "found": error, "at": at });
        state.falsehoods.push(falsehood);
        None
    }

    /// For what must hold once the nodes have told each other: repeats `check` until it passes or `deadline` is over.
    pub(super) fn check_by<T>(
        &self,
        deadline: Instant,
        claim: &str,
        mut check: impl FnMut() -> anyhow::Result<T>,
    ) -> Option<T> {
        let mut last = Err(anyhow::anyhow!("not checked"));
        // After a timeout, the last error says more.
        let _ = wait_until(claim, deadline.saturating_duration_since(wire::clock::now()), || {
            last = check();
            Ok(last.is_ok())
        });
        self.check(claim, || last)
    }

    pub(super) fn into_results(self) -> (u64, Vec<Value>) {
        let State { checks, falsehoods, .. } = self.state.into_inner();
        (checks, falsehoods)
    }
}
