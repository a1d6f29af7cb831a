//! Limited accounts try every operation of the API on a camera and a time that aren't theirs. A new operation needs a rule here.
//! Then recordings need an approval, and every kind of caller tries for the past.

use std::collections::BTreeSet;
use std::io::Read;
use std::net::TcpStream;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use holdfast_tests::player::{Player, Watch};
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, play};
use ops::client::Client;
use serde_json::{Value, json};
use testbed::rig::{Daemon, Pair, PairPlan, RtspServer, eventually, wait_until};
use tungstenite::client::IntoClientRequest;
use wire::UnixMicros;
use wire::clock::wall;

use super::four_eyes::{await_problems, require_approvals};
use super::{Sent, marked};
use crate::e2e::pair_view::{PASSWORD, access_code, log_in, sign_in};
use crate::e2e::rtsp_rights::describe;

const DESCRIPTION: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/openapi.json");
const OFFICE: &str = "/sites/shop-a/cameras/office";
const EVENT: &str = "safe_opened";

/// An account without limits gets the frames or the event through each of these, which shows that the test would find them.
const REVEALING: &str =
    "export getSegment getStill downloadExport searchEvents listEvents getEventMarks getExport listExports";
/// They lead to pictures, so they must refuse.
const REFUSING: &str = "play saveStill createExport createMaskedCopy createCaseLink";
const LIVE: &str = "watchLive getMulticastFile";
/// The socket is tried by itself, and signing out would end the test.
const APART: &str = "watchCameras signOut";
/// Their answers are searched all the same. Those that are for administrators must refuse, and need no entry.
const WITHOUT_FOOTAGE: &str = "getAbout getAuthority getAuthorityFile downloadAuthorityFile listCameras followChanges \
    getControlLog getBars listDeletions listDisks listDrills startDrill getDrill getDrillPicture stopDrill deleteExport withdrawCaseLink \
    listFetches cancelFetch getFetch listFleetRevisions getFleetStatus listGaps listHolds join openCaseLink unlockCaseLink \
    downloadFromCaseLink saveStillFromCaseLink playFromCaseLink listNodes getDrain finishOpenid startOpenid listPairs \
    planNodeFailures listProblems getReport getReportCsv listRetention getRtspServer getScrub startScrub getSession \
    unlinkOwnAccount getOwnIdentity linkOwnAccount changeOwnPassword offerSecondFactor enrolSecondFactor signIn listSilences \
    addSilence endSilence listSites removeAccessCode createAccessCode changeSite getCoverage postEvent importEvents fetchFootage \
    getSegmentHeader listSiteHolds placeHold releaseHold getLabels getBacklog getSiteScrub startSiteScrub getSiteSettings \
    explainSite getStatus storeStatus stopVerifications listVerifications verifyStore useAdminLink listAuditRecords \
    listApprovals askForApproval approve endApproval listAlarms acknowledgeAlarm renewSession shareExport listUsers listTokens";

fn has(list: &str, operation: &str) -> bool {
    list.split_whitespace().any(|listed| listed == operation)
}

/// The office's first seconds at one daemon, and all addresses that lead to them.
struct Target {
    range: (UnixMicros, UnixMicros),
    segment: String,
    job: Value,
    camera_logs: PathBuf,
}

impl Target {
    fn at(scene: &Scene, root: &Client, range: (UnixMicros, UnixMicros)) -> anyhow::Result<Self> {
        let playlist = root.download(&format!("{OFFICE}/hls.m3u8?from={}&to={}", range.0.0, range.1.0))?.1;
        let segment = std::io::read_to_string(playlist)?
            .lines()
            .find(|line| line.contains("segments/") && !line.starts_with('#'))
            .context("no segment")?
            .to_owned();
        let clips = json!([{ "camera": "office", "from_us": range.0, "to_us": range.1 }]);
        let created = root.post(
            "/sites/shop-a/exports",
            &json!({ "clips": clips, "case": { "number": "1", "reason": "-" } }),
        )?;
        let job = eventually("the case is done", PATIENCE, || {
            let job =
                root.get(&format!("/exports/{}", created["export"]["id"].as_str().context("no id")?))?;
            ensure!(job["state"] == "done", "{job}");
            Ok(job)
        })?;
        Ok(Self { range, segment, job, camera_logs: scene.rig.sites[0].camera_logs.clone() })
    }

    fn address(&self, path: &str, operation: &Value) -> String {
        if operation["operationId"] == "getSegment" {
            return format!("{OFFICE}/{}", self.segment);
        }
        let value = |name: &str| {
            Some(match name {
                "site" => "shop-a".to_owned(),
                "camera" => "office".to_owned(),
                "cameras" => "shop-a/office".to_owned(),
                "id" => self.job["id"].as_str()?.to_owned(),
                "name" => self.job["files"][0]["name"].as_str()?.to_owned(),
                "from" | "at" => self.range.0.0.to_string(),
                "to" => self.range.1.0.to_string(),
                "dry_run" => "true".to_owned(),
                _ => return None,
            })
        };
        let fill = |part: &str| match part.strip_prefix('{') {
            Some(name) => value(name.trim_end_matches('}')).unwrap_or_else(|| "1".to_owned()),
            None => part.to_owned(),
        };
        // A search that names no camera is the one that has to leave something out.
        let names = operation["parameters"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|one| one["in"] == "query" && one["name"] != "camera");
        let query = names
            .filter_map(|one| one["name"].as_str())
            .filter_map(|name| Some(format!("{name}={}", value(name)?)));
        format!("{}?{}", Vec::from_iter(path.split('/').map(fill)).join("/"), Vec::from_iter(query).join("&"))
    }

    fn body(&self, operation: &str) -> Value {
        let masking = json!({ "mode": "hide", "masks": [{ "moments": [{ "at_us": self.range.0, "edges": [0, 0, 1, 1] }] }] });
        match operation {
            "saveStill" => json!({ "at_us": self.range.0 }),
            "createCaseLink" => json!({ "recipient": "friend", "until_us": wall() + PATIENCE }),
            "createExport" | "createMaskedCopy" => {
                json!({ "cameras": ["office"], "from_us": self.range.0, "to_us": self.range.1, "masking": masking })
            }
            _ => json!({}),
        }
    }

    fn call(
        &self,
        client: &Client,
        (method, address): (&str, &str),
        operation: &str,
    ) -> anyhow::Result<Vec<u8>> {
        let answer = match method {
            "get" => {
                let (mut body, mut bytes) = (client.download(address)?.1, Vec::new());
                match operation {
                    "followChanges" => {
                        while !bytes.ends_with(b"ready") && body.by_ref().take(1).read_to_end(&mut bytes)? > 0
                        {
                        }
                    }
                    "watchLive" => _ = body.take(3000).read_to_end(&mut bytes)?,
                    _ => _ = body.read_to_end(&mut bytes)?,
                }
                return Ok(bytes);
            }
            "post" => client.post(address, &self.body(operation)),
            "put" => client.put(address, &json!({})),
            "patch" => client.patch(address, &json!({})),
            _ => client.delete(address),
        };
        Ok(answer?.to_string().into_bytes())
    }

    fn is_in(&self, answer: &[u8]) -> anyhow::Result<bool> {
        Ok(answer.starts_with(&[0xff, 0xd8])
            || [EVENT, r#""alarm":true"#].iter().any(|sign| String::from_utf8_lossy(answer).contains(sign))
            || Sent::by_office(&self.camera_logs)?.found_in(answer).iter().any(|at| *at <= self.range.1))
    }

    /// The operations that have revealed it, or haven't refused although they must.
    fn sweep(&self, client: &Client, only: Option<&str>) -> anyhow::Result<BTreeSet<String>> {
        let (description, mut open): (Value, _) =
            (serde_json::from_slice(&std::fs::read(DESCRIPTION)?)?, BTreeSet::new());
        for (path, methods) in description["paths"].as_object().context("no paths")? {
            for (method, operation) in methods.as_object().context("no methods")? {
                let id = operation["operationId"].as_str().context("no id")?;
                let must_refuse = operation["x-right"] == "administer" || has(REFUSING, id) || has(LIVE, id);
                ensure!(
                    must_refuse || [REVEALING, APART, WITHOUT_FOOTAGE].iter().any(|list| has(list, id)),
                    "{id} has no rule"
                );
                if has(APART, id) || only.is_some_and(|list| !has(list, id)) {
                    continue;
                }
                match self.call(client, (method, &self.address(path, operation)), id) {
                    Ok(answer) if self.is_in(&answer)? => open.insert(id.to_owned()),
                    Ok(_) => must_refuse && open.insert(format!("{id} answers")),
                    Err(error) => {
                        let is_denied = [" may ", "no such", "only the partner"]
                            .iter()
                            .any(|words| format!("{error:#}").contains(words));
                        has(REFUSING, id) && !is_denied && open.insert(format!("{id}: {error:#}"))
                    }
                };
            }
        }
        Ok(open)
    }
}

#[test]
fn no_operation_shows_another_camera_or_the_past_at_hub_site_or_partner() {
    try_everything(0);
}

#[test]
#[ignore = "long: the footage has to become a minute old"]
fn no_operation_shows_more_than_the_last_minute() {
    try_everything(1);
}

fn try_everything(minutes: u64) {
    let plan = PairPlan::new(vec![marked("office", 48), marked("till-1", 64)]);
    play(&plan.sites().expect("two sites"), &QUICK, |scene| {
        let rtsp = scene.rig.hubs[0].serve_rtsp()?;
        scene.rig.start_paired(Pair::FIRST)?;
        let range = (wall(), wall() + Duration::from_secs(2));
        scene.rig.sites[0].post(&format!("{OFFICE}/events"), &json!({ "kind": EVENT, "text": EVENT }))?;
        let grants = [
            ("tills", json!({ "role": "operator", "export": true, "limits": { "cameras": ["till-*"] } })),
            ("recent", json!({ "role": "operator", "export": true, "limits": { "last_minutes": minutes } })),
            ("officer", json!({ "role": "auditor" })),
        ];
        let codes = grants
            .iter()
            .map(|(user, grant)| access_code(scene, user, grant.clone(), 0))
            .collect::<anyhow::Result<Vec<_>>>()?;
        scene.await_recorded(Side::Hub, 0, range.1, 4.0)?;
        wait_until("it is old enough", PATIENCE * 2, || Ok(wall().since(range.1).as_secs() > 60 * minutes))?;

        let rig = &scene.rig;
        let mut targets = Vec::new();
        for (place, root) in [("hub", rig.hub()?), ("site", rig.site(0)?), ("partner", rig.site(1)?)] {
            let target = Target::at(scene, &root, range).context(place)?;
            // A partner has no events.
            let revealing = REVEALING.split(' ').take(if place == "partner" { 4 } else { usize::MAX });
            let found = target.sweep(&root, Some(REVEALING))?;
            ensure!(
                revealing.clone().all(|id| found.contains(id)),
                "root at the {place} gets only {found:?}"
            );
            for ((user, _), code) in grants.iter().zip(&codes) {
                let client = match (place, *user) {
                    ("hub", _) => log_in(scene, &rig.hubs[0].url(), user, PASSWORD)?,
                    ("site", _) => log_in(scene, &rig.site_http(0), user, code)?,
                    (_, "officer") => continue,
                    _ => sign_in(scene, user, code)?,
                };
                let open = Vec::from_iter(target.sweep(&client, None)?);
                ensure!(
                    open == Vec::from_iter((*user == "recent").then_some("watchLive answers")),
                    "{user} at the {place}: {open:?}"
                );
                let own = match *user {
                    "tills" => format!("/sites/shop-a/cameras/till-1/still?at={}", range.0.0),
                    "recent" if minutes > 0 => {
                        format!("{OFFICE}/still?at={}", (wall() - Duration::from_secs(20)).0)
                    }
                    "recent" => format!("{OFFICE}/still"),
                    _ => "/audit".to_owned(),
                };
                client.download(&own).map(drop).with_context(|| format!("{user} at the {place}"))?;
            }
            targets.push(target);
        }
        grants
            .iter()
            .try_for_each(|(user, grant)| try_streams(scene, &rtsp, (user, grant.clone()), range))?;
        try_four_eyes(scene, &rtsp, &targets)
    });
}

/// Only a daemon's own token and a watch token without limits get the past, and the status names the latter. `targets` are
/// those of the hub, the site and the partner. `four_eyes.rs` tries the machines that can be invited.
fn try_four_eyes(scene: &mut Scene, rtsp: &RtspServer, targets: &[Target]) -> anyhow::Result<()> {
    let [at_hub, at_site, at_partner] = targets else { bail!("three targets are needed") };
    require_approvals(&scene.rig.hubs[0])?;
    let code = access_code(scene, "manager", json!({ "role": "administrator", "export": true }), 0)?;
    let scene = &*scene;
    let hub = &scene.rig.hubs[0];
    let with = |daemon: &Daemon, secret: &str| {
        let file = scene.file(&format!("secret-{:x}", wire::clock::seed()));
        std::fs::write(&file, secret)?;
        Client::open_with_ca(&daemon.url(), &file, PATIENCE, &scene.rig.authority())
    };
    let secret = |created: Value| anyhow::Ok(created["token"].as_str().context("no token")?.to_owned());
    let everything = json!([{ "role": "administrator", "scope": "all", "export": true }]);
    // An account may have the name that the audit log gives to a node's own token.
    hub.post("/users", &json!({ "user": "root", "password": PASSWORD, "grants": everything }))?;
    let program =
        secret(hub.post("/tokens", &json!({ "name": "program", "days": 1, "grants": everything }))?)?;
    let till = json!({ "name": "till", "days": 1, "grants": [], "posts_events": "all" });
    let mut callers = vec![
        ("an administrator", log_in(scene, &hub.url(), "root", PASSWORD)?, at_hub),
        ("a site's administrator", log_in(scene, &hub.url(), "manager", PASSWORD)?, at_hub),
        ("an administrator's API token", with(hub, &program)?, at_hub),
        ("a till's API token", with(hub, &secret(hub.post("/tokens", &till)?)?)?, at_hub),
        ("a join token", with(hub, &secret(hub.post("/join-tokens", &json!({ "site": "new" }))?)?)?, at_hub),
        (
            "a site's own token",
            with(hub, &std::fs::read_to_string(scene.rig.sites[0].token_file())?)?,
            at_hub,
        ),
        ("an access code", log_in(scene, &scene.rig.site_http(0), "manager", &code)?, at_site),
        ("an access code at the partner", sign_in(scene, "manager", &code)?, at_partner),
    ];
    let mut unlimited = Vec::new();
    for (shop, target) in scene.rig.sites.iter().zip([at_site, at_partner]) {
        let add = |kind: &str, name: &str, more: &str| {
            let secret = format!("{name}-{:032x}", wire::clock::seed());
            std::fs::write(shop.config.with_file_name(name), &secret)?;
            shop.change(|text| {
                format!("{text}\n[[{kind}]]\nname = \"{name}\"\ntoken_file = \"{name}\"\n{more}\n")
            })?;
            with(shop, &secret)
        };
        let watching =
            |name, limit: &str| add("watch_token", name, &format!("sites = [\"shop-a\"]\n{limit}"));
        let wall = watching("wall", "live_only = true")?;
        callers.push(("a watch token for the tills", watching("tills", "cameras = [\"till-*\"]")?, target));
        callers.push(("an event token", add("event_token", "door", "")?, target));
        unlimited.push((watching("vms", "")?, target));
        shop.signal("HUP")?;
        eventually("the wall watches", PATIENCE, || wall.download(&format!("{OFFICE}/still")).map(drop))?;
        callers.push(("a live-only watch token", wall, target));
    }
    for (kind, client, target) in &callers {
        let mut open = target.sweep(client, Some(&format!("{REVEALING} {REFUSING}")))?;
        // A token that this daemon doesn't know is refused before any right is looked at.
        open.retain(|found| !found.contains("token is invalid") && !found.contains("rejected the token"));
        ensure!(open.is_empty(), "{kind}: {open:?}");
    }
    let (from, to) = at_hub.range;
    let replay = describe(rtsp, Some(&program), &format!("shop-a/office/main?from={}&to={}", from.0, to.0))?;
    ensure!(!replay.contains(" 200 "), "an administrator's API token replays over RTSP");
    for (client, target) in &unlimited {
        ensure!(
            target.sweep(client, Some("getSegment"))?.len() == 1,
            "a token without limits must work as released"
        );
    }
    let named =
        Vec::from_iter(scene.rig.sites.iter().map(|shop| format!("tokens tills, vms of {} replay", shop.id)));
    await_problems(&scene.rig.hub()?, "watch_token_unlimited", &[&named[0], &named[1]])
}

/// Only the hub's tokens can be limited, and RTSP takes nothing but tokens.
fn try_streams(
    scene: &Scene,
    rtsp: &RtspServer,
    (user, mut grant): (&str, Value),
    (from, to): (UnixMicros, UnixMicros),
) -> anyhow::Result<()> {
    let hub = &scene.rig.hubs[0];
    grant["scope"] = json!("all");
    let created = hub.post("/tokens", &json!({ "name": user, "days": 1, "grants": [grant] }))?;
    let token = created["token"].as_str().context("no token")?;
    let answers = |path: &str| describe(rtsp, Some(token), path).map(|line| line.contains(" 200 "));
    ensure!(!answers(&format!("shop-a/office/main?from={}&to={}", from.0, to.0))?, "{user} replays it");
    for (camera, is_allowed) in [("office", user == "recent"), ("till-1", user != "officer")] {
        let found = (answers(&format!("shop-a/{camera}/main"))?, has_tile(hub, token, camera)?);
        ensure!(found == (is_allowed, is_allowed), "{user} watches {camera}: {found:?}");
    }
    if grant["limits"]["last_minutes"] == 1 {
        let seen = Player::start(rtsp, &Watch::new(token, &format!("shop-a/office/main?from={}", from.0)))?
            .await_video(5)?;
        let log = testbed::oracle::read_log(&scene.rig.sites[0].camera_logs.join("office.log"))?;
        ensure!(
            seen.compare(&log)?.video.iter().all(|sent| sent.wall_us > to.0),
            "a replay begins too early"
        );
    }
    Ok(())
}

fn has_tile(hub: &Daemon, token: &str, camera: &str) -> anyhow::Result<bool> {
    let (stream, mut request) =
        (TcpStream::connect(hub.http())?, format!("ws://{}/api/v1/live", hub.http()).into_client_request()?);
    stream.set_read_timeout(Some(PATIENCE))?;
    request.headers_mut().insert("authorization", format!("Bearer {token}").parse()?);
    let (mut socket, _) = tungstenite::client(request, stream)?;
    socket
        .send(json!({ "type": "watch", "tile": 0, "site": "shop-a", "camera": camera }).to_string().into())?;
    for _ in 0..20 {
        let message = socket.read()?;
        if message.is_binary() || message.to_string().contains("may not") {
            return Ok(message.is_binary());
        }
    }
    bail!("neither a picture nor a refusal")
}
