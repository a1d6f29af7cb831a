//! Tells systemd when the daemon is ready, and that it isn't stuck. Does nothing if something else has started it.

use sd_notify::NotifyState;

/// The daemon is ready. From now on, systemd restarts it if it is stuck for `WatchdogSec=`.
pub fn notify_ready() {
    notify(NotifyState::Ready);
    if let Some(timeout) = sd_notify::watchdog_enabled() {
        // Not one of the workers, which end when the daemon shuts down: that may take longer than the timeout.
        tokio::spawn(async move {
            loop {
                notify(NotifyState::Watchdog);
                tokio::time::sleep(timeout / 3).await;
            }
        });
    }
}

fn notify(state: NotifyState<'_>) {
    if let Err(error) = sd_notify::notify(&[state]) {
        tracing::warn!(%error, "can't send a status notification to systemd");
    }
}
