//! Mail with a real server is tested end to end.

use api::alerts::{AlertEvent, AlertItem};
use api::status::{ProblemKind, Severity};
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use wire::UnixMicros;

use super::*;

const NAME: &str = "<b>\"Till\"</b> {id} =?utf-8?q?x?=\r\nBcc: other@example.com";

fn message(items: usize) -> AlertMessage {
    let item = AlertItem {
        key: "shop-1/till-1".into(),
        kind: ProblemKind::NotRecorded,
        severity: Severity::Critical,
        site: Some("shop-1".into()),
        camera: Some("till-1".into()),
        node: None,
        message: NAME.into(),
        advice: "Check it.".into(),
        since_us: UnixMicros(1_700_000_000_000_000),
        until_us: None,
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
    let text = layout::chat_text(&AlertMessage { more: 150, ..message(50) });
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

/// What a webhook makes of this answer. The connection stays open.
async fn answered(answer: &str) -> Result<(), DeliveryError> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = Endpoint::parse(&format!("http://{}/T0KEN", listener.local_addr().unwrap())).unwrap();
    let (channel, message) = (Channel::Webhook(Webhook { endpoint, key: None, template: None }), message(1));
    let serve = async {
        let mut stream = BufReader::new(listener.accept().await.unwrap().0);
        stream.read_until(b'}', &mut Vec::new()).await.unwrap();
        stream.write_all(answer.as_bytes()).await.unwrap();
        stream
    };
    tokio::join!(channel.send(&message), serve).0
}

#[tokio::test]
async fn only_success_counts_and_no_error_shows_the_address() {
    assert_eq!(answered("HTTP/1.1 200 OK\r\ncontent-length: 999999999999\r\n\r\n").await, Ok(()));
    for (answer, cause) in [
        ("HTTP/1.1 404 /T0KEN\r\ncontent-length: 6\r\n\r\n/T0KEN", "answered 404 Not Found"),
        ("HTTP/1.1 307 Moved\r\nlocation: /T0KEN\r\ncontent-length: 0\r\n\r\n", "redirects are not followed"),
        ("220 /T0KEN ESMTP\r\n\r\n", "not valid HTTP"),
    ] {
        let error = answered(answer).await.unwrap_err().to_string();
        assert!(error.contains(cause) && !error.contains("T0KEN"), "{error}");
    }
}
