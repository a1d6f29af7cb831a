//! MediaMTX in the network of a rig's first site.

use std::net::SocketAddrV4;
use std::path::PathBuf;

use serde_json::json;
use testbed::rig::{Process, Rig, programs};

pub(crate) struct MediaMtx {
    pub(crate) process: Process,
    pub(crate) recordings: PathBuf,
}

impl MediaMtx {
    /// Records `camera` once for each path. With `listen`, it also serves them over RTSP.
    pub(crate) fn start(
        rig: &Rig,
        camera: &str,
        paths: &[String],
        listen: Option<SocketAddrV4>,
    ) -> anyhow::Result<Self> {
        let (recordings, file) = (rig.dir().join("mediamtx"), rig.dir().join("mediamtx.yml"));
        std::fs::create_dir(&recordings)?;
        let source = json!({
            "source": camera, "rtspTransport": "tcp", "record": true, "recordSegmentDuration": "10s",
            "recordPath": format!("{}/%path-%Y-%m-%d_%H-%M-%S-%f", recordings.display()),
        });
        let paths: serde_json::Map<_, _> = paths.iter().map(|path| (path.clone(), source.clone())).collect();
        // JSON is YAML.
        let mut config = json!({
            "rtsp": listen.is_some(), "rtmp": false, "hls": false, "webrtc": false, "srt": false, "paths": paths,
        });
        if let Some(listen) = listen {
            config["rtspAddress"] = json!(listen.to_string());
            config["rtspTransports"] = json!(["tcp"]);
        }
        std::fs::write(&file, config.to_string())?;
        let command = [programs::tool("mediamtx")?, file].map(|path| path.display().to_string());
        let (namespace, log) = (&rig.sites[0].cable.namespace, rig.dir().join("logs/mediamtx.log"));
        Ok(Self { process: Process::start("mediamtx", &command, Some(namespace), &log)?, recordings })
    }
}
