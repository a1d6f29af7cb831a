//! Replication sessions as pure state machines, without clocks, I/O or async code.
//!
//! [`site::SiteSession`] decides what a site sends, [`hub::HubSession`] what the hub answers. The callers
//! pass in messages and facts ("these parts are durable"), and carry out what the sessions return. The
//! simulator does the same with a simulated network. `docs/protocol.md` describes the messages.
//!
//! A ledger has one writer, and its entries are numbered without gaps. So it is enough to compare `(next,
//! head)` and the ranges that the hub has; everything else is missing. Ledgers that both sides believe to
//! be equal are compared with a single digest ([`settled`]). The hub reports what it has once per
//! connection, then the site sends the rest. Nothing is remembered between connections, so a lost
//! connection only costs what was in flight.

mod backlog;
pub mod disk_contents;
pub mod hub;
mod hub_messages;
mod ledger;
mod ledger_summary;
mod offering;
mod overflow;
mod owed;
mod peer;
pub mod recall;
pub mod settled;
pub mod site;
mod thin_line;
mod vault_view;

#[cfg(test)]
mod tests;
