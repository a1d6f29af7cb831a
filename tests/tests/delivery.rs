//! What the hub does about each answer of a real mail server or receiver of webhooks. The pauses pass on a clock of the test's own.

#![allow(clippy::unwrap_used)] // a test's helpers panic like the test itself

use std::time::Duration;

use alert::AlertSettings;
use alert::channel::{Channel, Outcome, Setback};
use alert::dispatch::{Pacing, Progress, Step, Turn, Waiting};
use api::alerts::{AlertEvent, AlertMessage};
use api::status::Severity;
use holdfast_tests::http_receiver::HttpReceiver;
use holdfast_tests::mail_server::MailServer;
use wire::UnixMicros;

use crate::mail::load;

const TWO: &str = "[[alert]]\nmail = [\"ops@example.com\", \"full@example.com\"]\n";

/// The first rule of some settings, with messages that wait.
struct Rule {
    channel: Channel,
    queue: Vec<Waiting>,
    progress: Progress,
    pacing: Pacing,
    now: UnixMicros,
    /// Why a message that has reached nobody waits.
    failure: Option<String>,
}

impl Rule {
    fn new(settings: &AlertSettings, ids: &[&str]) -> Self {
        Self {
            channel: settings.rules[0].channel.clone(),
            queue: ids.iter().map(|id| Waiting { id: (*id).to_owned(), may_linger: true }).collect(),
            progress: Progress::default(),
            pacing: Pacing::default(),
            now: wire::clock::wall(),
            failure: None,
        }
    }

    fn of_webhook(receiver: &HttpReceiver, answers: &[&str], ids: &[&str]) -> Self {
        receiver.answer("/hook", answers);
        Self::new(&load(&format!("[[alert]]\nwebhook = \"{}\"\n", receiver.url("/hook"))), ids)
    }

    async fn pass(&mut self, seconds: u32) {
        let route = self.channel.route("rule");
        for _ in 0..seconds * 5 {
            self.failure = None;
            match self.progress.next(&route, &self.queue, &self.pacing, self.now) {
                Step::Idle => {}
                Step::Wait { why, is_stuck } => self.failure = is_stuck.then_some(why),
                Step::Close(id) => self.queue.retain(|waiting| waiting.id != id),
                Step::Send(attempt) => {
                    assert_eq!(self.pacing.take_turn(&route, self.now), Turn::Taken);
                    let outcome = self.channel.send(&message(&attempt.id), &attempt.to).await;
                    if self.progress.note(&route, &attempt, &attempt.id, outcome, &mut self.pacing, self.now)
                    {
                        self.queue.retain(|waiting| waiting.id != attempt.id);
                    }
                }
            }
            self.now = self.now + Duration::from_millis(200);
        }
    }
}

fn message(id: &str) -> AlertMessage {
    AlertMessage {
        id: id.to_owned(),
        event: AlertEvent::Begun,
        severity: Severity::Warning,
        subject: id.to_owned(),
        at_us: wire::clock::wall(),
        items: Vec::new(),
        more: 0,
        events: Vec::new(),
        picture: None,
    }
}

fn requests(receiver: &HttpReceiver) -> Vec<String> {
    receiver.requests("/hook").iter().map(|request| request.headers["webhook-id"].clone()).collect()
}

fn subjects(server: &MailServer, address: &str) -> Vec<String> {
    server.mails_to(address).unwrap().into_iter().map(|mail| mail.subject).collect()
}

#[tokio::test]
async fn a_message_that_gets_400_is_set_aside_and_the_next_goes_out() {
    let receiver = HttpReceiver::start().unwrap();
    let mut rule = Rule::of_webhook(&receiver, &["400 Bad Request", "200 OK"], &["bad", "next"]);
    rule.pass(1).await;
    assert_eq!(requests(&receiver), ["bad", "next"]);
    let problem = rule.progress.set_aside("alerts").unwrap();
    assert!(
        rule.queue.is_empty() && problem.why.contains("bad: ") && problem.why.contains("400"),
        "{problem:?}"
    );
}

#[tokio::test]
async fn retry_after_is_obeyed() {
    let receiver = HttpReceiver::start().unwrap();
    let mut rule =
        Rule::of_webhook(&receiver, &["429 Too Many Requests\r\nRetry-After: 30", "200 OK"], &["one", "two"]);
    rule.pass(30).await;
    assert_eq!(requests(&receiver), ["one"]);
    rule.pass(1).await;
    assert_eq!(requests(&receiver), ["one", "one", "two"]);
}

#[tokio::test]
async fn a_webhook_that_is_gone_is_tried_rarely_and_loses_nothing() {
    let receiver = HttpReceiver::start().unwrap();
    let mut rule = Rule::of_webhook(&receiver, &["404 Not Found"], &["one", "two"]);
    rule.pass(600).await;
    assert_eq!(requests(&receiver), ["one"; 4]);
    assert!(rule.failure.as_ref().unwrap().contains("404"));
    receiver.answer("/hook", &[]);
    rule.pass(600).await;
    assert_eq!(requests(&receiver)[4..], ["one", "two"]);
}

#[tokio::test]
async fn a_refused_login_is_tried_rarely_and_a_mended_one_at_once() {
    let dir = tempfile::tempdir().unwrap();
    let server = MailServer::start(dir.path()).unwrap();
    let right = server.section() + TWO;
    let wrong = load(&right.replace("password_file =", "password = \"wrong\"\n#"));
    let mut rule = Rule::new(&wrong, &["one"]);
    rule.pass(600).await;
    assert!(server.logins().unwrap() == 4 && rule.failure.as_ref().unwrap().contains("refused the login"));
    rule.channel = load(&right).rules[0].channel.clone();
    rule.pass(1).await;
    assert_eq!(subjects(&server, "ops@example.com"), ["one"]);
}

#[tokio::test]
async fn a_test_tries_a_wrong_password_once_for_all_rules() {
    let dir = tempfile::tempdir().unwrap();
    let server = MailServer::start(dir.path()).unwrap();
    let wrong = server.section().replace("password_file =", "password = \"wrong\"\n#");
    let settings = load(&format!("{wrong}{TWO}[[alert]]\nmail = [\"other@example.com\"]\n"));
    let results = settings.try_channels("hub-1").await.results;
    assert!(results.len() == 2 && results.iter().all(|result| result.error.is_some()), "{results:?}");
    assert_eq!(server.logins().unwrap(), 1);
}

#[tokio::test]
#[ignore = "long: a confirmation after 35 s; ops/test.sh --long"]
async fn a_mail_that_is_confirmed_slowly_is_sent_once() {
    let dir = tempfile::tempdir().unwrap();
    let server = MailServer::start(dir.path()).unwrap();
    server.reply(&[("confirm ops@example.com", "35")]).unwrap();
    let mut rule = Rule::new(&load(&(server.section() + TWO)), &["one"]);
    rule.pass(10).await;
    assert!(subjects(&server, "ops@example.com") == ["one"] && rule.queue.is_empty());
}

#[tokio::test]
async fn an_address_that_is_put_off_holds_up_nobody_and_nobody_gets_a_copy() {
    let dir = tempfile::tempdir().unwrap();
    let server = MailServer::start(dir.path()).unwrap();
    server.reply(&[("RCPT full@example.com", "450 4.2.0 greylisted")]).unwrap();
    let mut rule = Rule::new(&load(&(server.section() + TWO)), &["one", "two"]);
    rule.pass(1).await;
    assert_eq!(subjects(&server, "ops@example.com"), ["one", "two"]);
    rule.pass(20).await;
    assert!(rule.failure.is_none() && rule.progress.unreached("alerts").unwrap().why.contains("greylisted"));
    server.reply(&[]).unwrap();
    rule.pass(20).await;
    for address in ["ops@example.com", "full@example.com"] {
        assert_eq!(subjects(&server, address), ["one", "two"], "{address}");
    }
    assert!(rule.queue.is_empty() && rule.progress == Progress::default());
}

#[tokio::test]
async fn each_reply_at_each_stage_of_a_mail_has_its_meaning() {
    use Setback::{AddressRefused, ChannelRefused, Later, MessageRefused, TooFast, Unreachable};
    let dir = tempfile::tempdir().unwrap();
    let server = MailServer::start(dir.path()).unwrap();
    let channel = load(&(server.section() + TWO)).rules.remove(0).channel;
    let send = async |stage: &str, reply: &str| -> Outcome {
        server.reply(&[(stage, reply)]).unwrap();
        channel.send(&message("one"), &channel.route("").addresses).await
    };
    for (stage, reply, setback) in [
        ("greeting", "421 too many connections", TooFast),
        ("greeting", "554 no service", ChannelRefused),
        ("greeting", "hang up", Unreachable),
        ("greeting", "* OK IMAP", ChannelRefused),
        ("STARTTLS", "454 not now", TooFast),
        ("AUTH", "421 closing", TooFast),
        ("AUTH", "454 4.7.0 too many logins", ChannelRefused),
        ("AUTH", "535 5.7.8 wrong", ChannelRefused),
        ("MAIL", "451 4.3.0 try later", TooFast),
        ("MAIL", "530 5.7.0 log in first", ChannelRefused),
        ("MAIL", "553 5.7.1 not your address", ChannelRefused),
        ("RCPT full@example.com", "421 closing", TooFast),
        ("RCPT full@example.com", "hang up", Later),
        ("DATA", "451 4.3.0 try later", Later),
        ("DATA", "554 no", ChannelRefused),
        ("DATA", "250 what?", Later),
        ("end", "452 4.3.1 no room", Later),
        ("end", "hang up", Later),
        ("end", "552 5.3.4 too big", MessageRefused),
        ("end", "554 5.7.1 spam", MessageRefused),
        ("end", "550 5.7.60 may not send as this sender", ChannelRefused),
    ] {
        let error = send(stage, reply).await.expect_err(reply);
        assert_eq!(error.setback, setback, "{stage}, {reply}: {error}");
    }
    assert!(server.mails().unwrap().is_empty());
    for (reply, setback) in [
        ("450 busy", Later),
        ("452 too many", Later),
        ("552 too many", Later),
        ("550 unknown", AddressRefused),
    ] {
        let missed = send("RCPT ops@example.com", reply).await.unwrap();
        let missed = Vec::from_iter(missed.iter().map(|(address, error)| (address.as_str(), error.setback)));
        assert_eq!(missed, [("ops@example.com", setback)], "{reply}");
    }
    assert_eq!(subjects(&server, "full@example.com").len(), 4);
    assert!(send("QUIT", "hang up").await.unwrap().is_empty(), "the mail was confirmed before");
}
