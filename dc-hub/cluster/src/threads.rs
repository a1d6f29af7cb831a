//! A node's five sets of threads. Those that watch recorders come first, whatever else the node has to do.

use std::io;

use service::priority::add_to_nice_value;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio_util::task::AbortOnDropHandle;
use wire::transport::{QuicHandle, QuicThreads};

/// The nice value of the first two sets is so much lower than that of QUIC's and the watching threads.
const CONTROL_STEPS: i32 = 5;
/// Theirs is so much lower than that of the main threads.
const WATCH_STEPS: i32 = 10;

/// Where a node's tasks run.
#[derive(Clone, Debug)]
pub struct NodeThreads {
    /// The control log, and the packets between nodes. Behind the heartbeats of a busy node, its answers would be
    /// too late for any leader to stay.
    pub control: Handle,
    /// The heartbeats that come over TLS. Sites send all of them that way while QUIC's threads are behind, and only there does
    /// a node see at once that a recorder's process has died.
    pub tls: Handle,
    /// The packets of sites, and the heartbeats in them.
    pub quic: QuicHandle,
    /// The rest of what a takeover waits for: handshakes, probes, standbys and gateways.
    pub watch: Handle,
    /// Everything else, such as footage and the API.
    pub main: Handle,
}

impl NodeThreads {
    /// Runs all tasks on the present runtime, for tests.
    pub fn current() -> Self {
        let main = Handle::current();
        Self {
            control: main.clone(),
            tls: main.clone(),
            quic: main.clone().into(),
            watch: main.clone(),
            main,
        }
    }
}

/// Runs a node until `run` returns, and then waits for its threads. It must be called outside of a runtime.
pub fn run_node<T>(quic_threads: u8, run: impl AsyncFnOnce(NodeThreads) -> T) -> io::Result<T> {
    // A thread inherits its nice value. If the first step isn't allowed, the others still put the sets in their order.
    add_to_nice_value(-CONTROL_STEPS - WATCH_STEPS);
    let one_thread =
        |name: &str| Builder::new_multi_thread().worker_threads(1).thread_name(name).enable_all().build();
    let control = one_thread("control")?;
    let tls = one_thread("heartbeats")?;
    add_to_nice_value(CONTROL_STEPS);
    let watch = Builder::new_multi_thread().thread_name("watch").enable_all().build()?;
    let quic = QuicThreads::start_for_hub(quic_threads)?;
    add_to_nice_value(WATCH_STEPS);
    let main = Runtime::new()?;
    let threads = NodeThreads {
        control: control.handle().clone(),
        tls: tls.handle().clone(),
        quic: quic.handle(),
        watch: watch.handle().clone(),
        main: main.handle().clone(),
    };
    Ok(main.block_on(run(threads)))
}

/// Gives a thread that a watching one has started the priority of the control log's.
pub fn overtake_watching_threads() {
    add_to_nice_value(-CONTROL_STEPS);
}

/// Runs `work` on other threads as if it ran here: it ends when it is dropped, and its panic is the caller's.
pub async fn run_on<T: Send + 'static>(
    threads: &Handle,
    work: impl Future<Output = T> + Send + 'static,
) -> T {
    match AbortOnDropHandle::new(threads.spawn(work)).await.map_err(tokio::task::JoinError::try_into_panic) {
        Ok(done) => done,
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        // Those threads have stopped, so the process is ending.
        Err(Err(_)) => std::future::pending().await,
    }
}
