//! A command queue for a forwarding thread.
//!
//! That thread has real-time priority, so it must never wait for a sender. The standard library's channel spins while a
//! send is in progress, which livelocks if the receiver has preempted the sender. This queue appears empty instead.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;

pub(crate) struct CommandSender<T>(Arc<Mutex<Queue<T>>>);

/// Dropping the receiver drops pending commands and their reply channels, which unblocks waiting callers.
pub(crate) struct CommandReceiver<T>(Arc<Mutex<Queue<T>>>);

struct Queue<T> {
    orders: VecDeque<T>,
    closed: bool,
}

pub(crate) fn command_channel<T>() -> (CommandSender<T>, CommandReceiver<T>) {
    let queue = Arc::new(Mutex::new(Queue { orders: VecDeque::new(), closed: false }));
    (CommandSender(Arc::clone(&queue)), CommandReceiver(queue))
}

impl<T> CommandSender<T> {
    /// Enqueues a command. The caller must wake the receiver afterwards.
    pub(crate) fn send(&self, order: T) {
        let mut queue = self.0.lock();
        if !queue.closed {
            queue.orders.push_back(order);
        }
    }
}

impl<T> CommandReceiver<T> {
    /// Returns the next command without blocking. `None` if the queue is empty or locked.
    pub(crate) fn take(&self) -> Option<T> {
        self.0.try_lock()?.orders.pop_front()
    }
}

impl<T> Drop for CommandReceiver<T> {
    fn drop(&mut self) {
        let mut queue = self.0.lock();
        queue.closed = true;
        queue.orders.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reader_does_not_wait_for_a_preempted_writer() {
        let (orders, receiver) = command_channel();
        orders.send(1);
        orders.send(2);
        assert_eq!(receiver.take(), Some(1));
        let writer = orders.0.lock();
        assert_eq!(receiver.take(), None, "a locked queue appears empty");
        drop(writer);
        assert_eq!(receiver.take(), Some(2));
    }

    #[test]
    fn dropping_the_receiver_unblocks_waiting_callers() {
        let (orders, receiver) = command_channel();
        let (answer, answered) = std::sync::mpsc::channel::<()>();
        orders.send(answer.clone());
        drop(receiver);
        orders.send(answer);
        assert!(answered.recv().is_err());
    }
}
