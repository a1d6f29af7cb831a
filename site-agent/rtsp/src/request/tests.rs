use std::time::Duration;

use wire::{StreamId, UnixMicros};

use super::*;

const AT: UnixMicros = UnixMicros(1_700_000_000_000_000);

fn request(method: &str, url: &str, headers: &str) -> Request {
    let text = format!("{method} {url} RTSP/1.0\r\nCSeq: 3\r\n{headers}\r\n");
    match parse(text.as_bytes()) {
        Ok(Some((Incoming::Request(request), length))) if length == text.len() => *request,
        other => panic!("{text}: {other:?}"),
    }
}

fn target(url: &str) -> Result<Target, u16> {
    match request("DESCRIBE", url, "").action {
        Ok(Action::Describe(target)) => Ok(target),
        Ok(other) => panic!("{other:?}"),
        Err(refusal) => Err(refusal.status.into()),
    }
}

#[test]
fn times_survive_every_way_of_appending_a_track() {
    let period = Some(Period { from: AT, to: Some(AT + Duration::from_millis(1500)) });
    let query = "from=2023-11-14T23:13:20+01:00&to=1700000001.5";
    let described = target(&format!("rtsp://token:secret@[::1]:8554/shop/door?{query}")).unwrap();
    assert_eq!((described.period, described.track, &described.stream), (period, None, &None));
    assert!(!described.url.contains("secret"));
    let base = described.base(&StreamId::new("door", "main").unwrap());
    assert!(base.starts_with("rtsp://[::1]:8554/shop/door/main/from="), "{base}");
    for url in [
        format!("{base}trackID=1"),
        format!("{base}/trackID=1"),
        format!("{base}trackID=1?{query}"),
        format!("rtsp://a/shop/door/main?{query}/trackID=1"),
        format!("rtsp://a/shop/door/main/trackID=1?{query}/"),
    ] {
        let track = target(&url).unwrap();
        assert_eq!(
            (track.period, track.track, track.stream.as_deref()),
            (period, Some(1), Some("main")),
            "{url}"
        );
    }
}

#[test]
fn a_url_that_would_show_something_else_is_refused() {
    for (path, status) in [
        ("", 404),
        ("/shop", 404),
        ("/shop/door/main/more", 404),
        ("/shop/d%0Aoor", 404),
        ("/shop/door?form=1700000000", 400),
        ("/shop/door?from=yesterday", 400),
        ("/shop/door?to=1700000000", 400),
        ("/shop/door?from=1700000001&to=1700000000", 457),
    ] {
        assert_eq!(target(&format!("rtsp://a{path}")), Err(status), "{path}");
    }
}

#[test]
fn ranges_are_read_as_clients_write_them() {
    let offset = |seconds| Range::Offset { from: Duration::from_secs_f64(seconds), to: None };
    let later = Some(AT + Duration::from_millis(1250));
    for (text, range) in [
        ("npt=now-", Range::Now),
        ("npt=0.000-", offset(0.0)),
        ("0.000-", offset(0.0)),
        ("npt=0-0", offset(0.0)),
        ("npt = 1:02:03.5 -", offset(3723.5)),
        ("clock=20231114T221320Z-", Range::Clock(Period { from: AT, to: None })),
        ("clock=20231114T221320Z-20231114T221321.25Z;time=x", Range::Clock(Period { from: AT, to: later })),
    ] {
        assert_eq!(Range::read(text), Ok(range), "{text}");
    }
    for text in
        ["npt=nan-", "npt=1e300-", "smpte=0:10:00-", "clock=20231114T221320-", "clock=20231314T000000Z-"]
    {
        assert_eq!(Range::read(text).unwrap_err().status, StatusCode::InvalidRange, "{text}");
    }
    assert_eq!(clock_time(AT), "20231114T221320.000Z");
}

#[test]
fn only_offers_to_play_by_unicast_count() {
    let offers = "RTP/AVP;multicast;client_port=5000-5001, RTP/SAVP;client_port=5000-5001,\
        RTP/AVP/UDP;unicast;client_port=5000;mode=\"PLAY\",RTP/AVP/TCP;unicast;interleaved=4-5";
    let destination = transport::Destination::Unstated;
    let udp = Transport::Udp { ports: Pair { rtp: 5000, rtcp: 5001 }, destination };
    assert_eq!(
        transport::read(offers).unwrap(),
        [udp, Transport::Interleaved(Some(Pair { rtp: 4, rtcp: 5 }))]
    );
    for offer in
        ["", "RTP/AVP", "RTP/AVP;client_port=53-54", "RTP/AVP;client_port=65535", "RTP/AVP/TCP;mode=record"]
    {
        assert!(transport::read(offer).is_err(), "{offer}");
    }
}

#[test]
fn a_destination_is_the_client_s_own_address_however_it_is_written() {
    for (parameter, client, is_own) in [
        ("destination=192.0.2.7", "192.0.2.7", true),
        ("Destination=\"192.0.2.7\"", "::ffff:192.0.2.7", true),
        ("destination=::FFFF:192.0.2.7", "192.0.2.7", true),
        ("destination=[2001:DB8:0::7]", "2001:db8::7", true),
        ("destination=fe80::7%eth0", "fe80::7", true),
        ("destination=0.0.0.0", "192.0.2.7", true),
        ("destination", "192.0.2.7", true),
        ("destination=192.0.2.8", "192.0.2.7", false),
        ("destination=239.1.2.3", "192.0.2.7", false),
        ("destination=player.example", "192.0.2.7", false),
    ] {
        let offers = transport::read(&format!("RTP/AVP;unicast;{parameter};client_port=5000-5001")).unwrap();
        let [Transport::Udp { destination, .. }] = offers[..] else { panic!("{offers:?}") };
        assert_eq!(destination.is(client.parse().unwrap()), is_own, "{parameter}");
    }
}

#[test]
fn the_token_is_the_password_and_is_never_printed() {
    let request =
        request("OPTIONS", "*", "authorization: basic dG9rZW46czNjcmV0MQ==\r\nSession: 12;timeout=60\r\n");
    assert!(!format!("{request:?}").contains("s3cret"));
    assert_eq!((request.token.unwrap().reveal(), request.session.as_deref()), ("s3cret1", Some("12")));
}

#[test]
fn a_request_is_awaited_only_up_to_the_limit() {
    let mut text = b"OPTIONS * RTSP/1.0\r\nCSeq: 1\r\nUser-Agent: ".to_vec();
    text.resize(REQUEST_BYTES_MAX - 1, b'a');
    assert!(parse(&text).unwrap().is_none());
    text.extend(b"\r\n\r\n");
    assert_eq!(parse(&text).unwrap_err().status, StatusCode::RequestMessageBodyTooLarge);
    assert!(matches!(parse(b"$\x01\x00\x02abOPT"), Ok(Some((Incoming::SignOfLife, 6)))));
    assert!(parse(b"GET / HTTP/1.1\r\n\r\n").unwrap_err().reason.contains("HTTP"));
}
