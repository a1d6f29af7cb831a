//! How soon one node may try again. Its rules, its report and its ping share this, since the other side counts them together.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use wire::UnixMicros;
use wire::backoff::Backoff;

use crate::channel::{DeliveryError, Destination, Outcome, Route, Setback};

/// A longer `Retry-After` is cut to this, so that one wrong answer can't mute a channel.
const ASKED_WAIT_MAX: Duration = Duration::from_secs(3600);
const RECONNECTING: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(5));
/// About an hour. Until then, a message arrives within seconds of a server's return.
const RECONNECTS_MAX: u32 = 720;
const LONG_GONE: Duration = Duration::from_secs(60);
const PUT_OFF: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_secs(5 * 60));
/// Four tries in the first ten minutes. fail2ban's default bans at five.
const RARE: Backoff = Backoff::new(Duration::from_secs(60), Duration::from_secs(30 * 60));
/// If more messages in a row are refused, the fault is hardly theirs, and tries become rare.
const REFUSED_IN_A_ROW_MAX: u32 = 3;
/// Attempts at one destination take turns, so that many rules don't fail the same login at once. A slow one loses its turn after this.
const TURN: Duration = Duration::from_secs(3);
const TURN_AFTER_FAILURE: Duration = Duration::from_secs(30);
/// Whoever caused a common pause waits this much longer, since its message may be the cause.
const OTHERS_FIRST: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub struct Pacing {
    paces: Vec<(Destination, Pace)>,
    /// By the digest of a URL.
    asked: BTreeMap<String, AskedWait>,
    /// What got through in the last test, and when that was.
    passed: Vec<(Route, UnixMicros)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Turn {
    Taken,
    /// Another attempt is under way. Ask again in a moment.
    Occupied,
    /// The other side must be left alone.
    Paused,
}

/// The other side has said when to come back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct AskedWait {
    url_digest: String,
    until: UnixMicros,
    why: String,
}

#[derive(Debug, Default)]
struct Pace {
    /// For all users, with the one that caused it.
    common: Option<(String, Pause)>,
    users: BTreeMap<String, UserPace>,
    /// Who has the turn, and since when.
    turn: Option<(String, UnixMicros)>,
}

#[derive(Debug, Default)]
struct UserPace {
    pause: Option<Pause>,
    /// Those that the server has put off.
    addresses: BTreeMap<String, Pause>,
}

#[derive(Debug)]
struct Pause {
    from: UnixMicros,
    /// How many failures of the same kind went before.
    earlier: u32,
    error: DeliveryError,
}

impl Pacing {
    /// Why nothing may be sent on this route now.
    pub fn pause(&self, route: &Route, now: UnixMicros) -> Option<&str> {
        if let Some(asked) = self.asked_wait(route).filter(|asked| asked.lasts(now)) {
            return Some(&asked.why);
        }
        let pace = self.pace(route)?;
        let common = pace.common.as_ref().and_then(|(user, pause)| {
            pause.reason(now, if *user == route.user { OTHERS_FIRST } else { Duration::ZERO })
        });
        common.or_else(|| pace.users.get(&route.user)?.pause.as_ref()?.reason(now, Duration::ZERO))
    }

    /// Goes before each attempt, and [`Self::note`] after it.
    pub fn take_turn(&mut self, route: &Route, now: UnixMicros) -> Turn {
        if self.pause(route, now).is_some() {
            return Turn::Paused;
        }
        let pace = self.pace_mut(route);
        let length = if pace.common.is_some() { TURN_AFTER_FAILURE } else { TURN };
        if pace
            .turn
            .as_ref()
            .is_some_and(|(user, since)| *user != route.user && is_within(now, *since, length))
        {
            return Turn::Occupied;
        }
        pace.turn = Some((route.user.clone(), now));
        Turn::Taken
    }

    /// `to` are the addresses that were tried.
    pub fn note<'a>(
        &mut self,
        route: &Route,
        to: impl IntoIterator<Item = &'a String>,
        outcome: &Outcome,
        now: UnixMicros,
    ) {
        self.note_asked_wait(route, outcome, now);
        let pace = self.pace_mut(route);
        pace.turn.take_if(|(user, _)| *user == route.user);
        let own = pace.users.entry(route.user.clone()).or_default();
        match outcome {
            Ok(missed) => {
                (pace.common, own.pause) = (None, None);
                for address in to {
                    let earlier = own.addresses.remove(address);
                    if let Some(error) = missed.get(address).filter(|error| error.setback == Setback::Later) {
                        own.addresses.insert(address.clone(), Pause::after(earlier, error, now));
                    }
                }
            }
            Err(error) if matches!(error.setback, Setback::TooFast | Setback::ChannelRefused) => {
                let earlier = pace.common.take().map(|(_, pause)| pause);
                pace.common = Some((route.user.clone(), Pause::after(earlier, error, now)));
            }
            Err(error) => {
                own.pause = Some(Pause::after(own.pause.take(), error, now));
                // These come from a server that has let this hub in.
                pace.common
                    .take_if(|_| matches!(error.setback, Setback::MessageRefused | Setback::AddressRefused));
            }
        }
    }

    /// A channel that passes a test is mended, so its pauses end. A wait that it has asked for stays.
    pub fn note_test(&mut self, outcomes: &[(Route, Outcome)], now: UnixMicros) {
        self.passed.clear();
        for (route, outcome) in outcomes {
            self.note_asked_wait(route, outcome, now);
            if outcome.as_ref().is_ok_and(|missed| missed.is_empty()) {
                *self.pace_mut(route) = Pace::default();
                self.passed.push((route.clone(), now));
            }
        }
    }

    /// Forgets the destinations of all other routes.
    pub fn retain(&mut self, routes: &[Route], now: UnixMicros) {
        self.paces.retain(|(destination, _)| routes.iter().any(|route| route.destination == *destination));
        self.asked.retain(|_, asked| asked.lasts(now));
    }

    pub(super) fn pause_of_address(&self, route: &Route, address: &str, now: UnixMicros) -> Option<&str> {
        self.pace(route)?.users.get(&route.user)?.addresses.get(address)?.reason(now, Duration::ZERO)
    }

    pub(super) fn passed_test(&self, route: &Route) -> Option<UnixMicros> {
        let is_same =
            |tested: &Route| tested.destination == route.destination && tested.addresses == route.addresses;
        self.passed.iter().find(|(tested, _)| is_same(tested)).map(|(_, at)| *at)
    }

    pub(super) fn asked_wait(&self, route: &Route) -> Option<&AskedWait> {
        self.asked.get(&route.url_digest()?)
    }

    pub(super) fn obey(&mut self, asked: AskedWait, now: UnixMicros) {
        let known = self.asked.get(&asked.url_digest).filter(|known| known.lasts(now));
        if asked.lasts(now) && known.is_none_or(|known| known.until < asked.until) {
            self.asked.insert(asked.url_digest.clone(), asked);
        }
    }

    fn note_asked_wait(&mut self, route: &Route, outcome: &Outcome, now: UnixMicros) {
        if let Err(DeliveryError { asked_wait: Some(wait), why, .. }) = outcome
            && let Some(url_digest) = route.url_digest()
        {
            self.obey(
                AskedWait { url_digest, until: now + ASKED_WAIT_MAX.min(*wait), why: why.clone() },
                now,
            );
        }
    }

    fn pace(&self, route: &Route) -> Option<&Pace> {
        self.paces.iter().find(|(destination, _)| *destination == route.destination).map(|(_, pace)| pace)
    }

    fn pace_mut(&mut self, route: &Route) -> &mut Pace {
        let known = self.paces.iter().position(|(destination, _)| *destination == route.destination);
        let at = known.unwrap_or_else(|| {
            self.paces.push((route.destination.clone(), Pace::default()));
            self.paces.len() - 1
        });
        &mut self.paces[at].1
    }
}

impl AskedWait {
    /// One that ends much later than any can was noted by a clock that was ahead.
    pub(super) fn lasts(&self, now: UnixMicros) -> bool {
        now < self.until && self.until.since(now) <= ASKED_WAIT_MAX + Duration::from_secs(60)
    }
}

impl Pause {
    fn after(last: Option<Self>, error: &DeliveryError, now: UnixMicros) -> Self {
        let last = last.filter(|last| last.error.setback == error.setback);
        Self {
            from: now,
            earlier: last.map_or(0, |last| last.earlier.saturating_add(1)),
            error: error.clone(),
        }
    }

    fn length(&self) -> Duration {
        match self.error.setback {
            Setback::Unreachable if self.earlier < RECONNECTS_MAX => RECONNECTING.after(self.earlier),
            Setback::Unreachable => LONG_GONE,
            Setback::Later | Setback::TooFast => PUT_OFF.after(self.earlier),
            Setback::MessageRefused => self
                .earlier
                .checked_sub(REFUSED_IN_A_ROW_MAX)
                .map_or(Duration::ZERO, |beyond| RARE.after(beyond)),
            Setback::AddressRefused | Setback::ChannelRefused => RARE.after(self.earlier),
        }
    }

    /// `None` once it is over.
    fn reason(&self, now: UnixMicros, longer_by: Duration) -> Option<&str> {
        is_within(now, self.from, self.length() + longer_by).then_some(&self.error.why)
    }
}

/// A clock that is set back ends a pause, instead of making it longer.
fn is_within(now: UnixMicros, from: UnixMicros, length: Duration) -> bool {
    from <= now && now.since(from) < length
}
