//! Tests whether the cameras deliver their streams.

use std::path::Path;

use api::status::StreamVideo;
use futures::future::join_all;
use recorder::recording::camera::{
    CameraFailureKind, CameraSessionOptions, CameraUnavailable, sample, test_stream,
};
use recorder::settings::{Camera, Stream};
use service::config::ConfigProblem;

use crate::config::{LoginHistory, SiteConfig};

#[derive(Default)]
pub struct CheckedCameras {
    /// A line for each stream that has delivered a picture.
    pub pictures: Vec<String>,
    /// Streams that have accepted the login, but weren't played.
    pub warnings: Vec<ConfigProblem>,
    pub problems: Vec<ConfigProblem>,
}

enum Outcome {
    Picture(StreamVideo),
    NotPlayed(&'static str),
}

/// Plays all streams concurrently, up to a keyframe. The agent may be recording them meanwhile.
pub async fn check_cameras(file: &Path, config: &SiteConfig) -> CheckedCameras {
    let mut config = config.clone();
    config.use_login_history(&LoginHistory::share(&config.archive.dir));
    let hosted = config.hosts.iter().enumerate().map(|(at, host)| (format!("host[{at}]."), &host.cameras));
    let mut streams = Vec::new();
    for (prefix, cameras) in [(String::new(), &config.cameras)].into_iter().chain(hosted) {
        for (number, camera) in cameras.iter().enumerate() {
            let keyed = |(at, stream)| (format!("{prefix}camera[{number}].stream[{at}]"), camera, stream);
            streams.extend(camera.streams.iter().enumerate().map(keyed));
        }
    }
    let outcomes = join_all(streams.iter().map(|(_, camera, stream)| check(camera, stream))).await;
    let mut checked = CheckedCameras::default();
    for ((key, _, stream), outcome) in streams.iter().zip(outcomes) {
        let remark = |text: &str| ConfigProblem::with_key(file, key, format!("{}: {text}", stream.id));
        match outcome {
            Ok(Outcome::Picture(video)) => {
                let certificate = video.certificate.map(|pinned| format!(", certificate {pinned}"));
                checked.pictures.push(format!("{}: {video}{}", stream.id, certificate.unwrap_or_default()));
            }
            Ok(Outcome::NotPlayed(why)) => {
                checked.warnings.push(remark(&format!("it answers, but wasn't played, since {why}")))
            }
            Err(CameraUnavailable { detail, .. }) => {
                let doubts = stream
                    .credentials
                    .iter()
                    .flat_map(|login| input::secret::doubts(login.password.reveal()));
                checked
                    .problems
                    .push(remark(&[detail].into_iter().chain(doubts).collect::<Vec<_>>().join("; ")));
            }
        }
    }
    checked
}

async fn check(camera: &Camera, stream: &Stream) -> Result<Outcome, CameraUnavailable> {
    let options = || CameraSessionOptions::of(camera, stream);
    let why = match camera.single_session {
        true => "it serves one client at a time, which may be its recorder",
        false => match sample(options()).await {
            Err(CameraUnavailable { problem: CameraFailureKind::NoSession, .. }) => {
                "all its sessions are in use"
            }
            sampled => return sampled.map(|sample| Outcome::Picture(sample.video)),
        },
    };
    test_stream(options()).await.map(|()| Outcome::NotPlayed(why))
}
