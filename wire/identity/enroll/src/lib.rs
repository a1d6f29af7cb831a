//! How sites and hub nodes get their certificates. `docs/design/joining.md` has the reasons.
//!
//! | module | content |
//! |---|---|
//! | [`address`] | the address of a hub node, which its certificate names |
//! | [`certificate`] | reads certificates |
//! | [`authority`] | the root and the issuing authorities, which sign them |
//! | [`token`] | the text of a join token |
//! | [`messages`] | what a machine and the hub exchange |
//! | [`client`] | redeems a token at the hub |
//! | [`install`] | writes a machine's files and starts its daemon |
//! | [`recovery_key`] | the key with which a hub is rebuilt from its store, and its file |
//! | [`renewal`] | keeps a running daemon's certificates valid |
//!
//! The hub decides who may join or renew; this crate doesn't know its control log.

pub mod address;
pub mod authority;
pub mod certificate;
pub mod client;
pub mod install;
pub mod messages;
pub mod proxy;
pub mod recovery_key;
pub mod renewal;
#[cfg(test)]
mod tests;
pub mod token;
mod way;
