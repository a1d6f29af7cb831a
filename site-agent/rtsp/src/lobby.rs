//! Connections that have no session yet. They are limited apart from sessions, so strangers can't crowd out viewers.

use std::net::IpAddr;

use wire::shares::{Place, Places, SharedLimit, caller_at};

/// One system may open all its cameras at once.
const WAITING: SharedLimit = SharedLimit::new("connections without a session", 256).for_one_caller(128);

#[derive(Clone)]
pub(crate) struct Lobby(Places);

pub(crate) type Ticket = Place;

impl Default for Lobby {
    fn default() -> Self {
        Self(Places::new(WAITING))
    }
}

impl Lobby {
    pub(crate) fn enter(&self, client: IpAddr) -> Option<Ticket> {
        self.0.take(&caller_at(client)).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_address_leaves_room_for_others() {
        let lobby = Lobby::default();
        let fill = |last| std::iter::from_fn(|| lobby.enter([192, 0, 2, last].into())).collect::<Vec<_>>();
        let taken = [1, 2, 3, 4, 5].map(fill);
        assert_eq!(taken.each_ref().map(Vec::len), [128, 116, 11, 1, 0]);
        drop(taken);
        assert_eq!(fill(5).len(), 128);
    }
}
