//! A camera restarts.

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::common::camera::url;
use crate::watch::{SOON, Watch, with_password};

async fn next_request(listener: &TcpListener) -> (TcpStream, String) {
    let reading = async {
        let (mut connection, mut request) = (listener.accept().await?.0, Vec::new());
        while !request.ends_with(b"\r\n\r\n") && connection.read_buf(&mut request).await? > 0 {}
        std::io::Result::Ok((connection, String::from_utf8_lossy(&request).into_owned()))
    };
    tokio::time::timeout(SOON, reading).await.expect("a connection in time").expect("a request")
}

/// Ends an attempt. After a mere hang-up, the same attempt would go on through HTTP.
async fn fail((mut connection, request): (TcpStream, String)) {
    let cseq = request.lines().find(|line| line.starts_with("CSeq")).expect("a numbered request");
    let answer = format!("RTSP/1.0 500 Starting\r\n{cseq}\r\n\r\n");
    connection.write_all(answer.as_bytes()).await.expect("answer an attempt");
}

fn is_probe(request: &str, port: u16) -> bool {
    request.starts_with(&format!("OPTIONS rtsp://127.0.0.1:{port}/ ")) && !request.contains("Authorization")
}

/// It leaves one probe unanswered, and answers the next. The attempt that follows is returned.
async fn come_back(listener: &TcpListener, port: u16) -> String {
    let mut probes = 0;
    loop {
        let (mut connection, request) = next_request(listener).await;
        if probes >= 2 && !is_probe(&request, port) {
            return request;
        }
        probes += usize::from(is_probe(&request, port));
        if probes >= 2 {
            connection.write_all(b"RTSP/1.0 200 OK\r\nCSeq: 1\r\n\r\n").await.expect("answer a probe");
        }
    }
}

#[tokio::test]
async fn an_attempt_that_hangs_is_begun_anew_when_the_camera_answers_a_probe() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let mut task = with_password(url(port, "cam"), "secret");
    task.stream.connect_timeout = 100 * SOON;
    let _watch = Watch::start(task, 16);
    fail(next_request(&listener).await).await;
    let (_hanging, attempt) = next_request(&listener).await;
    assert!(attempt.contains("/cam "), "{attempt}");
    assert!(come_back(&listener, port).await.contains("/cam "));
}

#[tokio::test]
#[ignore = "long: the delay between attempts has to grow for a minute; ops/test.sh --long"]
async fn a_long_delay_ends_when_the_camera_answers_a_probe() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let _watch = Watch::start(with_password(url(port, "cam"), "secret"), 16);
    let mut attempts = 0;
    while attempts < 8 {
        let next = next_request(&listener).await;
        if !is_probe(&next.1, port) {
            fail(next).await;
            attempts += 1;
        }
    }
    // The next delay has at least 15 s, and a probe comes each second.
    let (mut probe, request) = next_request(&listener).await;
    assert!(is_probe(&request, port), "{request}");
    probe.write_all(b"RTSP/1.0 200 OK\r\nCSeq: 1\r\n\r\n").await.unwrap();
    let answered = wire::clock::now();
    assert!(next_request(&listener).await.1.contains("/cam "));
    assert!(answered.elapsed().as_secs() < 10, "it has sat out the delay");
}
