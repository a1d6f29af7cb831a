//! The hub knows its failure domains, and `holdfast plan` says what their loss would mean. The browser's steps are in
//! `ops/web/browser/domains.spec.ts`.

use anyhow::{Context, ensure};
use holdfast_tests::browser;
use holdfast_tests::cluster::{Cluster, Layout, play_in};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{Daemon, eventually};

use super::case_copies::Shared;

fn in_domains(domains: [&str; 3], sites: u8) -> anyhow::Result<Cluster> {
    let cluster = Cluster::new(Layout { hubs: 3, sites, one_camera: true, ..Layout::default() })?;
    cluster.hubs.iter().zip(domains).try_for_each(|(node, domain)| node.set_domain(domain))?;
    Ok(cluster)
}

/// Waits until a node has exactly these kinds of problems.
fn await_problems(node: &Daemon, kinds: &[&str]) -> anyhow::Result<()> {
    eventually(&format!("{} has the problems {kinds:?}", node.name), PATIENCE, || {
        let problems = node.get("/problems")?["problems"].take();
        let found = problems.as_array().context("no list")?.iter().map(|problem| &problem["kind"]);
        ensure!(found.eq(kinds), "{problems:#}");
        Ok(())
    })
}

fn loss_of<'a>(plan: &'a Value, domain: &str) -> anyhow::Result<&'a Value> {
    let domains = plan["domains"].as_array().context("the plan has no domains")?;
    domains.iter().find(|loss| loss["domain"] == domain).with_context(|| format!("no {domain} in {plan:#}"))
}

#[test]
fn two_of_three_nodes_in_one_domain_are_a_problem_and_copies_go_to_the_other() {
    play_in(in_domains(["east", "east", "west"], 1).unwrap(), |cluster| {
        cluster.hubs.iter().try_for_each(|node| await_problems(node, &["domain_has_majority"]))?;
        let [first, _, third] = &cluster.hubs[..] else { anyhow::bail!("there are three nodes") };
        if cluster.keeper(0)? != 0 {
            first.holdfast("vault move shop-1 --to hub-1")?;
        }
        let case = Shared::make(first, "1")?;
        case.await_copies(first, 2, false)?;
        let copies = case.job(first)?["copies"]["nodes"].take();
        ensure!(copies == json!(["hub-1", "hub-3"]), "{copies}");

        let plan = third.holdfast("plan")?;
        let (east, west) = (loss_of(&plan, "east")?, loss_of(&plan, "west")?);
        let expected = json!({
            "domain": "east", "ok": false, "lost": ["hub-1", "hub-2"], "has_majority": false, "placed": {},
            "unplaced": east["unplaced"], "issuers_lost": ["hub-1"], "issuers_left": [], "has_store": false,
            "sites_losing_footage": ["shop-1"], "cases_lost": [],
        });
        ensure!(*east == expected && east["unplaced"]["shop-1"].is_object(), "{east:#}");
        ensure!(west["has_majority"] == true && west["placed"]["shop-1"].is_string(), "{west:#}");
        for arguments in ["plan --lose 2", "plan --domains"] {
            ensure!(!third.holdfast_of(None, arguments)?.succeeded, "`{arguments}` promises too much");
        }
        // From this format on, the second node that probes is in another domain.
        ensure!(third.get("/control")?["log"]["format"].as_u64() >= Some(11));
        Ok(())
    });
}

#[test]
#[ignore = "long: another hub of three nodes; ops/test.sh --long"]
fn a_witness_has_a_domain_and_a_hub_in_one_domain_has_no_problem() {
    let cluster = in_domains(["east", "east", "east"], 1).unwrap();
    for node in &cluster.hubs {
        let own_role = if node.name == "hub-3" { "role = \"witness\"" } else { "" };
        let as_witness = |text: &str| {
            let (before, member) = text.rsplit_once("name = \"hub-3\"").expect("it is a member");
            format!("{before}name = \"hub-3\"\nrole = \"witness\"{member}")
                .replace("#role = \"full\"", own_role)
        };
        node.change(as_witness).unwrap();
    }
    play_in(cluster, |cluster| {
        let (first, witness) = (&cluster.hubs[0], &cluster.hubs[2]);
        let listed = first.get("/nodes")?["nodes"][2].take();
        ensure!(
            listed["role"] == "witness" && listed["domain"] == "east" && listed["standby"].is_null(),
            "{listed:#}"
        );
        await_problems(first, &[])?;
        ensure!(!first.holdfast_of(None, "node drain hub-3 --dry-run")?.succeeded, "a witness is drained");

        witness.stop()?;
        witness.change(|text| text.replace("domain = \"east\"", "domain = \"west\""))?;
        witness.start()?;
        await_problems(first, &["domain_has_majority"])?;
        let plan = first.holdfast("plan")?;
        ensure!(loss_of(&plan, "west")?["ok"] == true && plan["hosts"]["hub-3"].is_null(), "{plan:#}");
        Ok(())
    });
}

#[test]
#[ignore = "long: five sites; ops/test.sh --long"]
fn the_site_that_the_plan_leaves_out_is_the_one_without_a_standby() {
    let cluster = Cluster::new(Layout { hubs: 3, sites: 5, one_camera: true, ..Layout::default() }).unwrap();
    let room_for_two = |text: &str| text.replace("#streams_max = 64", "streams_max = 2");
    cluster.hubs.iter().try_for_each(|node| node.change(room_for_two)).unwrap();
    play_in(cluster, |cluster| {
        let plan = cluster.hubs[0].holdfast_of(None, "plan")?.json;
        ensure!(plan["domains"] == json!([]), "{plan:#}");
        let is_full = |node: &&Daemon| plan["hosts"][&node.name]["reserved"]["streams"] == 2;
        let lost = cluster.hubs.iter().rfind(is_full).context("a node has two standbys")?;
        let case = plan["cases"].as_array().into_iter().flatten().find(|case| case["lost"][0] == lost.name);
        let planned =
            case.context("the plan loses each node")?["placed"].as_object().context("no placement")?;
        ensure!(planned.len() == 4, "{plan:#}");
        lost.kill()?;
        let other = cluster.hubs.iter().find(|node| node.is_running()).context("two are left")?;
        eventually("the standbys are where the plan said", PATIENCE, || {
            let sites = other.get("/control")?["sites"].take();
            for site in &cluster.sites {
                let placed = &sites[&site.name]["placement"];
                ensure!(
                    placed == planned.get(&site.name).unwrap_or(&Value::Null),
                    "{} is on {placed}",
                    site.name
                );
            }
            Ok(())
        })?;
        let plan = other.holdfast_of(None, "plan")?.json;
        ensure!(plan["down"] == json!([lost.name]) && plan["ok"] == false, "{plan:#}");
        Ok(())
    });
}

#[test]
#[ignore = "long: a browser; ops/test.sh --long"]
fn the_hubs_page_answers_for_each_domain() {
    play_in(in_domains(["east", "east", "west"], 2).unwrap(), |cluster| {
        let node = &cluster.hubs[2];
        let rig = json!({ "hub": node.url(), "tokenFile": node.token_file() });
        browser::run_described("domains", cluster.dir(), rig, node.namespace.as_deref(), |line| {
            anyhow::bail!("unknown action `{line}`")
        })
    });
}
