//! Second factors, with Debian's `oathtool` as the authenticator app.

use std::io::Write;
use std::process::{Command, Output, Stdio};

use anyhow::{Context, ensure};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually, programs};

use super::super::cases::text;
use super::{PASSWORD, Person, add_user, administrator, sign_in};

const OWN: &str = "/session/second-factor";

/// `meanwhile` runs while a second factor is required. In the end, `one` is dead too.
pub(super) fn check(
    one: &Daemon,
    other: &Daemon,
    meanwhile: impl FnOnce() -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let before = add_user(other, "tom", &administrator())?;
    only_enrolment_is_left_once_one_node_requires_it(&before, one, other)?;
    let (tom, secret, recovery_codes) = enrol(&before, other)?;
    before.await_status(one, "/session", 401)?;
    tom.does(one, "GET /users", &Value::Null)?;

    sign_in(one, "tom", None)?.is("code-needed", "")?;
    for code in [&app_code(&secret, 30)?, &recovery_codes[0]] {
        works_once(code, one, other)?;
    }
    let unproven = login(one, PASSWORD)?;
    ensure!(
        !unproven.status.success() && String::from_utf8_lossy(&unproven.stderr).contains("--code"),
        "{unproven:?}"
    );
    let proven = login(one, &format!("{PASSWORD}\r\n{}\r\n", recovery_codes[1].to_lowercase()))?;
    ensure!(proven.status.success(), "{proven:?}");
    let link = one.post("/admin-link", &json!({}))?["link"].take();
    Person::stranger().does(
        one,
        "POST /welcome",
        &json!({ "link": link, "user": "tom", "password": PASSWORD }),
    )?;
    sign_in(one, "tom", None)?.is("code-needed", "")?;
    let tom = sign_in(one, "tom", Some(&recovery_codes[2]))?.person()?;
    no_secret_is_shown([one, other], &secret, &recovery_codes)?;

    meanwhile()?;
    guesses_are_limited(&tom, one, &recovery_codes[3])?;
    let reset = other.holdfast_of(None, "user reset-second-factor vera")?;
    ensure!(!reset.succeeded && reset.json.to_string().contains("has no second factor"), "{}", reset.json);
    one.kill()?;
    sign_in(other, "tom", Some(&recovery_codes[3]))?.is("not-decided", "a majority")?;
    tom.does(other, "GET /users", &Value::Null).map(drop)
}

fn app_code(secret: &str, ahead_s: i64) -> anyhow::Result<String> {
    let at = format!("--now=@{}", wire::clock::wall().0 / 1_000_000 + ahead_s);
    let output = Command::new("oathtool").args(["--totp", "--base32", &at, secret]).output();
    Ok(String::from_utf8(output.context("start oathtool: run ops/setup.sh --tests")?.stdout)?
        .trim()
        .to_owned())
}

fn only_enrolment_is_left_once_one_node_requires_it(
    person: &Person,
    one: &Daemon,
    other: &Daemon,
) -> anyhow::Result<()> {
    person.does(other, "GET /status", &Value::Null)?;
    one.change(|text| text.replace("#require_second_factor = false", "require_second_factor = true"))?;
    one.signal("HUP")?;
    person.await_status(other, "/status", 403)?;
    ensure!(person.does(other, "GET /session", &Value::Null)?["must_enrol"] == true);
    let description = other.get("/openapi.json")?;
    for (path, item) in description["paths"].as_object().context("no paths")? {
        for (method, operation) in item.as_object().context("no operations")? {
            if operation["security"] != json!([]) && !["/session", OWN].contains(&path.as_str()) {
                let request = format!("{} {}", method.to_uppercase(), path.replace(['{', '}'], ""));
                person
                    .ask(other, &request, &Value::Null)?
                    .is("second-factor-required", "")
                    .context(request)?;
            }
        }
    }
    Ok(())
}

/// Returns the new session, the secret and the recovery codes.
fn enrol(person: &Person, node: &Daemon) -> anyhow::Result<(Person, String, Vec<String>)> {
    let offer = person.does(node, &format!("POST {OWN}"), &Value::Null)?;
    let secret = text(&offer["secret"])?;
    ensure!(
        offer["url"] == format!("otpauth://totp/Holdfast:tom?secret={secret}&issuer=Holdfast"),
        "{offer}"
    );
    let confirm = |person: &Person, password: &str, code: &str| {
        person.ask(
            node,
            &format!("PUT {OWN}"),
            &json!({ "password": password, "secret": secret, "code": code }),
        )
    };
    let code = app_code(secret, 0)?;
    confirm(person, PASSWORD, &app_code(secret, -120)?)?.is("wrong-code", "")?;
    confirm(person, "not the password", &code)?.is("wrong-password", "")?;
    let mut answer = confirm(person, PASSWORD, &code)?;
    let recovery_codes = answer.json["recovery_codes"].take();
    let enrolled = answer.person()?;
    sign_in(node, "tom", Some(&code))?.is("wrong-code", "used already")?;
    confirm(&enrolled, PASSWORD, &app_code(secret, 0)?)?.is("code-needed", "")?;
    Ok((enrolled, secret.to_owned(), serde_json::from_value(recovery_codes)?))
}

/// Even if it reaches two nodes at the same time.
fn works_once(code: &str, one: &Daemon, other: &Daemon) -> anyhow::Result<()> {
    let answers = std::thread::scope(|scope| {
        let attempts = [one, other].map(|node| scope.spawn(move || sign_in(node, "tom", Some(code))));
        attempts.map(|attempt| attempt.join().ok().context("a sign-in has panicked")?)
    });
    let answers = answers.into_iter().collect::<anyhow::Result<Vec<_>>>()?;
    let (accepted, refused): (Vec<_>, Vec<_>) = answers.into_iter().partition(|answer| answer.status == 200);
    ensure!(accepted.len() == 1, "{} of two sign-ins were accepted", accepted.len());
    refused[0].is("wrong-code", "")
}

fn login(node: &Daemon, input: &str) -> anyhow::Result<Output> {
    let (home, mut command) = (tempfile::tempdir()?, Command::new(programs::sibling_binary("holdfast")?));
    command.args(["login", "tom", "--at", &node.url()]).env("XDG_CONFIG_HOME", home.path());
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = node.beside_api(|| Ok(command.spawn()?))?;
    child.stdin.take().context("its input")?.write_all(input.as_bytes())?;
    Ok(child.wait_with_output()?)
}

fn no_secret_is_shown(nodes: [&Daemon; 2], secret: &str, recovery_codes: &[String]) -> anyhow::Result<()> {
    for node in nodes {
        let mut shown = std::fs::read_to_string(&node.log)?;
        for path in ["/users", "/audit", "/control", "/control/export"] {
            shown += &node.get(path)?.to_string();
        }
        for hidden in recovery_codes.iter().map(String::as_str).chain([secret]) {
            ensure!(
                !shown.contains(hidden) && !shown.contains(&hidden.replace('-', "")),
                "{hidden} is shown"
            );
        }
        let factor =
            node.get("/control/export")?["state"]["accounts"]["users"]["tom"]["second_factor"].take();
        ensure!(factor.is_object() && factor["secret"].is_null(), "{factor}");
    }
    eventually("the audit log has it all", PATIENCE, || {
        let records = nodes[0].get("/audit?who=tom")?.to_string();
        ensure!(
            ["has set up a second factor", "with a recovery code"]
                .iter()
                .all(|words| records.contains(words))
        );
        Ok(())
    })
}

/// The right password, which each of them has, forgives none.
fn guesses_are_limited(tom: &Person, node: &Daemon, right: &str) -> anyhow::Result<()> {
    for _ in 0..5 {
        sign_in(node, "tom", Some("ABCDE-ABCDE"))?.is("wrong-code", "")?;
    }
    sign_in(node, "tom", Some(right))?.is("too-many-attempts", "15 minutes")?;
    tom.does(node, "GET /session", &Value::Null).map(drop)
}
