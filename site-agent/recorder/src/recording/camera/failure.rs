//! Why a camera delivers no frames: the gap's cause, the retry delay, and a message that says what to do.

use std::io::ErrorKind;
use std::time::Duration;

use input::url::without_secrets;
use url::Url;
use wire::camera_tls::{Fingerprint, HandshakeError};
use wire::proto::GapCause;

use super::backoff::RetryDelay;
use crate::source::access::address::AddressError;
use crate::source::rtsp::RtspError;

/// Longer messages are cut, since they may quote the camera.
const MESSAGE_CHARS_MAX: usize = 240;

/// Why a camera delivers no frames, distinguished by what an operator has to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum CameraFailureKind {
    /// It is unreachable, responds incorrectly, or has stopped sending.
    Down,
    /// It refuses the login, or requires one and none is configured.
    LogInRefused,
    /// It has no stream at the configured path.
    NoSuchStream,
    /// All sessions that it supports are in use.
    NoSession,
    /// It has no stream that can be recorded.
    Unsupported,
    /// This machine isn't allowed to connect to the address.
    AddressNotAllowed,
}

/// A failed connection attempt, or the end of a session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Failure {
    pub(super) cause: GapCause,
    pub(super) problem: CameraFailureKind,
    pub(super) retry: RetryDelay,
    pub(super) detail: String,
    pub(super) unconfirmed_certificate: Option<Fingerprint>,
    /// Unicast may work. The text continues "the camera …".
    pub(super) of_multicast: Option<String>,
    /// The device can be reached, but doesn't serve the stream. So it would behave if all its connections were in use.
    pub(super) is_turned_away: bool,
    /// It was turned away before the stream was described, so a probe may have its place. A probe takes no session.
    pub(super) lacks_connection: bool,
    /// The device was connected to, but didn't finish a step in time. A longer wait may succeed.
    pub(super) is_slow: bool,
}

impl Failure {
    /// Marks it as one that another client of the device may have caused, and may end at any moment.
    fn turned_away(self) -> Self {
        Self { is_turned_away: true, retry: RetryDelay::NoSession, ..self }
    }

    /// A 403 at SETUP or PLAY may mean a full device or a lacking right. It counts as the latter for a stream that isn't known to work.
    pub(super) fn of_unproven_stream(self) -> Self {
        match self.problem == CameraFailureKind::LogInRefused && self.is_turned_away {
            true => Self { is_turned_away: false, retry: RetryDelay::AfterRefusal, ..self },
            false => self,
        }
    }
}

/// What was being done when the failure occurred.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Describe,
    Setup,
    Play,
    Receive,
}

/// Creates failures with messages that name the camera.
#[derive(Clone, Debug)]
pub(super) struct FailureContext {
    name: String,
    has_credentials: bool,
}

impl FailureContext {
    pub(super) fn new(url: &Url, has_credentials: bool) -> Self {
        Self { name: format!("camera at {}", without_secrets(url.as_str())), has_credentials }
    }

    pub(super) fn failed(&self, step: Step, error: RtspError) -> Failure {
        match error {
            RtspError::Address(why) => self.address_error(&why),
            RtspError::Unreachable(why) => {
                let failure =
                    self.down(&format!("is unreachable ({why}): check its power, cable and address"));
                let is_refused = why.kind() == ErrorKind::ConnectionRefused;
                Failure { is_turned_away: is_refused, lacks_connection: is_refused, ..failure }
            }
            RtspError::Tls(why @ HandshakeError::Broken) => self.hung_up(step, &why.to_string()),
            RtspError::Tls(why) => self.unsupported(&why.to_string()),
            RtspError::NewCertificate(shown) => {
                let what = format!(
                    "shows a new certificate, which somebody has to confirm with `holdfast camera trust`: {shown}"
                );
                Failure {
                    unconfirmed_certificate: Some(shown),
                    ..self.refused(CameraFailureKind::Down, RetryDelay::Short, &what)
                }
            }
            RtspError::Closed => self.hung_up(step, "closed the connection"),
            RtspError::Broken(why) => self.hung_up(step, &format!("lost its connection ({why})")),
            RtspError::Status(status) => self.status(step, status),
            RtspError::Denied(why) => {
                self.refused(CameraFailureKind::LogInRefused, RetryDelay::Long, &why.to_string())
            }
            RtspError::Unsupported(what) => self.unsupported(&short(&what)),
            RtspError::Faulty(what) => self.down(&short(&what)),
            RtspError::NoMulticast(what) => Failure { of_multicast: Some(what.clone()), ..self.down(&what) },
        }
    }

    fn hung_up(&self, step: Step, what: &str) -> Failure {
        match step {
            Step::Describe => Failure { lacks_connection: true, ..self.down(what).turned_away() },
            Step::Setup | Step::Play => self.down(what).turned_away(),
            Step::Receive => self.down(what),
        }
    }

    /// This machine has closed the session, so that the device has room for the site's own recorder.
    pub(super) fn gave_way(&self) -> Failure {
        let what = "is left to the site's own recorder for a moment, which it has turned away";
        self.refused(CameraFailureKind::NoSession, RetryDelay::Short, what)
    }

    /// Called once per track of a session.
    pub(super) fn log_skipped_packets(&self, what: &str, why: &str) {
        tracing::warn!(why = %short(why), "{} sends invalid {what} packets; they are skipped", self.name);
    }

    fn address_error(&self, why: &AddressError) -> Failure {
        let (problem, retry) = match why {
            AddressError::NotAllowed(_) | AddressError::Own(_) => {
                (CameraFailureKind::AddressNotAllowed, RetryDelay::Long)
            }
            _ => (CameraFailureKind::Down, RetryDelay::Short),
        };
        Failure { problem, retry, ..self.down(&format!("can't be connected to: {why}")) }
    }

    pub(super) fn timed_out(&self, step: Step, limit: Duration) -> Failure {
        let what = match step {
            Step::Describe => "didn't respond",
            Step::Setup => "described its streams but didn't set one up",
            Step::Play => "didn't start to play",
            Step::Receive => "sent nothing",
        };
        self.down(&format!("{what} within {} s: check its power, cable and address", limit.as_secs()))
    }

    /// The session is playing, but there was no video frame for `limit`.
    pub(super) fn silent(&self, limit: Duration, hint: &str) -> Failure {
        self.down(&format!(
            "has sent no frame for {} s although it is connected{hint}; reconnecting",
            limit.as_secs()
        ))
    }

    /// The new configuration requires another session.
    pub(super) fn reconfigured(&self) -> Failure {
        self.down("is being reconnected: its configuration has changed")
    }

    /// Reading what the camera sent has panicked.
    pub(super) fn panicked(&self) -> Failure {
        self.down("sent something that made the RTSP library panic: please report this with the log")
    }

    pub(super) fn no_video(&self, offered: &[String]) -> Failure {
        let offered = if offered.is_empty() { "no streams".to_owned() } else { short(&offered.join(", ")) };
        self.unsupported(&format!(
            "offers {offered}, but H.264, H.265 or MJPEG is required: change the encoding in its settings"
        ))
    }

    pub(super) fn unsupported(&self, what: &str) -> Failure {
        Failure {
            cause: GapCause::Unsupported,
            ..self.refused(CameraFailureKind::Unsupported, RetryDelay::Long, what)
        }
    }

    fn down(&self, what: &str) -> Failure {
        Failure {
            cause: GapCause::CameraDown,
            ..self.refused(CameraFailureKind::Down, RetryDelay::Short, what)
        }
    }

    fn refused(&self, problem: CameraFailureKind, retry: RetryDelay, what: &str) -> Failure {
        let detail = format!("{} {what}", self.name);
        Failure {
            cause: GapCause::CameraRefused,
            problem,
            retry,
            detail,
            unconfirmed_certificate: None,
            of_multicast: None,
            is_turned_away: false,
            lacks_connection: false,
            is_slow: false,
        }
    }

    fn status(&self, step: Step, status: u16) -> Failure {
        match status {
            401 if !self.has_credentials => self.refused(
                CameraFailureKind::LogInRefused,
                RetryDelay::AfterRefusal,
                "requires a password (401), but none is configured: set username and password",
            ),
            401 => self.refused(
                CameraFailureKind::LogInRefused,
                RetryDelay::AfterRefusal,
                "refused the password (401): check username and password",
            ),
            // The password was accepted a moment ago.
            403 if matches!(step, Step::Setup | Step::Play) => self.refused(
                CameraFailureKind::LogInRefused,
                RetryDelay::NoSession,
                "denied access (403) after it had described the stream: check the user's permissions, and close other viewers",
            ).turned_away(),
            403 => self.refused(
                CameraFailureKind::LogInRefused,
                RetryDelay::AfterRefusal,
                "denied access (403): check the user's permissions, and whether this address was locked out after failed logins",
            ),
            404 => self.refused(
                CameraFailureKind::NoSuchStream,
                RetryDelay::Short,
                "has no stream at this path (404): check the path in its url",
            ),
            // MediaMTX's answer to a path that it doesn't have.
            400 if step == Step::Describe => self.refused(
                CameraFailureKind::NoSuchStream,
                RetryDelay::Short,
                "doesn't accept this path (400): check the path in its url",
            ),
            code @ (453 | 503) => self.refused(
                CameraFailureKind::NoSession,
                RetryDelay::NoSession,
                &format!("has reached its session limit ({code}): close other viewers, or record another of \
                    its streams"),
            ).turned_away(),
            code @ (415 | 461) => self.unsupported(&format!(
                "can't send this stream as requested ({code}): check its encoding, and transport in this stream's configuration"
            )),
            code => {
                let failure = self.down(&format!("responded to {} with error {code}", method(step)));
                // Devices have no common status for a lack of sessions.
                if step == Step::Describe { failure } else { failure.turned_away() }
            }
        }
    }
}

fn method(step: Step) -> &'static str {
    match step {
        Step::Describe => "DESCRIBE",
        Step::Setup => "SETUP",
        Step::Play => "PLAY",
        Step::Receive => "a request",
    }
}

/// In one line, without secrets.
fn short(message: &str) -> String {
    let line = without_secrets(&message.split_whitespace().collect::<Vec<_>>().join(" "));
    match line.char_indices().nth(MESSAGE_CHARS_MAX) {
        Some((at, _)) => format!("{}…", &line[..at]),
        None => line,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn context(url: &str, has_credentials: bool) -> FailureContext {
        FailureContext::new(&Url::parse(url).unwrap(), has_credentials)
    }

    fn failed(error: RtspError) -> Failure {
        context("rtsp://10.0.0.5:554/main", true).failed(Step::Describe, error)
    }

    #[test]
    fn refusals_include_advice_and_only_those_of_a_login_are_retried_slowly() {
        let failure = failed(RtspError::Status(401));
        assert_eq!(
            failure.detail,
            "camera at rtsp://10.0.0.5:554/main refused the password (401): check username and password"
        );
        let refusals = [
            (401, RetryDelay::AfterRefusal),
            (403, RetryDelay::AfterRefusal),
            (453, RetryDelay::NoSession),
            (503, RetryDelay::NoSession),
        ];
        for (status, retry) in refusals {
            let failure = failed(RtspError::Status(status));
            assert_eq!((failure.cause, failure.retry), (GapCause::CameraRefused, retry), "{status}");
            assert!(failure.detail.contains(&status.to_string()));
        }
        let open = context("rtsp://10.0.0.5/", false).failed(Step::Describe, RtspError::Status(401));
        assert!(open.detail.contains("none is configured"), "{}", open.detail);
    }

    #[test]
    fn only_what_somebody_has_to_change_is_retried_slowly() {
        assert_eq!(failed(RtspError::Status(404)).retry, RetryDelay::Short);
        assert_eq!(failed(RtspError::Status(500)).cause, GapCause::CameraDown);
        assert_eq!(failed(RtspError::Status(461)).cause, GapCause::Unsupported);
        let unsupported = failed(RtspError::Unsupported("is a web server".to_owned()));
        assert_eq!((unsupported.cause, unsupported.retry), (GapCause::Unsupported, RetryDelay::Long));
    }

    #[test]
    fn a_bad_request_is_blamed_on_the_path_only_at_the_first_step() {
        assert_eq!(failed(RtspError::Status(400)).problem, CameraFailureKind::NoSuchStream);
        let later = context("rtsp://10.0.0.5/", true).failed(Step::Setup, RtspError::Status(400));
        assert_eq!(later.problem, CameraFailureKind::Down);
    }

    #[test]
    fn messages_are_one_short_line() {
        assert_eq!(
            failed(RtspError::Unreachable(std::io::Error::other("Connection refused"))).detail,
            "camera at rtsp://10.0.0.5:554/main is unreachable (Connection refused): check its power, cable and address"
        );
        let long = failed(RtspError::Faulty("ü\n".repeat(5000))).detail;
        assert!(long.chars().count() < 400 && !long.contains('\n'), "{long}");
    }

    #[test]
    fn no_password_is_ever_shown() {
        for url in [
            "rtsp://joe:s3cr@10.0.0.5/a",
            "rtsp://joe:1#s3cr@10.0.0.5/a",
            "rtsp://10.0.0.5/user=joe_PWD=s3cr",
        ] {
            let detail =
                context(url, true).failed(Step::Setup, RtspError::Faulty(format!("named {url}"))).detail;
            assert!(detail.contains("10.0.0.5") && !detail.contains("s3cr"), "{detail}");
        }
    }
}
