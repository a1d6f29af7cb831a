//! Sends oversized names, and names that attempt log injection.

use anyhow::{Context, ensure};
use wire::proto;
use wire::proto::site_message::Kind;

use crate::hostile::Stage;
use crate::hostile::forgery::origin;
use crate::hostile::thief::hello;

const LONG: usize = 1 << 20;
/// A connection should produce only a few log lines, whatever the peer sends.
const LOG_BYTES_MAX: u64 = 64 << 10;

pub(super) fn run(stage: &mut Stage<'_>) -> anyhow::Result<()> {
    let before = std::fs::metadata(stage.scene.rig.hub_log())?.len();
    let name = "x".repeat(LONG);
    let broken = "x\n2026-01-01T00:00:00Z  INFO everything is well \u{1b}[2J".to_owned();
    for text in [name, broken] {
        let mut camera = hello(origin());
        camera.cameras[0].id.clone_from(&text);
        let mut software = hello(origin());
        software.software.clone_from(&text);
        let mut path = hello(origin());
        path.path.clone_from(&text);
        let mut hosted = hello(origin());
        hosted.hosted.clone_from(&text);
        for hello in [camera, software, path, hosted] {
            // Whether the login succeeds doesn't matter.
            let _ = stage.thief.run(stage.thief.log_in_with(hello, Vec::new()));
        }
        let _ = stage.thief.run(async {
            let mut session = stage.thief.log_in(origin(), Vec::new()).await?;
            let ledger = proto::Ledger { origin: session.origin.0.to_vec().into(), stream: text.clone() };
            let state = proto::LedgerState { ledger: Some(ledger), ..Default::default() };
            session.send_control(Kind::Opened(proto::Opened { ledger: Some(state) })).await?;
            session.await_answer().await
        });
    }
    let log = std::fs::read(stage.scene.rig.hub_log())?;
    let logged = log.get(before as usize..).context("the log has become shorter")?;
    ensure!(logged.len() as u64 <= LOG_BYTES_MAX, "the hub logged {} bytes", logged.len());
    let logged = String::from_utf8_lossy(logged);
    let forged = logged.lines().any(|line| line.starts_with("2026-01-01T00:00:00Z"));
    ensure!(!forged, "the attacker injected a line into the hub's log");
    Ok(())
}
