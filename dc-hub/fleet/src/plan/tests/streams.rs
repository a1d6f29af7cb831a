use serde_json::{Value, json};

use super::Hub;

fn fleet(url: &str, stream: &Value) -> Value {
    let settings = json!({ "site": { "cameras": { "till": { "streams": [stream] } } } });
    json!({ "fleet": { "sites": [{ "id": "a", "settings": settings, "cameras": [{ "id": "till", "url": url }] }] } })
}

#[test]
fn a_stream_must_lead_where_its_camera_does_and_is_rolled_back() {
    const MAIN: &str = "rtsps://10.0.0.5/1";
    let (mut hub, at) = (Hub::default(), |url: &str| json!({ "name": "third", "url": url }));
    for (stream, why) in [
        (at("rtsps://10.0.0.6/3"), "password sent elsewhere"),
        (at("rtsps://10.0.0.5:8322/3"), "password sent elsewhere"),
        (at("rtsp://10.0.0.5:322/3"), "password sent elsewhere"),
        (at("rtsps://10.0.0.5/3?password=x"), "seems to contain a password"),
        (json!({ "name": "main", "transport": "udp" }), "unencrypted"),
        (json!({ "name": "sub", "rate_mbit": 1 }), "no such stream"),
    ] {
        let refusal = hub.plan(&fleet(MAIN, &stream)).err().unwrap_or_default();
        assert!(refusal.contains(why), "{stream}: {refusal}");
    }
    let third = at("rtsps://10.0.0.5:322/3");
    hub.apply(&fleet(MAIN, &third));
    assert!(hub.plan(&fleet("rtsps://10.0.0.6/1", &third)).is_err(), "the stream was left behind");
    let plan = hub.apply(&fleet(MAIN, &at("rtsps://10.0.0.5/4")));
    assert!(format!("{:?}", plan.changes).contains("[third rtsps://10.0.0.5/4]"), "{:?}", plan.changes);
    hub.roll_back(None);
    assert_eq!(json!(hub.site("a").plan().resolved.site.cameras["till"].streams), json!([third]));
}
