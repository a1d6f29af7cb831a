//! What the recorder finds out about a stream: its format, its certificate, and lost frames.

use api::status::LossCause;
use recorder::recording::camera::{CameraSessionOptions, sample, test_stream};
use recorder::settings::{CameraMemory, Knowledge, StreamFacts};

use crate::odd_camera::{OddCamera, Oddity, PASSWORD, Script};
use crate::watch::{Watch, with_password};

async fn camera(oddities: &[Oddity]) -> (OddCamera, CameraSessionOptions) {
    let script =
        Script { oddities: oddities.iter().copied().collect(), wants_login: true, ..Script::default() };
    let camera = OddCamera::start("127.0.0.1", script).await;
    let task = with_password(camera.url.clone(), PASSWORD);
    (camera, task)
}

#[tokio::test]
async fn a_new_certificate_gets_no_password_until_it_is_confirmed() {
    let (camera, mut task) = camera(&[Oddity::Tls]).await;
    let (first, memory) = (camera.new_certificate(), CameraMemory::default());
    task.stream.knowledge = Knowledge::Own(memory.clone());
    assert_eq!(sample(task.clone()).await.unwrap().video.certificate, Some(first));

    let (second, log_ins) = (camera.new_certificate(), camera.observed().log_ins);
    let mut watch = Watch::start(task.clone(), 16);
    assert!(watch.down().await.1.contains(&second.to_string()));
    assert_eq!(
        (task.observer.findings().unconfirmed_certificate, camera.observed().log_ins),
        (Some(second), log_ins)
    );
    memory.confirm(&task.stream.id, &task.stream.url, second).unwrap();
    watch.connected().await;
    assert_eq!(task.observer.findings().unconfirmed_certificate, None);
}

#[tokio::test]
async fn a_standby_trusts_only_the_certificate_that_it_was_told() {
    let (camera, mut task) = camera(&[Oddity::Tls]).await;
    let (earlier, shown) = (camera.new_certificate(), camera.new_certificate());
    for (certificate, works) in [(None, false), (Some(earlier), false), (Some(shown), true)] {
        task.stream.knowledge = Knowledge::Told(StreamFacts { certificate, ..StreamFacts::default() });
        assert_eq!((test_stream(task.clone()).await.is_ok(), camera.observed().log_ins > 0), (works, works));
    }
}

#[tokio::test]
async fn repeated_losses_are_reported_with_their_share_and_cause() {
    let expect = async |oddities: &[Oddity], cause, shares: std::ops::Range<f32>| {
        let (_camera, task) = camera(oddities).await;
        let mut watch = Watch::start(task.clone(), 16);
        for _ in 0..100 {
            watch.next().await;
        }
        let loss =
            task.observer.findings().frame_loss.unwrap_or_else(|| panic!("{oddities:?} went unnoticed"));
        assert!(loss.cause == cause && shares.contains(&loss.share), "{oddities:?}: {loss:?}");
    };
    tokio::join!(
        expect(&[Oddity::SkipsFrames], LossCause::Camera, 0.08..0.13),
        expect(&[Oddity::SkipsFrames, Oddity::UdpOnly], LossCause::Network, 0.08..0.13),
        expect(&[Oddity::GarblesFrames], LossCause::Unreadable, 0.08..0.13),
    );
}

#[tokio::test]
async fn a_camera_that_keeps_hanging_up_is_reported_and_its_dialogue_has_no_secret() {
    let (_camera, task) = camera(&[Oddity::HangsUp]).await;
    let mut watch = Watch::start(task.clone(), 16);
    for _ in 0..4 {
        watch.down().await;
    }
    assert_eq!(task.observer.findings().frame_loss.map(|loss| loss.cause), Some(LossCause::Interruptions));
    let (_, dialogue) = task.observer.dialogues().remove(0);
    for expected in [
        "> DESCRIBE rtsp://",
        "< RTSP/1.0 401",
        "> Authorization: Digest …",
        "< m=video",
        "< video, 914 bytes: 8060",
        "closed the connection",
    ] {
        assert!(dialogue.contains(expected), "{expected}: {dialogue}");
    }
    assert!(!dialogue.contains("response=") && !dialogue.contains("Session: 7"), "{dialogue}");
}
