//! Chooses the requests that keep a session alive. No answer to one is a reason to end it. Pure.

use super::message::Response;

/// The best first: not every camera counts OPTIONS as a sign of life.
const METHODS: [&str; 2] = ["GET_PARAMETER", "SET_PARAMETER"];

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Reaction {
    Wait,
    SendAgain,
    /// With the nonce of this answer.
    LogInAgain,
    /// A fresh nonce didn't help.
    StopLoggingIn,
}

#[derive(Default)]
pub(super) struct KeepAlive {
    /// What the camera offers and hasn't refused. `None` until it has answered OPTIONS.
    usable: Option<Vec<&'static str>>,
    /// The request that hasn't been answered.
    pending: Option<&'static str>,
    has_logged_in_again: bool,
}

impl KeepAlive {
    pub(super) fn next_method(&mut self) -> &'static str {
        let method = self.usable.iter().flatten().next().copied().unwrap_or("OPTIONS");
        self.pending.insert(method)
    }

    pub(super) fn answered(&mut self, Response { status, head, .. }: &Response) -> Reaction {
        let Some(method) = self.pending.take() else { return Reaction::Wait };
        let has_logged_in_again = std::mem::replace(&mut self.has_logged_in_again, *status == 401);
        match &mut self.usable {
            _ if *status == 401 && has_logged_in_again => Reaction::StopLoggingIn,
            _ if *status == 401 => Reaction::LogInAgain,
            None => {
                let is_offered = |method: &&str| head.all("Public").any(|public| public.contains(*method));
                let usable = self.usable.insert(METHODS.into_iter().filter(is_offered).collect());
                if usable.is_empty() { Reaction::Wait } else { Reaction::SendAgain }
            }
            Some(usable) if *status >= 400 && usable.contains(&method) => {
                usable.retain(|other| *other != method);
                Reaction::SendAgain
            }
            Some(_) => Reaction::Wait,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::message::Head;
    use super::*;

    #[test]
    fn refused_methods_are_given_up_and_a_nonce_is_renewed_once() {
        let mut keep_alive = KeepAlive::default();
        for (method, status, reaction) in [
            ("OPTIONS", 401, Reaction::LogInAgain),
            ("OPTIONS", 200, Reaction::SendAgain),
            ("GET_PARAMETER", 200, Reaction::Wait),
            ("GET_PARAMETER", 501, Reaction::SendAgain),
            ("SET_PARAMETER", 400, Reaction::SendAgain),
            ("OPTIONS", 400, Reaction::Wait),
            ("OPTIONS", 401, Reaction::LogInAgain),
            ("OPTIONS", 401, Reaction::StopLoggingIn),
        ] {
            let head = Head("RTSP/1.0\r\nPublic: PLAY, SET_PARAMETER, GET_PARAMETER\r\n".to_owned());
            assert_eq!(keep_alive.next_method(), method);
            assert_eq!(keep_alive.answered(&Response { status, head, body: String::new() }), reaction);
        }
    }
}
