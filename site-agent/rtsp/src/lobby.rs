//! Connections that have no session yet. They are limited apart from sessions, so strangers can't crowd out viewers.

use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;

const WAITING_MAX: usize = 256;
/// One system may open all its cameras at once.
const WAITING_PER_ADDRESS_MAX: usize = 128;

#[derive(Clone, Default)]
pub(crate) struct Lobby(Arc<Mutex<Vec<IpAddr>>>);

pub(crate) struct Ticket {
    lobby: Lobby,
    client: IpAddr,
}

impl Lobby {
    pub(crate) fn enter(&self, client: IpAddr) -> Option<Ticket> {
        let mut waiting = self.0.lock();
        let same = waiting.iter().filter(|other| **other == client).count();
        (waiting.len() < WAITING_MAX && same < WAITING_PER_ADDRESS_MAX).then(|| {
            waiting.push(client);
            Ticket { lobby: self.clone(), client }
        })
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let mut waiting = self.lobby.0.lock();
        if let Some(at) = waiting.iter().position(|other| *other == self.client) {
            waiting.swap_remove(at);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_address_leaves_room_for_others() {
        let lobby = Lobby::default();
        let fill = |last| std::iter::from_fn(|| lobby.enter([192, 0, 2, last].into())).collect::<Vec<_>>();
        let (first, second) = (fill(1), fill(2));
        assert_eq!((first.len(), first.len() + second.len()), (WAITING_PER_ADDRESS_MAX, WAITING_MAX));
        assert!(fill(3).is_empty());
        drop(first);
        assert_eq!(fill(3).len(), WAITING_PER_ADDRESS_MAX);
    }
}
