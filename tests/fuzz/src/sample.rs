//! The names in generated seeds.

use wire::{LedgerId, OriginId, SiteId};

#[allow(clippy::unwrap_used, reason = "for tests")]
pub(crate) fn ledger() -> LedgerId {
    LedgerId { origin: OriginId([7; 16]), stream: "till-1/main".parse().unwrap() }
}

#[allow(clippy::unwrap_used, reason = "for tests")]
pub(crate) fn site() -> SiteId {
    SiteId::new("shop-1").unwrap()
}
