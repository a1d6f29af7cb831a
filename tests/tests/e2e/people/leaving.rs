//! What is left of an account or a token after its removal.

use std::io::{BufRead, Read};

use anyhow::{Context, ensure};
use holdfast_tests::cluster::CAMERA;
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually};
use wire::clock::wall;

use super::super::cases::{create, text, visit};
use super::{Person, add_user, administrator};

/// `other` passes requests for exports on to `keeper`.
pub(super) fn check(keeper: &Daemon, other: &Daemon) -> anyhow::Result<()> {
    let (root, from) = (Person(std::fs::read_to_string(other.token_file())?.trim().to_owned()), wall());
    create(keeper, CAMERA, from, "0")?;
    let case = json!({
        "cameras": [CAMERA], "from_us": from, "to_us": from.0 + 1_000_000, "incomplete": true,
        "case": { "number": "7", "reason": "theft" },
    });
    streams_follow_the_present_rights(&root, [keeper, other], &case)?;
    a_name_inherits_nothing(&root, [keeper, other], &case)?;
    a_removal_names_and_ends_what_was_made([keeper, other], &case)
}

fn exporter() -> Value {
    json!([{ "role": "viewer", "scope": "all", "export": true }])
}

fn add_token(maker: &Person, node: &Daemon, name: &str, grants: &Value) -> anyhow::Result<Person> {
    let created = maker.does(node, "POST /tokens", &json!({ "name": name, "grants": grants, "days": 1 }))?;
    Ok(Person(text(&created["token"])?.to_owned()))
}

/// Returns its path.
fn make_case(maker: &Person, node: &Daemon, case: &Value) -> anyhow::Result<String> {
    let created = maker.does(node, "POST /sites/shop-1/exports", case)?;
    let path = format!("/exports/{}", text(&created["export"]["id"])?);
    eventually("the case is done", PATIENCE, || {
        let job = maker.does(node, &format!("GET {path}"), &Value::Null)?;
        ensure!(job["state"] == "done", "{job}");
        Ok(path.clone())
    })
}

fn make_link(maker: &Person, node: &Daemon, case: &str, recipient: &str) -> anyhow::Result<String> {
    let link = json!({ "recipient": recipient, "until_us": wall().0 + 3_600_000_000 });
    Ok(text(&maker.does(node, &format!("POST {case}/links"), &link)?["path"])?.to_owned())
}

fn read_until(stream: &mut impl BufRead, wanted: &str) -> anyhow::Result<String> {
    let mut heard = String::new();
    while !heard.contains(wanted) {
        ensure!(stream.read_line(&mut heard)? > 0, "no `{wanted}` in {heard}");
    }
    Ok(heard)
}

fn streams_follow_the_present_rights(root: &Person, nodes: [&Daemon; 2], case: &Value) -> anyhow::Result<()> {
    let [keeper, other] = nodes;
    let token = add_token(root, other, "leaves", &administrator())?;
    let [signs_out, demoted] = ["signs-out", "demoted"].map(|user| add_user(other, user, &administrator()));
    let (signs_out, demoted) = (signs_out?, demoted?);
    let ending =
        [token.follow_changes(keeper)?, token.follow_changes(other)?, signs_out.follow_changes(keeper)?];
    let (mut reduced, mut whole) = (demoted.follow_changes(other)?, root.follow_changes(other)?);

    other.holdfast("token remove leaves")?;
    signs_out.does(other, "DELETE /session", &Value::Null)?;
    other.holdfast("user set demoted --role viewer")?;
    signs_out.await_status(keeper, "/session", 401)?;
    make_case(root, other, case)?;
    read_until(&mut whole, "event: export")?;
    for mut stream in ending {
        let mut heard = String::new();
        stream.read_to_string(&mut heard).context("the stream doesn't end")?;
        ensure!(!heard.contains("event: export"), "{heard}");
    }
    root.does(other, "PUT /sites/shop-1/labels", &json!({ "region": "afterwards" }))?;
    let heard = read_until(&mut reduced, "afterwards")?;
    ensure!(!heard.contains("event: export"), "{heard}");
    Ok(())
}

fn a_name_inherits_nothing(root: &Person, nodes: [&Daemon; 2], case: &Value) -> anyhow::Result<()> {
    let [_, other] = nodes;
    let people =
        || anyhow::Ok([add_user(other, "vera", &exporter())?, add_token(root, other, "vera", &exporter())?]);
    let earlier =
        people()?.iter().map(|one| make_case(one, other, case)).collect::<anyhow::Result<Vec<_>>>()?;
    other.holdfast("user remove vera")?;
    other.holdfast("token remove vera")?;
    for (next, case) in people()?.iter().zip(earlier) {
        for node in nodes {
            next.await_status(node, "/session", 200)?;
            ensure!(next.does(node, "GET /exports", &Value::Null)?["exports"] == json!([]));
            for path in [case.clone(), format!("{case}/files/all.zip")] {
                ensure!(next.ask(node, &format!("GET {path}"), &Value::Null)?.status == 404, "{path}");
            }
        }
        root.does(other, &format!("GET {case}"), &Value::Null)?;
    }
    Ok(())
}

fn a_removal_names_and_ends_what_was_made(nodes: [&Daemon; 2], case: &Value) -> anyhow::Result<()> {
    let [keeper, other] = nodes;
    let (ada, eve) = (add_user(other, "ada", &administrator())?, add_user(other, "eve", &administrator())?);
    let (case, of_ada) = (make_case(&eve, other, case)?, add_token(&ada, other, "of-ada", &exporter())?);
    let first = add_token(&eve, other, "first", &administrator())?;
    let second = add_token(&first, other, "second", &administrator())?;
    let link = |maker, recipient| make_link(maker, other, &case, recipient);
    let (ending, staying) = ([link(&eve, "friend")?, link(&first, "press")?], link(&ada, "police")?);
    second.does(other, "POST /join-tokens", &json!({ "site": "shop-9", "url": "https://hub.invalid" }))?;
    let admin_link = second.does(other, "POST /admin-link", &json!({}))?["link"].take();

    let named = |made: &Value, kind: &str, key: &str| {
        json!(Vec::from_iter(made[kind].as_array().into_iter().flatten().map(|one| &one[key])))
    };
    let made = keeper.holdfast("token remove first")?["made"].take();
    let names = json!([named(&made, "tokens", "name"), named(&made, "links", "recipient"), made["ended"]]);
    ensure!(names == json!([["second"], ["press"], false]), "{made}");
    keeper.holdfast("user remove eve --all --dry-run")?;
    second.does(keeper, "GET /session", &Value::Null)?;
    visit(keeper, &ending[1])?.says(200, "")?;

    let made = keeper.holdfast("user remove eve --all")?["made"].take();
    let names =
        json!([named(&made, "tokens", "name"), named(&made, "links", "recipient"), made["join_tokens"]]);
    ensure!(names == json!([["second"], ["friend", "press"], ["shop-9"]]), "{made}");
    for node in nodes {
        [&eve, &second].iter().try_for_each(|gone| gone.await_status(node, "/session", 401))?;
        ending.iter().try_for_each(|link| visit(node, link)?.says(403, "withdrawn"))?;
        visit(node, &staying)?.says(200, "")?;
        of_ada.does(node, "GET /session", &Value::Null)?;
    }
    ada.ask(keeper, "DELETE /join-tokens/shop-9", &Value::Null)?.is("refused", "no unused token")?;
    let welcome = json!({ "link": admin_link, "user": "eve", "password": super::PASSWORD });
    Person::stranger().ask(keeper, "POST /welcome", &welcome)?.is("refused", "has expired")?;
    let records = keeper.get("/audit?action=removeUser")?.to_string();
    ensure!(records.contains("ends too: token second (made by token first), link 1 of case 7"), "{records}");
    Ok(())
}
