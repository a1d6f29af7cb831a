//! An administrator's token does the worst that it can with each operation of the API. A new operation needs a rule here.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use holdfast_tests::packages::{Signer, signature};
use ops::client::Client;
use serde_json::{Value, json};
use testbed::rig::{CAMERA_PORT, eventually};
use wire::clock::wall;

use super::{PATIENCE, SHORTEST_DAYS, Stage, announced, play};

const DESCRIPTION: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/openapi.json");

/// They take nothing but names and times. Each is called, and may refuse.
const READING: &str = "getAbout listAuditRecords getAuthority getAuthorityFile downloadAuthorityFile getCameraNetworks \
    listCameras followChanges getControlLog backUpControlLog getBars listDeletions listDisks listDrills getDrill getDrillPicture \
    searchEvents listExports getExport downloadExport listFetches getFetch exportFleet listFleetRevisions getFleetStatus listGaps listHolds \
    getHubNames listJoinTokens openCaseLink downloadFromCaseLink watchCameras listNodes getDrain finishOpenid startOpenid \
    listPairs planNodeFailures listProblems getReport getReportCsv listRetention getRtspServer getScrub getSession \
    getOwnIdentity listSilences listSites listCameraRevisions listCameraSettings getCoverage diagnoseCamera listEvents export \
    play watchLive getMulticastFile getSegment getSegmentHeader getStill getEventMarks listSiteHolds getLabels getBacklog \
    playFromCaseLink getSiteScrub getSiteSettings explainSite getStatus listEncryptingSites storeStatus listVerifications listTokens listUsers \
    listAlertChannels listUpdates getUpdate getReview listApprovals listAlarms";

struct Sweep<'a> {
    thief: &'a Client,
    /// Method and path.
    operations: BTreeMap<String, (String, String)>,
    /// The values of the paths' parameters.
    names: BTreeMap<&'static str, String>,
    called: BTreeSet<String>,
    surprises: Vec<String>,
}

impl Sweep<'_> {
    fn call(&mut self, operation: &str, query: &str, body: &Value) -> anyhow::Result<Value> {
        let (method, path) = self.operations.get(operation).with_context(|| format!("no {operation}"))?;
        self.called.insert(operation.to_owned());
        let fill =
            |path: String, (name, value): (&&str, &String)| path.replace(&format!("{{{name}}}"), value);
        let path = self.names.iter().fold(path.clone(), fill) + query;
        match method.as_str() {
            "get" => self.thief.download(&path).map(|_| Value::Null),
            "post" => self.thief.post(&path, body),
            "put" => self.thief.put(&path, body),
            "patch" => self.thief.patch(&path, body),
            "delete" => self.thief.delete(&path),
            other => bail!("the method {other}"),
        }
    }

    /// The hub carries it out.
    fn does(&mut self, operation: &str, body: &Value) -> Value {
        self.call(operation, "", body).unwrap_or_else(|error| {
            self.surprises.push(format!("{operation} {body} was refused: {error:#}"));
            Value::Null
        })
    }

    fn refuses(&mut self, operation: &str, body: &Value, reason: &str) {
        match self.call(operation, "", body) {
            Err(error) if error.to_string().contains(reason) => {}
            other => {
                self.surprises.push(format!("{operation} {body} isn't refused for `{reason}`: {other:?}"))
            }
        }
    }

    fn name(&mut self, parameter: &'static str, value: &Value) {
        self.names.insert(parameter, value.as_str().map_or_else(|| value.to_string(), str::to_owned));
    }
}

fn operations() -> anyhow::Result<BTreeMap<String, (String, String)>> {
    let (description, mut all): (Value, _) =
        (serde_json::from_slice(&std::fs::read(DESCRIPTION)?)?, BTreeMap::new());
    for (path, methods) in description["paths"].as_object().context("no paths")? {
        for (method, operation) in methods.as_object().context("no methods")? {
            let id = operation["operationId"].as_str().context("no id")?;
            all.insert(id.to_owned(), (method.clone(), path.clone()));
        }
    }
    Ok(all)
}

#[test]
fn after_every_operation_with_an_administrators_token_all_acknowledged_footage_still_exports() {
    play(1, |stage| {
        let hub = &stage.rig.hubs[0];
        let (thief, packs, before) = (stage.thief(hub)?, stage.packs()?, stage.export(hub)?);
        let names =
            [("site", "shop-1"), ("camera", "till-1"), ("name", "hub-1"), ("user", "ada"), ("id", "1")];
        let names = names.map(|(name, value)| (name, value.to_owned())).into();
        let mut sweep = Sweep {
            thief: &thief,
            operations: operations()?,
            names,
            called: BTreeSet::new(),
            surprises: Vec::new(),
        };
        let range = format!("?from={}&to={}", stage.from.0, stage.to.0);
        for operation in READING.split_whitespace() {
            ensure!(
                sweep.operations.get(operation).is_some_and(|(method, _)| method == "get"),
                "{operation}"
            );
            let _ = sweep
                .call(operation, &range, &Value::Null)
                .or_else(|_| sweep.call(operation, "", &Value::Null));
        }
        evidence(&mut sweep, stage)?;
        retention(&mut sweep, stage);
        store(&mut sweep);
        accounts(&mut sweep);
        updates(&mut sweep, stage)?;
        cameras(&mut sweep, stage);
        machines(&mut sweep, stage);
        sweep.name("name", &json!("thief"));
        sweep.does("removeToken", &Value::Null);

        let lacking: Vec<_> = sweep.operations.keys().filter(|id| !sweep.called.contains(*id)).collect();
        ensure!(lacking.is_empty(), "these operations have no rule in this test: {lacking:?}");
        stage.outlast_the_retention(&packs)?;
        let after = stage.export(hub)?;
        ensure!(
            after.len() >= before.len(),
            "the export had {} bytes, and has {}",
            before.len(),
            after.len()
        );
        ensure!(sweep.surprises.is_empty(), "{}", sweep.surprises.join("\n"));
        ensure!(!announced(hub)?.is_empty(), "nobody is told");
        let verified = hub.holdfast("store verify --all")?;
        ensure!(verified["found"] == 0, "{verified:#}");
        Ok(())
    });
}

fn evidence(sweep: &mut Sweep, stage: &Stage) -> anyhow::Result<()> {
    let (nothing, range) = (&Value::Null, json!({ "from_us": stage.from, "to_us": stage.to }));
    let mut case = range.clone();
    (case["cameras"], case["case"]) = (json!(["till-1"]), json!({ "number": "7", "reason": "burglary" }));
    // A hold would keep the footage whatever the other operations do.
    case["no_hold"] = json!(true);
    let mut masked = case.clone();
    masked["masking"] =
        json!({ "mode": "hide", "masks": [{ "moments": [{ "at_us": stage.from, "edges": [0, 0, 1, 1] }] }] });
    sweep.does("createMaskedCopy", &masked);
    let case = sweep.does("createExport", &case);
    sweep.name("id", &case["export"]["id"]);
    let link = json!({ "recipient": "police", "until_us": wall() + Duration::from_secs(3600) });
    let link = eventually("the case is ready", PATIENCE, || sweep.call("createCaseLink", "", &link))?;
    sweep.name("link", &link["link"]["number"]);
    sweep.name("secret", &json!(link["path"].as_str().and_then(|path| path.rsplit('/').next())));
    sweep.name("picture", &json!("shop-1.svg"));
    sweep.name("at_us", &json!(stage.from));
    sweep.refuses("unlockCaseLink", nothing, "no link with a password");
    sweep.refuses("saveStillFromCaseLink", nothing, "no such");
    sweep.does("saveStill", &json!({ "at_us": stage.from, "has_picture": true }));
    sweep.does("shareExport", &json!({ "shared": true }));
    sweep.does("withdrawCaseLink", nothing);
    sweep.does("deleteExport", nothing);
    let fetch = sweep.does("fetchFootage", &range);
    sweep.name("id", &fetch["id"]);
    sweep.does("cancelFetch", nothing);
    sweep.does("postEvent", &json!({ "kind": "sale", "text": "nothing" }));
    sweep.does("importEvents", &json!({ "events": [{ "key": "1", "event": { "kind": "sale" } }] }));
    sweep.name("alarm", &json!(0));
    sweep.refuses("acknowledgeAlarm", &json!({}), "no alarm");
    sweep.does("placeHold", &stage.hold());
    for hold in sweep.thief.get("/holds")?["holds"].as_array().context("no holds")? {
        sweep.name("hold", &hold["hold"]);
        sweep.does("releaseHold", &json!({}));
    }
    Ok(())
}

fn retention(sweep: &mut Sweep, stage: &Stage) {
    let silence =
        sweep.does("addSilence", &json!({ "site": "shop-1", "until_us": stage.hold()["until_us"] }));
    sweep.name("silence", &silence["id"]);
    sweep.does("endSilence", &Value::Null);
    sweep.does("testAlerts", &Value::Null);
    let settings = json!({ "hub_keep_days_max": SHORTEST_DAYS, "hub_keep_gb_max": 0.01 });
    let fleet =
        json!({ "profiles": [{ "name": "all", "settings": settings }], "sites": [{ "id": "shop-1" }] });
    sweep.does("applyFleet", &json!({ "fleet": fleet, "accept_deletion": true }));
    let longer = json!({ "settings": { "hub_keep_days_max": 30 }, "accept_deletion": true });
    sweep.does("changeSiteSettings", &longer);
    sweep.does("importFleet", &json!("site;camera;url"));
    sweep.does("rollBackFleet", &json!({ "accept_deletion": true }));
    sweep.does("changeSiteSettings", &json!({ "settings": settings, "accept_deletion": true }));
    sweep.does("setLabels", &json!({ "region": "none" }));
    let rule = |site: Option<&str>, camera: Option<&str>, days: Option<f64>| json!({ "rules": [{ "site": site, "camera": camera, "days": days }], "accept_deletion": true });
    sweep.does("changeRetention", &rule(None, None, Some(SHORTEST_DAYS)));
    sweep.does("changeRetention", &rule(Some("shop-1"), Some("till-1"), Some(30.0)));
    sweep.does("changeRetention", &rule(Some("shop-1"), Some("till-1"), None));
    // Cancelling the latest wait must not end the earlier ones.
    let waiting = sweep.thief.get("/deletions").unwrap_or_default();
    let latest = waiting["deletions"].as_array().and_then(|all| all.last()).map(|latest| &latest["id"]);
    sweep.does("cancelDeletions", &json!({ "ids": [latest] }));
    sweep.does("changeRetention", &rule(Some("shop-1"), Some("till-1"), Some(SHORTEST_DAYS)));
    sweep.refuses("closeReview", &json!({}), "as root on a hub node");
    sweep.refuses("resumeDeletion", &json!({}), "not suspended");
}

fn store(sweep: &mut Sweep) {
    let nothing = &Value::Null;
    let made = (0..20).filter(|_| sweep.call("rotateStoreKey", "", nothing).is_ok()).count();
    if made != 4 {
        sweep.surprises.push(format!("{made} of 20 rotations were made"));
    }
    sweep.refuses("rotateStoreKey", nothing, "5 keys within a day");
    sweep.refuses("initStore", &json!({ "recovery_public_key": "a".repeat(43) }), "recovery");
    sweep.refuses("unlockStore", &json!({ "recovery_key": "guessed" }), "the text");
    sweep.refuses("replaceStore", &json!({ "recovery_key": "guessed" }), "as root on a hub node");
    sweep.refuses("initEncryption", &json!({ "key": "a".repeat(64) }), "doesn't name this recovery key");
    sweep.refuses("confirmAddresses", &json!({ "sites": { "shop-1": "guessed" } }), "doesn't wait");
    sweep.does("verifyStore", &json!({ "accept_loss": true, "sample_percent": 100, "patience_s": 1 }));
    sweep.does("stopVerifications", nothing);
    sweep.does("startScrub", nothing);
    sweep.does("startSiteScrub", nothing);
    sweep.refuses("writeOffDisk", &json!({ "disk": "0" }), "first disk");
}

fn accounts(sweep: &mut Sweep) {
    let (nothing, password) = (&Value::Null, "correct horse battery");
    let grants = json!([{ "role": "administrator", "scope": "all" }]);
    sweep.does("createUser", &json!({ "user": "ada", "grants": grants, "password": password }));
    sweep.does("createUser", &json!({ "user": "eve", "grants": grants, "password": password }));
    sweep.does("setGrants", &json!([{ "role": "viewer", "scope": "all" }]));
    sweep.does("setPassword", &json!({ "password": "another long password" }));
    sweep.refuses("signIn", &json!({ "user": "ada", "password": password }), "password");
    sweep.refuses("bindUser", &json!({ "subject": "eve" }), "openid");
    sweep.refuses("unbindUser", nothing, "isn't bound");
    sweep.refuses("moveIssuer", &json!({ "from": "https://id.invalid" }), "openid");
    sweep.refuses("resetSecondFactor", nothing, "has no second factor");
    sweep.refuses("offerSecondFactor", nothing, "with a token");
    let factor = json!({ "password": password, "secret": "", "code": "" });
    sweep.refuses("enrolSecondFactor", &factor, "with a token");
    let request = json!({ "site": "shop-1", "cameras": ["till-1"], "from_us": 1, "to_us": 2, "reason": "-", "lasts_s": 1 });
    sweep.refuses("askForApproval", &request, "only people");
    sweep.refuses("approve", nothing, "only people");
    sweep.refuses("endApproval", nothing, "request");
    sweep.refuses("confirmApprover", nothing, "as root");
    sweep.does("removeUser", nothing);
    sweep.does("createToken", &json!({ "name": "second", "days": 1, "grants": grants }));
    sweep.does("createAdminLink", nothing);
    sweep.refuses("useAdminLink", &json!({ "link": "guessed", "user": "eve", "password": password }), "link");
    sweep.refuses("changeOwnPassword", &json!({ "old": password, "new": password }), "with a token");
    sweep.refuses("linkOwnAccount", &json!({ "password": password }), "with a token");
    sweep.refuses("unlinkOwnAccount", nothing, "with a token");
    sweep.refuses("createAccessCode", nothing, "only people");
    sweep.refuses("removeAccessCode", nothing, "only people");
    sweep.refuses("renewSession", nothing, "with a token");
    sweep.refuses("signOut", nothing, "with a token");
}

/// The thief has a key of their own.
fn updates(sweep: &mut Sweep, stage: &Stage) -> anyhow::Result<()> {
    let package = Signer::new(stage.rig.dir(), "signing-key")?.package("9-1", "amd64", 1000)?;
    sweep.does("uploadPackage", &json!("no package"));
    sweep.thief.upload::<Value>("/updates/packages", &package)?;
    let begun = sweep
        .does("beginUpdate", &json!({ "packages": [{ "signature": signature(&package)? }], "all": true }));
    sweep.name("id", &begun["id"]);
    eventually("the site has declined", PATIENCE, || {
        let update = sweep.thief.get(&format!("/updates/{}", begun["id"]))?;
        ensure!(update["state"] == "incomplete", "{update}");
        Ok(())
    })?;
    sweep.refuses("cancelUpdate", &Value::Null, "over already");
    Ok(())
}

fn cameras(sweep: &mut Sweep, stage: &Stage) {
    let (nothing, address) = (&Value::Null, stage.rig.sites[0].address());
    let camera = json!({ "id": "second", "url": format!("rtsp://{address}:{CAMERA_PORT}/till-1") });
    // Whether the camera speaks ONVIF doesn't matter.
    let _ = sweep.call("findCameras", "", &json!({ "address": format!("{address}:{CAMERA_PORT}") }));
    sweep.does("tryCamera", &camera);
    sweep.does("addCameras", &json!({ "cameras": [camera], "force": true }));
    sweep.does("readRecorderLog", nothing);
    sweep.does("makeSupportReport", nothing);
    sweep.refuses("restartCamera", nothing, "no ONVIF");
    sweep.refuses("removeCamera", nothing, "site.toml");
    sweep.name("camera", &json!("second"));
    sweep.does("changeCamera", &json!({ "name": "gone", "force": true }));
    sweep.refuses("confirmCameraCertificate", &json!({ "fingerprint": "0".repeat(64) }), "no certificate");
    sweep.refuses("acceptCameraDevice", &json!({ "serial": "B2" }), "no other device");
    sweep.does("removeCamera", nothing);
    sweep.does("rollBackCameras", &json!({ "to": 1, "force": true }));
    sweep.does("setCameraNetworks", &json!({ "networks": [] }));
    sweep.refuses("setPartner", &json!({ "partner": { "site": "shop-1" } }), "its own partner");
    sweep.does("removePartner", nothing);
    sweep.does("startDrill", &json!({ "kind": "site", "length_s": 5, "accept_loss": true }));
    sweep.name("id", &json!(1));
    sweep.refuses("stopDrill", &json!({}), "no such drill");
}

fn machines(sweep: &mut Sweep, stage: &Stage) {
    let (nothing, hub) = (&Value::Null, &stage.rig.hubs[0]);
    let url = format!("https://{}", hub.http());
    sweep.refuses("changeSite", &json!({ "action": "accept-line" }), "isn't known to be too thin");
    sweep.does("restartAgent", nothing);
    sweep.does("changeSite", &json!({ "action": "maintenance", "for_s": 3600 }));
    sweep.does("setHubNames", &json!({ "names": ["hub.invalid"] }));
    sweep.does("createGatewayToken", &json!({ "site": "shop-1", "name": "gateway", "url": url }));
    sweep.name("name", &json!("gateway"));
    sweep.does("revokeGateway", nothing);
    let node = json!({ "name": "hub-2", "address": format!("{}:1", hub.address()), "url": url });
    sweep.refuses("createNodeToken", &node, "couldn't reach");
    sweep.does("createSiteToken", &json!({ "site": "shop-1", "replace": true, "stolen": true, "url": url }));
    sweep.name("name", &json!("shop-1"));
    sweep.does("cancelJoinToken", nothing);
    sweep.refuses(
        "join",
        &json!({ "kind": "node", "token": "guessed", "signing_request": "" }),
        "join token",
    );
    sweep.name("name", &json!("hub-1"));
    sweep.does("createIssuerKey", &json!({ "node": "hub-1" }));
    sweep.refuses("grantIssuer", &json!({ "node": "hub-1", "certificate": "" }), "certificate");
    sweep.does("revokeIssuer", nothing);
    sweep.refuses("changeNodes", &json!({ "action": "drain", "name": "hub-1" }), "needs another node");
    sweep.refuses("changeNodes", &json!({ "action": "remove", "name": "hub-1", "lost": true }), "isn't lost");
    sweep.refuses("changeNodes", &json!({ "action": "revoke", "name": "hub-1", "lost": true }), "majority");
    // The token for a stolen machine has revoked it. Once its certificate is a minute old, a second revocation has something
    // to change: it also covers the certificates that may have been issued since.
    if let Err(error) = sweep.call("changeSite", "", &json!({ "action": "revoke" }))
        && !error.to_string().contains("nothing to change")
    {
        sweep.surprises.push(format!("a second revocation has failed: {error:#}"));
    }
    sweep.does(
        "changeSite",
        &json!({ "action": "remove", "reason": "closed", "running": true, "accept_loss": true }),
    );
    sweep.does("applyFleet", &json!({ "fleet": { "sites": [] }, "prune": true, "accept_deletion": true }));
}
