use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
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
async fn a_marker_that_is_raised_while_its_folder_is_unmounted_is_not_left_in_the_mount_point() {
    let mount_point = tempfile::tempdir().unwrap();
    let bucket = Bucket::open(&StoreSettings::directory(mount_point.path())).unwrap();
    let replaced = bucket.0.backend.replace_marker(Bytes::from_static(b"{}")).await;
    assert!(matches!(replaced, Err(StoreError::NoMarker { .. })), "{replaced:?}");
    assert_eq!(fs::read_dir(mount_point.path()).unwrap().count(), 0);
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
    settings_with(dir, key, &format!("endpoint = \"http://127.0.0.1:{port}\""))
}

fn settings_with(dir: &Path, key: &str, more: &str) -> StoreSettings {
    let file = dir.join("store.toml");
    let keys = format!("access_key_id = \"{key}\"\nsecret_access_key_file = \"secret\"");
    fs::write(&file, format!("url = \"s3://footage/hub\"\n{more}\n{keys}")).unwrap();
    let (mut check, section) = loader::load::<StoreSection>(&file, std::iter::empty()).into_validator();
    section.unwrap().check(&mut check).unwrap()
}

/// A server on loopback that gives these answers in turn and then repeats the last. It reports the requests' heads.
fn answering(answers: Vec<String>) -> (u16, mpsc::Receiver<String>) {
    let (listener, (seen, heads)) = (TcpListener::bind("127.0.0.1:0").unwrap(), mpsc::channel());
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for (number, mut stream) in listener.incoming().flatten().enumerate() {
            let mut request = BufReader::new(&stream);
            let lines = (&mut request).lines().map_while(Result::ok);
            let head = lines.take_while(|line| !line.is_empty()).collect::<Vec<_>>().join("\n");
            let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
            let _ = request.read_exact(&mut vec![0; length.unwrap_or(0)]);
            let _ = seen.send(head);
            let _ = stream.write_all(answers[number.min(answers.len() - 1)].as_bytes());
        }
    });
    (port, heads)
}

/// Each of `headers` ends with a line break.
fn answer(status: u16, headers: &str, body: &str) -> String {
    format!(
        "HTTP/1.1 {status} X\r\nconnection: close\r\n{headers}content-length: {}\r\n\r\n{body}",
        body.len()
    )
}

fn error(code: &str) -> String {
    format!("<Error><Code>{code}</Code><SignatureProvided>abc</SignatureProvided></Error>")
}

fn refusing(status: u16, code: &str) -> (u16, mpsc::Receiver<String>) {
    answering(vec![answer(status, "retry-after: 60\r\n", &error(code))])
}

fn bucket_that_answers(dir: &Path, answers: Vec<String>) -> (Bucket, mpsc::Receiver<String>) {
    fs::write(dir.join("secret"), "secret").unwrap();
    let (port, heads) = answering(answers);
    (Bucket::open(&s3_settings(dir, port, "key")).unwrap(), heads)
}

#[tokio::test]
async fn every_kind_of_call_waits_as_long_as_the_server_asks_and_then_succeeds() {
    let call = async |kind: &str| {
        let dir = tempfile::tempdir().unwrap();
        let object = "etag: \"1\"\r\nlast-modified: Wed, 21 Oct 2015 07:28:00 GMT\r\n";
        let answers =
            vec![answer(503, "retry-after: 2\r\n", &error("SlowDown")), answer(200, object, "<A></A>")];
        let ((bucket, heads), began) = (bucket_that_answers(dir.path(), answers), wire::clock::now());
        let outcome = match kind {
            "put" => bucket.put("a", Bytes::from_static(b"a")).await,
            "get" => bucket.get("a").await.map(drop),
            "delete" => bucket.delete("a").await,
            "list" => bucket.list("a", None).await.map(drop),
            "versions" => bucket.histories("a").all().await.map(drop),
            _ => bucket.lock("a", &Version::default(), UnixMicros(0)).await,
        };
        assert!(outcome.is_ok(), "{kind}: {outcome:?}");
        assert!(wire::clock::since(began) >= Duration::from_secs(2), "{kind}");
        assert_eq!(heads.try_iter().count(), 2, "{kind}");
    };
    futures::future::join_all(["put", "get", "delete", "list", "versions", "lock"].map(call)).await;
}

#[tokio::test]
async fn a_long_pause_for_writes_holds_back_other_writes_and_no_reads() {
    let dir = tempfile::tempdir().unwrap();
    let answers = vec![
        answer(429, "retry-after: 60\r\n", &error("QuotaExceeded")),
        answer(404, "", &error("NoSuchKey")),
    ];
    let (bucket, heads) = bucket_that_answers(dir.path(), answers);
    for name in ["a", "b"] {
        assert!(matches!(bucket.put(name, Bytes::new()).await, Err(StoreError::Throttled { .. })));
    }
    assert_eq!(heads.try_iter().count(), 1);
    let patient = patiently(Duration::from_secs(90), bucket.put("c", Bytes::new()));
    let read = tokio::select! {
        biased;
        put = patient => panic!("it hasn't waited: {put:?}"),
        read = bucket.get("a") => read,
    };
    assert!(matches!(read, Err(StoreError::NotFound(_))), "{read:?}");
}

#[tokio::test]
async fn a_server_that_is_starting_is_asked_again_sooner_than_it_says() {
    let dir = tempfile::tempdir().unwrap();
    let answers = vec![
        answer(503, "retry-after: 60\r\n", &error("XMinioServerNotInitialized")),
        answer(200, "etag: \"1\"\r\n", ""),
    ];
    let (bucket, heads) = bucket_that_answers(dir.path(), answers);
    bucket.put("a", Bytes::new()).await.unwrap();
    assert_eq!(heads.try_iter().count(), 2);
}

#[tokio::test]
async fn an_error_after_the_status_200_is_repeated_and_never_taken_for_an_empty_listing() {
    let dir = tempfile::tempdir().unwrap();
    let late = |code| answer(200, "", &format!("\n \n{}", error(code)));
    let page = "<R><Version><Key>hub/a</Key><LastModified>2020-01-01T00:00:00Z</LastModified></Version></R>";
    let (bucket, _) =
        bucket_that_answers(dir.path(), vec![late("InternalError"), late("SlowDown"), answer(200, "", page)]);
    assert_eq!(bucket.histories("").all().await.unwrap().len(), 1);

    let (bucket, heads) = bucket_that_answers(dir.path(), vec![late("AccessDenied")]);
    assert!(bucket.put("a", Bytes::new()).await.is_err());
    assert_eq!(heads.try_iter().filter(|head| head.starts_with("PUT /footage/hub/a ")).count(), 1);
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
    settings.adopt_credentials(&s3_settings(dir.path(), port, "new"));
    assert!(matches!(bucket.get("a").await, Err(StoreError::NotFound(_))));
    let head = heads.recv().unwrap();
    assert!(head.starts_with("GET /footage/hub/a ") && head.contains("Credential=new/"), "{head}");
}

/// A proxy on loopback that leads the login `anna:right` to the server at `port`. It reports the requests' first lines.
async fn proxy_to(port: u16) -> (u16, mpsc::Receiver<String>) {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let own_port = listener.local_addr().unwrap().port();
    let (seen, requests) = mpsc::channel();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") {
                head.push(client.read_u8().await.unwrap().into());
            }
            let _ = seen.send(head.lines().next().unwrap().to_owned());
            if !head.contains("Basic YW5uYTpyaWdodA==\r\n") {
                client.write_all(b"HTTP/1.1 407 No\r\n\r\n").await.unwrap();
                continue;
            }
            let mut server = tokio::net::TcpStream::connect(("127.0.0.1", port)).await.unwrap();
            client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
            let _ = tokio::io::copy_bidirectional(&mut client, &mut server).await;
        }
    });
    (own_port, requests)
}

#[tokio::test]
async fn a_proxy_gets_a_wrong_password_once_and_a_corrected_one_reaches_an_open_bucket() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("secret"), "secret").unwrap();
    let (port, heads) = refusing(404, "NoSuchKey");
    let (proxy_port, requests) = proxy_to(port).await;
    let with_password = |password: &str| {
        let proxy = format!("proxy = \"anna:{password}@127.0.0.1:{proxy_port}\"");
        settings_with(dir.path(), "key", &format!("endpoint = \"http://store.invalid:9000\"\n{proxy}"))
    };
    let settings = with_password("wrong");
    let bucket = Bucket::open(&settings).unwrap();
    for _ in 0..2 {
        let error = bucket.get("a").await.unwrap_err().to_string();
        assert!(error.contains("can't be reached: the proxy") && error.contains("password (407)"), "{error}");
    }
    assert_eq!(Vec::from_iter(requests.try_iter()), ["CONNECT store.invalid:9000 HTTP/1.1"]);

    settings.adopt_credentials(&with_password("right"));
    assert!(matches!(bucket.get("a").await, Err(StoreError::NotFound(_))));
    let head = heads.recv().unwrap();
    assert!(head.starts_with("GET /footage/hub/a ") && head.contains("host: store.invalid:9000"), "{head}");
    assert!(!head.to_lowercase().contains("proxy-authorization"), "{head}");
}
