//! An approved case of a camera whose keyframes are ten seconds apart.

use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use access::{
    AccountCommand, Accounts, ApprovalCommand, ApprovalRequest, ApprovalRequired, ApprovalRule, Caller,
    Grant, Role, Scope, UserName,
};
use api::footage::Job;
use media::VideoCodec;
use media::proof::Verdict;
use serde_json::{Value, json};
use serve::{Authenticator, Credentials};

use super::workshop::Workshop;
use crate::clip::{Clip, SECONDS};
use crate::scene::{A, Scene, Server, at, site};
use crate::verifiers::verify_export_with;
use crate::viewing_copies::finished;

/// The only keyframe within it is at second 10. The camera shows grey during this time, and white before and after.
const APPROVED: (f64, f64) = (2.5, 11.5);

struct Approved(Caller);

impl Authenticator for Approved {
    fn caller(&self, _: &Credentials) -> Option<Caller> {
        Some(self.0.clone())
    }
}

fn approved() -> Approved {
    let [gus, wim] = ["gus", "wim"].map(|name| UserName::new(name).unwrap());
    let grants = vec![Grant::new(Role::Viewer, Scope::All, true)];
    let mut accounts = Accounts::default();
    let mut apply = |command| accounts.apply(wire::clock::wall(), &command).unwrap();
    for user in [gus.clone(), wim.clone()] {
        let password = serde_json::from_str("\"$argon2id$\"").unwrap();
        apply(AccountCommand::CreateUser { user, grants: grants.clone(), password });
    }
    let rule = ApprovalRule { required_for: ApprovalRequired::Recordings, approvers: [wim.clone()].into() };
    let request = ApprovalRequest {
        site: site(),
        cameras: ["till-1".to_owned()].into(),
        from_us: at(APPROVED.0),
        to_us: at(APPROVED.1),
        reason: "theft".to_owned(),
        export: true,
        lasts_s: 3600,
    };
    for command in [
        ApprovalCommand::SetRule { node: 1, rule },
        ApprovalCommand::ConfirmApprover { user: wim.clone() },
        ApprovalCommand::Ask { id: "1".to_owned(), user: gus, request },
        ApprovalCommand::Approve { id: "1".to_owned(), by: wim },
    ] {
        apply(AccountCommand::Approvals(command));
    }
    Approved(Caller::new("gus", &grants, Arc::new(accounts)))
}

fn order((from, to): (f64, f64)) -> Value {
    json!({ "cameras": ["till-1"], "from_us": at(from), "to_us": at(to), "case": { "number": "7", "reason": "theft" } })
}

/// With the path of a link to it.
async fn make(server: &Server, route: &str, order: &Value) -> (Job, String) {
    let created = server.post(&format!("/api/v1/sites/shop-7/{route}"), order).await.json();
    let job = finished(server, created["export"]["id"].as_str().unwrap_or_else(|| panic!("{created}"))).await;
    let link = json!({ "recipient": "police", "until_us": wire::clock::wall() + Duration::from_secs(3600) });
    let link = server.post(&format!("/api/v1/exports/{}/links", job.id), &link).await.json();
    (job, link["path"].as_str().unwrap_or_else(|| panic!("{link}")).to_owned())
}

/// How many of a video's frames are grey, and how many white.
fn grey_and_white(server: &Server, link: &str, name: &str) -> (usize, usize) {
    let url = server.url(&format!("{link}/videos/{name}"));
    let one_pixel = ["-vf", "crop=16:16:0:0,scale=1:1", "-pix_fmt", "gray", "-f", "rawvideo", "-"];
    let mut ffmpeg = Command::new("ffmpeg");
    let frames =
        ffmpeg.args(["-v", "error", "-i", &url, "-fps_mode", "passthrough"]).args(one_pixel).output();
    let frames = frames.unwrap().stdout;
    let count =
        |shades: std::ops::RangeInclusive<u8>| frames.iter().filter(|shade| shades.contains(shade)).count();
    (count(80..=189), count(190..=255))
}

#[tokio::test(flavor = "multi_thread")]
async fn an_approved_case_has_all_approved_pictures_and_no_other_and_says_what_its_original_lacks() {
    let scene = Scene::empty().await;
    let Workshop { ours, .. } = Workshop::open().await;
    scene.archive.set_signer(ours.recorder.signer.clone());
    let source = format!(
        "color=gray:320x180:25:d={SECONDS},drawbox=c=white:t=fill:enable='not(between(t,{},{}))'",
        APPROVED.0, APPROVED.1
    );
    let mut a = scene.open(A, 0.0).await;
    scene.record(A, &mut a, &Clip::with_keyframes(VideoCodec::H264, &source, (320, 180), 0, 250), 0.0).await;
    let server = scene.serve_with(|routes| routes.authenticator = Arc::new(approved())).await;

    let (job, link) = make(&server, "exports", &order(APPROVED)).await;
    let original = &job.files[0];
    assert_eq!(grey_and_white(&server, &link, &original.name), (25, 0));
    let file = server.get_as(&format!("{link}/files/{}", original.name), "").await.body;
    let report = verify_export_with(file.as_slice(), &ours.by_fingerprint());
    assert!(report.ok, "{report:?}");
    let gaps = Vec::from_iter(report.gaps.iter().map(|gap| (gap.state.as_str(), gap.from_us, gap.to_us)));
    assert_eq!(gaps, [("withheld", at(2.5).0, at(10.0).0), ("withheld", at(11.0).0, at(11.5).0)]);
    let copy = job.cut_copy_files().next().unwrap_or_else(|| panic!("{:?}", job.cut_copies));
    assert_eq!(grey_and_white(&server, &link, &copy.name), (9 * 25, 0));
    let file = server.get_as(&format!("{link}/files/{}", copy.name), "").await.body;
    assert_eq!(verify_export_with(file.as_slice(), &ours.by_fingerprint()).verdict, Verdict::Masked);
    let report = server.get_as(&format!("{link}/files/report.html"), "").await.text();
    for part in ["7.5 s: recorded, but stored together with footage", &copy.name, &copy.sha256] {
        assert!(report.contains(part), "{part} isn't in {report}");
    }
    assert!(server.get_as(&link, "").await.text().contains(&copy.name));
    assert_eq!(std::fs::read_dir(scene.dir.path().join("exports").join(&job.id)).unwrap().count(), 3);

    let (job, link) = make(&server, "exports", &order((3.0, 5.0))).await;
    assert!(job.files.is_empty(), "no keyframe is in sight");
    assert_eq!(grey_and_white(&server, &link, &job.cut_copy_files().next().unwrap().name), (50, 0));
    let streamed = server.get(&Server::camera(&format!("export.mp4?from={}&to={}", at(3.0), at(5.0)))).await;
    assert!(streamed.status == 403 && streamed.text().contains("keyframe"), "{}", streamed.text());

    let mut masked = order(APPROVED);
    let mask = json!({ "moments": [{ "at_us": at(3.0), "edges": [0.5, 0.5, 1, 1] }] });
    masked["masking"] = json!({ "mode": "hide", "masks": [mask] });
    let (job, link) = make(&server, "masked-copies", &masked).await;
    assert_eq!(grey_and_white(&server, &link, &job.files[0].name), (9 * 25, 0));

    let refusal = server.post("/api/v1/sites/shop-7/exports", &order((1.0, 5.0))).await.json();
    let wanted = json!({ "site": "shop-7", "cameras": ["till-1"], "from_us": at(1.0), "to_us": at(5.0), "export": true });
    assert_eq!(refusal["out_of_sight"], wanted);
}
