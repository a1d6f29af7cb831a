//! A server for simulated cameras, and how a site is told about them.

use std::net::Ipv4Addr;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use ops::init::PlannedCamera;
use serde_json::json;
use service::config::Secret;

use super::plan::CameraPlan;
use super::process::programs;
use super::runner::Runner;

pub const CAMERA_PORT: u16 = 8554;
/// The ONVIF port of cameras whose `spec` has `onvif`.
const ONVIF_PORT: u16 = CAMERA_PORT + 1;
const TLS_PORT: u16 = CAMERA_PORT + 2;

pub struct CameraServer {
    address: Ipv4Addr,
    runner: Runner,
}

impl Deref for CameraServer {
    type Target = Runner;

    fn deref(&self) -> &Runner {
        &self.runner
    }
}

impl CameraServer {
    pub fn new(namespace: String, address: Ipv4Addr, log: PathBuf) -> Self {
        Self { address, runner: Runner::new("camera server", Some(namespace), log) }
    }

    pub fn address(&self) -> Ipv4Addr {
        self.address
    }

    /// Waits until the cameras answer. Each writes what it sends into a file in `logs`.
    pub fn start(&self, cameras: &[CameraPlan], logs: &Path, limit: Duration) -> anyhow::Result<()> {
        std::fs::create_dir_all(logs).context("make the cameras' folder")?;
        let command = programs::cameras(&self.address.to_string(), CAMERA_PORT, logs, cameras)?;
        self.launch(&command, |process| process.await_line("ready", limit).map(drop))
    }

    /// Starts MediaMTX in its place. For each camera's id, an ffmpeg with these arguments sends it the stream, and ends with it.
    pub fn start_mediamtx(
        &self,
        senders: &[(String, String)],
        dir: &Path,
        limit: Duration,
    ) -> anyhow::Result<()> {
        let address = format!("{}:{CAMERA_PORT}", self.address);
        let path = |(id, arguments): &(String, String)| {
            // It would pack larger packets anew, and leave parameter sets out.
            let sender = format!(
                "ffmpeg -nostdin -v error -re {arguments} -f rtsp -rtsp_transport tcp -pkt_size 1400 rtsp://{address}/{id}"
            );
            (id.clone(), json!({ "runOnInit": sender }))
        };
        // JSON is YAML.
        let config = json!({
            "rtspAddress": address, "rtspTransports": ["tcp"], "rtmp": false, "hls": false, "webrtc": false, "srt": false,
            "paths": senders.iter().map(path).collect::<serde_json::Map<_, _>>(),
        });
        let file = dir.join("mediamtx.yml");
        std::fs::write(&file, config.to_string())?;
        self.launch(&[programs::tool("mediamtx")?, file].map(|path| path.display().to_string()), |process| {
            senders.iter().try_for_each(|_| process.await_line("is publishing to path", limit).map(drop))
        })
    }
}

impl CameraPlan {
    /// Its section in the configuration of a site, with its server at `address`.
    pub fn planned(&self, address: Ipv4Addr) -> PlannedCamera {
        let url = match self.spec.contains("transport=tls") {
            true => format!("rtsps://{address}:{TLS_PORT}/{}", self.id),
            false => format!("rtsp://{address}:{CAMERA_PORT}/{}", self.id),
        };
        let mut planned = PlannedCamera::new(&self.id, url);
        planned.audio = self.audio;
        if self.spec.split(',').any(|setting| setting.starts_with("onvif=")) {
            planned.onvif = Some(format!("http://{address}:{ONVIF_PORT}/{}/onvif/device_service", self.id));
        }
        let credentials = self.credentials.clone().map(|(user, password)| (user, Secret::new(password)));
        for stream in &mut planned.streams {
            stream.credentials.clone_from(&credentials);
            stream.replicate = self.replicate;
        }
        planned
    }
}
