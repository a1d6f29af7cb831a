use super::*;

fn rtsp(text: &str) -> Result<(String, usize), UrlError> {
    read(text, "rtsp").map(|read| (read.value.into(), read.notes.len()))
}

#[test]
fn ordinary_spellings_are_one_url() {
    for text in
        ["RTSP://10.0.0.5/Live", " rtsp://10.0.0.5/Live\r\n", "10.0.0.5/Live", "<rtsp://10.0.0.5/Live>"]
    {
        assert_eq!(rtsp(text), Ok(("rtsp://10.0.0.5/Live".to_owned(), 0)), "{text}");
    }
    assert_eq!(rtsp("rtsp://cam_1:554/a?b=1&c"), Ok(("rtsp://cam_1:554/a?b=1&c".to_owned(), 0)));
    assert_eq!(rtsp("fd00::1"), Ok(("rtsp://[fd00::1]".to_owned(), 0)));
    assert_eq!(rtsp("rtsp://[fd00::1]:554/a@b"), Ok(("rtsp://[fd00::1]:554/a@b".to_owned(), 0)));
    assert_eq!(rtsp("rtsp://10.0.0.5/a?b=1&amp;c=2").unwrap().1, 1);
    assert_eq!(read_entered("rtsp://10.0.0.5/a?b=1&amp;c=2", "rtsp"), Err(UrlError::Escaped));
}

#[test]
fn a_padded_address_is_decimal_in_every_scheme() {
    assert_eq!(rtsp("rtsp://10.77.0.010:554/010"), Ok(("rtsp://10.77.0.10:554/010".to_owned(), 1)));
    assert_eq!(rtsp("http://192.168.001.064/"), Ok(("http://192.168.1.64/".to_owned(), 1)));
}

#[test]
fn a_mistyped_url_is_refused_with_its_cause() {
    for (text, error) in [
        ("rtsp://10.77.10/a", UrlError::NotIpv4),
        ("http://0xa.0.0.0x1/", UrlError::NotIpv4),
        ("rtsp://10,0,0,5/a", UrlError::NotIpv4),
        ("rtsp://10.0.0.300/a", UrlError::NotIpv4),
        ("rtsp://fd00::1:554/a", UrlError::Brackets),
        ("rtsp:/10.0.0.5/a", UrlError::NoHost),
        ("rtsp//10.0.0.5/a", UrlError::NoHost),
        ("", UrlError::NoHost),
        ("rtsp://10.0.0.5:65536/a", url::ParseError::InvalidPort.into()),
    ] {
        assert_eq!(rtsp(text), Err(error), "{text}");
    }
}

const PASSWORDS: [&str; 11] = [
    "Shop",
    "Shop#1",
    "2024#Shop",
    "#Shop",
    "2024/Shop",
    "24?Shop",
    "/Shop",
    "p@Shop:1%",
    "1#@Shop",
    "Shop/ü",
    "1#a=Shop",
];

#[test]
fn a_login_is_recognised_whatever_its_password_contains() {
    for password in PASSWORDS {
        for text in [format!("rtsp://admin:{password}@10.0.0.5/a"), format!("admin:{password}@cam.local:554")]
        {
            assert_eq!(rtsp(&text), Err(UrlError::Login), "{text}");
            assert!(!without_passwords(&text).contains("Shop"), "{text}");
            let split = super::split_login(&text).unwrap();
            assert_eq!((split.username, split.password), ("admin", Some(password)), "{text}");
            assert!(["rtsp://10.0.0.5/a", "cam.local:554"].contains(&split.url.as_str()), "{text}");
        }
        let line = without_secrets(&format!("camera at (rtsp://admin:{password}@10.0.0.5/a) is down"));
        assert_eq!(line, "camera at (rtsp://…@10.0.0.5/a) is down");
    }
}

#[test]
fn an_at_sign_in_a_path_is_no_login() {
    for text in [
        "rtsp://10.0.0.5:554/a@1.2",
        "rtsp://nvr/a@b.c",
        "rtsp://nvr:8000/a@1.sdp",
        "rtsp://nvr:554/a@b.c",
        "rtsp://nvr:7447/?user=a@b.c",
    ] {
        assert_eq!(rtsp(text).unwrap().0, text);
    }
    assert_eq!(without_passwords("rtsp://10.0.0.5:554/a@1"), "rtsp://10.0.0.5:554/a@1");
}

#[test]
fn what_a_release_ran_with_is_a_note() {
    let stored = |text| read_stored(text, "rtsp").map(|read| (String::from(read.value), read.notes.concat()));
    let (url, note) = stored("rtsp://admin:2024#Shop@10.0.0.5/a").unwrap();
    assert_eq!(url, "rtsp://10.0.0.5/a");
    assert!(note.contains("contains credentials") && !note.contains("Shop"), "{note}");
    assert_eq!(stored("rtsp://admin:2024#Shop@").unwrap().0, "rtsp://unknown.invalid");
    assert_eq!(stored("rtsp://127.1/a"), Ok(("rtsp://127.1/a".to_owned(), UrlError::NotIpv4.to_string())));
    assert_eq!(stored("rtsp://admin:Shop@10.0.0.5/a"), Err(UrlError::Login));
}

#[test]
fn a_login_can_be_ignored() {
    let read = read_ignoring_login("http://me:Shop@127.0.0.1:8080/a", "https").unwrap();
    assert_eq!((read.value.as_str(), read.notes.len()), ("http://127.0.0.1:8080/a", 1));
}

#[test]
fn passwords_in_paths_and_queries_are_hidden() {
    for (url, shown) in [
        ("/user=admin&password=Sh&op/#1&channel=1/x", "/user=admin&password=…&channel=1/x"),
        ("/user=admin_password=Shop_channel=1_stream=0.sdp", "/user=admin_password=…"),
        ("/x?PWD=Shop", "/x?PWD=…"),
        ("/x?auth=U2hvcA==&apikey=Shop&keyframes=1", "/x?auth=…&apikey=…&keyframes=1"),
        ("/?src=rtsp://admin:Shop@10.0.0.6/a", "/?src=rtsp://…@10.0.0.6/a"),
        ("/a?channel=1&subtype=0", "/a?channel=1&subtype=0"),
    ] {
        assert_eq!(without_secrets(&format!("rtsp://10.0.0.5{url}")), format!("rtsp://10.0.0.5{shown}"));
    }
    assert_eq!(without_passwords("rtsp://10.0.0.5/?token=Profile_1"), "rtsp://10.0.0.5/?token=Profile_1");
}

#[test]
fn a_login_is_split_off_only_where_its_end_is_certain() {
    let url = |text| super::split_login(text).map(|split| split.url);
    assert_eq!(url("rtsp://admin:a@b/c@10.0.0.5/d@e").as_deref(), Some("rtsp://10.0.0.5/d@e"));
    assert_eq!(url("rtsp://admin:a@cam.local/b@c"), None);
    assert_eq!(url("rtsp://10.0.0.5/a@b"), None);
}
