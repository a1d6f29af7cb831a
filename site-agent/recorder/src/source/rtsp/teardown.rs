//! Ends a session at the camera when it is dropped here, so that the camera has room for the next one.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::timeout;
use tokio_util::task::TaskTracker;
use url::Url;
use wire::backoff::Backoff;

use super::client::{Client, Request};
use super::error::RtspError;
use super::message::Message;
use crate::source::device::login::SessionLogin;
use crate::source::stream::quirks::Teardown;

const FIRST_ATTEMPT: Duration = Duration::from_secs(1);
const ATTEMPT_MAX: Duration = Duration::from_secs(16);
/// How often a request within a session asks whether its turn with the password has come.
pub(super) const TURN_POLL: Duration = Duration::from_millis(20);

/// The ends of one stream's sessions that are under way.
#[derive(Clone, Default)]
pub(crate) struct Teardowns {
    tasks: TaskTracker,
    need: Arc<Mutex<Need>>,
}

impl Teardowns {
    pub(crate) async fn finished(&self) {
        self.tasks.close(); // more can still be added
        self.tasks.wait().await;
    }

    /// Records that the camera has no session left.
    pub(crate) fn note_no_session(&self) {
        self.need.lock().note_no_session();
    }
}

/// What is known about whether a camera keeps the sessions of closed connections.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Need {
    #[default]
    Unknown,
    /// The camera hasn't confirmed the end of the last session.
    Unconfirmed,
    /// After that it had no session left. So each end is repeated until it is confirmed, as with [`Teardown::Always`].
    Proven,
}

impl Need {
    fn note_end(&mut self, is_confirmed: bool) {
        if *self != Self::Proven {
            *self = if is_confirmed { Self::Unknown } else { Self::Unconfirmed };
        }
    }

    fn note_no_session(&mut self) {
        if *self == Self::Unconfirmed {
            *self = Self::Proven;
        }
    }
}

pub(super) struct OpenSession {
    /// Until it is dropped.
    client: Option<Client>,
    /// For requests about the whole session.
    pub(super) url: Url,
    /// After so long without a request, the camera ends the session itself.
    pub(super) timeout: Duration,
    pub(super) teardowns: Teardowns,
    policy: Teardown,
    /// Others may be watching its packets, so it is left to expire unless the policy says otherwise.
    pub(super) has_viewers: bool,
}

impl OpenSession {
    pub(super) fn new(client: Client, url: Url, policy: Teardown, timeout: Duration) -> Self {
        Self {
            client: Some(client),
            url,
            timeout,
            teardowns: Teardowns::default(),
            policy,
            has_viewers: false,
        }
    }

    pub(super) fn client(&mut self) -> &mut Client {
        self.client.as_mut().expect("it is taken only by `drop`")
    }

    /// For sessions whose packets don't go through the connection.
    pub(super) fn end_despite_closed_connection(&mut self) {
        if self.policy == Teardown::Auto {
            self.policy = Teardown::Always;
        }
    }
}

impl Drop for OpenSession {
    fn drop(&mut self) {
        let is_left = self.policy == Teardown::Never || self.has_viewers && self.policy == Teardown::Auto;
        let client = self.client.take().filter(|client| client.session.is_some() && !is_left);
        if let (Some(client), Ok(runtime)) = (client, tokio::runtime::Handle::try_current()) {
            let need = self.teardowns.need.clone();
            let insists = self.policy == Teardown::Always || *need.lock() == Need::Proven;
            let ending = tear_down(client, self.url.clone(), insists, need);
            let until_expiry = self.timeout;
            self.teardowns.tasks.spawn_on(async move { timeout(until_expiry, ending).await }, &runtime);
        }
    }
}

async fn tear_down(mut client: Client, url: Url, insists: bool, need: Arc<Mutex<Need>>) {
    client.route.read_at_once();
    let is_confirmed = matches!(timeout(FIRST_ATTEMPT, attempt(&mut client, &url)).await, Ok(Ok(())));
    need.lock().note_end(is_confirmed);
    if is_confirmed || !insists {
        return;
    }
    let mut limits = Backoff::new(FIRST_ATTEMPT, ATTEMPT_MAX);
    loop {
        let limit = limits.advance();
        let next = wire::clock::now() + limit;
        let again = async {
            client.reconnect().await?;
            attempt(&mut client, &url).await
        };
        if matches!(timeout(limit, again).await, Ok(Ok(()))) {
            return;
        }
        tokio::time::sleep_until(next.into()).await;
    }
}

/// Any answer but a new nonce is the camera's last word.
async fn attempt(client: &mut Client, url: &Url) -> Result<(), RtspError> {
    while client.turn_in_session(FIRST_ATTEMPT / 2) == SessionLogin::Wait {
        tokio::time::sleep(TURN_POLL).await;
    }
    for may_renew in [true, false] {
        let sent = client.send(&Request { method: "TEARDOWN", url, headers: "" }).await?;
        let answer = loop {
            match client.read().await? {
                // The answer to a keep-alive may come first.
                Message::Response(answer)
                    if answer.head.number("CSeq").is_none_or(|number| number >= sent) =>
                {
                    break answer;
                }
                _ => {}
            }
        };
        match answer.status {
            401 if may_renew && client.renew_nonce(&answer.head) => continue,
            401 => client.note_refused(),
            _ => client.note_accepted("TEARDOWN"),
        }
        break;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lack_of_sessions_after_an_unconfirmed_end_proves_the_need() {
        let mut need = Need::default();
        need.note_end(false);
        need.note_end(true);
        need.note_no_session();
        assert_eq!(need, Need::Unknown, "other clients have the sessions");
        need.note_end(false);
        need.note_no_session();
        need.note_end(true);
        assert_eq!(need, Need::Proven);
    }
}
