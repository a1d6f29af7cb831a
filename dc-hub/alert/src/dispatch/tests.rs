//! Hours of attempts without a network. `tests/tests/delivery.rs` has the same decisions with real servers.

use std::sync::Arc;
use std::time::Duration;

use wire::UnixMicros;

use super::*;
use crate::channel::{
    Channel, DeliveryError, Encryption, Endpoint, Mail, MailServer, Mailer, Missed, Outcome, Recipients,
    Route, Setback, Webhook,
};

const START: UnixMicros = UnixMicros(1_800_000_000_000_000);
const HOUR_S: u64 = 3600;

fn at(seconds: u64) -> UnixMicros {
    START + Duration::from_secs(seconds)
}

fn hook(user: &str, path: &str) -> Route {
    let endpoint = Endpoint::parse(&format!("https://example.com/{path}")).unwrap();
    Channel::Webhook(Webhook { endpoint, key: None, template: None }).route(user)
}

fn mail(user: &str, addresses: &[&str]) -> Route {
    let (host, from) =
        (url::Host::parse("example.com").unwrap(), Recipients::mailbox("hub@example.com").unwrap());
    let server = MailServer {
        host,
        port: 25,
        encryption: Encryption::None,
        authorities: Vec::new(),
        login: None,
        from,
    };
    let recipients = Recipients::parse(addresses.iter().copied()).unwrap();
    Route::of_mail(user, &Mail { mailer: Mailer(Arc::new(server)), recipients })
}

fn error(setback: Setback) -> DeliveryError {
    setback.because(format!("{setback:?}"))
}

fn asks_for(seconds: u64) -> Outcome {
    Err(DeliveryError { asked_wait: Some(Duration::from_secs(seconds)), ..error(Setback::TooFast) })
}

struct Sender {
    route: Route,
    progress: Progress,
    queue: Vec<Waiting>,
    /// With their seconds.
    attempts: Vec<(u64, Attempt)>,
}

impl Sender {
    fn new(route: Route, messages: usize) -> Self {
        let queue = (0..messages).map(|id| Waiting { id: id.to_string(), may_linger: true }).collect();
        Self { route, progress: Progress::default(), queue, attempts: Vec::new() }
    }

    /// One step each second.
    fn run(
        &mut self,
        pacing: &mut Pacing,
        seconds: std::ops::Range<u64>,
        answer: impl Fn(&Attempt) -> Outcome,
    ) {
        for second in seconds {
            let done = match self.progress.next(&self.route, &self.queue, pacing, at(second)) {
                Step::Close(id) => Some(id),
                Step::Send(attempt) if pacing.take_turn(&self.route, at(second)) == Turn::Taken => {
                    self.attempts.push((second, attempt.clone()));
                    let is_done =
                        self.progress.note(&self.route, &attempt, "it", answer(&attempt), pacing, at(second));
                    is_done.then_some(attempt.id)
                }
                _ => None,
            };
            self.queue.retain(|waiting| Some(&waiting.id) != done.as_ref());
        }
    }

    fn seconds(&self) -> Vec<u64> {
        self.attempts.iter().map(|(second, _)| *second).collect()
    }

    /// As another node gets it from the log.
    fn hand_over(&mut self, second: u64) -> Pacing {
        let kept = KeptProgress { revision: 1, progress: std::mem::take(&mut self.progress) };
        self.progress = KeptProgress::read(Some(&serde_json::to_string(&kept).unwrap())).progress;
        let mut pacing = Pacing::default();
        self.progress.restrain(&mut pacing, at(second));
        pacing
    }
}

fn delivered(_: &Attempt) -> Outcome {
    Ok(Missed::new())
}

/// For the addresses that begin with `b`.
fn misses(setback: Setback) -> impl Fn(&Attempt) -> Outcome {
    move |attempt| {
        Ok(attempt
            .to
            .iter()
            .filter(|to| to.starts_with('b'))
            .map(|to| (to.clone(), error(setback)))
            .collect())
    }
}

#[test]
fn each_setback_has_its_pace() {
    for (setback, first, last_pause) in [
        (Setback::Unreachable, [0, 1, 3, 7, 12], 60),
        (Setback::Later, [0, 5, 15, 35, 75], 300),
        (Setback::TooFast, [0, 7, 19, 41, 83], 302),
        (Setback::ChannelRefused, [0, 62, 184, 426, 908], 1802),
        (Setback::MessageRefused, [0, 1, 2, 3, 63], 1800),
    ] {
        let mut sender = Sender::new(hook("a", "a"), 64);
        sender.run(&mut Pacing::default(), 0..4 * HOUR_S, |_| Err(error(setback)));
        let seconds = sender.seconds();
        assert_eq!(seconds[..5], first, "{setback:?}");
        assert_eq!(seconds[seconds.len() - 1] - seconds[seconds.len() - 2], last_pause, "{setback:?}");
        let lost = if setback == Setback::MessageRefused { seconds.len() } else { 0 };
        assert_eq!(sender.queue.len(), 64 - lost, "{setback:?}");
    }
}

#[test]
fn a_wait_binds_other_rules_and_the_next_sender_for_an_hour_at_most() {
    for (asked_s, obeyed_s) in [(600, 600), (u64::MAX, HOUR_S)] {
        let mut asked = Sender::new(hook("asked", "a"), 1);
        asked.run(&mut Pacing::default(), 0..10, |_| asks_for(asked_s));
        let mut pacing = asked.hand_over(10);
        for (route, second) in [(hook("same", "a"), obeyed_s), (hook("other", "b"), 10)] {
            let mut sender = Sender::new(route, 1);
            sender.run(&mut pacing, 10..2 * HOUR_S, delivered);
            assert_eq!(sender.seconds(), [second]);
        }
        asked.run(&mut pacing, 10..2 * HOUR_S, delivered);
        assert_eq!((asked.seconds(), asked.progress), (vec![0, obeyed_s], Progress::default()));
    }
}

#[test]
fn fifty_rules_fail_a_login_no_more_often_than_one() {
    let mut senders =
        Vec::from_iter((0..50).map(|user| Sender::new(mail(&user.to_string(), &["a@example.com"]), 1)));
    let mut pacing = Pacing::default();
    for second in 0..600 {
        for sender in &mut senders {
            sender.run(&mut pacing, second..second + 1, |_| Err(error(Setback::ChannelRefused)));
        }
    }
    assert_eq!(senders.iter().map(|sender| sender.attempts.len()).sum::<usize>(), 4);
    let Sender { route, progress, queue, .. } = &mut senders[49];
    let step = progress.next(route, queue, &pacing, at(600));
    assert_eq!(step, Step::Wait { why: "ChannelRefused".into(), is_stuck: true }, "each of them shows why");
}

#[test]
fn a_slow_attempt_holds_up_others_at_its_server_for_seconds_and_elsewhere_not_at_all() {
    let (mut pacing, to) = (Pacing::default(), ["a@example.com"]);
    assert_eq!(pacing.take_turn(&mail("slow", &to), at(0)), Turn::Taken);
    assert_eq!(pacing.take_turn(&hook("hook", "a"), at(0)), Turn::Taken);
    assert_eq!(
        [2, 3].map(|second| pacing.take_turn(&mail("next", &to), at(second))),
        [Turn::Occupied, Turn::Taken]
    );
}

#[test]
fn a_message_that_gets_its_channel_refused_starves_no_other_rule() {
    let (mut pacing, mut bad, mut good) =
        (Pacing::default(), Sender::new(hook("bad", "a"), 1), Sender::new(hook("good", "a"), 1));
    for second in 0..100 {
        bad.run(&mut pacing, second..second + 1, |_| Err(error(Setback::ChannelRefused)));
        good.run(&mut pacing, second..second + 1, delivered);
    }
    assert_eq!(good.seconds(), [60]);
}

#[test]
fn a_passed_test_or_a_clock_that_is_set_back_ends_a_pause() {
    let (mut pacing, route) = (Pacing::default(), hook("a", "a"));
    pacing.note(&route, &route.addresses, &Err(error(Setback::ChannelRefused)), at(100));
    assert!(pacing.pause(&route, at(101)).is_some() && pacing.pause(&route, at(0)).is_none());
    pacing.note_test(
        &[(hook("test", "a"), Err(error(Setback::Later))), (hook("test", "b"), Ok(Missed::new()))],
        at(101),
    );
    assert!(pacing.pause(&route, at(102)).is_some());
    pacing.note_test(&[(hook("test", "a"), Ok(Missed::new()))], at(102));
    assert!(pacing.pause(&route, at(103)).is_none());
}

#[test]
fn a_message_that_was_set_aside_is_a_problem_for_an_hour_and_until_another_arrives() {
    let refuses_the_first = |attempt: &Attempt| {
        if attempt.id == "0" { Err(error(Setback::MessageRefused)) } else { delivered(attempt) }
    };
    for (messages, is_shown_later) in [(1, true), (2, false)] {
        let (mut pacing, mut sender) = (Pacing::default(), Sender::new(hook("a", "a"), messages));
        sender.run(&mut pacing, 0..HOUR_S, refuses_the_first);
        assert!(sender.queue.is_empty() && sender.attempts.len() == messages);
        assert_eq!(
            sender.progress.set_aside("alerts").unwrap().why,
            "1 message; the last was it: MessageRefused"
        );
        sender.run(&mut pacing, HOUR_S..HOUR_S + 1, delivered);
        assert_eq!(sender.progress.set_aside("alerts").is_some(), is_shown_later);
        pacing.note_test(&[(hook("test", "a"), Ok(Missed::new()))], at(2 * HOUR_S));
        sender.run(&mut pacing, 2 * HOUR_S..2 * HOUR_S + 1, delivered);
        assert_eq!(sender.progress, Progress::default());
    }
}

#[test]
fn each_address_gets_each_message_once_and_in_order_across_a_change_of_sender() {
    let mut sender = Sender::new(mail("a", &["a@example.com", "b@example.com"]), 3);
    sender.run(&mut Pacing::default(), 0..HOUR_S, misses(Setback::Later));
    assert_eq!(sender.progress.unreached("alerts").unwrap().why, "b@example.com: Later");
    let (mut pacing, put_off) = (sender.hand_over(HOUR_S), sender.attempts.len());
    sender.run(&mut pacing, HOUR_S..HOUR_S + 10, delivered);
    let got = |address: &str, from: usize| {
        let attempts = sender.attempts[from..].iter().filter(|(_, attempt)| attempt.to.contains(address));
        Vec::from_iter(attempts.map(|(second, attempt)| (*second % HOUR_S, attempt.id.as_str())))
    };
    assert_eq!(got("a@example.com", 0), [(0, "0"), (1, "1"), (2, "2")]);
    assert_eq!(got("b@example.com", put_off), [(0, "0"), (1, "1"), (2, "2")]);
    assert!(put_off < 25 && sender.queue.is_empty() && sender.progress == Progress::default(), "{put_off}");
}

#[test]
fn a_message_that_cannot_linger_is_set_aside_for_those_who_lack_it() {
    let (mut pacing, mut sender) =
        (Pacing::default(), Sender::new(mail("a", &["a@example.com", "b@example.com"]), 1));
    sender.queue[0].may_linger = false;
    sender.run(&mut pacing, 0..2, misses(Setback::Later));
    assert!(
        sender.queue.is_empty()
            && sender.progress.set_aside("alerts").unwrap().why.ends_with("for b@example.com")
    );
}

#[test]
fn a_refused_address_is_a_problem_until_it_is_removed_and_a_message_for_nobody_else_waits() {
    let (mut pacing, mut both) =
        (Pacing::default(), Sender::new(mail("both", &["a@example.com", "b@example.com"]), 2));
    let mut alone = Sender::new(mail("alone", &["b@example.com"]), 2);
    alone.run(&mut pacing, 0..100, misses(Setback::AddressRefused));
    assert_eq!((alone.seconds(), alone.queue.len()), (vec![0, 60], 2));
    both.run(&mut pacing, 100..2 * HOUR_S, misses(Setback::AddressRefused));
    assert!(both.seconds() == [100, 101] && both.progress.unreached("alerts").is_some());
    both.route = mail("both", &["a@example.com"]);
    both.run(&mut pacing, 2 * HOUR_S..2 * HOUR_S + 1, delivered);
    assert_eq!(both.progress, Progress::default());
}
