//! Decides whether a refused login is the fault of the password or of one channel, and when to try again. Pure.
//!
//! Devices lock out an address or user after 5 to 7 failed logins, often for half an hour and for people too. A site's
//! own recorder, its standby and a colocated recorder all use the same password and can't coordinate, so each has a
//! fixed budget ([`FailedLoginLimit`]) for all channels of a device together. A changed password has a new budget. When
//! the budget is used up, the password is retried rarely, since some devices temporarily refuse a correct one.
//!
//! An NVR also refuses a channel to which the user has no right. That must stop no other channel, so each channel has a
//! budget of its own, and only refusals that may be about the password use up the device's.
//!
//! Some devices refuse a right password while they are full, which uses up a standby's budget long before it is needed. So a takeover
//! has two logins in reserve for the cameras that the site's recorder had.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use wire::UnixMicros;

use super::login_history::{LoginKey, LoginRecord};

/// Retry interval for a password that has worked before. It may have been changed at the camera, or the camera is still
/// starting after a power cut.
const RETRY_KNOWN_GOOD_AFTER: Duration = Duration::from_secs(15 * 60);
/// Retry interval for a password that has never worked.
const RETRY_UNKNOWN_AFTER: Duration = Duration::from_secs(3600);
/// Retry interval where the usual cause is soon fixed: ONVIF needs a user of its own, or the user lacks a right.
const RETRY_SOON_AFTER: Duration = Duration::from_secs(120);
/// After so many refusals, a channel is retried rarely even though the password works for others.
const CHANNEL_FAILURES_MAX: u32 = 3;
/// An accepted password counts as right for this long, which is the time between two keep-alives with a margin.
const ACCEPTED_FOR: Duration = Duration::from_secs(60);
/// So many logins of a takeover may fail, whatever was refused before, if the password is known to have worked for the site.
const RESERVE_LOGINS: u32 = 2;
/// The last of them waits until a full device has dropped the dead recorder's sessions, which usually takes 60 s.
const SESSIONS_EXPIRE_AFTER: Duration = Duration::from_secs(65);
/// More channels than this are not remembered as working.
const CHANNELS_MAX: usize = 1024;

/// How many logins in a row may fail before a password is only retried rarely.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailedLoginLimit {
    /// The limit of the site's own recorder.
    Site,
    /// The limit of a machine that tests cameras in advance.
    Standby,
    /// The limit of a standby that has taken over. It is higher than `Standby`: the trials may have used that budget up, but the
    /// camera may have been fixed since.
    Takeover,
    /// The same for a camera that the site's recorder was recording when it was last heard. It may also use the logins in reserve.
    ProvenTakeover,
    /// The limit for trying a password that somebody has just entered, and for replaying a card.
    Trial,
}

impl FailedLoginLimit {
    pub(super) fn failures_max(self) -> u32 {
        match self {
            Self::Standby | Self::Trial => 1,
            Self::Site | Self::Takeover | Self::ProvenTakeover => 2,
        }
    }

    pub(crate) fn is_takeover(self) -> bool {
        matches!(self, Self::Takeover | Self::ProvenTakeover)
    }
}

/// What this process has seen of a password at a device, beyond what is saved.
#[derive(Debug, Default)]
pub(super) struct PasswordUse {
    /// When the device last accepted the password. A refusal that may be about the password clears this.
    accepted_at: Option<Instant>,
    /// The channels for which the password has been accepted.
    channels: BTreeSet<LoginKey>,
    /// Whether all of the password's present failures were 403, which usually means that the device knows the user.
    is_only_forbidden: bool,
    /// Whether the device has refused the password in a running session. No session sends it again until a new session has logged in.
    pub(super) is_withheld_in_sessions: bool,
    /// The logins that a takeover has in reserve. Only a refusal before it provides them, so a restart of the process adds none.
    reserve: u32,
    /// When such a takeover was last refused.
    reserve_used_at: Option<UnixMicros>,
}

/// The saved records of a password at a device, and of one of its channels.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Refusals {
    pub(super) password: LoginRecord,
    pub(super) channel: LoginRecord,
}

/// A device's refusal of a login to one channel.
#[derive(Clone, Copy)]
pub(super) struct Refused {
    pub(super) channel: LoginKey,
    /// The limit under which the login was tried.
    pub(super) budget: FailedLoginLimit,
    /// Whether the status was 403 rather than 401.
    pub(super) is_forbidden: bool,
    /// Whether other sessions at the device go on.
    pub(super) is_device_playing: bool,
}

/// Whether `wait` has passed since the record last changed. It is also true if the clock was set back to before that change, which
/// must not prolong the wait.
fn has_waited(record: LoginRecord, wait: Duration, now: UnixMicros) -> bool {
    now < record.last_change || now.since(record.last_change) >= wait
}

impl Refusals {
    /// Whether the password has been accepted, and no refusal has been blamed on it since.
    pub(super) fn is_password_good(self) -> bool {
        self.password.worked && self.password.failures == 0
    }
}

impl PasswordUse {
    /// Whether a login to the channel may be tried now. The budgets of both the channel and the password must allow it.
    pub(super) fn may_log_in(&self, refusals: Refusals, budget: FailedLoginLimit, now: UnixMicros) -> bool {
        let Refusals { password, channel } = refusals;
        let failures_max = budget.failures_max();
        let long_wait = if password.worked { RETRY_KNOWN_GOOD_AFTER } else { RETRY_UNKNOWN_AFTER };
        let may_be_fixed = refusals.is_password_good() && channel.failures < CHANNEL_FAILURES_MAX;
        let channel_wait = if may_be_fixed { RETRY_SOON_AFTER } else { long_wait };
        let has_channel_budget = channel.failures < failures_max || has_waited(channel, channel_wait, now);
        // The first channels may all be forbidden ones, so those that haven't been tried get a chance.
        let is_untried = channel.failures == 0 && !password.worked;
        let is_within_extra_try = password.failures <= failures_max;
        let has_waited_briefly = has_waited(password, RETRY_SOON_AFTER, now);
        let has_chance = if self.is_only_forbidden {
            is_within_extra_try || has_waited_briefly
        } else {
            is_within_extra_try && has_waited_briefly
        };
        let has_password_budget = password.failures < failures_max
            || has_waited(password, long_wait, now)
            || (is_untried && has_chance);
        (has_channel_budget && has_password_budget)
            || (budget == FailedLoginLimit::ProvenTakeover && self.has_reserve(now))
    }

    fn has_reserve(&self, now: UnixMicros) -> bool {
        self.reserve == RESERVE_LOGINS
            || (self.reserve > 0 && self.is_reserve_unused_for(SESSIONS_EXPIRE_AFTER, now))
    }

    fn is_reserve_unused_for(&self, wait: Duration, now: UnixMicros) -> bool {
        self.reserve_used_at.is_none_or(|used| now.since(used) >= wait)
    }

    /// Takes a takeover's refused login from the reserve, or fills the reserve after a standby's. It is filled at most once an hour.
    fn count_in_reserve(&mut self, budget: FailedLoginLimit, at: UnixMicros) {
        if budget == FailedLoginLimit::ProvenTakeover {
            self.reserve = self.reserve.saturating_sub(1);
            self.reserve_used_at = Some(at);
        } else if budget == FailedLoginLimit::Standby && self.is_reserve_unused_for(RETRY_UNKNOWN_AFTER, at) {
            self.reserve = RESERVE_LOGINS;
        }
    }

    /// Records an accepted login, which clears the failures of the password and of the channel.
    pub(super) fn accept(&mut self, refusals: &mut Refusals, channel: LoginKey, now: Instant) {
        self.accepted_at = Some(now);
        self.is_only_forbidden = false;
        if self.channels.len() < CHANNELS_MAX {
            self.channels.insert(channel);
        }
        refusals.password.failures = 0;
        refusals.password.worked = true;
        refusals.channel = LoginRecord::default();
    }

    /// Counts a refused login against the channel, and also against the password if that may be the cause. `now` and `at` are the
    /// same moment, on the monotonic clock and on the wall clock.
    pub(super) fn refuse(&mut self, refusals: &mut Refusals, refused: Refused, now: Instant, at: UnixMicros) {
        let Refusals { password, channel } = refusals;
        self.count_in_reserve(refused.budget, at);
        let has_worked = self.channels.contains(&refused.channel);
        let is_just_accepted =
            self.accepted_at.is_some_and(|accepted| now.saturating_duration_since(accepted) < ACCEPTED_FOR);
        let is_about_password = match channel.failures {
            0 => has_worked || !is_just_accepted,
            // A repeated refusal says nothing new, unless the password is in doubt and nothing else works either.
            _ => password.failures > 0 && !refused.is_device_playing,
        };
        channel.failures = channel.failures.saturating_add(1);
        channel.last_change = at;
        if is_about_password {
            self.is_only_forbidden =
                refused.is_forbidden && !has_worked && (password.failures == 0 || self.is_only_forbidden);
            self.accepted_at = None;
            password.failures = password.failures.saturating_add(1);
            password.last_change = at;
        }
    }

    /// Records that the device has refused the password in a running session. This never uses up the budget's last login, since some
    /// cameras only mishandle keep-alives.
    pub(super) fn refuse_in_session(
        &mut self,
        refusals: &mut Refusals,
        budget: FailedLoginLimit,
        at: UnixMicros,
    ) {
        self.is_withheld_in_sessions = true;
        self.accepted_at = None;
        if refusals.password.failures < budget.failures_max() - 1 {
            refusals.password.failures += 1;
            refusals.password.last_change = at;
        }
    }
}

/// Returns how much longer an ONVIF service with this record must not get the password, or `None` if it may get it now.
pub(super) fn wait_for_onvif(record: LoginRecord, now: UnixMicros) -> Option<Duration> {
    let wait = if record.failures > 1 { RETRY_UNKNOWN_AFTER } else { RETRY_SOON_AFTER };
    (record.failures > 0 && !has_waited(record, wait, now)).then(|| (record.last_change + wait).since(now))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// A site's recorder at one device, or with another budget its standby.
    struct Site {
        budget: FailedLoginLimit,
        usage: PasswordUse,
        password: LoginRecord,
        channels: BTreeMap<LoginKey, LoginRecord>,
        began: Instant,
        second: u64,
        is_playing: bool,
        refused: u32,
    }

    impl Site {
        fn new() -> Self {
            Self {
                budget: FailedLoginLimit::Site,
                usage: PasswordUse::default(),
                password: LoginRecord::default(),
                channels: BTreeMap::new(),
                began: wire::clock::now(),
                second: 1,
                is_playing: false,
                refused: 0,
            }
        }

        /// All channels connect in this order, as after a restart of the device. Returns how many play.
        fn connect(&mut self, order: &[LoginKey], status: impl Fn(LoginKey) -> u16) -> usize {
            self.is_playing = false;
            order.iter().filter(|channel| self.log_in(**channel, status(**channel))).count()
        }

        fn log_in(&mut self, channel: LoginKey, status: u16) -> bool {
            let now = self.began + Duration::from_secs(self.second);
            let at = UnixMicros(0) + Duration::from_secs(self.second);
            let known = self.channels.get(&channel).copied().unwrap_or_default();
            let mut refusals = Refusals { password: self.password, channel: known };
            if !self.usage.may_log_in(refusals, self.budget, at) {
                return false;
            }
            if status == 200 {
                self.usage.accept(&mut refusals, channel, now);
                self.is_playing = true;
            } else {
                let refused = Refused {
                    channel,
                    budget: self.budget,
                    is_forbidden: status == 403,
                    is_device_playing: self.is_playing,
                };
                self.usage.refuse(&mut refusals, refused, now, at);
                self.refused += 1;
            }
            self.password = refusals.password;
            self.channels.insert(channel, refusals.channel);
            status == 200
        }
    }

    #[test]
    fn refused_channels_stop_no_others_whenever_the_device_restarts() {
        let scenes: [(&[LoginKey], u16); 5] =
            [(&[1], 401), (&[4], 401), (&[2, 3], 401), (&[1, 2], 403), (&[2, 3, 4], 403)];
        for (forbidden, status) in scenes {
            for restart_s in [1, 15, 200, 4000] {
                let mut site = Site::new();
                let answer = |channel| if forbidden.contains(&channel) { status } else { 200 };
                assert_eq!(site.connect(&[1, 2, 3, 4], answer), 4 - forbidden.len(), "{forbidden:?}");
                for second in (10..restart_s).step_by(10) {
                    site.second = second;
                    forbidden.iter().for_each(|channel| assert!(!site.log_in(*channel, status)));
                }
                let worst_order = [forbidden, &[1, 2, 3, 4]].concat();
                assert_eq!(
                    site.connect(&worst_order, answer),
                    4 - forbidden.len(),
                    "{forbidden:?}, {restart_s} s"
                );
            }
        }
    }

    #[test]
    fn a_changed_password_fails_twice_for_all_channels_together_and_then_once_in_a_while() {
        let all = [1, 2, 3, 4, 5, 6, 7, 8];
        for status in [401, 403] {
            let mut site = Site::new();
            assert_eq!(site.connect(&all, |_| 200), 8);
            for second in (2..1790).step_by(10) {
                site.second = second;
                site.connect(&all, |_| status);
            }
            assert_eq!(site.refused, 3, "{status}");
            site.second = 1810;
            assert_eq!(site.connect(&all, |_| 200), 8, "the password was changed back");
        }
    }

    #[test]
    fn a_new_password_gets_one_more_chance_in_case_the_first_channels_are_refused_ones() {
        for (first_allowed, played, refused) in [(3, 2, 4), (9, 0, 3)] {
            let mut site = Site::new();
            let answer = |channel| if channel >= first_allowed { 200 } else { 401 };
            assert_eq!(site.connect(&[1, 2, 3, 4], answer), 0);
            site.second = 130;
            assert_eq!(site.connect(&[1, 2, 3, 4], answer), played);
            site.second = 260;
            site.connect(&[1, 2, 3, 4], answer);
            assert_eq!(site.refused, refused);
        }
    }

    #[test]
    fn a_channel_that_loses_its_right_stops_no_other() {
        let mut site = Site::new();
        site.connect(&[1, 2], |_| 200);
        for second in (100..4000).step_by(10) {
            site.second = second;
            site.log_in(2, 401);
        }
        assert_eq!(site.connect(&[2, 1], |channel| if channel == 1 { 200 } else { 401 }), 1);
    }

    /// A standby whose trials a full device has refused three times, and that takes over ten seconds after the last.
    fn after_refused_trials(budget: FailedLoginLimit) -> Site {
        let mut standby = Site { budget: FailedLoginLimit::Standby, ..Site::new() };
        for second in [1, 4000, 8000] {
            standby.second = second;
            standby.connect(&[1, 2], |_| 401);
        }
        assert_eq!(standby.refused, 3);
        Site { budget, second: 8010, refused: 0, ..standby }
    }

    #[test]
    fn refused_trials_do_not_keep_a_takeover_from_the_cameras_that_the_site_had() {
        assert_eq!(after_refused_trials(FailedLoginLimit::ProvenTakeover).connect(&[1, 2], |_| 200), 2);
        assert_eq!(after_refused_trials(FailedLoginLimit::Takeover).connect(&[1, 2], |_| 200), 0);
    }

    #[test]
    fn a_takeover_tries_once_more_when_the_dead_sessions_have_expired_and_then_rarely() {
        let mut standby = after_refused_trials(FailedLoginLimit::ProvenTakeover);
        let refused = [8010, 8074, 8075, 8200, 11_000].map(|second| {
            standby.second = second;
            standby.connect(&[1, 2], |_| 401);
            standby.refused
        });
        assert_eq!(refused, [1, 1, 2, 2, 2]);
    }
}
