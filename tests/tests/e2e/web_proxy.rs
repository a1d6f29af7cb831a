//! A web proxy that passes `CONNECT` to the targets that it is given, and to nothing else.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use anyhow::Context;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use parking_lot::Mutex;
use testbed::machine::Network;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;

/// It stops when it is dropped.
pub(super) struct WebProxy {
    pub(super) address: SocketAddr,
    rules: Arc<Mutex<Rules>>,
    _runtime: Runtime,
}

#[derive(Default)]
struct Rules {
    login: String,
    targets: BTreeMap<String, SocketAddr>,
    requests: usize,
}

impl WebProxy {
    /// `login` is `USER:PASSWORD`.
    pub(super) fn start(listen: Ipv4Addr, login: &str) -> anyhow::Result<Self> {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let listener = runtime.block_on(TcpListener::bind((listen, 0)))?;
        let rules = Arc::new(Mutex::new(Rules { login: BASE64_STANDARD.encode(login), ..Rules::default() }));
        let (address, shared) = (listener.local_addr()?, rules.clone());
        runtime.spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(serve(client, shared.clone()));
            }
        });
        Ok(Self { address, rules, _runtime: runtime })
    }

    /// It listens on all addresses of that network.
    pub(super) fn start_in(network: &Network, login: &'static str) -> anyhow::Result<Self> {
        let namespace = network.namespace()?;
        // Its threads inherit the network of the one that starts them.
        let start = move || {
            nix::sched::setns(namespace, nix::sched::CloneFlags::CLONE_NEWNET)?;
            Self::start(Ipv4Addr::UNSPECIFIED, login)
        };
        std::thread::spawn(start).join().ok().context("start the proxy")?
    }

    /// `target` is `HOST:PORT` as a client asks for it.
    pub(super) fn allow(&self, target: &str, address: SocketAddr) {
        self.rules.lock().targets.insert(target.to_owned(), address);
    }

    /// Including those that it has refused.
    pub(super) fn requests(&self) -> usize {
        self.rules.lock().requests
    }
}

impl Rules {
    /// Where to connect, or the status of the refusal.
    fn decide(&mut self, head: &str) -> Result<SocketAddr, &'static str> {
        self.requests += 1;
        if !head.contains(&format!("\r\nProxy-Authorization: Basic {}\r\n", self.login)) {
            return Err("407 Proxy Authentication Required\r\nProxy-Authenticate: Basic realm=\"shop\"");
        }
        let target = head.strip_prefix("CONNECT ").and_then(|rest| rest.split(' ').next());
        target.and_then(|target| self.targets.get(target)).copied().ok_or("403 Forbidden")
    }
}

async fn serve(client: TcpStream, rules: Arc<Mutex<Rules>>) -> std::io::Result<()> {
    client.set_nodelay(true)?;
    let (mut client, mut head) = (BufReader::new(client), String::new());
    while !head.ends_with("\r\n\r\n") {
        if client.read_line(&mut head).await? == 0 {
            return Ok(());
        }
    }
    let decided = rules.lock().decide(&head);
    let mut server = match decided {
        Ok(address) => TcpStream::connect(address).await?,
        Err(status) => return client.write_all(format!("HTTP/1.1 {status}\r\n\r\n").as_bytes()).await,
    };
    server.set_nodelay(true)?;
    client.write_all(b"HTTP/1.0 200 Connection established\r\n\r\n").await?;
    tokio::io::copy_bidirectional(&mut client, &mut server).await.map(drop)
}
