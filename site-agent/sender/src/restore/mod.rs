//! Restores from the hub what the site has lost: first ledger entries, so that timelines are complete immediately, then the
//! bytes of one segment after another.
//!
//! Errors don't affect the connection, and new recordings have precedence ([`plan`]).

pub(super) mod bytes;
mod entries;
pub(super) mod plan;

use std::convert::Infallible;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tokio::sync::Notify;

use crate::restorer::Restorer;
use crate::settings::Restore;

/// Retry interval.
const RETRY_AFTER: Duration = Duration::from_secs(30);

/// Restores missing footage while the connection lasts.
pub(super) async fn run(restorer: Restorer) -> anyhow::Result<()> {
    if restorer.settings.restore == Restore::None && !restorer.archive().is_index_lost() {
        return std::future::pending().await;
    }
    restorer.shared.heartbeats_open.wait().await;
    let (news, received_all) = (Notify::new(), AtomicBool::new(false));
    let never = tokio::join!(
        receive_entries(&restorer, &news, &received_all),
        bytes::fetch_all(&restorer, &news, &received_all)
    );
    match never.0 {}
}

/// Receives entries, and tries again after errors: old hubs don't respond.
async fn receive_entries(restorer: &Restorer, news: &Notify, received_all: &AtomicBool) -> Infallible {
    loop {
        let Err(error) = entries::follow(restorer, news, received_all).await;
        tracing::debug!(
            error = wire::text::format_error_chain(&*error),
            "can't receive entries from the hub; trying again later"
        );
        tokio::time::sleep(RETRY_AFTER).await;
    }
}
