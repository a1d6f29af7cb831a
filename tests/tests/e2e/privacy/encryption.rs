//! A stolen recorder shows no footage, and none is lost for that.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use archive::layout::list_files;
use holdfast_tests::account::stop_and_verify_after_power_cut;
use holdfast_tests::browser;
use holdfast_tests::disk::Disk;
use holdfast_tests::rot::{await_repaired, scrub};
use holdfast_tests::scene::{PATIENCE, QUICK, STANDBY, Scene, Side, play, site};
use serde_json::{Value, json};
use testbed::rig::{
    Daemon, Pair, PairPlan, Rig, RigPlan, Site, SiteSpec, StoreKind, TestStore, eventually, ip, programs,
    recovery_key_file, wait_until,
};
use update::{Attempt, InstallerStatus, Places, State};
use wire::UnixMicros;
use wire::clock::wall;

use super::{Sent, marked};

type Period = (UnixMicros, UnixMicros);

fn shops(count: u32) -> Vec<SiteSpec> {
    (1..=count)
        .map(|number| site(&format!("shop-{number}"), vec![marked("office", 32 + 16 * number)]))
        .collect()
}

fn path(site: &Site, what: &str, (from, to): Period) -> String {
    format!("/sites/{}/cameras/office/{what}?from={}&to={}", site.id, from.0, to.0)
}

fn record_end(site: &Site) -> anyhow::Result<UnixMicros> {
    Ok(UnixMicros(site.get("/status")?["streams"]["office/main"]["last_durable_us"].as_i64().unwrap_or(0)))
}

/// Three seconds from now on, once the recorder has them on its disk.
fn record(site: &Site) -> anyhow::Result<Period> {
    let reach = |time: UnixMicros| wait_until("it records", PATIENCE, || Ok(record_end(site)? > time));
    reach(wall())?;
    let period = (wall(), wall() + Duration::from_secs(3));
    reach(period.1).map(|_| period)
}

/// Waits until an export verifies, and has the period's frames from its beginning to its end.
fn plays(at: &Daemon, site: &Site, period: Period) -> anyhow::Result<()> {
    eventually(&format!("{} plays it", at.name), PATIENCE, || {
        let export = at.download(&path(site, "export.mp4", period))?;
        let (report, frames) =
            (media::proof::verify_export(&export[..]), Sent::by_office(&site.camera_logs)?.found_in(&export));
        ensure!(
            report.ok && report.gaps.is_empty() && !frames.is_empty(),
            "{:?} {:?}",
            report.problems,
            report.gaps
        );
        Ok(())
    })
}

fn is_locked(site: &Site, period: Period) -> anyhow::Result<()> {
    has_problem(site, "footage_locked", "")?;
    for what in ["export.mp4", "hls.m3u8"] {
        let refusal = site.download(&path(site, what, period)).err().context("it plays")?;
        ensure!(format!("{refusal:#}").contains("this footage is locked"), "{what}: {refusal:#}");
    }
    let coverage = site.get(&path(site, "coverage", period))?;
    ensure!(coverage["gaps_s"] == 0.0 && coverage["locked"][0]["from_us"] == period.0.0, "{coverage}");
    Ok(())
}

fn has_problem(at: &Daemon, kind: &str, words: &str) -> anyhow::Result<()> {
    eventually(&format!("{} has {kind}: {words}", at.name), PATIENCE, || {
        let problems = at.get("/status")?["problems"].take();
        let is_it = |one: &Value| one["kind"] == kind && one["message"].to_string().contains(words);
        ensure!(problems.as_array().into_iter().flatten().any(is_it), "{problems}");
        Ok(())
    })
}

/// The kinds of the problems that concern encryption.
fn encryption_problems(at: &Daemon) -> anyhow::Result<Vec<&'static str>> {
    let problems = at.get("/status")?["problems"].take();
    let all =
        ["not_encrypting", "plain_footage", "footage_locked", "keys_withheld", "encrypting_for_old_key"];
    // Swap space depends on the machine that runs the tests.
    let is_it =
        |one: &Value, kind: &str| one["kind"] == kind && !one["summary"].to_string().contains("swapped");
    Ok(Vec::from_iter(
        all.into_iter().filter(|kind| problems.as_array().into_iter().flatten().any(|one| is_it(one, kind))),
    ))
}

fn frames_in(file: &Path, site: &Site) -> anyhow::Result<usize> {
    let image = fs::read(file)?;
    let written = Vec::from_iter(image.chunks(4096).filter(|block| **block != [0; 4096])).concat();
    Ok(Sent::by_office(&site.camera_logs)?.found_in(&written).len())
}

fn frames_below(dir: &Path, site: &Site) -> anyhow::Result<usize> {
    list_files(dir)?.iter().map(|file| frames_in(file, site)).sum()
}

fn run(program: &str, arguments: &str) -> anyhow::Result<()> {
    ensure!(Command::new(program).args(arguments.split(' ')).status()?.success(), "{program} {arguments}");
    Ok(())
}

/// The recorder's new connections come from another address, while its cameras and its API stay where they are.
fn carry_away(site: &Site) -> anyhow::Result<String> {
    let (cable, [a, b, c, _]) = (&site.cable, site.cable.site_address.octets());
    let address = format!("{a}.{b}.{c}.254");
    ip(&cable.namespace, &format!("address add {address}/32 dev lo"))?;
    ip(&cable.namespace, &format!("route add {}/32 dev wan src {address}", cable.hub_address))?;
    run("ip", &format!("route add {address}/32 via {}", cable.site_address)).map(|()| address)
}

#[test]
fn a_power_cut_without_the_line_and_a_full_disk_lose_no_frame_and_the_disk_shows_none() {
    play(&shops(2), &QUICK, |scene| {
        let (rig, hub, shop, plain) =
            (&scene.rig, &scene.rig.hubs[0], &scene.rig.sites[0], &scene.rig.sites[1]);
        let _disks = [Disk::mount(&shop.archive)?, Disk::mount(&plain.archive)?];
        shop.encrypt(&rig.name_recovery_key()?)?;
        shop.change(|text| text.replace("unacked = \"free\"", "unacked = \"keep\""))?;
        scene.start()?;
        hub.init_encryption(rig.dir())?;
        hub.confirm_addresses(1)?;
        let first = record(shop)?;
        scene.await_acked(0, first)?;
        plain.stop()?;
        fs::write(&list_files(&shop.archive.join("media"))?[0], "damaged")?;
        ensure!(
            scrub(&shop.client()?, PATIENCE)?["bad"] == 1
                && await_repaired(&shop.client()?, PATIENCE)?["repaired"] == 1
        );

        shop.cable.cut()?;
        shop.kill().and_then(|_| shop.start())?;
        plays(shop, shop, first)?;
        let (began, has_fragment) =
            (record(shop)?.0, |file: &PathBuf| fs::metadata(file).is_ok_and(|found| found.len() > 2000));
        wait_until("an unfinished file has pictures", PATIENCE, || {
            Ok(list_files(&shop.archive.join("open"))?.iter().any(has_fragment))
        })?;
        let last = (began, record_end(shop)?);
        shop.reboot()?;
        is_locked(shop, last)?;
        plays(shop, shop, record(shop)?)?;
        let scrubbed = scrub(&shop.client()?, PATIENCE)?;
        ensure!(scrubbed["bad"] == 1 && scrubbed["wanted"] == 0, "{scrubbed}");

        let (filler, files) = (shop.archive.join("filler"), list_files(&shop.archive.join("media"))?);
        shop.power_off()?;
        let free = Command::new("df").args(["-B1", "--output=avail"]).arg(&shop.archive).output()?.stdout;
        let free = String::from_utf8(free)?.split_whitespace().last().context("df is silent")?.to_owned();
        run("fallocate", &format!("-l {free} {}", filler.display()))?;
        shop.start()?;
        wait_until("locked footage that the hub has makes room", PATIENCE, || {
            Ok(files.iter().any(|file| !file.exists()))
        })?;
        fs::remove_file(filler)?;
        shop.cable.heal()?;
        for (at, period) in [(hub, first), (hub, last), (&shop.agent, last), (hub, record(shop)?)] {
            plays(at, shop, period)?;
        }
        ensure!(!list_files(&shop.archive.join("discarded"))?.iter().any(has_fragment));
        rig.stop()?;
        let on_disk = |site: &Site| {
            run("sync", &format!("--file-system {}", site.archive.display()))?;
            frames_in(&site.archive.with_extension("disk"), site)
        };
        fs::remove_dir_all(plain.archive.join("media"))?;
        ensure!(on_disk(shop)? == 0 && on_disk(plain)? > 0);
        Ok(())
    });
}

#[test]
fn a_recorder_elsewhere_delivers_its_backlog_and_gets_nothing_until_it_is_confirmed() {
    browser::isolate_network();
    let dir = tempfile::tempdir().unwrap();
    let rig = Rig::with_plan(dir.path(), RigPlan::new(3, shops(1), STANDBY)).unwrap();
    steal(&rig).inspect_err(|_| rig.print_logs()).unwrap();
}

fn steal(rig: &Rig) -> anyhow::Result<()> {
    let (hub, shop) = (&rig.hubs[1], &rig.sites[0]);
    rig.start_encrypted()?;
    wait_until("every node has the key", PATIENCE, || {
        let init = format!("encryption init --recovery-key-file {}", recovery_key_file(rig.dir()).display());
        Ok(rig.hubs[0].holdfast(&init)?["nodes"][2].is_string())
    })?;
    if rig.keeper(0)? == 0 {
        hub.holdfast(&format!("vault move shop-1 --to {}", hub.name))?;
    }
    plays(hub, shop, record(shop)?)?;
    rig.hubs[0].kill()?;

    shop.cable.cut()?;
    let unsent = record(shop)?;
    shop.power_off()?;
    shop.cable.heal()?;
    wait_until("the standby records", PATIENCE, || {
        let camera = hub.get("/status")?["recording"]["shop-1"]["cameras"][0].take();
        Ok(camera["recorded_now"] == true && camera.to_string().contains("\"standby\""))
    })?;
    let burglary = (wall() + Duration::from_secs(1), wall() + Duration::from_secs(3));
    plays(hub, shop, burglary)?;
    let address = carry_away(shop)?;
    shop.start()?;
    rig.hubs[1..].iter().try_for_each(|node| has_problem(node, "footage_locked", &address))?;
    plays(hub, shop, unsent)?;
    is_locked(shop, unsent)?;
    eventually("the standby's footage is refused", PATIENCE, || {
        let restore = shop.get("/status")?["uplink"]["restore"].to_string();
        ensure!(restore.contains("encryption confirm shop-1"), "{restore}");
        Ok(())
    })?;
    ensure!(shop.download(&path(shop, "export.mp4", burglary)).is_err());
    let link = format!("/timeline?at={}&span=60000000", unsent.0.0);
    let pages = json!({ "hub": hub.url(), "tokenFile": hub.token_file(), "sites": [{ "url": shop.url() }], "link": link });
    browser::run_described("locked", rig.dir(), pages, None, |_| Ok(()))?;

    let listed = hub.get("/encryption")?["sites"][0].take();
    ensure!(
        listed["waiting"]["address"] == address
            && listed["confirmed"]["address"] == shop.cable.site_address.to_string()
    );
    ensure!(hub.holdfast("encryption confirm shop-1").is_err(), "nobody was asked");
    hub.holdfast("encryption confirm shop-1 --yes")?;
    plays(shop, shop, unsent)?;
    plays(shop, shop, burglary)?;
    shop.power_off()?;
    ensure!(frames_below(&shop.archive.join("media"), shop)? == 0);

    hub.holdfast("revoke shop-1")?;
    shop.start()?;
    has_problem(shop, "hub_away", "revoked")?;
    is_locked(shop, unsent)
}

#[test]
fn a_new_address_with_the_pass_is_no_problem_but_a_replaced_key_and_a_withheld_repair_are() {
    play(&shops(1), &QUICK, |scene| {
        let rig = &scene.rig;
        let hub = &rig.hubs[0];
        let shop = &rig.sites[0];
        rig.start_encrypted()?;
        let first = record(shop)?;
        scene.await_acked(0, first)?;
        // Its new pass is not the one that was confirmed.
        shop.reboot()?;
        plays(shop, shop, first)?;
        wait_until("the hub stamps the pass", PATIENCE, || Ok(shop.archive.join("pass-stamp").exists()))?;
        keys_stay_in_memory(shop)?;

        shop.kill()?;
        let moved = wall();
        let address = carry_away(shop)?;
        shop.start()?;
        eventually("the list says that it records from there", PATIENCE, || {
            let listed = hub.get("/encryption")?["sites"][0].take();
            let there = &listed["recording_there"];
            ensure!(listed["waiting"]["address"] == address && there["recorded"] == 1, "{listed}");
            ensure!(there["since_us"].as_i64() >= Some(moved.0), "{listed}");
            Ok(())
        })?;

        let file = scene.file("new-recovery-key");
        let key = enroll::recovery_key::RecoveryKey::random();
        key.save(&file)?;
        let old = shop.get("/status")?["encryption"]["fingerprint"].take();
        let new = key.hub_secret().fingerprint().to_string();
        let replace = |at: &Daemon| {
            at.change(|text| text.replace(old.as_str().unwrap_or_default(), &new))
                .and_then(|()| at.signal("USR1"))
        };
        replace(hub)?;
        let init = format!("encryption init --recovery-key-file {}", file.display());
        eventually("the hub has the new key", PATIENCE, || hub.holdfast(&init))?;
        has_problem(hub, "encrypting_for_old_key", &new)?;
        // So the hub has answered the recorder at its new address.
        for at in [hub, &shop.agent] {
            ensure!(encryption_problems(at)? == ["encrypting_for_old_key"]);
        }
        ensure!(hub.get("/encryption")?["sites"][0]["old_key"] == true);
        replace(shop)?;
        wait_until("nothing is left to do", PATIENCE, || Ok(encryption_problems(hub)?.is_empty()))?;

        let oldest = list_files(&shop.archive.join("media"))?
            .into_iter()
            .min_by_key(|file| fs::metadata(file).and_then(|found| found.modified()).ok());
        fs::write(oldest.context("no footage")?, "damaged")?;
        scrub(&shop.client()?, PATIENCE)?;
        has_problem(hub, "keys_withheld", &address)?;
        hub.confirm_addresses(1)?;
        wait_until("the confirmation ends it", PATIENCE, || Ok(encryption_problems(hub)?.is_empty()))
            .map(drop)
    });
}

fn keys_stay_in_memory(site: &Site) -> anyhow::Result<()> {
    let process = site.process_id()?;
    let read = |name: &str| fs::read_to_string(format!("/proc/{process}/{name}"));
    ensure!(read("coredump_filter")?.trim() == "00000000");
    let mappings = read("smaps")?;
    let is_locked = |name: &str| {
        let mut lines = mappings.split(name).nth(1).unwrap_or_default().lines();
        lines.find(|line| line.starts_with("VmFlags:")).is_some_and(|flags| flags.contains(" lo "))
    };
    ensure!(is_locked("footage-keys-"), "the file with the keys can be swapped");
    // Not every machine that runs the tests lets a process lock all its memory.
    ensure!(site.get("/status")?["encryption"]["memory_is_locked"] == is_locked("[heap]"));
    Ok(())
}

#[test]
fn the_fleet_turns_it_on_after_a_trial_but_not_off_and_cases_are_encrypted_too() {
    play(&shops(1), &QUICK, |scene| {
        let (rig, hub, shop) = (&scene.rig, &scene.rig.hubs[0], &scene.rig.sites[0]);
        let installer = |state: State| {
            let (places, installed) = (
                Places::of(&shop.config),
                "package=holdfast-site version=0.4.0-1 architecture=amd64".parse()?,
            );
            let status =
                InstallerStatus { installed, last: Some(Attempt { request: 1, outcome: state.into() }) };
            fs::create_dir_all(&places.installer)?;
            anyhow::Ok(fs::write(places.status_file(), serde_json::to_vec(&status)?)?)
        };
        let apply = |is_on: bool| {
            fs::write(scene.file("fleet.toml"), format!("[[site]]\nid = \"shop-1\"\nencrypt = {is_on}\n"))?;
            hub.holdfast(&format!("apply {} --yes", scene.file("fleet.toml").display()))
        };
        scene.start()?;
        apply(true)?;
        has_problem(hub, "not_encrypting", "hub.toml")?;
        installer(State::OnTrial)?;
        shop.reboot()?;
        rig.name_recovery_key().and_then(|_| hub.signal("HUP"))?;
        hub.init_encryption(rig.dir())?;
        hub.confirm_addresses(1)?;
        record(shop)?;
        has_problem(shop, "not_encrypting", "trial")?;
        ensure!(shop.archive.join("lock").is_file());
        installer(State::Installed)?;
        eventually("plain footage that is ageing out is no problem", PATIENCE, || {
            let status = shop.get("/status")?;
            let problems = encryption_problems(shop)?;
            ensure!(
                status["encryption"]["plain_bytes"].as_u64() > Some(0) && problems.is_empty(),
                "{problems:?}"
            );
            Ok(())
        })?;
        hub.holdfast("hold add shop-1 --from -1h --to now --until +1d --reason theft")?;
        has_problem(hub, "plain_footage", "from before encryption began")?;

        let revision = shop.get("/status")?["settings"]["revision"].take();
        apply(false)?;
        wait_until("the site has the setting", PATIENCE, || {
            Ok(shop.get("/status")?["settings"]["revision"] != revision)
        })?;
        shop.cable.cut()?;
        shop.reboot()?;
        let (from, to) = record(shop)?;
        plays(shop, shop, (from, to))?;
        let case = json!({
            "clips": [{ "camera": "office", "from_us": from, "to_us": to }],
            "stills": [{ "camera": "office", "at_us": from }],
            "case": { "number": "1", "reason": "theft" },
        });
        let masking =
            json!({ "mode": "hide", "masks": [{ "moments": [{ "at_us": from, "edges": [0, 0, 1, 1] }] }] });
        let masked = json!({ "cameras": ["office"], "from_us": from, "to_us": to, "masking": masking, "case": case["case"] });
        let export = |route: &str, order: &Value| {
            let id = shop.post(&format!("/sites/shop-1/{route}"), order)?["export"]["id"].take();
            let zip = format!("/exports/{}/files/all.zip", id.as_str().context("no id")?);
            eventually("the case is done", PATIENCE, || Ok((zip.clone(), shop.download(&zip)?)))
        };
        let ((zip, content), _) = (export("exports", &case)?, export("masked-copies", &masked)?);
        ensure!(!Sent::by_office(&shop.camera_logs)?.found_in(&content).is_empty());
        let mut files = list_files(&shop.archive.join("exports"))?;
        files.retain(|file| file.extension().is_some_and(|kind| kind != "html" && kind != "json"));
        ensure!(
            files.len() == 3
                && files.iter().all(|file| fs::read(file).is_ok_and(|bytes| bytes.starts_with(b"HFCRYPT1")))
        );
        shop.reboot()?;
        ensure!(shop.download(&zip).is_err_and(|error| format!("{error:#}").contains("locked")));
        shop.cable.heal()?;
        ensure!(eventually("the case is unlocked", PATIENCE, || shop.download(&zip))? == content);
        Ok(())
    });
}

#[test]
fn a_pair_at_one_address_needs_a_confirmation_and_neither_gets_the_others_key() {
    play(&PairPlan::new(vec![marked("office", 48)]).sites().unwrap(), &QUICK, |scene| {
        let (rig, hub, shop, partner) =
            (&scene.rig, &scene.rig.hubs[0], &scene.rig.sites[0], &scene.rig.sites[1]);
        rig.encrypt_sites()?;
        rig.start_paired(Pair::FIRST)?;
        hub.init_encryption(rig.dir())?;
        hub.confirm_addresses(2)?;
        plays(hub, shop, record(shop)?)?;
        shop.cable.cut()?;
        shop.power_off()?;
        let gap = (wall() + Duration::from_secs(1), wall() + Duration::from_secs(3));
        plays(partner, shop, gap)?;
        partner.power_off()?;
        ensure!(frames_below(&partner.archive.join("media"), shop)? == 0);
        fs::create_dir_all(partner.archive.join("exports"))?;
        fs::copy(&list_files(&shop.archive.join("media"))?[0], partner.archive.join("exports/taken.mp4"))?;
        shop.cable.heal()?;
        partner.start()?;
        has_problem(partner, "footage_locked", "a confirmation")?;
        plays(hub, shop, gap)?;
        hub.confirm_addresses(2)?;
        has_problem(partner, "keys_withheld", "another recovery key or site")?;
        plays(partner, shop, gap)
    });
}

/// Returns what the site hasn't sent.
fn lose_hub_and_power(scene: &Scene) -> anyhow::Result<Period> {
    let (hub, shop) = (&scene.rig.hubs[0], &scene.rig.sites[0]);
    hub.kill().and_then(|_| hub.wipe())?;
    let unsent = record(shop)?;
    shop.power_off().map(|()| unsent)
}

#[test]
fn with_the_hub_wiped_the_recovery_key_reads_the_disk_and_a_new_hub_takes_the_backlog() {
    play(&shops(1), &QUICK, |scene| {
        let (rig, hub, shop, copy) =
            (&scene.rig, &scene.rig.hubs[0], &scene.rig.sites[0], scene.file("plain"));
        rig.start_encrypted()?;
        let unsent = lose_hub_and_power(scene)?;
        let mut decrypt = Command::new(programs::sibling_binary("site-agent")?);
        decrypt
            .arg("decrypt")
            .arg(&shop.archive)
            .arg("--to")
            .arg(&copy)
            .arg("--recovery-key-file")
            .arg(recovery_key_file(rig.dir()));
        ensure!(decrypt.status()?.success() && frames_below(&copy, shop)? > 0);
        ensure!(holdfast_tests::play::decoded_frames(&list_files(&copy)?[0].to_string_lossy())? > 0);

        let [from, until] = [unsent.0, unsent.1].map(wire::time::rfc3339);
        let all = list_files(&copy)?.len();
        decrypt.args(["--camera", "office", "--from", &from, "--until", &until, "--dated-names", "--json"]);
        let report: Value = serde_json::from_slice(&decrypt.output()?.stdout)?;
        let copied = &report["streams"]["office/main"];
        ensure!(
            copied["from_us"].as_i64() <= Some(unsent.0.0) && copied["to_us"].as_i64() >= Some(unsent.1.0),
            "{report}"
        );
        let dated = list_files(&copy.join("shop-1/office/main"))?;
        ensure!(report["files"] == dated.len() && list_files(&copy)?.len() == all + dated.len(), "{report}");

        hub.start().and_then(|()| shop.start())?;
        has_problem(hub, "footage_locked", "holdfast encryption init")?;
        scene.await_recorded(Side::Hub, 0, wall(), 1.0)?;
        hub.init_encryption(rig.dir())?;
        plays(hub, shop, unsent)?;
        has_problem(shop, "footage_locked", "a confirmation")?;
        stop_and_verify_after_power_cut(scene)
    });
}

#[test]
#[ignore = "long: the quick suite has the hub without a store"]
fn a_hub_that_is_rebuilt_from_its_store_takes_the_locked_backlog_by_itself() {
    play(&shops(1), &QUICK, |scene| {
        let (rig, hub, shop) = (&scene.rig, &scene.rig.hubs[0], &scene.rig.sites[0]);
        let store = TestStore::start(StoreKind::Directory, rig.dir())?;
        store.configure(&rig.hubs, "")?;
        rig.start_encrypted()?;
        store.init(hub)?;
        wait_until("there is a backup", PATIENCE, || Ok(!store.objects("hub/")?.is_empty()))?;
        let unsent = lose_hub_and_power(scene)?;
        store.rebuild(hub)?;
        hub.start().and_then(|()| shop.start())?;
        plays(hub, shop, unsent)?;
        plays(shop, shop, unsent)
    });
}
