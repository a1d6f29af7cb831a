//! Several signals that mean the same.

use std::task::Poll;

use anyhow::Context;
use tokio::signal::unix::{Signal, SignalKind, signal};

#[derive(Debug)]
pub struct Signals(Vec<Signal>);

impl Signals {
    /// From now on, these signals don't end the process.
    pub fn listen(kinds: &[SignalKind]) -> anyhow::Result<Self> {
        let listen = |kind: &SignalKind| {
            signal(*kind).with_context(|| format!("listen for signal {}", kind.as_raw_value()))
        };
        kinds.iter().map(listen).collect::<Result<_, _>>().map(Self)
    }

    /// Waits for any of them; for ever if there are none. Cancel safe.
    pub async fn recv(&mut self) {
        std::future::poll_fn(|context| {
            let is_received = |signal: &mut Signal| signal.poll_recv(context) == Poll::Ready(Some(()));
            if self.0.iter_mut().any(is_received) { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }
}
