//! The copy in H.264 that a case has of an H.265 video.

use std::time::Duration;

use api::footage::{CreatedCaseLink, CreatedExport, Job, JobState};
use media::proof::{Verdict, verdict_line};
use serde_json::{Value, json};

use crate::clip::{SendOptions, h265, run};
use crate::scene::{A, Scene, Server, at};
use crate::verifiers::{Form, show, verify_export};

async fn export(server: &Server, case: Value) -> Job {
    finished(server, &order(server, case).await).await
}

/// Returns its id.
async fn order(server: &Server, case: Value) -> String {
    let order = json!({
        "cameras": ["till-1"], "from_us": at(0.0), "to_us": at(32.0), "case": case, "time_zone": "Europe/Berlin",
    });
    let created = server.post("/api/v1/sites/shop-7/exports", &order).await.json();
    serde_json::from_value::<CreatedExport>(created).unwrap().export.unwrap().id
}

pub(crate) async fn finished(server: &Server, id: &str) -> Job {
    loop {
        let job: Job =
            serde_json::from_value(server.get(&format!("/api/v1/exports/{id}")).await.json()).unwrap();
        match job.state {
            JobState::Done => return job,
            JobState::Failed => panic!("{}", job.detail),
            JobState::Waiting | JobState::Running => tokio::time::sleep(Duration::from_millis(20)).await,
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_viewing_copy_has_the_times_and_sound_of_its_original_and_is_no_evidence() {
    let scene = Scene::empty().await;
    let mut a = scene.open(A, 0.0).await;
    // More than is converted in one piece, with a gap.
    for start in [0.0, 20.0] {
        let mut outputs =
            h265().send_as(&mut a, at(start), &SendOptions { sound: Some(7), ..SendOptions::default() });
        outputs.extend(a.cut());
        scene.enter(A, outputs).await;
    }
    let server = scene.serve().await;
    let case = order(&server, json!({ "number": "7", "reason": "theft" })).await;
    assert_eq!(export(&server, Value::Null).await.viewing_copies().count(), 0, "only a case has one");
    let meanwhile = server.get(&format!("/api/v1/exports/{case}")).await.json();
    assert_eq!(meanwhile["state"], "running", "the later export has waited for the copy");
    let case = finished(&server, &case).await;
    let original = &case.files[0];
    let copy = original.viewing_copy.as_ref().unwrap_or_else(|| panic!("{original:?}"));
    assert_eq!(copy.name, "shop-7_till-1_main_2023-11-14T23-13-20-000000+0100_viewing-copy.mp4");
    let times = Vec::from_iter(original.times.iter().map(|time| (time.position_ms, time.at_us)));
    assert_eq!(times, [(0, at(0.0)), (12_000, at(20.0))]);

    let link = json!({ "recipient": "police", "until_us": wire::clock::wall() + Duration::from_secs(3600) });
    let link = server.post(&format!("/api/v1/exports/{}/links", case.id), &link).await.json();
    let link = serde_json::from_value::<CreatedCaseLink>(link).unwrap().path.unwrap();
    let probe = |name: &str, stream: &str, entries: &str| {
        let url = server.url(&format!("{link}/videos/{name}"));
        run("ffprobe", &["-select_streams", stream, "-show_entries", entries, "-of", "csv=p=0", &url])
    };
    assert_eq!(probe(&copy.name, "v", "stream=codec_name").trim(), "h264");
    for (stream, entries) in [("v", "packet=pts"), ("a", "stream=codec_name,duration_ts,nb_frames")] {
        let found = probe(&copy.name, stream, entries);
        assert!(!found.is_empty());
        assert_eq!(found, probe(&original.name, stream, entries));
    }

    let file = server.get_as(&format!("{link}/files/{}", copy.name), "").await.body;
    let report = verify_export(file.as_slice());
    assert_eq!(report.verdict, Verdict::Failed);
    assert!(verdict_line(&report).starts_with("NOT ok    this is a viewing copy"));
    assert!(show(&file, &Form::default()).words.starts_with("✕ A viewing copy, not evidence"));
    let zip = server.get(&format!("/api/v1/exports/{}/files/all.zip", case.id)).await.body;
    let mut zip = zip::ZipArchive::new(std::io::Cursor::new(zip)).unwrap();
    assert_eq!((zip.len(), zip.by_name(&copy.name).unwrap().size()), (4, copy.bytes));
    let case = server.get(&format!("/api/v1/exports/{}", case.id)).await.json();
    assert_eq!(case["links"][0]["uses"], 1, "playing is no use");
}
