use std::fs;
use std::os::unix::fs::PermissionsExt;

use api::status::{ProblemKind, Severity};
use service::config::{ConfigProblem, ValidationResult, loader};

use super::*;
use crate::channel::Encryption;

const MAIL: &str = "[mail]\nserver = \"smtp.example.com\"\nfrom = \"hub@example.com\"\n";
const HOOK: &str = "[[alert]]\nwebhook = \"https://example.com/T0KEN\"\n";

#[derive(Deserialize, Default)]
#[serde(default)]
struct File {
    alert: Vec<AlertSection>,
    mail: Option<MailSection>,
    ping: Option<PingSection>,
    report: Option<ReportSection>,
}

fn load(text: &str) -> ValidationResult<AlertSettings> {
    let dir = tempfile::tempdir().unwrap();
    for (name, text) in [("hub.toml", text), ("password", "pa55word\r\n")] {
        fs::write(dir.path().join(name), text).unwrap();
        fs::set_permissions(dir.path().join(name), fs::Permissions::from_mode(0o600)).unwrap();
    }
    let (mut check, file) =
        loader::load::<File>(&dir.path().join("hub.toml"), std::iter::empty()).into_validator();
    let File { alert, mail, ping, report } = file.unwrap();
    let settings = AlertSections { alert, mail, ping, report }.check(&mut check);
    check.finish(Some(settings))
}

fn settings(text: &str) -> AlertSettings {
    load(text).unwrap().0
}

fn keys(problems: &[ConfigProblem]) -> Vec<&str> {
    let mut keys: Vec<_> = problems.iter().map(|problem| problem.key.as_str()).collect();
    keys.sort_unstable();
    keys
}

#[test]
fn a_webhook_alone_gets_every_default() {
    assert_eq!(settings(""), AlertSettings::default());
    let [rule]: [crate::AlertRule; 1] = settings(HOOK).rules.try_into().unwrap();
    assert_eq!((rule.name.as_str(), rule.severity), ("webhook at example.com", Severity::Warning));
    assert_eq!((rule.after.as_secs(), rule.over_after.as_secs()), (60, 30));
}

#[test]
fn each_channel_is_a_rule_with_a_name_of_its_own() {
    let filters = "sites = [\"shop-1\"]\nlabels = { region = \"North\" }\nkinds = [\"not_recorded\"]\n";
    let rules = settings(&format!(
        "{HOOK}name = \"night\"\nmail = [\"a@b.example\"]\n{HOOK}{HOOK}{HOOK}{filters}{MAIL}"
    ))
    .rules;
    let names: Vec<_> = rules.iter().map(|rule| rule.name.as_str()).collect();
    assert_eq!(
        names[..4],
        ["night (mail)", "night (webhook)", "webhook at example.com", "webhook at example.com #2"]
    );
    assert_eq!(names[4], settings(&format!("{HOOK}{filters}")).rules[0].name);
    assert_eq!(
        (rules[4].labels["region"].as_str(), &rules[4].kinds[..]),
        ("North", &[ProblemKind::NotRecorded][..])
    );
}

#[test]
fn all_problems_are_found_at_once_and_none_shows_a_secret() {
    let problems = load(&format!(
        "[[alert]]\nsecret = \"T0KEN\"\n\
         [[alert]]\nmail = [\"a@b.example, c@d.example\"]\nwebhook = \"ftp://example.com/T0KEN\"\nsecret = \"whsec_T0KEN!\"\n\
         template = '{{\"a\": \"{{txt}}\"}}'\nsites = []\nkinds = [\"fire\"]\nseverity = \"high\"\nafter_s = 9999999\n\
         labels = {{ \"9\" = \"x\" }}\n\
         {HOOK}name = \"a\"\nsecret_file = \"nowhere\"\n{HOOK}name = \"a\"\n\
         [ping]\nurl = \"https://me:T0KEN@example.com\"\nevery_s = 0\n[report]\nat = \"7\"\ntime_zone = \"Mars\"\n"
    ))
    .unwrap_err();
    assert_eq!(
        keys(&problems).join(" "),
        "alert[0].mail alert[0].secret alert[1].after_s alert[1].kinds alert[1].labels alert[1].mail alert[1].secret \
         alert[1].severity alert[1].sites alert[1].template alert[1].webhook alert[2].secret_file alert[3].name \
         mail.from mail.server ping.every_s ping.url report.at report.mail report.time_zone"
    );
    assert!(!format!("{problems:?}").contains("T0KEN"), "{problems:?}");
    assert_eq!(keys(&load(&HOOK.repeat(51)).unwrap_err()), ["alert"]);
}

#[test]
fn a_password_never_travels_unencrypted_to_another_machine() {
    let mail = |server: &str, more: &str| {
        let login = "username = \"hub\"\npassword_file = \"password\"\n";
        let server =
            load(&format!("{}{login}{more}", MAIL.replace("smtp.example.com", server)))?.0.mailer.unwrap().0;
        assert_eq!(server.login.as_ref().unwrap().password.reveal(), "pa55word");
        Ok::<_, Vec<ConfigProblem>>((server.port, server.encryption))
    };
    assert_eq!(mail("smtp.example.com", ""), Ok((587, Encryption::StartTls)));
    assert_eq!(mail("smtp.example.com:465", ""), Ok((465, Encryption::Implicit)));
    assert_eq!(mail("[::1]", "tls = \"none\""), Ok((25, Encryption::None)));
    assert_eq!(keys(&mail("smtp.example.com", "tls = \"none\"").unwrap_err()), ["mail.tls"]);
    assert_eq!(
        keys(&mail("smtp://a:b@example.com", "ca = \"password\"").unwrap_err()),
        ["mail.ca", "mail.server"]
    );
}

#[test]
fn the_digest_follows_who_is_told_what_and_debugging_shows_no_secret() {
    let text = format!("{HOOK}secret = \"T0KEN\"\n{MAIL}username = \"hub\"\npassword = \"T0KEN\"\n");
    let (first, warnings) = load(&text).unwrap();
    assert_eq!(keys(&warnings), ["alert[0].secret"]);
    assert!(!format!("{first:?}").contains("T0KEN"), "{first:?}");
    assert_eq!(first.digest(), settings(&text.replace("smtp.example.com", "localhost")).digest());
    for other in [
        text.replace("/T0KEN", "/other"),
        text.replace("secret =", "after_s = 5\nsecret ="),
        format!("{text}[ping]\nurl = \"a.example\""),
    ] {
        assert_ne!(first.digest(), settings(&other).digest(), "{other}");
    }
}

#[test]
fn hours_are_read_like_those_of_recording_and_keep_the_form_that_names_a_rule() {
    let hours = |list: &str| {
        let (settings, _) = load(&format!("{HOOK}events = [\"person\"]\nhours = {list}\n")).unwrap();
        settings.rules[0].events.as_ref().unwrap().describe()[2].to_string()
    };
    let released = concat!(
        r#"[{"days":[false,false,false,false,false,true,true],"from":0,"to":0},"#,
        r#"{"days":[true,true,true,true,true,false,false],"from":1200,"to":420}]"#
    );
    assert_eq!(hours(r#"["mon-fri 20:00-07:00", "sat-sun"]"#), released);
    assert_eq!(hours(r#"["Sat, Sun; Mon-Fri 20-7"]"#), released);
    assert_eq!(hours(r#"["except Mon-Sat"]"#), hours(r#"["sun"]"#));
}

#[test]
fn hours_with_two_meanings_fail_the_check_but_not_the_start() {
    use service::startup::{StartupProblems, run_all_checks, run_startup_checks};

    let file = std::path::Path::new("hub.toml");
    let with = |list: &str| load(&format!("{HOOK}events = [\"person\"]\nhours = {list}\n"));
    let doubtful = r#"["mon-fri 20:00-07:00", "sat-sun"]"#;
    assert!(run_startup_checks(file, with(doubtful), |_| StartupProblems::default()).is_ok());
    let refused = run_all_checks(file, with(doubtful), |_| StartupProblems::default()).err().unwrap();
    assert!(refused[0].message.contains("Mon 00:00-07:00"), "{refused:?}");
    let clear = with(r#"["except mon-fri 07:00-20:00"]"#);
    assert!(run_all_checks(file, clear, |_| StartupProblems::default()).is_ok());
}
