//! Who has access to the hub, and what no longer gives any. Pure.

use std::collections::VecDeque;

use super::model::Time;

/// Has an account and a token of this name.
pub(super) struct Person {
    pub(super) name: String,
    pub(super) token: String,
    pub(super) link: Option<String>,
    pub(super) admitted: Time,
}

/// What the hub has confirmed to be of no use any more.
pub(super) enum Door {
    Token(String),
    Link(String),
    /// A token or a session, and the address of footage that it doesn't show.
    Footage {
        token: String,
        path: String,
    },
    SignIn {
        user: String,
        code: Option<String>,
    },
}

#[derive(Default)]
pub(super) struct People {
    pub(super) present: VecDeque<Person>,
    /// With the time of the confirmation.
    pub(super) closed: Vec<(Door, Time)>,
    /// How many requests for approval may still wait, since a node has failed to confirm the approval.
    pub(super) unanswered_requests: usize,
}

impl People {
    /// The hub may not know whom it has admitted after `time`.
    pub(super) fn forget_admitted_since(&mut self, time: Time) {
        self.present.retain(|person| person.admitted < time);
    }

    pub(super) fn forget_closed_since(&mut self, time: Time) {
        self.closed.retain(|(_, at)| *at < time);
    }
}
