//! Starts and stops the gateway.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use enroll::renewal::{keep_renewed, request_renewal_from_nodes};
use service::workers::{Worker, Workers};
use tokio::runtime::{Builder, Handle};
use tokio::signal::unix::Signal;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};
use wire::clock;
use wire::text::format_error_chain;

use crate::access_log::VIEWING_PAUSE_MAX;
use crate::config::GatewayConfig;
use crate::dial::Dialer;
use crate::refusal::{Refusal, RefusalCode};
use crate::shared::Gateway;
use crate::{sandbox, state};

const OFF_SWITCH_INTERVAL: Duration = Duration::from_millis(250);
const LOG_SYNC_INTERVAL: Duration = Duration::from_secs(1);
/// How often the time is saved if nothing else changes.
const SAVE_INTERVAL: Duration = Duration::from_secs(3600);
/// After a failure, and for a node that keeps changing its standing.
const SAVE_DELAY_MAX: Duration = Duration::from_secs(30);
/// For quinn to send its last packets. No answer is awaited.
const CLOSING_TIME: Duration = Duration::from_millis(50);

/// Runs until SIGTERM or SIGINT.
pub fn run(config: GatewayConfig) -> Result<()> {
    let _lock = state::lock(&config.state_dir)?;
    let mut gateway = Gateway::load(config)?;
    gateway.sandbox = sandbox::enter(&gateway.config).context("enter the sandbox")?;
    let gateway = Arc::new(gateway);
    // A gateway that couldn't remember a revocation doesn't start.
    gateway.save()?;
    let runtime = Builder::new_current_thread().max_blocking_threads(2).enable_all().build()?;
    runtime.block_on(serve(&gateway))?;
    drop(runtime); // ends all tunnels
    if let Some(log) = gateway.access_log.lock().flush(gateway.now(), Duration::ZERO) {
        log.sync_all().context("sync the access log")?;
    }
    gateway.save()
}

async fn serve(gateway: &Arc<Gateway>) -> Result<()> {
    let stop = service::cli::stop_signal()?;
    let hangups = service::reload::listen_for_sighup()?;
    let dialer = Dialer::new(gateway.clone());
    let renewal = Workers::new(stop.clone()).add("renewal");
    let (name, pinned_key) = (gateway.identity.gateway()?, gateway.state.borrow().pinned_key);
    tracing::info!(%name, %pinned_key, "the gateway is running");
    service::systemd::notify_ready();
    tokio::select! {
        () = stop.cancelled() => {}
        never = dialer.run() => match never {},
        never = decline_reloads(hangups) => match never {},
        never = watch_off_switch(gateway) => match never {},
        never = renew_certificate(gateway, &dialer, &renewal) => match never {},
        failed = keep_saved(gateway) => failed?,
        failed = sync_access_log(gateway) => failed?,
    }
    for connection in gateway.connected_nodes.borrow().values() {
        connection.close(0u32.into(), b"the gateway is stopping");
    }
    sleep(CLOSING_TIME).await;
    Ok(())
}

/// The sandbox is set up from the configuration and can't be widened later. Unhandled, SIGHUP would end all tunnels.
async fn decline_reloads(mut hangups: Signal) -> Infallible {
    while hangups.recv().await.is_some() {
        tracing::warn!("SIGHUP ignored: changes to the gateway's configuration take effect after a restart");
    }
    std::future::pending().await
}

async fn watch_off_switch(gateway: &Gateway) -> Infallible {
    loop {
        let is_off = state::is_switched_off(&gateway.config.state_dir);
        if gateway
            .state
            .send_if_modified(|state| std::mem::replace(&mut state.switched_off, is_off) != is_off)
        {
            tracing::info!("the gateway was switched {}", if is_off { "off" } else { "on" });
        }
        sleep(OFF_SWITCH_INTERVAL).await;
    }
}

/// A change takes effect before it is saved, so that a slow disk can't delay a revocation.
async fn keep_saved(gateway: &Arc<Gateway>) -> Result<()> {
    let (mut changes, mut due) = (gateway.state.subscribe(), clock::now() + SAVE_INTERVAL);
    loop {
        let is_urgent = timeout(SAVE_DELAY_MAX, gateway.needs_saving.notified()).await.is_ok();
        let has_changed = changes.borrow_and_update().has_changed();
        if !is_urgent && !has_changed && clock::now() < due {
            continue;
        }
        let shared = gateway.clone();
        due = clock::now() + SAVE_INTERVAL;
        if let Err(error) = spawn_blocking(move || shared.save()).await? {
            let why = format!("the gateway can't save its state: {}", format_error_chain(&*error));
            tracing::error!("{why}");
            // Fails if no node is connected.
            let _ = gateway.refusals.send(Refusal::new(RefusalCode::Storage, why).to_proto("", ""));
            due = clock::now();
        }
    }
}

async fn sync_access_log(gateway: &Gateway) -> Result<()> {
    loop {
        sleep(LOG_SYNC_INTERVAL).await;
        let unsynced = gateway.access_log.lock().flush(gateway.now(), VIEWING_PAUSE_MAX);
        if let Some(log) = unsynced
            && let Err(error) = spawn_blocking(move || log.sync_all()).await?
        {
            tracing::error!(%error, "can't sync the access log");
        }
    }
}

async fn renew_certificate(gateway: &Gateway, dialer: &Dialer, worker: &Worker) -> Infallible {
    let (Gateway { config, identity, state, .. }, quic) = (gateway, Handle::current().into());
    let ask = |_| async {
        let routes = dialer.all_addresses().await.into_iter().map(|address| (config.egress.clone(), address));
        request_renewal_from_nodes(routes.collect(), (identity, &config.identity, &quic), |node| {
            state.borrow().nodes.is_revoked(node)
        })
        .await
    };
    keep_renewed(identity, || config.identity.clone(), ask, worker).await
}
