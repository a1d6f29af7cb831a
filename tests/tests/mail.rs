//! The hub's mail with a real SMTP server, without a hub.

#![allow(clippy::unwrap_used)] // a test's helpers panic like the test itself

use alert::AlertSettings;
use alert::channel::{Attachment, Letter, Route};
use alert::config::{AlertSection, AlertSections, MailSection, PingSection, ReportSection};
use holdfast_tests::mail_server::{MailServer, MailTls, ReceivedMail};
use service::config::loader;

fn settings(mail: &str, recipients: &str) -> AlertSettings {
    load(&format!("{mail}[report]\nmail = {recipients}\n"))
}

#[derive(serde::Deserialize, Default)]
#[serde(default)]
struct Sections {
    alert: Vec<AlertSection>,
    mail: Option<MailSection>,
    ping: Option<PingSection>,
    report: Option<ReportSection>,
}

/// `text` has the sections of a `hub.toml` that concern alerts.
pub(crate) fn load(text: &str) -> AlertSettings {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("hub.toml");
    std::fs::write(&file, text).unwrap();
    let (mut check, sections) = loader::load::<Sections>(&file, std::iter::empty()).into_validator();
    let Sections { alert, mail, ping, report } = sections.unwrap();
    let settings = AlertSections { alert, mail, ping, report }.check(&mut check);
    check.finish(Some(settings)).unwrap().0
}

async fn error_of_test(mail: &str, recipients: &str) -> Option<String> {
    let mut results = settings(mail, recipients).try_channels("hub-1").await.results;
    assert_eq!(results.len(), 1, "{results:?}");
    results.remove(0).error
}

#[tokio::test]
async fn mail_needs_a_trusted_server_and_the_right_password() {
    for tls in [MailTls::StartTls, MailTls::Implicit] {
        let dir = tempfile::tempdir().unwrap();
        let server = MailServer::start_with(dir.path(), tls).unwrap();
        let (right, to) = (server.section(), r#"["ops@example.com"]"#);
        for (wrong, cause) in [
            (right.replace("\nca =", "\n#ca ="), "can't trust"),
            (right.replace("password_file =", "password = \"wrong\"\n#"), "refused the login"),
        ] {
            let error = error_of_test(&wrong, to).await;
            assert!(error.as_ref().is_some_and(|error| error.contains(cause)), "{tls:?}: {error:?}");
        }
        assert_eq!(error_of_test(&right, to).await, None, "{tls:?}");
        assert_eq!(server.mails().unwrap().len(), 1, "{tls:?}");
    }
}

#[tokio::test]
async fn a_refused_address_fails_a_test_but_keeps_no_mail_from_the_others() {
    let dir = tempfile::tempdir().unwrap();
    let (server, to) = (MailServer::start(dir.path()).unwrap(), r#"["gone@example.com", "ops@example.com"]"#);
    assert!(error_of_test(&server.section(), to).await.unwrap().contains("no such mailbox"));

    let channel = settings(&server.section(), to).report_mail().unwrap();
    let letter = Letter {
        id: "report-1".into(),
        subject: "Zoë's <till>\r\nBcc: other@example.com".into(),
        text: "text".into(),
        html: "<p>html</p>".into(),
        attachment: Some(Attachment {
            name: "a.csv".into(),
            content_type: "text/csv".into(),
            bytes: "a,ü".into(),
        }),
    };
    let missed = channel.send(letter, &Route::of_mail("report", &channel).addresses).await.unwrap();
    assert_eq!(Vec::from_iter(missed.keys()), ["gone@example.com"]);
    let [_test, mail]: [ReceivedMail; 2] = server.mails().unwrap().try_into().unwrap();
    assert_eq!(mail.to, ["ops@example.com"]);
    assert_eq!(mail.id, "<report-1@example.com>");
    assert_eq!(mail.subject, "Zoë's <till>  Bcc: other@example.com");
    assert_eq!(
        [mail.text.trim(), mail.html.trim(), mail.attachments["a.csv"].trim()],
        ["text", "<p>html</p>", "a,ü"]
    );
}
