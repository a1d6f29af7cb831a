//! The header `Range` (RFC 2326, sections 3.6 and 3.7).

use std::time::Duration;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use rtsp_types::StatusCode;
use wire::UnixMicros;

use crate::response::Refusal;

/// A part of the recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Period {
    pub from: UnixMicros,
    /// `None`: it follows the growing recording.
    pub to: Option<UnixMicros>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Range {
    /// `npt=now-`
    Now,
    /// `npt=`: from the start of what the URL names.
    Offset {
        from: Duration,
        to: Option<Duration>,
    },
    Clock(Period),
}

impl Period {
    pub(crate) fn new(from: UnixMicros, to: Option<UnixMicros>) -> Result<Self, Refusal> {
        if !from.is_plausible() || to.is_some_and(|to| !to.is_plausible()) {
            return Err(invalid("a time must lie between the years 1900 and 2500"));
        }
        match to {
            Some(to) if to <= from => Err(invalid("the start must be earlier than the end")),
            _ => Ok(Self { from, to }),
        }
    }
}

impl Range {
    pub(super) fn read(text: &str) -> Result<Self, Refusal> {
        let unreadable =
            || invalid("write Range as clock=20261122T083000Z-, perhaps with an end, or as npt=0-");
        let range = text.split(';').next().unwrap_or_default();
        // Some clients leave out `npt=`.
        let (unit, times) = range.split_once('=').unwrap_or(("npt", range));
        let (from, to) = times.split_once('-').unwrap_or((times, ""));
        let (from, to) = (from.trim(), Some(to.trim()).filter(|to| !to.is_empty()));
        match unit.trim().to_ascii_lowercase().as_str() {
            "npt" if from == "now" => Ok(Self::Now),
            "npt" => {
                let read = |text| offset(text).ok_or_else(unreadable);
                let from = if from.is_empty() { Duration::ZERO } else { read(from)? };
                // A client that knows no duration may give an end of 0.
                Ok(Self::Offset { from, to: to.map(read).transpose()?.filter(|to| !to.is_zero()) })
            }
            "clock" => {
                let read = |text| clock(text).ok_or_else(unreadable);
                Period::new(read(from)?, to.map(read).transpose()?).map(Self::Clock)
            }
            _ => Err(unreadable()),
        }
    }
}

fn invalid(reason: &str) -> Refusal {
    Refusal::new(StatusCode::InvalidRange, reason)
}

/// Seconds, or hours, minutes and seconds.
fn offset(text: &str) -> Option<Duration> {
    let add = |sum: f64, part: &str| Some(sum * 60.0 + part.parse::<f64>().ok()?);
    Duration::try_from_secs_f64(text.splitn(3, ':').try_fold(0.0, add)?).ok()
}

fn clock(text: &str) -> Option<UnixMicros> {
    let time: DateTime =
        text.strip_suffix(['Z', 'z']).filter(|time| time.contains(['T', 't']))?.parse().ok()?;
    Some(UnixMicros(Offset::UTC.to_timestamp(time).ok()?.as_microsecond()))
}

/// As in `Range: clock=`.
pub(crate) fn clock_time(time: UnixMicros) -> String {
    Timestamp::from_microsecond(time.0).unwrap_or_default().strftime("%Y%m%dT%H%M%S%.3fZ").to_string()
}
