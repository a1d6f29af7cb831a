//! `holdfast camera url` and `holdfast camera sdp`: what another program needs to watch a camera.
//!
//! Standard output has only the URL or the file, so that it can be passed on.

use anyhow::{bail, ensure};
use api::rtsp::RtspServer;
use serde_json::json;

use super::arguments::Watch;
use crate::client::{Client, clean, clean_lines};
use crate::commands::camera::{CameraArgs, SelectedStream};
use crate::commands::print;

pub(super) fn url(client: &Client, wanted: &Watch) -> anyhow::Result<()> {
    let chosen = choose(client, wanted)?;
    let server = client.fetch::<RtspServer>("/rtsp")?.value;
    let SelectedStream { site, camera, stream } = &chosen;
    let urls: Vec<_> = server.listeners.iter().map(|one| one.url_of(site, camera, stream)).collect();
    let ([best, ..], [url, others @ ..]) = (&server.listeners[..], &urls[..]) else {
        bail!(
            "the RTSP server of {} is off: add an [rtsp] section to its site.toml or hub.toml, and restart it",
            client.base()
        );
    };
    if wanted.site.common.json {
        return chosen.print_result(true, &json!({ "url": url, "urls": urls }));
    }
    print(&clean_lines(url))?;
    if best.local_only {
        eprintln!("Only programs on the daemon's own machine reach this address.");
    }
    for other in others {
        eprintln!("Also at {}", clean(other));
    }
    eprintln!("Sign in as the user `token`, with a token that can only watch as the password.");
    Ok(())
}

pub(super) fn sdp(client: &Client, wanted: &Watch) -> anyhow::Result<()> {
    let chosen = choose(client, wanted)?;
    let SelectedStream { site, camera, stream } = &chosen;
    let path = format!("/sites/{site}/cameras/{camera}/multicast.sdp?stream={stream}");
    let file = client.get_text(&path)?;
    ensure!(file.starts_with("v=0"), client.unexpected("no SDP file"));
    match wanted.site.common.json {
        true => chosen.print_result(true, &json!({ "sdp": file }))?,
        false => print(&clean_lines(&file).replace('\n', "\r\n"))?,
    }
    eprintln!(
        "Multicast has no login: anybody in the camera's network can watch it, with or without this file."
    );
    Ok(())
}

fn choose(client: &Client, wanted: &Watch) -> anyhow::Result<SelectedStream> {
    CameraArgs::new(&wanted.camera, Some(wanted.site.site.clone()), wanted.stream.clone()).choose(client)
}
