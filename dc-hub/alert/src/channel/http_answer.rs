//! What an HTTP answer means for a message, by RFC 9110 and by the habits of chat services.

use std::time::Duration;

use jiff::civil::DateTime;
use jiff::tz::Offset;
use serde_json::Value;
use ureq::http::header::{DATE, RETRY_AFTER};
use ureq::http::{HeaderMap, StatusCode};
use wire::UnixMicros;

use super::delivery::{DeliveryError, Setback};

/// The connectors of Teams answer 200, and name the real status after these words.
const TEAMS_FAILED: &str = "Webhook message delivery failed with error: ";
const TEAMS_STATUS: &str = "Microsoft Teams endpoint returned HTTP error ";
/// Telegram and Slack say these with a status that would otherwise blame the message.
const NO_SUCH_CHAT: [&str; 7] = [
    "chat not found",
    "migrate_to_chat_id",
    "channel_not_found",
    "user_not_found",
    "channel_is_archived",
    "invalid_token",
    "no_service",
];

pub(super) struct Answer {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    /// Its beginning. It is never shown, since it may repeat the address.
    pub(super) body: String,
}

impl Answer {
    /// `peer` is the subject of the error's sentence.
    pub(super) fn judge(&self, peer: &str, now: UnixMicros) -> Result<(), DeliveryError> {
        let json: Value = serde_json::from_str(&self.body).unwrap_or_default();
        let (status, mut hint) = match self.status_in_body(&json).filter(|_| self.status.is_success()) {
            Some(status) => (status, " in the text of a success".to_owned()),
            None => (self.status, String::new()),
        };
        if status.is_success() {
            return Ok(());
        }
        let asked_wait = self.asked_wait(&json, now);
        let mut setback = setback(status, asked_wait.is_some());
        if let Some(words) = NO_SUCH_CHAT.iter().find(|words| self.body.contains(*words))
            && matches!(setback, Setback::MessageRefused | Setback::ChannelRefused)
        {
            (setback, hint) = (Setback::ChannelRefused, format!("{hint} ({words})"));
        }
        if status.is_redirection() {
            hint += ", and redirects are not followed";
        }
        let reason = status.canonical_reason().map(|reason| format!(" {reason}")).unwrap_or_default();
        Err(DeliveryError {
            setback,
            asked_wait,
            why: format!("{peer} answered {}{reason}{hint}", status.as_u16()),
        })
    }

    /// Only at the very beginning of a text, since some services repeat the message in their answer.
    fn status_in_body(&self, json: &Value) -> Option<StatusCode> {
        if json["ok"] == false {
            let named =
                json["error_code"].as_u64().and_then(|code| StatusCode::from_u16(code.try_into().ok()?).ok());
            let is_too_fast = json["error"] == "ratelimited" || json["error"] == "rate_limited";
            let guessed = if is_too_fast { StatusCode::TOO_MANY_REQUESTS } else { StatusCode::BAD_REQUEST };
            return Some(named.filter(|named| !named.is_success()).unwrap_or(guessed));
        }
        let failure = self.body.strip_prefix(TEAMS_FAILED);
        let digits = failure.unwrap_or(&self.body).strip_prefix(TEAMS_STATUS).and_then(|rest| rest.get(..3));
        digits.and_then(|digits| digits.parse().ok()).or(failure.map(|_| StatusCode::BAD_GATEWAY))
    }

    /// `Retry-After`, or else the seconds in the body of Telegram or Discord.
    fn asked_wait(&self, json: &Value, now: UnixMicros) -> Option<Duration> {
        let header = |name| Some(self.headers.get(name)?.to_str().ok()?.trim());
        let in_header = header(RETRY_AFTER).and_then(|text| {
            // By the other side's own clock, which may differ from this one.
            let until = || Some(date(text)?.since(header(DATE).and_then(date).unwrap_or(now)));
            text.parse().ok().and_then(seconds).or_else(until)
        });
        let in_body = [&json["parameters"]["retry_after"], &json["retry_after"]];
        in_header.or_else(|| in_body.into_iter().find_map(|value| seconds(value.as_f64()?)))
    }
}

/// A status that isn't known counts as the first of its class.
fn setback(status: StatusCode, asks_to_wait: bool) -> Setback {
    match status.as_u16() {
        429 => Setback::TooFast,
        // With a time, these say that a quota is used up.
        403 | 413 if asks_to_wait => Setback::TooFast,
        408 | 421 | 423 | 425 => Setback::Later,
        // These are about the address or the request's head, which are the same for every message.
        ..=399 | 401..=407 | 410 | 411 | 414 | 415 | 417 | 426 | 428 | 431 | 451 | 501 | 505 | 510 | 511 => {
            Setback::ChannelRefused
        }
        400..=499 => Setback::MessageRefused,
        _ => Setback::Later,
    }
}

fn seconds(number: f64) -> Option<Duration> {
    (number >= 0.0).then(|| Duration::try_from_secs_f64(number).unwrap_or(Duration::MAX))
}

/// In any of the three forms that HTTP has.
fn date(text: &str) -> Option<UnixMicros> {
    let forms = ["%a, %d %b %Y %H:%M:%S GMT", "%A, %d-%b-%y %H:%M:%S GMT", "%a %b %e %H:%M:%S %Y"];
    let time = forms.into_iter().find_map(|form| DateTime::strptime(form, text).ok())?;
    Some(UnixMicros(Offset::UTC.to_timestamp(time).ok()?.as_microsecond()))
}
