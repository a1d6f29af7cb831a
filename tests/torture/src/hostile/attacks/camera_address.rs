//! Server-side request forgery: registers camera URLs that point at the hub itself.

use std::io::ErrorKind;
use std::net::TcpListener;
use std::time::Duration;

use anyhow::bail;
use wire::proto;

use crate::hostile::Stage;
use crate::hostile::forgery::origin;

/// Long enough for several camera probes, which run every half second.
const WATCHED: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(super) fn run(stage: &mut Stage<'_>) -> anyhow::Result<()> {
    // The hub's loopback, and its own address on a site's network.
    let cable = stage.scene.rig.sites[crate::hostile::HONEST].cable.hub_address;
    let targets = [TcpListener::bind("127.0.0.1:0")?, TcpListener::bind((cable, 0))?];
    let mut cameras = Vec::new();
    for (number, target) in targets.iter().enumerate() {
        target.set_nonblocking(true)?;
        cameras.push(camera(&format!("till-{number}"), &format!("rtsp://{}/live", target.local_addr()?)));
    }
    stage.thief.run(async {
        let session = stage.thief.log_in(origin(), stage.ledgers.clone()).await?;
        let configuration = proto::Configuration {
            // Agents derive revisions from Unix time, so this supersedes the site's real configuration.
            revision: wire::clock::wall().0 as u64 / 1_000_000 + 10_000,
            tier: "warm".to_owned(),
            segment_ms: 2_000,
            fragment_ms: 500,
            cameras,
            ..Default::default()
        };
        let heartbeats = session.configure(&configuration).await?;
        let began = wire::clock::now();
        while began.elapsed() < WATCHED {
            for target in &targets {
                match target.accept() {
                    Ok((_, from)) => bail!("the hub connected to {} from {from}", target.local_addr()?),
                    Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                    Err(error) => return Err(error.into()),
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        drop(heartbeats);
        Ok(())
    })
}

fn camera(id: &str, url: &str) -> proto::CameraConfiguration {
    let stream = proto::StreamConfiguration {
        name: "main".to_owned(),
        url: url.to_owned(),
        rate_bps: 300_000,
        ..Default::default()
    };
    proto::CameraConfiguration { id: id.to_owned(), streams: vec![stream], ..Default::default() }
}
