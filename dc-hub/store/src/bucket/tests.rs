use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::path::Path;
use std::sync::mpsc;

use service::config::loader;

use super::*;
use crate::settings::StoreSection;

async fn directory(dir: &Path) -> Bucket {
    let bucket = Bucket::open(&StoreSettings::directory(dir)).unwrap();
    bucket.write_marker("ours").await.unwrap();
    bucket
}

async fn names(bucket: &Bucket, prefix: &str, after: Option<&str>) -> Vec<String> {
    bucket.list(prefix, after).await.unwrap().into_iter().map(|listed| listed.name).collect()
}

#[tokio::test]
async fn a_directory_stores_lists_and_deletes() {
    let dir = tempfile::tempdir().unwrap();
    let bucket = directory(dir.path()).await;
    for name in ["a/2/y", "a/1/x", "a/2/z", "ab/1"] {
        bucket.put(name, Bytes::from_static(b"0123456789")).await.unwrap();
    }
    fs::write(dir.path().join("a/2/half#1"), "01").unwrap();
    assert_eq!(names(&bucket, "a/", None).await, ["a/1/x", "a/2/y", "a/2/z"]);
    assert_eq!(names(&bucket, "a", Some("a/2/y")).await, ["a/2/z"]);
    assert_eq!(names(&bucket, "a", Some("a/2")).await, ["a/2/y", "a/2/z"]);
    assert_eq!(bucket.get_range("ab/1", 2..5).await.unwrap(), "234");
    assert!(matches!(bucket.get_range("ab/1", 8..11).await, Err(StoreError::Damaged(_))));
    bucket.delete("a/1/x").await.unwrap();
    bucket.delete("a/1/x").await.unwrap();
    assert!(matches!(bucket.get("a/1/x").await, Err(StoreError::NotFound(_))));
    assert_eq!(bucket.folders("a").await.unwrap(), ["2"]);
    assert!(matches!(bucket.check_marker("theirs").await, Err(StoreError::OtherInstallation { .. })));
    assert_eq!((bucket.requests().puts, bucket.requests().failed), (5, 1));
}

#[tokio::test]
async fn an_unmounted_directory_is_neither_written_nor_taken_for_empty() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().join("mount");
    let bucket = Bucket::open(&StoreSettings::directory(&root)).unwrap();
    assert!(matches!(bucket.write_marker("ours").await, Err(StoreError::NoFolder { .. })));
    assert!(!root.exists());
    fs::create_dir_all(root.join("lost+found")).unwrap();
    for outcome in [
        bucket.put("a/1", Bytes::new()).await,
        bucket.get("a/1").await.map(drop),
        bucket.delete("a/1").await,
        bucket.list("a", None).await.map(drop),
        bucket.folders("a").await.map(drop),
        bucket.check_marker("ours").await,
    ] {
        assert!(matches!(outcome, Err(StoreError::NoMarker { .. })), "{outcome:?}");
    }
    assert_eq!(bucket.any_object().await.unwrap(), None);
}

fn s3_settings(dir: &Path, port: u16, key: &str) -> StoreSettings {
    let file = dir.join("store.toml");
    let keys = format!("access_key_id = \"{key}\"\nsecret_access_key_file = \"secret\"");
    fs::write(&file, format!("url = \"s3://footage/hub\"\nendpoint = \"http://127.0.0.1:{port}\"\n{keys}"))
        .unwrap();
    let (mut check, section) = loader::load::<StoreSection>(&file, std::iter::empty()).into_validator();
    section.unwrap().check(&mut check).unwrap()
}

/// A server on loopback that refuses everything in one way, and reports the requests' heads.
fn refusing(status: u16, code: &'static str) -> (u16, mpsc::Receiver<String>) {
    let (listener, (seen, heads)) = (TcpListener::bind("127.0.0.1:0").unwrap(), mpsc::channel());
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let _ = seen.send(lines.take_while(|line| !line.is_empty()).collect::<Vec<_>>().join("\n"));
            let body =
                format!("<Error><Code>{code}</Code><SignatureProvided>abc</SignatureProvided></Error>");
            let head = format!("HTTP/1.1 {status} No\r\nconnection: close\r\ncontent-length: {}", body.len());
            let _ = write!(stream, "{head}\r\n\r\n{body}");
        }
    });
    (port, heads)
}

#[tokio::test]
async fn each_refusal_of_a_server_has_its_sentence() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("secret"), "\u{feff}secret\r\n").unwrap();
    for (status, code, sentence) in [
        (404, "NoSuchKey", "has no object a/1"),
        (404, "", "can't be reached"),
        (404, "NoSuchBucket", "doesn't exist"),
        (403, "SignatureDoesNotMatch", "refuses this node's credentials"),
        (403, "AccessDenied", "read-only"),
        (503, "SlowDown", "throttling"),
        (507, "XMinioStorageFull", "is full"),
    ] {
        let bucket = Bucket::open(&s3_settings(dir.path(), refusing(status, code).0, "key")).unwrap();
        let error = bucket.get("a/1").await.unwrap_err().to_string();
        assert!(error.contains(sentence) && !error.contains("abc"), "{status} {code}: {error}");
    }
}

#[tokio::test]
async fn new_credentials_reach_an_open_bucket() {
    let dir = tempfile::tempdir().unwrap();
    let (port, heads) = refusing(404, "NoSuchKey");
    let settings = s3_settings(dir.path(), port, "old");
    let bucket = Bucket::open(&settings).unwrap();
    let error = bucket.get("a").await.unwrap_err().to_string();
    assert!(error.starts_with("store.secret_access_key_file: "), "{error}");
    assert!(heads.try_recv().is_err(), "nothing is sent without credentials");

    fs::write(dir.path().join("secret"), "secret").unwrap();
    settings.adopt_access_key(&s3_settings(dir.path(), port, "new"));
    assert!(matches!(bucket.get("a").await, Err(StoreError::NotFound(_))));
    let head = heads.recv().unwrap();
    assert!(head.starts_with("GET /footage/hub/a ") && head.contains("Credential=new/"), "{head}");
}
