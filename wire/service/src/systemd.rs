//! Tells systemd when the daemon is ready, and that it isn't stuck. Does nothing if something else has started it.

use std::sync::atomic::{AtomicBool, Ordering};

use sd_notify::NotifyState;

static FEEDS_WATCHDOG: AtomicBool = AtomicBool::new(true);

/// The daemon is ready. From now on, systemd restarts it if it is stuck for `WatchdogSec=`.
pub fn notify_ready() {
    notify(NotifyState::Ready);
    if let Some(timeout) = sd_notify::watchdog_enabled() {
        // Not one of the workers, which end when the daemon shuts down: that may take longer than the timeout.
        tokio::spawn(async move {
            while FEEDS_WATCHDOG.load(Ordering::Relaxed) {
                notify(NotifyState::Watchdog);
                tokio::time::sleep(timeout / 3).await;
            }
        });
    }
}

/// Whether systemd has started this daemon as a service that reports to it, and so starts it again when it ends.
pub fn is_supervised() -> bool {
    std::env::var_os("NOTIFY_SOCKET").is_some()
}

/// Lets the watchdog end a daemon that gets stuck in a shutdown of its own. systemd limits only the stops that it has asked for.
pub(crate) fn stop_feeding_watchdog() {
    FEEDS_WATCHDOG.store(false, Ordering::Relaxed);
}

fn notify(state: NotifyState<'_>) {
    if let Err(error) = sd_notify::notify(&[state]) {
        tracing::warn!(%error, "can't send a status notification to systemd");
    }
}
