//! Lets the demo run without root. It starts itself again in a user namespace, where it may make networks. Browsers can't reach
//! anything in there, so it takes a listening socket of this machine along, and relays that to the hub.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpListener};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use anyhow::Context;
use testbed::rig::programs;
use tokio::net::TcpStream;

/// Returns at once if this process may make networks. Otherwise the process becomes a demo that may.
pub(super) fn enter() -> anyhow::Result<()> {
    if nix::unistd::Uid::effective().is_root() {
        return Ok(());
    }
    let script = programs::in_checkout("ops/scripts/own-network.sh")?;
    let own = std::env::current_exe().context("find this program")?;
    let arguments = std::env::args_os().skip(1);
    let trial = Command::new(&script).arg("true").stderr(Stdio::null()).status();
    if !trial.context("try a user namespace")?.success() {
        eprintln!("This system gives you no user namespace, so the demo needs root for its networks.");
        return Err(Command::new("sudo").arg(own).args(arguments).exec()).context("start sudo");
    }
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).context("listen for browsers")?;
    let mut demo = Command::new(script);
    demo.arg(own).args(arguments).arg("--relay-input").stdin(OwnedFd::from(listener));
    Err(demo.exec()).context("start the demo in a user namespace")
}

/// Passes each connection to the socket on standard input on to `hub`. Returns the address of that socket.
pub(super) fn relay(runtime: &tokio::runtime::Handle, hub: SocketAddrV4) -> io::Result<SocketAddr> {
    let listener = TcpListener::from(io::stdin().as_fd().try_clone_to_owned()?);
    listener.set_nonblocking(true)?;
    let _entered = runtime.enter();
    let listener = tokio::net::TcpListener::from_std(listener)?;
    let address = listener.local_addr()?;
    runtime.spawn(async move {
        while let Ok((browser, _)) = listener.accept().await {
            tokio::spawn(pass_on(browser, hub));
        }
    });
    Ok(address)
}

async fn pass_on(mut browser: TcpStream, hub: SocketAddrV4) -> io::Result<()> {
    let mut hub = TcpStream::connect(hub).await?;
    browser.set_nodelay(true)?;
    hub.set_nodelay(true)?;
    tokio::io::copy_bidirectional(&mut browser, &mut hub).await.map(drop)
}
