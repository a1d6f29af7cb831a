//! Whose share the running task uses. Code far below a request's handler needs no argument for it.

use std::net::IpAddr;
use std::sync::Arc;

/// No account or token can have this name.
const DAEMON: &str = "the daemon itself";

tokio::task_local! {
    static CALLER: Arc<str>;
}

/// Work that nobody has asked for is the daemon's own, which has a share like any caller.
pub fn current_caller() -> Arc<str> {
    CALLER.try_with(Arc::clone).unwrap_or_else(|_| DAEMON.into())
}

/// Tasks that `work` spawns don't inherit the caller: see [`for_same_caller`].
pub fn on_behalf_of<F: Future>(caller: Arc<str>, work: F) -> impl Future<Output = F::Output> {
    CALLER.scope(caller, work)
}

/// For work that is about to be spawned.
pub fn for_same_caller<F: Future>(work: F) -> impl Future<Output = F::Output> {
    on_behalf_of(current_caller(), work)
}

/// The name of somebody who hasn't signed in. With IPv6, one machine can use all addresses of its /64.
pub fn caller_at(address: IpAddr) -> Arc<str> {
    match address.to_canonical() {
        IpAddr::V4(address) => format!("address {address}").into(),
        IpAddr::V6(address) => format!("network {}", input::address::machine_network(address)).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_spawned_task_has_the_caller_that_it_was_given() {
        let ask = || async { current_caller() };
        let spawning = async { [tokio::spawn(for_same_caller(ask())).await, tokio::spawn(ask()).await] };
        let callers = on_behalf_of("vera".into(), spawning).await.map(Result::unwrap);
        assert_eq!(callers, ["vera".into(), DAEMON.into()]);
    }

    #[test]
    fn the_addresses_of_one_machine_are_one_caller() {
        let name = |address: &str| caller_at(address.parse().unwrap());
        assert_eq!(name("2001:db8::1"), name("2001:db8::2:3"));
        assert_ne!(name("2001:db8::1"), name("2001:db8:0:1::1"));
        assert_eq!(name("::ffff:192.0.2.1"), name("192.0.2.1"));
        assert_ne!(name("::ffff:192.0.2.1"), name("::ffff:192.0.2.2"));
    }
}
