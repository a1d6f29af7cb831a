use wire::SiteId;
use wire::gateway::UrlPathHash;

use super::*;

const TCP: &str = "Transport: RTP/AVP/TCP;unicast;interleaved=0-1\r\n";

fn filter_for(path: &str) -> RtspFilter {
    let site = SiteId::new("shop-1").unwrap();
    RtspFilter::new(site.clone(), UrlPathHash::new(&site, path))
}

fn check(filter: &mut RtspFilter, line: &str, headers: &str) -> Option<Verdict> {
    let text = format!("{line} RTSP/1.0\r\nCSeq: 1\r\n{headers}\r\nbody");
    filter.check(&Request::parse(text.as_bytes()).ok()?.unwrap().0).ok()
}

fn respond(filter: &mut RtspFilter, response: &[u8]) {
    let mut reader = ResponseReader::default();
    for piece in response.chunks(7) {
        reader.feed(piece).for_each(|response| filter.handle_response(&response));
    }
}

#[test]
fn only_what_recording_needs_reaches_the_camera() {
    let filter = &mut filter_for("/live");
    assert_eq!(check(filter, "SETUP rtsp://cam/live/t", TCP), None, "the camera hasn't named it yet");
    let described = check(filter, "DESCRIBE rtsp://cam/live", "Require: www.onvif.org/ver20/backchannel\r\n");
    assert!(matches!(described, Some(Verdict::Forward(text)) if !text.contains("Require")));
    respond(filter, b"$\0\0\x02\n\nRTSP/1.0 200 OK\r\nContent-Length: 11\r\n\r\na=control:tRTSP/1.0 200 OK\nSession: 7;timeout=9\n\n");
    assert!(matches!(check(filter, "SETUP rtsp://cam/live/t", TCP), Some(Verdict::Setup(_))));
    assert!(matches!(check(filter, "PLAY rtsp://cam/live", "Session: 7\r\n"), Some(Verdict::Play(_))));
    assert!(matches!(check(filter, "TEARDOWN rtsp://cam/live", "Session: 7\r\n"), Some(Verdict::Forward(_))));
    assert!(matches!(check(filter, "TEARDOWN rtsp://cam/live", "Session: 6\r\n"), Some(Verdict::Reply(_))));
    for (line, headers) in [
        ("DESCRIBE rtsp://cam/other", ""),
        ("DESCRIBE rtsp://cam/live/../other", ""),
        ("DESCRIBE rtsp://cam/live?starttime=20260101", ""),
        ("DESCRIBE rtsp://cam?channel=2/live", ""),
        ("DESCRIBE rtsp://cam%2fother#/live", ""),
        ("DESCRIBE rtsp://cam/live/t", ""),
        ("DESCRIBE rtsp://cam/live", "CSeq: 2\r\n"),
        ("DESCRIBE rtsp://cam/live", "Authorization: Digest realm=\"\n\nRECORD\"\r\n"),
        ("DESCRIBE rtsp://cam/live", "Authorization: Digest uri=\"rtsp://cam/other\"\r\n"),
        ("DESCRIBE rtsp://cam/live", &format!("Authorization: Basic {}\r\n", "A".repeat(1024))),
        ("DESCRIBE rtsp://cam/live", "Authorization: Basic destination=3232235781\r\n"),
        ("DESCRIBE rtsp://cam/live", &format!("X: {}\r\n", "A".repeat(5000))),
        ("DESCRIBE rtsp://cam/live", "Transfer-Encoding: chunked\r\n"),
        ("SETUP rtsp://cam/live/other", TCP),
        (
            "SETUP rtsp://cam/live/t",
            "Transport: RTP/AVP;unicast;destination=192.168.1.5;client_port=53-54\r\n",
        ),
        ("SETUP rtsp://cam/live/t", &TCP.replace("0-1", "0-1;mode=record")),
        ("PLAY rtsp://cam/live", "Session: 6\r\n"),
        ("PLAY rtsp://cam/live", "Session: 7\r\nRange: clock=20260101T000000Z-\r\n"),
        ("SET_PARAMETER rtsp://cam/live", "Session: 7\r\nContent-Length: 4\r\n"),
        ("DESCRIBE rtsp://Content-Length:99/live", ""),
        ("SETUP rtsp://xTransport:1/live/t", TCP),
        ("DESCRIBE rtsp://cam/live", "Authorization: Digest opaque=\"content-length 99\"\r\n"),
        ("DESCRIBE rtsp://cam/live", "Authorization: Digest realm=\"x-playNow: 1\"\r\n"),
        ("DESCRIBE rtsp://cam/live", "Authorization: Digest cnonce=\"Transport: RTP/AVP\"\r\n"),
        ("ANNOUNCE rtsp://cam/live", ""),
        ("RECORD rtsp://cam/live", "Session: 7\r\n"),
        ("$\0\0\x04talk", ""),
    ] {
        assert_eq!(check(filter, line, headers), None, "{line} {headers}");
    }
}

#[test]
fn an_onvif_request_must_be_the_recorders_own() {
    let request = include_str!("../../../../tests/fuzz/seeds/gateway_requests/keyframe");
    let body = request.split_once("\r\n\r\n").unwrap().1;
    let check = |line: &str, body: &str| {
        let text = format!(
            "{line} HTTP/1.1\r\nHost: cam\r\nSOAPAction: SystemReboot\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        check_onvif(&Request::parse(text.as_bytes()).unwrap().unwrap().0, &["/onvif".into()]).ok()
    };
    assert!(
        matches!(check("POST /onvif", body), Some(Verdict::Forward(text)) if text.ends_with(body) && !text.contains("Reboot"))
    );
    for line in ["PUT /onvif", "POST /cgi-bin/reboot", "POST /onvif/../reboot", "POST /onvif?reboot"] {
        assert_eq!(check(line, body), None, "{line}");
    }
    for (own, other) in [
        ("SetSynchronizationPoint", "DeleteProfile"),
        ("</s:Body>", "<SystemReboot/></s:Body>"),
        ("</s:Envelope>", "</s:Envelope><s:Envelope/>"),
        ("?>", "?><!DOCTYPE x SYSTEM \"http://192.168.1.1/\">"),
        ("admin", "$(reboot)"),
        ("admin", "<!--"),
    ] {
        assert_eq!(check("POST /onvif", &body.replace(own, other)), None, "{other}");
    }
}

#[test]
fn a_replay_plays_only_a_period_of_the_listed_recording() {
    let site = SiteId::new("shop-1").unwrap();
    let filter = &mut RtspFilter::for_replay(site.clone(), UrlPathHash::new(&site, "/card"));
    assert_eq!(check(filter, "DESCRIBE rtsp://cam/card2", ""), None);
    assert!(check(filter, "DESCRIBE rtsp://cam/card", "").is_some());
    respond(filter, b"RTSP/1.0 200 OK\r\nSession: 7\r\n\r\n");
    let mut play =
        |range: &str| check(filter, "PLAY rtsp://cam/card", &format!("Session: 7\r\nScale: 9\r\n{range}"));
    let range = "Range: clock=20260101T000000Z-20260101T000100Z\r\n";
    let Some(Verdict::Play(text)) = play(range) else { panic!("it was refused") };
    assert!(
        text.ends_with(&format!("Session: 7\r\n{range}Require: onvif-replay\r\nRate-Control: no\r\n\r\n")),
        "{text}"
    );
    for range in
        ["", "Range: npt=0-\r\n", "Range: clock=20260101T000000Z-\r\n", &range.replace("Z\r", "Z;time=1\r")]
    {
        assert_eq!(play(range), None, "{range}");
    }
}

#[test]
fn only_a_search_tunnel_passes_a_search() {
    let text = include_str!("../../../../tests/fuzz/seeds/gateway_requests/search");
    let (request, paths) = (Request::parse(text.as_bytes()).unwrap().unwrap().0, ["/onvif".to_owned()]);
    assert!(check_search(&request, &paths).is_ok() && check_onvif(&request, &paths).is_err());
    assert!(check_search(&request, &["/other".to_owned()]).is_err());
    let other = text.replace("GetRecordingSearchResults", "SetRecordingConfiguration");
    assert!(check_search(&Request::parse(other.as_bytes()).unwrap().unwrap().0, &paths).is_err());
}

#[test]
fn every_spelling_of_a_track_passes_but_no_other_path() {
    let filter = &mut filter_for("/live");
    check(filter, "DESCRIBE rtsp://cam/live", "").unwrap();
    respond(filter, b"RTSP/1.0 200 OK\r\nContent-Length: 20\r\n\r\nm=video\na=control:/t");
    let passes = ["/live//t", "/live/t", "/t"]
        .map(|path| check(filter, &format!("SETUP rtsp://cam{path}"), TCP).is_some());
    assert_eq!(passes, [true, true, false]);
}

#[test]
fn a_report_is_written_anew_and_carries_no_text() {
    let report = |block: &[u8; 24]| [&b"$\x01\0\x24\x81\xc9\0\x07NODE"[..], block, b"MORE"].concat();
    let plain = report(&[7; 24]);
    let (passed, length) = check_report(&plain).unwrap().unwrap();
    assert_eq!(
        (length, &passed[..8], &passed[12..36]),
        (40, &b"$\x01\0\x3c\x81\xc9\0\x07"[..], &[7; 24][..])
    );
    assert!(!passed.windows(4).any(|word| word == b"NODE" || word == b"MORE"));
    assert!((0..plain.len()).all(|end| check_report(&plain[..end]).unwrap().is_none()));
    for text in [b"PAUSE * RTSP/1.0        ", b"1234567890\n1234567890123"] {
        assert!(check_report(&report(text)).unwrap().unwrap().0.starts_with(b"$\x01\0\x24\x80\xc9\0\x01"));
    }
    for other in [
        &b"$\0\0\x04talk"[..],
        b"$\0\0\x08\x80\0\0\x01talk",
        b"$\x01\0\x08\x81\xc9\0\x07NODE",
        b"$\x01\x10\0",
    ] {
        assert!(check_report(other).is_err(), "{other:?}");
    }
}
