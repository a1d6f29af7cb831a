//! Real cameras' descriptions, which retina's source has as samples: each is set up, and a gateway lets that through.

use std::path::PathBuf;

use gateway::filter::{Request, ResponseReader, RtspFilter};
use recorder::recording::camera::CameraSessionOptions;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use wire::SiteId;
use wire::gateway::UrlPathHash;

use crate::watch::{Watch, with_password};

const PATH: &str = "/live?channel=1";

fn samples() -> Vec<PathBuf> {
    let home = std::env::var_os("CARGO_HOME")
        .map(PathBuf::from)
        .or_else(|| Some(std::env::home_dir()?.join(".cargo")));
    let list =
        |folder: PathBuf| std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let crates = home.into_iter().flat_map(|home| list(home.join("registry/src"))).flat_map(list);
    let retina = crates.filter(|folder| {
        folder.file_name().is_some_and(|name| name.to_string_lossy().starts_with("retina-"))
    });
    let files = retina.max().into_iter().flat_map(|folder| list(folder.join("src/client/testdata")));
    files
        .filter(|file| file.file_name().is_some_and(|name| name.to_string_lossy().contains("describe")))
        .collect()
}

/// Demands a digest login. Returns at PLAY, and fails if the filter refuses a request.
async fn camera_behind_filter(listener: TcpListener, description: &str) {
    let site = SiteId::new("shop-1").expect("a name");
    let (mut filter, mut input) = (RtspFilter::new(site.clone(), UrlPathHash::new(&site, PATH)), Vec::new());
    let (mut client, _) = listener.accept().await.expect("a client");
    while client.read_buf(&mut input).await.expect("a request") > 0 {
        let Some((request, _)) = Request::parse(&input).expect("the strict grammar") else { continue };
        let text = String::from_utf8_lossy(&input);
        filter.check(&request).unwrap_or_else(|refusal| panic!("{text}: {refusal:?}"));
        let header = |name: &str| text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
        let (status, rest) = match (header("Authorization"), text.split(' ').next().unwrap_or_default()) {
            (None, _) => {
                (401, "WWW-Authenticate: Digest realm=\"IP Camera(C1)\", nonce=\"4e6a:1f:a=\", qop=\"auth\"\r\n\r\n".into())
            }
            (_, "DESCRIBE") => (200, description.split_inclusive('\n').skip(1).collect()),
            (_, "PLAY") => return,
            _ => (200, format!("Session: 7\r\nTransport: {}\r\n\r\n", header("Transport").unwrap_or_default())),
        };
        let response = format!("RTSP/1.0 {status} X\r\n{rest}");
        ResponseReader::default()
            .feed(response.as_bytes())
            .for_each(|response| filter.handle_response(&response));
        client.write_all(response.as_bytes()).await.expect("the client reads");
        input.clear();
    }
    std::future::pending().await
}

#[tokio::test]
async fn real_cameras_are_set_up_through_a_gateway() {
    let samples = samples();
    assert!(samples.len() >= 15, "{samples:?}");
    for sample in samples {
        println!("{}", sample.display());
        let description = std::fs::read_to_string(&sample).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("rtsp://{}{PATH}", listener.local_addr().unwrap()).parse().unwrap();
        let task = CameraSessionOptions { audio: true, metadata: true, ..with_password(url, "secret") };
        let mut watch = Watch::start(task, 16);
        tokio::select! {
            biased;
            () = camera_behind_filter(listener, &description) => {}
            (_, detail) = watch.down() => {
                let upper = description.to_uppercase();
                assert!(!upper.contains(" H264/") && !upper.contains(" H265/"), "{detail}");
            }
        }
    }
}
