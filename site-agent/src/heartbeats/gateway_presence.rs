//! Whether the site has a gateway, from what hub nodes say when they acknowledge heartbeats. Pure.

use std::time::{Duration, Instant};

/// A gateway that no node has been connected to for this long counts as removed.
const REMOVED_AFTER: Duration = Duration::from_secs(24 * 3600);

#[derive(Debug, Default)]
pub(super) struct GatewayPresence {
    /// `None` until it is known.
    pub(super) has_gateway: Option<bool>,
    absent_since: Option<Instant>,
}

impl GatewayPresence {
    /// Silence of the hub changes nothing: that is when the gateway is needed.
    pub(super) fn handle_ack(&mut self, now: Instant, is_connected: bool) {
        if is_connected {
            *self = Self { has_gateway: Some(true), absent_since: None };
        } else if now.saturating_duration_since(*self.absent_since.get_or_insert(now)) >= REMOVED_AFTER {
            self.has_gateway = Some(false);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gateway_counts_as_removed_after_a_day_without_any_node() {
        let (mut presence, start) = (GatewayPresence::default(), wire::clock::now());
        let mut ack = |hours: u64, is_connected| {
            presence.handle_ack(start + Duration::from_secs(hours * 3600), is_connected);
            presence.has_gateway
        };
        assert_eq!([ack(0, false), ack(1, true), ack(2, false)], [None, Some(true), Some(true)]);
        assert_eq!([ack(25, false), ack(26, false)], [Some(true), Some(false)]);
    }
}
