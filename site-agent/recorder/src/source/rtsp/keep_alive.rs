//! Chooses the requests that keep a session alive. No answer to one is a reason to end it. Pure.

use super::message::Response;

/// The best first: not every camera counts OPTIONS as a sign of life.
const METHODS: [&str; 2] = ["GET_PARAMETER", "SET_PARAMETER"];
/// Of more requests than this, the late answers are not recognised.
const OVERTAKEN_MAX: usize = 8;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Reaction {
    /// It is not the answer to the latest keep-alive.
    Ignore,
    /// The session was kept alive with this method.
    Done(&'static str),
    SendAgain,
    /// With the nonce of this answer.
    LogInAgain,
    /// The camera refuses the login, and a fresh nonce won't help.
    Refused,
}

#[derive(Default)]
pub(super) struct KeepAlive {
    /// What the camera offers and hasn't refused. `None` until it has answered OPTIONS.
    usable: Option<Vec<&'static str>>,
    /// The method and `CSeq` of the latest request, until it is answered.
    pending: Option<(&'static str, u32)>,
    /// The `CSeq` of each earlier request that hasn't been answered.
    overtaken: Vec<u32>,
    /// The method that has last succeeded. Only for that does 403 mean the login.
    proven: Option<&'static str>,
    has_logged_in_again: bool,
}

impl KeepAlive {
    pub(super) fn method(&self) -> &'static str {
        self.usable.iter().flatten().next().copied().unwrap_or("OPTIONS")
    }

    pub(super) fn sent(&mut self, method: &'static str, sequence: u32) {
        if let Some((_, earlier)) = self.pending.replace((method, sequence)) {
            self.overtaken.truncate(OVERTAKEN_MAX - 1);
            self.overtaken.insert(0, earlier);
        }
    }

    /// Some cameras number their answers wrongly, so any but that to an earlier request counts for the latest.
    pub(super) fn answered(&mut self, Response { status, head, .. }: &Response) -> Reaction {
        if let Some(at) = self.overtaken.iter().position(|earlier| head.number("CSeq") == Some(*earlier)) {
            self.overtaken.remove(at);
            return Reaction::Ignore;
        }
        let Some((method, _)) = self.pending.take() else { return Reaction::Ignore };
        let has_logged_in_again = std::mem::replace(&mut self.has_logged_in_again, *status == 401);
        match &mut self.usable {
            _ if *status == 401 && has_logged_in_again => Reaction::Refused,
            _ if *status == 401 => Reaction::LogInAgain,
            _ if *status == 403 && self.proven == Some(method) => Reaction::Refused,
            None => {
                let is_offered = |method: &&str| head.all("Public").any(|public| public.contains(*method));
                let usable = self.usable.insert(METHODS.into_iter().filter(is_offered).collect());
                if usable.is_empty() { Reaction::Done(method) } else { Reaction::SendAgain }
            }
            Some(usable) if *status >= 400 && usable.contains(&method) => {
                usable.retain(|other| *other != method);
                Reaction::SendAgain
            }
            Some(_) => {
                self.proven = (*status < 300).then_some(method);
                Reaction::Done(method)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::message::Head;
    use super::*;

    fn answer(status: u16, sequence: u32) -> Response {
        let head = format!("RTSP/1.0\r\nCSeq: {sequence}\r\nPublic: PLAY, SET_PARAMETER, GET_PARAMETER\r\n");
        Response { status, head: Head(head), body: String::new() }
    }

    #[test]
    fn refused_methods_are_given_up_and_a_nonce_is_renewed_once() {
        let mut keep_alive = KeepAlive::default();
        for (method, status, reaction) in [
            ("OPTIONS", 401, Reaction::LogInAgain),
            ("OPTIONS", 200, Reaction::SendAgain),
            ("GET_PARAMETER", 200, Reaction::Done("GET_PARAMETER")),
            ("GET_PARAMETER", 403, Reaction::Refused),
            ("GET_PARAMETER", 501, Reaction::SendAgain),
            ("SET_PARAMETER", 403, Reaction::SendAgain),
            ("OPTIONS", 400, Reaction::Done("OPTIONS")),
            ("OPTIONS", 401, Reaction::LogInAgain),
            ("OPTIONS", 401, Reaction::Refused),
        ] {
            assert_eq!(keep_alive.method(), method);
            keep_alive.sent(method, 7);
            assert_eq!(keep_alive.answered(&answer(status, 1)), reaction);
        }
    }

    #[test]
    fn two_requests_with_one_expired_nonce_are_one_refusal() {
        let mut keep_alive = KeepAlive::default();
        keep_alive.sent("OPTIONS", 5);
        keep_alive.sent("OPTIONS", 6);
        assert_eq!(keep_alive.answered(&answer(401, 5)), Reaction::Ignore);
        assert_eq!(keep_alive.answered(&answer(401, 6)), Reaction::LogInAgain);
    }
}
