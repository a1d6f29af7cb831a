//! Sets up and executes one run: link, endpoints, competing flows and sampler.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::mpsc::sync_channel;
use std::thread::ScopedJoinHandle;

use anyhow::{Context, Result, bail};
use wan::End;
use wan::prove::Lab;

use crate::cross_traffic;
use crate::line::Line;
use crate::options::Options;
use crate::ours;
use crate::outcome::{self, Outcome};
use crate::stage::Stage;
use crate::watch::watch;

/// The hub's port. It can be fixed because the namespace is private.
const PORT: u16 = 4433;

/// Runs one measurement. Requires root to create namespaces.
pub fn run(options: &Options) -> Result<Outcome> {
    let settings = options.wan()?;
    let lab = Lab::new()?;
    let wan = lab.start(&settings)?;
    let stage = Arc::new(Stage::new(wan, lab, options)?);
    let hub = SocketAddr::from((stage.lab.b.address, PORT));
    let (ready, is_ready) = sync_channel(1);
    let seen = std::thread::scope(|scope| {
        let receive = || quic(&stage.lab.b, ours::receive(Arc::clone(&stage), hub, ready));
        let receiver = named("line-receive").spawn_scoped(scope, receive)?;
        if is_ready.recv().is_err() {
            joined(receiver).context("start the receiving end")?;
            bail!("the receiver exited before it was ready");
        }
        let send = || quic(&stage.lab.a, ours::send(Arc::clone(&stage), hub));
        let sender = named("line-send").spawn_scoped(scope, send)?;
        let flow = |index| {
            let stage = &stage;
            named("line-tcp").spawn_scoped(scope, move || cross_traffic::flow(stage, index))
        };
        let flows: Vec<_> = (0..stage.beside.len()).map(flow).collect::<Result<_, _>>()?;
        let watcher = named("line-watch")
            .spawn_scoped(scope, || wan::priority::with_raised_priority(|| watch(&stage)))?;
        let seen = joined(watcher).context("watch the line")?;
        joined(receiver).context("receive")?;
        joined(sender).context("send")?;
        for flow in flows {
            joined(flow).context("send by TCP")?;
        }
        anyhow::Ok(seen)
    })?;
    let line = Line::new(&settings);
    outcome::judge(&stage, &line, &seen)
}

fn joined<T>(thread: ScopedJoinHandle<'_, Result<T>>) -> Result<T> {
    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

fn named(name: &str) -> std::thread::Builder {
    std::thread::Builder::new().name(name.to_owned())
}

/// Runs one end of our connection in its namespace, on a thread and a runtime of its own.
fn quic(end: &End, work: impl Future<Output = Result<()>> + Send) -> Result<()> {
    end.netns.inside(|| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.context("start a runtime")?.block_on(work)
    })?
}
