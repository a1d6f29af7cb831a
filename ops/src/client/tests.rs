use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener};
use std::sync::Mutex;

use serde_json::json;

use super::*;

const OK: &str = "HTTP/1.1 200 OK\r\ncontent-length: 2\r\nconnection: close\r\n\r\n{}";
const HALF: &str = "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{";
const NO_NODE: &str = "HTTP/1.1 503 Service Unavailable\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";
const NO_ROUTE: &str = "HTTP/1.1 401 Unauthorized\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";
const HANG_UP: &str = "";

/// Gives these answers in turn. Then it accepts connections and says nothing, like a paused daemon.
struct Server {
    address: SocketAddr,
    requests: Arc<Mutex<Vec<String>>>,
    _listener: TcpListener,
}

impl Server {
    fn new(answers: &'static [&'static str]) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (serving, requests) = (listener.try_clone().unwrap(), Arc::new(Mutex::new(Vec::new())));
        let seen = requests.clone();
        std::thread::spawn(move || {
            for answer in answers {
                let (mut stream, _) = serving.accept().unwrap();
                let lines = BufReader::new(&stream).lines().map(Result::unwrap);
                let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
                seen.lock().unwrap().push(head[0].replace(" HTTP/1.1", ""));
                stream.write_all(answer.as_bytes()).unwrap();
            }
        });
        Self { address: listener.local_addr().unwrap(), requests, _listener: listener }
    }

    fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap().clone()
    }
}

fn client(addresses: &[SocketAddr]) -> Client {
    let silence = Duration::from_secs(60);
    let client = Client::new(format!("http://{}", addresses[0]), Err(String::new()), silence).with_failover();
    let Route::Failover(failover) = &client.route else { unreachable!() };
    failover.resolve_to(addresses.to_vec());
    client
}

#[test]
fn nodes_that_are_paused_or_not_ready_are_skipped_and_one_that_refuses_the_probe_is_not() {
    let [paused, unready, refusing] =
        [Server::new(&[]), Server::new(&[NO_NODE]), Server::new(&[NO_ROUTE, OK])];
    assert_eq!(
        client(&[paused.address, unready.address, refusing.address]).get("/status").unwrap(),
        json!({})
    );
    assert_eq!(refusing.requests(), ["GET /readyz", "GET /api/v1/status"]);
}

#[test]
fn if_no_node_is_ready_the_first_that_answers_is_asked() {
    let [first, second] = [Server::new(&[NO_NODE, OK]), Server::new(&[NO_NODE])];
    client(&[first.address, second.address]).get("/status").unwrap();
}

#[test]
fn a_read_goes_on_at_another_node_when_its_own_is_paused_or_cut_off() {
    for answers in [&[OK][..], &[OK, NO_NODE, NO_NODE]] {
        let [first, second] = [Server::new(answers), Server::new(&[OK, OK, OK])];
        let began = wire::clock::now();
        client(&[first.address, second.address]).get("/status").unwrap();
        assert_eq!(second.requests().last().unwrap(), "GET /api/v1/status");
        assert!(began.elapsed() < Duration::from_secs(10));
    }
}

#[test]
fn behind_a_load_balancer_reads_and_dry_runs_are_repeated() {
    let proxy = Server::new(&[NO_NODE, HANG_UP, HALF, OK, HANG_UP, OK]);
    let client = client(&[proxy.address]);
    client.get("/status").unwrap();
    client.delete("/users/ada?dry_run=true").unwrap();
    assert_eq!(proxy.requests().len(), 6);
}

#[test]
fn a_change_that_may_have_been_made_is_not_repeated() {
    for answers in [&[NO_NODE, OK], &[HANG_UP, OK], &[HALF, OK]] {
        let proxy = Server::new(answers);
        let error = client(&[proxy.address]).delete("/users/ada").unwrap_err().to_string();
        assert!(error.contains("not known whether the change was made"), "{error}");
        assert_eq!(proxy.requests().len(), 1);
    }
}

#[test]
fn a_change_goes_to_another_node_if_the_last_one_is_gone_before_it_is_sent() {
    let [first, second] = [Server::new(&[OK, OK]), Server::new(&[OK, OK])];
    let client = client(&[first.address, second.address]);
    client.get("/users").unwrap();
    client.delete("/users/ada").unwrap();
    assert_eq!(second.requests(), ["GET /readyz", "DELETE /api/v1/users/ada"]);
}

#[test]
fn a_daemon_that_is_too_old_gets_no_request() {
    const ABOUT: &str = "HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n{\"is_hub\":true}";
    const OLD: &str = "HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n{\"info\":{\"version\":\"0.5.0\"}}";
    let hub = Server::new(&[ABOUT, OLD, OK]);
    let error = client(&[hub.address]).with_version_check().delete("/users/ada").unwrap_err().to_string();
    assert!(error.contains("runs version 0.5.0, and this command needs 0.6.0 or later"), "{error}");
    assert_eq!(hub.requests(), ["GET /api/v1/about", "GET /api/v1/openapi.json"]);
}

#[test]
fn the_version_is_asked_once_and_compared_by_its_numbers() {
    const ABOUT: &str =
        "HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n{\"is_hub\":true,\"version\":\"0.10.0\"}";
    let hub = Server::new(&[ABOUT, OK, OK]);
    let client = client(&[hub.address]).with_version_check();
    client.get("/users").unwrap();
    client.get("/sites/Köln Süd?search=a%20b").unwrap();
    assert_eq!(
        hub.requests(),
        ["GET /api/v1/about", "GET /api/v1/users", "GET /api/v1/sites/K%C3%B6ln%20S%C3%BCd?search=a%20b"]
    );
}

#[test]
fn ages_use_the_clock_of_the_daemon() {
    let ours = UnixMicros(1_700_000_000_000_000);
    let parse_date = |date: &str| {
        let mut headers = HeaderMap::new();
        headers.insert(header::DATE, date.parse().unwrap());
        now(&headers, ours)
    };
    assert_eq!(now(&HeaderMap::new(), ours), ours);
    assert_eq!(parse_date("Tue, 14 Nov 2023 22:13:19 GMT"), ours);
    assert_eq!(parse_date("Tue, 14 Nov 2023 22:23:20 GMT"), ours + Duration::from_secs(600));
    assert_eq!(parse_date("soon"), ours);
}

#[test]
fn the_health_check_gives_the_reason_of_the_daemon() {
    const STOPPED: &str =
        "HTTP/1.1 503 Service Unavailable\r\ncontent-length: 11\r\nconnection: close\r\n\r\ndisk failed";
    let daemon = Server::new(&[STOPPED, OK]);
    let client = client(&[daemon.address]);
    let error = client.check_health().unwrap_err().to_string();
    assert!(error.ends_with("disk failed"), "{error}");
    client.check_health().unwrap();
    assert_eq!(daemon.requests(), ["GET /healthz"; 2]);
}
