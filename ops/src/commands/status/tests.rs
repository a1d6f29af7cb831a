//! From the status of a daemon to its problems, and to what the command prints.

use std::time::Duration;

use api::status::{AgentStatus, HubStatus, LinkMetrics, RecordedStream, ReportedStream, SiteLink, Uplink};
use serde_json::Value;

use super::*;

const NOW: UnixMicros = UnixMicros(1_700_000_000_000_000);

fn ago(seconds: u64) -> UnixMicros {
    NOW - Duration::from_secs(seconds)
}

/// A camera, as `recording` has it.
fn camera(id: &str, recorded_now: Option<bool>, by: Option<&str>, detail: Option<&str>) -> Value {
    json!({
        "id": id, "recorded_now": recorded_now, "by": by, "host": (by == Some("standby")).then_some("hub-2"),
        "since_us": ago(42), "last_recorded_us": ago(42), "cause": detail.map(|_| "some_cause"), "detail": detail,
    })
}

fn beat(stream: &str, state: &'static str, detail: &str) -> ReportedStream {
    let last_durable_us = if state == "recording" { ago(1).0 } else { 0 };
    ReportedStream {
        findings: Default::default(),
        sent_without_detector: false,
        stream: stream.into(),
        state: state.into(),
        last_durable_us,
        detail: detail.into(),
    }
}

fn hub() -> Value {
    let mut here = SiteLink::default();
    (here.connected, here.since_us, here.last_beat_us) = (true, ago(7380), ago(0));
    (here.address, here.unacked) = ("10.0.0.7:40001".into(), 3);
    here.outlook.backlog_bytes = Some(2_500_000);
    (here.live_lag_ms_p50, here.live_lag_ms_p99) = (12, 80);
    here.cameras =
        vec![beat("till-1/main", "recording", ""), beat("door/main", "refused", "401 Unauthorized")];
    let mut away = SiteLink::default();
    (away.since_us, away.last_beat_us, away.detail) = (ago(42), ago(43), "timed out".into());
    away.cameras = vec![beat("door/main", "recording", "")];
    let well = camera("till-1", Some(true), Some("site"), None);
    let refused = camera("door", Some(false), None, Some("the camera refuses the site's recorder (401)"));
    let standby = camera("door", Some(true), Some("standby"), None);
    let unknown = camera("till-1", None, None, Some("no heartbeats from the site"));
    json!({
        "role": "hub", "name": "hub-1", "software": "holdfast dc-hub 0.4.0", "commit": "5e1f07c2",
        "quorum": "a single node",
        "vault": { "id": "", "generation": 1, "ledgers": 1, "bytes": 1_340_000, "open_segments": 2, "stopped": null },
        "sites": { "shop-1": here, "shop-2": away },
        "recording": {
            "shop-1": { "authority_at_standby": null, "cameras": [well, refused] },
            "shop-2": { "authority_at_standby": "hub-2", "cameras": [standby] },
            "shop-3": { "authority_at_standby": null, "cameras": [unknown] },
        },
    })
}

fn with_stream(mut camera: Value) -> Value {
    camera["stream"] = json!("till-1/main");
    camera
}

fn site() -> Value {
    let stream = RecordedStream {
        state: "recording".into(),
        last_durable_us: Some(ago(1)),
        codecs: "avc1.64000d".into(),
        frames: 1500,
        bytes: 2_000_000,
        connects: 3,
        ..RecordedStream::default()
    };
    let line = LinkMetrics {
        congestion: "holdfast".into(),
        rate_bps: 5_250_000,
        rtt_us: 43_700,
        queue_us: 4_100,
        loss_ppm: 1_200,
        backlog_bps_max: Some(2_000_000),
        ..LinkMetrics::default()
    };
    let link = Uplink {
        connected: true,
        since_us: ago(60),
        hub: "10.0.0.1:7443".into(),
        line: Some(line),
        ..Uplink::default()
    };
    json!({
        "role": "site", "site": "shop-1", "name": "Shop 1", "software": "holdfast site-agent 0.1.0",
        "origin": "", "archive": { "ledgers": 2, "bytes": 999, "stopped": null },
        "hub": "hub.example:7443", "uplink": link, "streams": { "till-1/main": stream },
        "recording": { "shop-1": { "cameras": [with_stream(camera("till-1", Some(true), Some("site"), None))] } },
    })
}

/// Diagnoses a status of which only the members that matter are given.
fn read(value: &Value) -> Status {
    fn merge(base: &mut Value, given: &Value) {
        match given.as_object().filter(|_| base.is_object()) {
            Some(members) => members.iter().for_each(|(name, member)| merge(&mut base[name], member)),
            None => *base = given.clone(),
        }
    }
    let hub = HubStatus {
        vault: Some(Default::default()),
        holds: Some(Default::default()),
        ..HubStatus::default()
    };
    let mut status = if value["role"] == "hub" { json!(hub) } else { json!(AgentStatus::default()) };
    merge(&mut status, value);
    serde_json::from_value::<Status>(status).unwrap().diagnosed(NOW)
}

fn printed(status: &Status) -> String {
    super::describe(status, &View { at: "http://127.0.0.1:8080", clock: Clock::utc(NOW), colours: false })
}

fn describe(value: &Value) -> (String, Vec<String>) {
    let status = read(value);
    (printed(&status), status.problems().iter().map(|problem| problem.message.clone()).collect())
}

#[test]
fn sites_that_have_not_joined_are_counted_with_their_next_steps_and_are_no_problem() {
    let next = |step: &str, name: &str| json!({ "step": step, "detail": "", "labels": { "name": name }, "waiting_cameras": 2 });
    let next_steps =
        json!({ "bonn": next("invite", "Bonn"), "koeln-sued": next("allow_network", "Köln Süd") });
    let rollout =
        json!({ "joined": 1, "total": 200, "next_steps": next_steps, "omitted": { "invite": 198 } });
    let (text, problems) = describe(&json!({ "role": "hub", "rollout": rollout }));
    let expected = "\
SITE        NAME      NEXT STEP
koeln-sued  Köln Süd  let a standby reach its cameras with `holdfast site allow koeln-sued RANGE`
bonn        Bonn      get its join command with `holdfast fleet invite --output join.csv`
…                     the same for 198 more sites; --all lists them

no problems so far: 1 of 200 joined
";
    assert!(text.contains("sites   1 of 200 joined\n") && text.ends_with(expected), "{text}");
    assert!(problems.is_empty(), "{problems:?}");
}

#[test]
fn a_hub_shows_its_sites_and_their_cameras() {
    let (text, problems) = describe(&hub());
    let expected = "\
hub     hub-1 at http://127.0.0.1:8080, holdfast dc-hub 0.4.0 (5e1f07c2)
voting  a single node
runs    not known: 3 sites
vault   1.3 MB of footage on this node

SITE    CONNECTION        FOR  LAST HEARD  BACKLOG  DELAY  VERSION  DETAIL
shop-1  connected   2 h 3 min         0 s   2.5 MB  12 ms  ?        from 10.0.0.7:40001
shop-2  OFFLINE          42 s        43 s        –      –  ?        timed out

CAMERA         RECORDED NOW?
shop-1/till-1  recorded by the site
shop-1/door    NOT RECORDED since 22:12:38 UTC (42 s): the camera refuses the site's recorder (401)
shop-2/door    recorded by standby hub-2 since 22:12:38 UTC (42 s)
shop-3/till-1  unknown since 22:12:38 UTC (42 s): no heartbeats from the site

! camera shop-1/door is NOT RECORDED
! camera shop-2/door is recorded by standby hub-2; site shop-2 is disconnected
! camera shop-3/till-1 has an unknown recording state
";
    assert_eq!(text, expected, "\n{text}");
    let full = [
        "camera shop-1/door is NOT RECORDED: the camera refuses the site's recorder (401)",
        "camera shop-2/door is recorded by standby hub-2",
        "camera shop-3/till-1 has an unknown recording state: no heartbeats from the site",
        "site shop-2 is disconnected: timed out",
    ];
    assert_eq!(problems, full);
}

#[test]
fn names_stand_beside_the_ids_and_scripts_keep_the_ids() {
    let mut value = hub();
    value["names"] = json!({ "shop-1": { "site": "Köln Süd", "cameras": { "door": "Tür" } } });
    let (text, problems) = describe(&value);
    for expected in [
        "\nshop-1  Köln Süd  connected",
        "\nshop-1/door    Köln Süd, Tür  NOT RECORDED",
        "\n! camera Tür at Köln Süd is NOT RECORDED\n",
    ] {
        assert!(text.contains(expected), "{expected}\n{text}");
    }
    assert!(problems[0].starts_with("camera shop-1/door is"), "{problems:?}");
}

#[test]
fn an_outdated_site_is_marked_and_counted() {
    let mut value = hub();
    value["sites"]["shop-1"]["version"] = json!("0.0.9");
    value["sites"]["shop-1"]["outdated"] = json!(true);
    value["sites"]["shop-2"]["version"] = json!("0.1.0");
    let (text, _) = describe(&value);
    for expected in [
        "runs    0.1.0: 1 site; 0.0.9 (OUTDATED): 1 site; not known: 1 site\n",
        "12 ms  0.0.9 (OUTDATED)  from",
        "! 1 site runs an outdated version\n",
    ] {
        assert!(text.contains(expected), "{expected}\n{text}");
    }
}

#[test]
fn json_output_has_the_fields_that_scripts_use() {
    let mut value = hub();
    value["sites"]["shop-2"]["clock_offset_us"] = json!(7_200_000_000_i64);
    let output: Value = serde_json::from_str(&script::to_json(read(&value), "").unwrap()).unwrap();
    let sites = &output["sites"];
    let ids: Vec<_> = sites.as_array().unwrap().iter().map(|site| site["id"].as_str().unwrap()).collect();
    assert_eq!(ids, ["shop-1", "shop-2", "shop-3"]);
    let of = |site: usize, camera: usize| {
        let camera = &sites[site]["cameras"][camera];
        ["id", "recorded_now", "by", "since", "cause"].map(|key| camera.get(key).unwrap().clone())
    };
    let since = json!("2023-11-14T22:12:38.000000Z");
    let null = Value::Null;
    assert_eq!(of(0, 0), [json!("till-1"), json!(true), json!("site"), since.clone(), null.clone()]);
    assert_eq!(of(0, 1), [json!("door"), json!(false), null.clone(), since.clone(), json!("some_cause")]);
    assert_eq!(of(1, 0), [json!("door"), json!(true), json!("standby"), since.clone(), null.clone()]);
    assert_eq!(of(2, 0), [json!("till-1"), null.clone(), null.clone(), since, json!("some_cause")]);
    assert_eq!((&sites[0]["clock_offset_s"], &sites[1]["clock_offset_s"]), (&null, &json!(7200.0)));
    let problems = output["problems"].as_array().unwrap();
    let kinds: Vec<_> = problems.iter().map(|problem| problem["kind"].as_str().unwrap()).collect();
    assert_eq!(kinds, ["not_recorded", "standby_records", "unknown", "clock_off", "site_away"]);
    let expected = json!({
        "site": "shop-2", "camera": "door", "kind": "standby_records",
        "message": "camera shop-2/door is recorded by standby hub-2",
    });
    for (key, value) in expected.as_object().unwrap() {
        assert_eq!(problems[1][key], *value);
    }
}

#[test]
fn many_cameras_with_the_same_problem_take_one_line() {
    let mut value = hub();
    let down = |n: usize| camera(&format!("cam-{n}"), Some(false), None, Some("the site's recorder is down"));
    value["recording"] = json!({
        "shop-1": { "cameras": (0..30).map(down).collect::<Vec<_>>() },
        "shop-4": { "cameras": vec![camera("till-1", Some(true), Some("site"), None); 16] },
    });
    let (text, problems) = describe(&value);
    assert!(text.contains("\nshop-4         all 16 cameras recorded by the site\n"), "{text}");
    assert!(
        text.contains(
            "\nshop-1/cam-29  NOT RECORDED since 22:12:38 UTC (42 s): the site's recorder is down\n"
        )
    );
    assert!(
        text.contains("\n! 30 cameras of site shop-1 are NOT RECORDED\n! site shop-2 is disconnected\n"),
        "{text}"
    );
    assert_eq!(problems.len(), 31);
}

#[test]
fn an_unknown_recording_state_is_a_problem() {
    let mut value = hub();
    value["recording"] = json!({});
    let (_, problems) = describe(&value);
    let unknown = "recording state of site shop-1 is not known yet: it has just connected";
    assert_eq!(problems, [unknown, "site shop-2 is disconnected: timed out"]);
}

#[test]
fn a_standby_that_keeps_authority_needs_attention_though_the_site_records() {
    let mut value = hub();
    let well = camera("till-1", Some(true), Some("site"), None);
    value["recording"] = json!({ "shop-1": { "authority_at_standby": "hub-2", "cameras": [well] } });
    let (_, problems) = describe(&value);
    assert!(problems[0].starts_with("standby hub-2 is still in charge of site shop-1: "), "{problems:?}");
}

#[test]
fn a_camera_that_its_standby_could_not_record_is_a_problem() {
    let camera = |says: &str, needs_attention| json!({ "description": says, "needs_attention": needs_attention, "tried_us": null, "worked_us": null, "detail": null });
    let mut value = hub();
    value["standby_cameras"] = json!({
        "shop-1/till-1": camera("protected", false),
        "shop-1/door": camera("NOT protected: the camera rejects the username or password", true),
        "shop-2/door": camera("NOT protected: its address is in no range", true),
    });
    value["unprotected"] = json!({ "shop-2": "[[standby.allow]]" });
    let (_, problems) = describe(&value);
    let of_standbys: Vec<_> = problems.iter().filter(|problem| problem.contains("protected")).collect();
    assert_eq!(of_standbys.len(), 2, "one of the site, one of the camera: {problems:?}");
    assert_eq!(
        of_standbys[1],
        "camera shop-1/door is NOT protected: the camera rejects the username or password"
    );
}

#[test]
fn pending_holds_are_shown_with_the_sites_they_wait_for() {
    let mut value = hub();
    value["holds"] = json!({ "in_force": 3, "pending": 1, "releasing": 0, "not_confirmed_by": ["shop-2"] });
    value["vault"]["retention"] =
        json!({ "kept_bytes": 1_200_000, "holds": 3, "stuck": false, "detail": "" });
    let (text, problems) = describe(&value);
    let expected = "\nheld    3 holds, 1.2 MB here, 1 PENDING: not confirmed by shop-2\n";
    assert!(text.contains(expected), "{text}");
    assert_eq!(problems.len(), 4, "what is pending is no fault by itself");
    let mut value = site();
    let full = "the disk is getting full, and nothing may be deleted: 3 MB are under holds, see `holdfast hold list`";
    value["archive"]["retention"] =
        json!({ "kept_bytes": 3_000_000, "holds": 1, "stuck": true, "detail": full });
    value["holds"] = json!({ "trouble": "write holds.json: no space left" });
    let (text, problems) = describe(&value);
    assert!(text.contains("\nheld     1 hold, 3.0 MB\n"), "{text}");
    assert_eq!(problems, [full, "holds are not safe: write holds.json: no space left"]);
}

#[test]
fn absent_sites_silent_sites_and_a_stopped_vault_are_problems() {
    let mut value = hub();
    value["sites"]["shop-2"]["connected"] = true.into();
    value["recording"]["shop-6"] = json!({ "vault_here": true, "cameras": [] });
    value["only_footage"] = json!(["shop-1", "shop-3", "shop-5"]);
    let (_, problems) = describe(&value);
    let silent = "site shop-2 is connected, but has sent no heartbeat for 42 s".to_owned();
    assert!(problems.contains(&silent), "{problems:?}");
    let away = |site: &str| {
        problems.contains(&format!("site {site} is disconnected: not connected since the hub started"))
    };
    assert!(away("shop-5") && away("shop-6"), "{problems:?}");
    assert!(!away("shop-3"), "its vault is elsewhere");
    value["vault"]["stopped"] = "write: no space left".into();
    let (text, problems) = describe(&value);
    assert!(
        text.contains("\nSTOPPED  write: no space left\n") && text.contains("\n! the vault has stopped\n"),
        "{text}"
    );
    assert!(problems.contains(&"the vault has stopped: write: no space left".to_owned()), "{problems:?}");
}

#[test]
fn connections_over_tcp_are_shown() {
    let (mut hub, mut site) = (hub(), site());
    (hub["sites"]["shop-1"]["transport"], hub["nodes_over_tcp"]) = (json!("tcp"), json!(["hub-2"]));
    site["uplink"]["transport"] = json!("tcp");
    for (status, line) in
        [(&hub, "from 10.0.0.7:40001"), (&hub, "hub-2 connected"), (&site, "(10.0.0.1:7443)")]
    {
        let (text, _) = describe(status);
        assert!(
            text.contains(&format!("{line}, over TCP because UDP is blocked, slower or switched off\n")),
            "{text}"
        );
    }
}

#[test]
fn a_site_shows_its_cameras_and_its_link() {
    let (text, problems) = describe(&site());
    let expected = "\
site     shop-1 (Shop 1) at http://127.0.0.1:8080, holdfast site-agent 0.1.0
archive  999 B of footage
hub      connected for 1 min to hub.example:7443 (10.0.0.1:7443)
sent     0 B live and 0 B of backlog; 0 pieces not confirmed by the hub yet
link     5.2 Mbit/s, round trip 43 ms with 4 ms of queueing, 0.1 % packet loss, backlog limited to 2.0 Mbit/s
delay    usually 0 ms, rarely over 0 ms

CAMERA         RECORDED NOW?
shop-1/till-1  recorded by the site

STREAM       STATE      LAST FRAME  FRAMES   BYTES  CODECS       VIDEO  DETAIL
till-1/main  recording   1.0 s ago    1500  2.0 MB  avc1.64000d         2 reconnects

all is well
";
    assert_eq!(text, expected, "\n{text}");
    assert_eq!(problems, [""; 0]);
    let mut value = site();
    value["uplink"]["connected"] = false.into();
    value["uplink"]["detail"] = "no answer".into();
    value["streams"]["till-1/sub"] = value["streams"]["till-1/main"].clone();
    value["streams"]["till-1/sub"]["state"] = "down".into();
    let down = with_stream(camera("till-1", Some(false), None, Some("the camera does not answer")));
    value["recording"]["shop-1"]["cameras"] = json!([down]);
    let (_, problems) = describe(&value);
    let expected = [
        "camera shop-1/till-1 is NOT RECORDED: the camera does not answer",
        "the hub hub.example:7443 is not connected: no answer",
        "stream till-1/sub is not recorded, it is down",
    ];
    assert_eq!(problems, expected);
    // Without a hub there is nothing to be connected to.
    value["hub"] = Value::Null;
    assert_eq!(describe(&value).1.len(), 2);
}

#[test]
fn an_invalid_status_is_not_shown() {
    for value in [json!({ "role": "other" }), json!({ "software": "test" }), json!([])] {
        assert!(serde_json::from_value::<Status>(value.clone()).is_err(), "{value}");
    }
}

#[test]
fn expiring_certificates_are_problems_but_removed_sites_are_not() {
    let warning = "the certificate of site shop-1 expires in 6 days";
    let certificates = json!([
        { "holder": "site shop-1", "expires_us": 0, "warning": warning },
        { "holder": "authority", "expires_us": 0, "warning": null },
    ]);
    for mut answer in [hub(), site()] {
        let before = describe(&answer).1;
        answer["certificates"] = certificates.clone();
        let after = describe(&answer).1;
        assert_eq!(after.iter().filter(|problem| !before.contains(problem)).collect::<Vec<_>>(), [warning]);
    }
    let mut answer = hub();
    answer["removed"] = json!({ "shop-9": { "at": 0, "by": "ada", "reason": "closed" } });
    answer["only_footage"] = json!(["shop-8", "shop-9"]);
    let (_, problems) = describe(&answer);
    assert!(problems.iter().any(|problem| problem.contains("shop-8")), "{problems:?}");
    assert!(!problems.iter().any(|problem| problem.contains("shop-9")), "{problems:?}");
}

#[test]
fn a_brief_status_counts_healthy_sites_and_keeps_every_problem() {
    let mut value = hub();
    let well = json!({ "cameras": vec![camera("till-1", Some(true), Some("site"), None); 2] });
    (0..50).for_each(|number| value["recording"][format!("well-{number}")] = well.clone());
    let Status::Hub(mut hub) = read(&value) else { panic!("a hub") };
    hub.shorten();
    let text = printed(&Status::Hub(hub));
    let summary = "No problems at 50 sites with 100 cameras; --all lists them.\n";
    assert!(text.contains(summary), "{text}");
    assert_eq!(
        text.replace(summary, "").replace("not known: 53 sites", "not known: 3 sites"),
        describe(&self::hub()).0
    );
}

#[test]
fn a_restricted_status_hides_other_sites_and_the_node_but_not_a_lost_majority() {
    let mut value = hub();
    value["vault"]["stopped"] = "write /vault: no space left".into();
    value["control_log"] = json!({ "no_majority": true });
    let Status::Hub(mut hub) = read(&value) else { panic!("a hub") };
    hub.restrict(&|site| site == "shop-1");
    let kinds: Vec<_> = hub.problems.iter().map(|problem| problem.kind).collect();
    assert_eq!(json!(kinds), json!(["not_recorded", "no_majority"]));
    let text = json!(hub).to_string();
    assert!(["shop-2", "shop-3", "/vault"].iter().all(|hidden| !text.contains(hidden)), "{text}");
}

#[test]
fn hub_and_site_both_warn_of_an_expected_loss() {
    let (mut hub, mut site, at) = (hub(), site(), NOW + Duration::from_secs(7200));
    hub["sites"]["shop-1"]["outlook"]["first_loss_us"] = json!(at);
    site["forecast"] = json!([{ "stream": "till-1/main", "from": 0, "to": 1, "segments": 1, "bytes": 5, "at": at, "why": "room" }]);
    for (text, _) in [describe(&hub), describe(&site)] {
        assert!(
            text.contains("shop-1 will be deleted before it is sent to the hub, beginning in 2 h"),
            "{text}"
        );
    }
}

#[test]
fn hub_and_site_both_say_that_a_thin_line_is_losing_footage() {
    let load = json!({ "measured_bps": 250_000, "wanted_bps": 1_000_000, "cameras": 1 });
    let line = json!({ "needs_attention": true, "load": load });
    let deleted = NOW - Duration::from_secs(20);
    let mut hub = hub();
    hub["lines"] = json!({ "shop-1": line });
    hub["sites"]["shop-1"]["outlook"]["first_loss_us"] = json!(deleted);
    let mut site = site();
    site["line"] = line;
    site["archive"]["retention"]["last_loss_us"] = json!(deleted);
    let next = NOW + Duration::from_secs(40);
    site["forecast"] = json!([{ "stream": "till-1/main", "from": 0, "to": 1, "segments": 1, "bytes": 5, "at": next, "why": "room" }]);
    for (text, _) in [describe(&hub), describe(&site)] {
        assert!(
            text.contains("too thin for its cameras, and footage of site shop-1 is being LOST"),
            "{text}"
        );
    }
}

#[test]
fn detectors_are_listed_with_what_they_say() {
    let detector = json!({ "source": "module:motion", "state": "failing", "detail": "it \u{1b}[2Jhangs", "tamper": "covered" });
    let (mut site, mut hub) = (site(), hub());
    assert_eq!(detectors::describe(&read(&site), false), "");
    site["streams"]["till-1/main"]["detectors"] = json!([detector]);
    hub["sites"]["shop-2"]["cameras"][0]["detectors"] = json!([detector]);
    hub["standby_detectors"] = json!({ "shop-2/door": [detector] });
    for (status, row) in
        [(read(&site), "till-1/main module:motion site"), (read(&hub), "shop-2/door module:motion standby")]
    {
        let text = detectors::describe(&status, false);
        let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(words.contains(&format!("DETAIL {row} failing tamper: covered; it ")), "{text}");
        assert!(!text.contains('\u{1b}'), "{text}");
        let found = status.problems().iter().filter(|problem| problem.message.contains("module motion"));
        assert_eq!(found.count(), 2);
    }
}

#[test]
fn each_camera_says_whether_its_card_works_and_how_far_back() {
    let mut value = hub();
    let card = |state, detail| json!({ "state": state, "oldest_us": ago(273_600), "clock_offset_us": 420_000_000, "detail": detail });
    value["sites"]["shop-1"]["cameras"][0]["card"] = card("working", "");
    value["sites"]["shop-1"]["cameras"][1]["card"] = card("failing", "it has stopped");
    value["sites"]["shop-2"]["cameras"][0]["card"] = card("working", "of a site that is away");
    let (text, _) = describe(&value);
    let expected = "
CARD OF        STATE                DETAIL
shop-1/till-1  works, 3 d 4 h back  the camera's clock is 7 min ahead
shop-1/door    FAILING              it has stopped; the camera's clock is 7 min ahead

";
    assert!(text.contains(expected) && text.contains("! the card of camera shop-1/door fails\n"), "{text}");
    let json: Value = serde_json::from_str(&script::to_json(read(&value), "").unwrap()).unwrap();
    assert_eq!(json["cards"]["shop-1/till-1"], card("working", ""));
}

#[test]
fn a_camera_that_the_partner_records_is_not_shown_as_lost() {
    let mut value = hub();
    let camera = api::pairs::PairedCamera { id: "door".into(), at_partner: Some(true), ..Default::default() };
    let (site, partner) = ("shop-1".into(), "shop-9".into());
    value["pairs"] = json!([Pair { site, partner, cameras: vec![camera], ..Pair::default() }]);
    let (text, _) = describe(&value);
    for expected in [
        "shop-1/door    recorded by partner shop-9; at the site: the camera refuses",
        "\nshop-1  shop-9         1  main",
        "! only partner shop-9 is known to record camera shop-1/door\n",
    ] {
        assert!(text.contains(expected) && !text.contains("NOT RECORDED"), "{expected}\n{text}");
    }
}
