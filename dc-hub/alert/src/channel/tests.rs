//! Mail with a real server is tested end to end.

use std::time::Duration;

use api::alerts::{AlertEvent, AlertItem};
use api::names::SiteNames;
use api::status::{ProblemKind, Severity};
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use wire::UnixMicros;

use super::*;
use crate::{HubAddresses, KnownSite, add_places};

const NAME: &str = "<b>\"Till\"</b> {id} =?utf-8?q?x?=\r\nBcc: other@example.com";

fn message(items: usize) -> AlertMessage {
    let item = AlertItem {
        key: "shop-1/till-1".into(),
        kind: ProblemKind::NotRecorded,
        reported_kind: None,
        severity: Severity::Critical,
        site: Some("shop-1".into()),
        camera: Some("till-1".into()),
        node: None,
        message: NAME.into(),
        text: String::new(),
        advice: "Check it.".into(),
        since_us: UnixMicros(1_700_000_000_000_000),
        until_us: None,
        place: Default::default(),
    };
    AlertMessage {
        id: "a-1".into(),
        event: AlertEvent::Begun,
        severity: Severity::Critical,
        subject: NAME.into(),
        at_us: item.since_us,
        items: vec![item; items],
        more: 0,
        events: Vec::new(),
        picture: None,
    }
}

#[test]
fn names_stay_text_in_headers_and_html() {
    let html = layout::html(&message(1));
    assert!(html.contains("&lt;b&gt;&quot;Till&quot;") && !html.contains("<b>"), "{html}");
    assert!(layout::text(&message(1)).ends_with("example.com\nSince 2023-11-14 22:13:20 UTC.\nCheck it.\n"));
    let letter =
        Letter { id: "a\r\nb".into(), subject: NAME.into(), text: String::new(), html, attachment: None };
    let (from, to) =
        (Recipients::mailbox("hub@example.com").unwrap(), Recipients::parse(["a@b.example"]).unwrap());
    let mail = String::from_utf8(letter.compose(&from, &to).unwrap().formatted()).unwrap();
    let head = mail.split_once("\r\n\r\n").unwrap().0;
    assert!(!head.contains("\nBcc:") && !head.contains("=?utf-8?q?x"), "{head}");
    assert!(head.contains("Message-ID: <a--b@example.com>"), "{head}");
    assert!(Recipients::parse(["a@b.example\r\nBcc: c@d.example"]).is_err());
}

#[test]
fn an_event_has_names_the_sites_time_and_links_and_webhooks_only_gain_keys() {
    let event = json!({
        "site": "shop-1", "camera": "till-1", "id": api::events::EventId(7), "source": "camera", "start": "", "end": "",
        "start_us": 1_700_000_000_000_000_i64, "end_us": 0, "ongoing": false, "match_us": 0, "kind": "line_crossing",
    });
    let events = vec![serde_json::from_value(event.clone()).unwrap()];
    let mut message = AlertMessage { event: AlertEvent::Detected, events, ..message(1) };
    let hub =
        HubAddresses { first: Some("https://a.example".into()), spare: Some("https://b.example".into()) };
    let names = SiteNames::new("shop-1", Some("Köln <b>"), &[("till-1".into(), "Tür".into())].into());
    add_places(&mut message, &hub, &|_| KnownSite {
        names: names.clone(),
        time_zone: Some("Europe/Berlin".into()),
    });

    assert_eq!(message.subject, "Event: line crossing at Köln <b>, camera Tür, 23:13:20 CET");
    let page = "/timeline?site=shop-1&camera=till-1&at=1699999998000000&span=600000000&play=1";
    let (text, html) = (layout::text(&message), layout::html(&message));
    for expected in [
        "Since 2023-11-14 23:13:20 CET (Europe/Berlin).\nCheck it.\nOpen the site: https://a.example/sites/shop-1\n",
        &format!(
            "camera Tür, 2023-11-14 23:13:20 CET (Europe/Berlin)\nPlay this moment: https://a.example{page}\n"
        ),
        &format!("another hub node: https://b.example{page}\n"),
    ] {
        assert!(text.contains(expected), "{expected}\n{text}");
    }
    let anchor = format!("<a href=\"https://a.example{}\">", page.replace('&', "&amp;"));
    assert!(html.contains(&anchor) && html.contains("Köln &lt;b&gt;") && !html.contains("<b>"), "{html}");
    assert!(layout::chat_text(&message, 0).ends_with(&format!("(Europe/Berlin) https://a.example{page}")));
    let sent = &json!(message)["events"][0];
    assert!(event.as_object().unwrap().iter().all(|(key, value)| sent[key] == *value), "{sent}");
    assert_eq!([&sent["site_name"], &sent["camera_name"]], ["Köln <b>", "Tür"]);
}

#[test]
fn names_stay_text_in_a_template() {
    let template = Template::parse(r#"{"a": ["{{subject}} {event}", 1], "{id}": "{escaped_text}"}"#).unwrap();
    let line = NAME.replace("\r\n", "  ");
    let escaped = line.replace('<', "&lt;").replace('>', "&gt;");
    let expected =
        json!({ "a": [format!("{{{line}}} begun"), 1], "{id}": format!("{escaped}\n- critical: {escaped}") });
    assert_eq!(template.fill(&message(1)), expected);
    for (wrong, cause) in [("{text}", "not JSON"), (r#"["{txt}"]"#, "{txt}"), ("[]", "always say the same")] {
        assert!(Template::parse(wrong).unwrap_err().contains(cause), "{wrong}");
    }
}

#[test]
fn a_chat_text_is_short_and_counts_what_it_leaves_out() {
    let text = layout::chat_text(&AlertMessage { more: 150, ..message(50) }, 0);
    let shown = text.lines().filter(|line| line.starts_with("- ")).count();
    assert!(text.chars().count() <= 2000 && (1..50).contains(&shown), "{text}");
    assert!(text.ends_with(&format!("And {} more.", 200 - shown)), "{text}");
}

#[test]
fn the_signature_is_that_of_standard_webhooks() {
    let key = SigningKey::parse("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap();
    let signature = key.sign("msg_p5jXN8AQM9LWM0D4loKWxJek", 1_614_265_330, br#"{"test": 2432232314}"#);
    assert_eq!(signature, "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
}

/// What a webhook makes of this answer. The connection stays open if the answer names a length.
async fn answered(answer: &str) -> Result<(), DeliveryError> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = Endpoint::parse(&format!("http://{}/T0KEN", listener.local_addr().unwrap())).unwrap();
    let (channel, message) = (Channel::Webhook(Webhook { endpoint, key: None, template: None }), message(0));
    let serve = async {
        let mut stream = BufReader::new(listener.accept().await.unwrap().0);
        let (mut request, body) = (Vec::new(), serde_json::to_vec(&message).unwrap());
        while !request.ends_with(&body) {
            assert_ne!(stream.read_until(b'}', &mut request).await.unwrap(), 0);
        }
        stream.write_all(answer.as_bytes()).await.unwrap();
        answer.contains("content-length").then_some(stream)
    };
    let to = channel.route("").addresses;
    tokio::join!(channel.send(&message, &to), serve).0.map(drop)
}

#[tokio::test]
async fn only_success_counts_and_no_error_shows_the_address() {
    assert_eq!(answered("HTTP/1.1 200 OK\r\ncontent-length: 999999999999\r\n\r\n").await, Ok(()));
    assert_eq!(answered("HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 202 Accepted\r\n\r\n").await, Ok(()));
    for (answer, cause) in [
        ("HTTP/1.1 404 /T0KEN\r\ncontent-length: 6\r\n\r\n/T0KEN", "answered 404 Not Found"),
        ("HTTP/1.1 307 Moved\r\nlocation: /T0KEN\r\ncontent-length: 0\r\n\r\n", "redirects are not followed"),
        ("220 /T0KEN ESMTP\r\n\r\n", "not valid HTTP"),
    ] {
        let error = answered(answer).await.unwrap_err();
        assert!(error.why.contains(cause) && !error.why.contains("T0KEN"), "{error}");
        assert_eq!(error.setback, Setback::ChannelRefused, "{error}");
    }
    assert_eq!(answered("").await.unwrap_err().setback, Setback::Later, "it may have arrived");
}

#[tokio::test]
async fn each_class_of_status_has_its_meaning() {
    for (statuses, setback) in [
        (&[200, 201, 202, 204, 299][..], None),
        (&[400, 409, 413, 422, 499], Some(Setback::MessageRefused)),
        (&[301, 304, 308, 401, 403, 404, 405, 410, 415, 451, 501], Some(Setback::ChannelRefused)),
        (&[408, 425, 500, 502, 503, 504, 529, 799], Some(Setback::Later)),
        (&[429], Some(Setback::TooFast)),
    ] {
        for status in statuses {
            let error = answered(&format!("HTTP/1.1 {status} X\r\n\r\n")).await.err();
            assert_eq!(error.map(|error| error.setback), setback, "{status}");
        }
    }
}

#[tokio::test]
async fn a_wait_is_read_in_each_of_its_forms() {
    let dated =
        |date: &str| format!("503 X\r\ndate: Sun, 06 Nov 1994 08:49:07 GMT\r\nretry-after: {date}\r\n\r\n");
    let telegram = r#"{"ok":false,"error_code":429,"parameters":{"retry_after":7}}"#;
    for (answer, wait_ms) in [
        ("429 X\r\nRetry-After: 30\r\n\r\n".to_owned(), Some(30_000)),
        (dated("Sun, 06 Nov 1994 08:49:37 GMT"), Some(30_000)),
        (dated("Sunday, 06-Nov-94 08:49:37 GMT"), Some(30_000)),
        (dated("Sun Nov  6 08:49:37 1994"), Some(30_000)),
        (dated("Sun, 06 Nov 1994 08:00:00 GMT"), Some(0)),
        (dated("soon"), None),
        (dated("-5"), None),
        (dated(&"9".repeat(40)), Some(Duration::MAX.as_millis())),
        (format!("429 X\r\n\r\n{telegram}"), Some(7_000)),
        ("429 X\r\n\r\n{\"retry_after\": 1.5, \"global\": false}".to_owned(), Some(1_500)),
        ("429 X\r\nretry-after: 2\r\n\r\n{\"retry_after\": 1500}".to_owned(), Some(2_000)),
        ("429 X\r\n\r\n{\"code\":42908,\"http\":429}".to_owned(), None),
    ] {
        let error = answered(&format!("HTTP/1.1 {answer}")).await.unwrap_err();
        assert_eq!(error.asked_wait.map(|wait| wait.as_millis()), wait_ms, "{answer}");
    }
    let in_an_hour = jiff::Timestamp::from_microsecond(wire::clock::wall().0 + 3_600_000_000).unwrap();
    let undated =
        format!("HTTP/1.1 413 X\r\nretry-after: {}\r\n\r\n", in_an_hour.strftime("%a, %d %b %Y %T GMT"));
    let error = answered(&undated).await.unwrap_err();
    assert!(
        error.setback == Setback::TooFast && (3000..=3600).contains(&error.asked_wait.unwrap().as_secs()),
        "{error:?}"
    );
}

#[tokio::test]
async fn chat_services_are_understood_where_their_status_misleads() {
    let teams = |status| {
        format!(
            "Webhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error {status} with ContextId x"
        )
    };
    let telegram = |text| json!({ "ok": false, "error_code": 400, "description": text }).to_string();
    for (status, body, setback) in [
        (200, "1".to_owned(), None),
        (200, teams(429), Some(Setback::TooFast)),
        (200, teams(413), Some(Setback::MessageRefused)),
        (200, teams(403), Some(Setback::ChannelRefused)),
        (200, json!({ "ok": true, "result": { "text": teams(429) + " chat not found" } }).to_string(), None),
        (400, telegram("Bad Request: message is too long"), Some(Setback::MessageRefused)),
        (400, telegram("Bad Request: chat not found"), Some(Setback::ChannelRefused)),
        (400, "invalid_payload".to_owned(), Some(Setback::MessageRefused)),
        (400, "user_not_found".to_owned(), Some(Setback::ChannelRefused)),
        (200, json!({ "ok": false, "error": "ratelimited" }).to_string(), Some(Setback::TooFast)),
    ] {
        let error = answered(&format!("HTTP/1.1 {status} X\r\n\r\n{body}")).await.err();
        assert_eq!(error.map(|error| error.setback), setback, "{status} {body}");
    }
}
