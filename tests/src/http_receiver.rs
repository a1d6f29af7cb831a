//! An HTTP server on loopback that keeps the requests it gets, for webhooks and pings.

use std::collections::{BTreeMap, VecDeque};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Weak};

use anyhow::Context;
use parking_lot::Mutex;
use wire::UnixMicros;

use crate::scene::PATIENCE;

#[derive(Clone, Debug)]
pub struct ReceivedRequest {
    pub at: UnixMicros,
    pub method: String,
    pub path: String,
    /// By their names in lower case.
    pub headers: BTreeMap<String, String>,
    pub body: String,
}

#[derive(Default)]
struct State {
    requests: Vec<ReceivedRequest>,
    /// By path.
    answers: BTreeMap<String, VecDeque<String>>,
}

/// Answers 204 to everything, unless it is told otherwise, until it is dropped.
pub struct HttpReceiver {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
}

impl HttpReceiver {
    pub fn start() -> anyhow::Result<Self> {
        Self::start_at(Ipv4Addr::LOCALHOST)
    }

    /// At an address of this thread's network, for senders on other machines.
    pub fn start_at(address: Ipv4Addr) -> anyhow::Result<Self> {
        let listener = TcpListener::bind((address, 0)).context("listen for webhooks")?;
        let receiver = Self { address: listener.local_addr()?, state: Arc::default() };
        let state = Arc::downgrade(&receiver.state);
        std::thread::spawn(move || serve(&listener, &state));
        Ok(receiver)
    }

    pub fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.address)
    }

    /// Each is a status, and perhaps lines of headers. They are given in turn, and the last again and again.
    pub fn answer(&self, path: &str, answers: &[&str]) {
        self.state
            .lock()
            .answers
            .insert(path.to_owned(), answers.iter().map(|&one| one.to_owned()).collect());
    }

    /// All so far for `path`, oldest first.
    pub fn requests(&self, path: &str) -> Vec<ReceivedRequest> {
        self.state.lock().requests.iter().filter(|request| request.path == path).cloned().collect()
    }
}

impl Drop for HttpReceiver {
    fn drop(&mut self) {
        drop(std::mem::take(&mut self.state));
        drop(TcpStream::connect(self.address)); // wakes its thread
    }
}

fn serve(listener: &TcpListener, state: &Weak<Mutex<State>>) {
    for mut stream in listener.incoming().flatten() {
        let Some(state) = state.upgrade() else { return };
        // A sender may be killed in the middle.
        if let Ok(request) = read(&stream) {
            let mut state = state.lock();
            let answers = state.answers.entry(request.path.clone()).or_default();
            let answer = if answers.len() > 1 { answers.pop_front() } else { answers.front().cloned() };
            state.requests.push(request);
            let answer = answer.as_deref().unwrap_or("204 No Content");
            drop(stream.write_all(format!("HTTP/1.1 {answer}\r\nconnection: close\r\n\r\n").as_bytes()));
        }
    }
}

fn read(stream: &TcpStream) -> anyhow::Result<ReceivedRequest> {
    stream.set_read_timeout(Some(PATIENCE))?;
    let mut reader = BufReader::new(stream);
    let mut lines = reader.by_ref().lines();
    let first = lines.next().context("no request")??;
    let mut words = first.split(' ').map(str::to_owned);
    let (method, path) = words.next().zip(words.next()).context("no path")?;
    let mut headers = BTreeMap::new();
    while let Some((name, value)) = lines.next().context("no end of the headers")??.split_once(':') {
        headers.insert(name.to_ascii_lowercase(), value.trim().to_owned());
    }
    let mut body = vec![0; headers.get("content-length").map_or(Ok(0), |length| length.parse::<usize>())?];
    reader.read_exact(&mut body)?;
    Ok(ReceivedRequest { at: wire::clock::wall(), method, path, headers, body: String::from_utf8(body)? })
}
