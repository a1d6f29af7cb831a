//! Carries the nodes' requests from their loopback to the test's own S3 server, in good and bad weather.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context, ensure};
use parking_lot::Mutex;
use wan::netns::Netns;

use super::limits::Limits;
use super::s3::{self, Client};

const HEAD_BYTES_MAX: u64 = 64 << 10;

/// The refusals have the status and code that real services send.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Weather {
    #[default]
    Fine,
    /// Every request is this much later.
    Slow(Duration),
    /// Each connection uploads packs no faster than this, as at a cloud.
    Capped { bytes_per_s: u64 },
    /// Every request gets 503 `SlowDown`.
    Throttling,
    /// Further writes within a second get 503 `SlowDown`, as at Backblaze.
    Quota { writes: u32, retry_after_s: Option<u32> },
    /// A write within a second of the last one with that name gets 429, as at Cloudflare R2.
    OneWriteForName,
    /// Every other attempt to copy an object or to list versions gets the status 200, and then an `InternalError`.
    LateErrors,
    /// The first pack whose lock is to be extended gets 504 for that, again and again.
    StuckLock,
    /// Uploads get 507 `XMinioStorageFull`.
    Full,
    /// Uploads and deletions get 403 `AccessDenied`.
    ReadOnly,
    /// The server lists at most this many objects at a time.
    Pages(u32),
    /// One bit of each pack flips on its way.
    Flipping,
    /// Uploads without a checksum get 400 `InvalidRequest`, as at Amazon in a bucket with a default retention.
    DemandingChecksums,
    /// Uploads with a checksum get 501 `NotImplemented`.
    RefusingChecksums,
}

pub(super) struct Proxy {
    shared: Arc<Shared>,
    /// The same in every namespace.
    address: SocketAddr,
    /// By namespace; `None` is that of this process.
    listeners: Mutex<BTreeMap<Option<String>, TcpListener>>,
}

struct Shared {
    server: Client,
    weather: Mutex<Weather>,
    limits: Mutex<Limits>,
    requests_hit: AtomicU64,
    is_closed: AtomicBool,
}

/// A request without its body.
struct Head {
    text: String,
    body_bytes: u64,
}

struct Answer {
    status: &'static str,
    retry_after_s: Option<u32>,
    body: Vec<u8>,
}

impl Proxy {
    pub(super) fn new(server: Client) -> anyhow::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).context("open the store's proxy")?;
        let shared = Shared {
            server,
            weather: Mutex::default(),
            limits: Mutex::default(),
            requests_hit: 0.into(),
            is_closed: false.into(),
        };
        let proxy =
            Self { shared: Arc::new(shared), address: listener.local_addr()?, listeners: Mutex::default() };
        proxy.serve(None, listener)?;
        Ok(proxy)
    }

    /// Listens on the loopback of a namespace too, and returns the address.
    pub(super) fn listen_in(&self, namespace: Option<&str>) -> anyhow::Result<SocketAddr> {
        let namespace = namespace.map(str::to_owned);
        if !self.listeners.lock().contains_key(&namespace) {
            let listener = netns(namespace.as_ref()).inside(|| TcpListener::bind(self.address))?;
            self.serve(namespace, listener.context("open the store's proxy at a node")?)?;
        }
        Ok(self.address)
    }

    pub(super) fn set_weather(&self, weather: Weather) {
        *self.shared.weather.lock() = weather;
        *self.shared.limits.lock() = Limits::default();
        self.shared.requests_hit.store(0, Ordering::Relaxed);
    }

    pub(super) fn requests_hit(&self) -> u64 {
        self.shared.requests_hit.load(Ordering::Relaxed)
    }

    pub(super) fn locks_asked_for(&self) -> Vec<String> {
        self.shared.limits.lock().locks.clone()
    }

    fn serve(&self, namespace: Option<String>, listener: TcpListener) -> anyhow::Result<()> {
        self.listeners.lock().insert(namespace, listener.try_clone()?);
        let shared = self.shared.clone();
        std::thread::spawn(move || {
            for node in listener.incoming().take_while(|_| !shared.is_closed.load(Ordering::SeqCst)).flatten()
            {
                let shared = shared.clone();
                std::thread::spawn(move || {
                    // The node sees every failure as a closed connection.
                    let _ = shared.carry(&node);
                    let _ = node.shutdown(Shutdown::Both);
                });
            }
        });
        Ok(())
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.shared.is_closed.store(true, Ordering::SeqCst);
        for namespace in self.listeners.lock().keys() {
            // Wakes the thread that listens there.
            let _ = netns(namespace.as_ref()).inside(|| TcpStream::connect(self.address));
        }
    }
}

impl Shared {
    /// Serves one connection until either side closes it.
    fn carry(&self, node: &TcpStream) -> anyhow::Result<()> {
        let server = self.server.namespace.inside(|| TcpStream::connect(s3::ADDRESS))??;
        [node, &server].iter().try_for_each(|stream| stream.set_nodelay(true))?;
        std::thread::scope(|scope| {
            scope.spawn(|| {
                let _ = std::io::copy(&mut &server, &mut &*node);
                let _ = node.shutdown(Shutdown::Both);
            });
            let carried = self.carry_requests(node, &server);
            let _ = server.shutdown(Shutdown::Both);
            carried
        })
    }

    /// A client sends a request only after the previous answer, so ours and the server's never mix.
    fn carry_requests(&self, mut node: &TcpStream, mut server: &TcpStream) -> anyhow::Result<()> {
        let mut requests = BufReader::new(node);
        loop {
            let head = Head::read(&mut requests)?;
            let mut body = requests.by_ref().take(head.body_bytes);
            let Some(Answer { status, retry_after_s, body: answer }) = self.intercept(&head)? else {
                server.write_all(head.text.as_bytes())?;
                let is_pack =
                    head.method() == "PUT" && head.target().contains("/packs/") && head.query().count() == 0;
                let weather = *self.weather.lock();
                if is_pack && let Weather::Capped { bytes_per_s } = weather {
                    self.requests_hit.fetch_add(1, Ordering::Relaxed);
                    copy_at(bytes_per_s, &mut body, server)?;
                }
                if is_pack && weather == Weather::Flipping {
                    let mut first = [0; 100];
                    body.read_exact(&mut first)?;
                    first[99] ^= 1;
                    server.write_all(&first)?;
                    self.requests_hit.fetch_add(1, Ordering::Relaxed);
                }
                std::io::copy(&mut body, &mut server)?;
                continue;
            };
            std::io::copy(&mut body, &mut std::io::sink())?;
            let length = answer.len();
            let wait = retry_after_s.map(|seconds| format!("retry-after: {seconds}\r\n")).unwrap_or_default();
            let first = format!(
                "HTTP/1.1 {status}\r\n{wait}content-type: application/xml\r\ncontent-length: {length}\r\n\r\n"
            );
            node.write_all(first.as_bytes())?;
            if head.method() != "HEAD" {
                node.write_all(&answer)?;
            }
        }
    }

    /// `None` lets the server answer.
    fn intercept(&self, head: &Head) -> anyhow::Result<Option<Answer>> {
        let weather = *self.weather.lock();
        let (limits, has_query) =
            (|| self.limits.lock(), |name| head.query().any(|pair| pair.split('=').next() == Some(name)));
        if head.method() == "PUT" && has_query("retention") {
            limits().locks.push(head.path().to_owned());
        }
        let slow_down = || refusal("503 Service Unavailable", "SlowDown", "Please reduce your request rate.");
        let answer = match (weather, head.method()) {
            (Weather::Slow(delay), _) => {
                std::thread::sleep(delay);
                None
            }
            (Weather::Throttling, _) => Some(slow_down()),
            (Weather::Quota { writes, retry_after_s }, "PUT" | "POST" | "DELETE")
                if limits().is_over_quota(writes) =>
            {
                Some(Answer { retry_after_s, ..slow_down() })
            }
            (Weather::OneWriteForName, "PUT" | "DELETE") if limits().is_too_soon(head.path()) => {
                Some(refusal(
                    "429 Too Many Requests",
                    "ServiceUnavailable",
                    "Reduce your concurrent request rate for the same object.",
                ))
            }
            (Weather::LateErrors, _)
                if (has_query("versions") || head.text.contains("\nx-amz-copy-source:"))
                    && limits().is_odd_attempt(head.target()) =>
            {
                Some(refusal(
                    "200 OK",
                    "InternalError",
                    "We encountered an internal error. Please try again.",
                ))
            }
            (Weather::StuckLock, "PUT")
                if has_query("retention") && limits().is_first_locked_pack(head.path()) =>
            {
                Some(refusal("504 Gateway Timeout", "GatewayTimeout", "The server did not respond in time."))
            }
            (Weather::Full, "PUT") => Some(refusal(
                "507 Insufficient Storage",
                "XMinioStorageFull",
                "Storage backend has reached its minimum free drive threshold. Please delete a few objects to proceed.",
            )),
            (Weather::ReadOnly, "PUT" | "POST" | "DELETE") => {
                Some(refusal("403 Forbidden", "AccessDenied", "Access Denied."))
            }
            (Weather::DemandingChecksums, "PUT") if !head.has_checksum() => Some(refusal(
                "400 Bad Request",
                "InvalidRequest",
                "A checksum is required for uploads with Object Lock.",
            )),
            (Weather::RefusingChecksums, "PUT") if head.has_checksum() => {
                Some(refusal("501 Not Implemented", "NotImplemented", "A header is not implemented."))
            }
            (Weather::Pages(objects), "GET") if head.query().any(|pair| pair == "list-type=2") => {
                // The signature covers the query, so this has to be a request of our own.
                let query = head.query().filter(|pair| !pair.starts_with("max-keys=")).map(str::to_owned);
                let body = self.server.page(query.chain([format!("max-keys={objects}")]).collect())?;
                if !String::from_utf8_lossy(&body).contains("<IsTruncated>true") {
                    return Ok(Some(Answer { status: "200 OK", retry_after_s: None, body }));
                }
                Some(Answer { status: "200 OK", retry_after_s: None, body })
            }
            _ => return Ok(None),
        };
        self.requests_hit.fetch_add(1, Ordering::Relaxed);
        Ok(answer)
    }
}

impl Head {
    fn read(requests: &mut impl BufRead) -> anyhow::Result<Self> {
        let (mut text, mut limited) = (String::new(), requests.take(HEAD_BYTES_MAX));
        while !text.ends_with("\r\n\r\n") {
            ensure!(limited.read_line(&mut text)? > 0, "the connection has ended");
        }
        let mut headers = text.lines().filter_map(|line| line.split_once(':'));
        let length = headers.find(|(name, _)| name.eq_ignore_ascii_case("content-length"));
        let body_bytes = length.map_or(Ok(0), |(_, value)| value.trim().parse())?;
        Ok(Self { text, body_bytes })
    }

    fn method(&self) -> &str {
        self.text.split(' ').next().unwrap_or_default()
    }

    fn has_checksum(&self) -> bool {
        ["\ncontent-md5:", "\nx-amz-checksum-"].iter().any(|name| self.text.to_lowercase().contains(name))
    }

    fn target(&self) -> &str {
        self.text.split(' ').nth(1).unwrap_or_default()
    }

    fn path(&self) -> &str {
        self.target().split('?').next().unwrap_or_default()
    }

    fn query(&self) -> impl Iterator<Item = &str> {
        self.target().split_once('?').into_iter().flat_map(|(_, query)| query.split('&'))
    }
}

/// Passes each piece on no earlier than it would have arrived at this rate.
fn copy_at(bytes_per_s: u64, from: &mut impl Read, mut to: &TcpStream) -> std::io::Result<()> {
    let began = wire::clock::now();
    let mut piece = vec![0; 256 << 10];
    let mut copied = 0;
    loop {
        let length = from.read(&mut piece)?;
        if length == 0 {
            return Ok(());
        }
        copied += length;
        let due = Duration::from_secs_f64(copied as f64 / bytes_per_s as f64);
        std::thread::sleep(due.saturating_sub(began.elapsed()));
        to.write_all(&piece[..length])?;
    }
}

fn refusal(status: &'static str, code: &str, message: &str) -> Answer {
    let body = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Error><Code>{code}</Code><Message>{message}</Message></Error>"
    );
    Answer { status, retry_after_s: None, body: body.into_bytes() }
}

fn netns(name: Option<&String>) -> Netns {
    name.cloned().map_or(Netns::Own, Netns::Named)
}
