//! Sites are updated through the hub, and go back by themselves.

use anyhow::ensure;
use holdfast_tests::scene::PATIENCE;
use testbed::rig::wait_until;

use crate::e2e::site_updates::fleet::{Fleet, Protection};
use crate::e2e::site_updates::vendor::{BROKEN, Vendor};

const WAVES: &str = r#"
[[site]]
id = "shop-1"
labels = { wave = "1" }
[[site]]
id = "shop-2"
labels = { wave = "2" }
[[site]]
id = "shop-3"
labels = { wave = "2" }
partner = "shop-2"
"#;
const RESTART_AGENT: &str = "agent=$(systemctl show --property MainPID --value site-agent)
kill -USR2 $agent; tail --pid $agent -f /dev/null";
const HOLD_DPKG_LOCK: &str = "import fcntl, os, signal; \
    fcntl.lockf(os.open('/var/lib/dpkg/lock-frontend', os.O_WRONLY), fcntl.LOCK_EX); \
    os.mkdir('/run/locked'); signal.pause()";

/// The hub's standbys protect two of them, and a partner the third.
#[test]
#[ignore = "long"]
fn three_sites_are_updated_in_two_waves_with_no_frame_missing() -> anyhow::Result<()> {
    Fleet::new(3)?.tell(|fleet| {
        for protection in [Protection::Standby, Protection::Standby, Protection::NoRoute] {
            fleet.add_shop(protection)?;
        }
        let (vendor, [first, second, third]) = (&fleet.vendor, &fleet.shops[..]) else { unreachable!() };
        for (shop, consent) in [(second, r#"allow = ["10.7.3.0/24"]"#), (third, r#"share_with = ["shop-2"]"#)]
        {
            shop.machine.run(&format!(
                "printf '[pair]\\n{consent}\\n' >> /etc/holdfast/site.toml; systemctl reload site-agent"
            ))?;
        }
        fleet.apply(WAVES)?;
        for shop in [first, second] {
            let is_protected =
                |why: &serde_json::Value| why["protection"][format!("{}/till", shop.id)] == "Protected";
            fleet.eventually(&format!("holdfast why {} --json", shop.id), PATIENCE, is_protected)?;
        }
        fleet.eventually("holdfast pair list shop-3 --json", PATIENCE, |pairs| pairs["ok"] == true)?;
        let (built, later) = (&vendor.version, &vendor.later(1));
        let package = vendor.package(later, ":")?;

        let wave = fleet.update(&package, "--label wave=1")?;
        ensure!(wave["state"] == "done" && wave["counts"]["updated"] == 1, "{wave}");
        first.ensure_runs(later)?;
        fleet.await_home(first)?;
        fleet.ensure_standby_stood_in(first)?;

        let agents = [second.agent_process()?, third.agent_process()?];
        let wave = fleet.update(&vendor.package(&vendor.later(2), BROKEN)?, "--label wave=2")?;
        let wave = fleet.has_stopped(&wave, ["went_back", "didn't start"])?;
        ensure!(wave["state"] == "stopped" && wave["counts"]["skipped"] == 1, "{wave}");
        // The first turn goes to whichever has the package first.
        for (index, (shop, agent)) in [second, third].into_iter().zip(agents).enumerate() {
            let is_skipped = wave["sites"][index]["state"] == "skipped";
            ensure!((shop.agent_process()? == agent) == is_skipped, "{}: {wave}", shop.id);
            shop.ensure_runs(built)?;
            fleet.await_home(shop)?;
        }

        let wave = fleet.update(&package, "--label wave=2")?;
        ensure!(wave["state"] == "done" && wave["counts"]["updated"] == 2, "{wave}");
        refuses_what_is_unsigned_altered_or_older(fleet)?;
        for shop in &fleet.shops {
            shop.ensure_runs(later)?;
            fleet.await_home(shop)?;
        }
        fleet.ensure_no_frame_is_missing()
    })
}

#[test]
#[ignore = "long"]
fn a_site_is_updated_through_a_proxy_while_a_node_is_dead() -> anyhow::Result<()> {
    Fleet::new(3)?.tell(|fleet| {
        fleet.demand_proxy()?;
        fleet.add_shop(Protection::Standby)?;
        fleet.eventually("holdfast why shop-1 --json", PATIENCE, |why| {
            why["protection"]["shop-1/till"] == "Protected"
        })?;
        let (shop, later) = (&fleet.shops[0], &fleet.vendor.later(1));
        let direct = shop.machine.run("timeout 2 bash -c ': > /dev/tcp/10.5.1.2/7443' || echo $?")?;
        ensure!(direct.trim() == "124", "the direct way isn't closed: {direct}");
        let update = fleet.update(&fleet.vendor.package(later, ":")?, "--site shop-1")?;
        ensure!(update["state"] == "done" && update["counts"]["updated"] == 1, "{update}");
        shop.ensure_runs(later)?;
        fleet.await_home(shop)?;
        fleet.ensure_no_frame_is_missing()
    })
}

fn refuses_what_is_unsigned_altered_or_older(fleet: &Fleet) -> anyhow::Result<()> {
    let (vendor, dir) = (&fleet.vendor, tempfile::tempdir()?);
    let refused = |package: &std::path::Path, words| {
        fleet.has_stopped(&fleet.update(package, "--site shop-1")?, ["refused", words])
    };
    refused(&vendor.empty_package(&vendor.version, ":")?, "not later")?;
    refused(
        &Vendor::new(dir.path().join("stranger"))?.empty_package(&vendor.later(3), ":")?,
        "hasn't pinned",
    )?;
    let package = vendor.empty_package(&vendor.later(4), ":")?;
    vendor.alter(&package)?;
    refused(&package, "altered after signing")?;
    std::fs::remove_file(package.with_added_extension("minisig"))?;
    let unsigned = fleet.update(&package, "--site shop-1")?;
    ensure!(unsigned["error"].to_string().contains("no signature"), "{unsigned}");
    Ok(())
}

#[test]
#[ignore = "long"]
fn sites_without_a_standby_or_with_a_camera_for_one_client_are_updated_with_explained_gaps()
-> anyhow::Result<()> {
    Fleet::new(1)?.tell(|fleet| {
        fleet.add_shop(Protection::NoRoute)?;
        fleet.add_shop(Protection::StandbyInTurns)?;
        fleet.shops.iter().try_for_each(|shop| fleet.await_home(shop))?;
        let later = fleet.vendor.later(1);
        let wave = fleet.update(&fleet.vendor.package(&later, ":")?, "--all")?;
        ensure!(wave["state"] == "done" && wave["counts"]["updated"] == 2, "{wave}");
        for shop in &fleet.shops {
            shop.ensure_runs(&later)?;
            fleet.await_home(shop)?;
        }
        fleet.ensure_standby_stood_in(&fleet.shops[1])?;
        // It fails if a gap has no cause.
        let gaps = fleet.hub().run("holdfast gaps --since 20m --min 0s")?;
        eprintln!("{gaps}");
        ensure!(gaps.contains("shop-1") && gaps.contains("recorder stopped"), "{gaps}");
        Ok(())
    })
}

/// The installer and its units in these packages are broken, so the earlier version has to find its way back alone.
#[test]
#[ignore = "long"]
fn a_site_goes_back_after_a_power_cut_and_from_an_agent_that_hangs() -> anyhow::Result<()> {
    Fleet::new(1)?.tell(|fleet| {
        fleet.add_shop(Protection::NoRoute)?;
        let (vendor, shop) = (&fleet.vendor, &fleet.shops[0]);
        let is_back = |update, words| {
            fleet.has_stopped(&update, ["went_back", words])?;
            shop.ensure_runs(&vendor.version)?;
            fleet.await_home(shop)
        };
        let await_success =
            |what, command: &str| wait_until(what, PATIENCE * 2, || Ok(shop.machine.run(command).is_ok()));
        fleet.await_home(shop)?;

        let only_agent_works = format!("mv usr/bin/site-agent ..; {BROKEN}; mv ../site-agent usr/bin");
        let update =
            fleet.update(&vendor.package(&vendor.later(1), &only_agent_works)?, "--all --no-wait")?;
        await_success("the new agent runs", "journalctl --unit site-agent | grep 'nothing is migrated'")?;
        shop.await_installer("on_trial")?;
        shop.machine.cut_power()?;
        is_back(update, "interrupted")?;

        let stops_dpkg = format!("{BROKEN}; sed -i '2i touch /run/unpacked; sleep infinity' DEBIAN/postinst");
        let update = fleet.update(&vendor.package(&vendor.later(2), &stops_dpkg)?, "--all --no-wait")?;
        await_success("dpkg is half done", "test -e /run/unpacked")?;
        shop.machine.cut_power()?;
        is_back(update, "interrupted")?;

        let short =
            "[Service]\\nExecStart=\\nExecStart=/usr/lib/holdfast/holdfast-installer check --trial-s 30\\n";
        let folder = "/etc/systemd/system/holdfast-installer.service.d";
        shop.machine.run(&format!(
            "mkdir {folder} && printf '{short}' > {folder}/test.conf && systemctl daemon-reload"
        ))?;
        let hangs = format!("{BROKEN}; sed -i 's/exit 1/exec sleep infinity/' usr/bin/site-agent");
        let update = fleet.update(&vendor.package(&vendor.later(3), &hangs)?, "--all --no-wait")?;
        shop.await_installer("on_trial")?;
        is_back(update, "within 30 s")?;

        // The package that was rebuilt from the installed files is a whole one.
        let wave = fleet.update(&vendor.package(&vendor.later(4), ":")?, "--all")?;
        ensure!(wave["state"] == "done", "{wave}");
        shop.ensure_runs(&vendor.later(4))
    })
}

#[test]
#[ignore = "long"]
fn the_agent_goes_on_recording_when_dpkg_cannot_install() -> anyhow::Result<()> {
    Fleet::new(1)?.tell(|fleet| {
        fleet.add_shop(Protection::NoRoute)?;
        let (vendor, shop) = (&fleet.vendor, &fleet.shops[0]);
        fleet.await_home(shop)?;
        let needs_more = format!("{BROKEN}; sed -i 's/^Depends: /&not-to-be-had, /' DEBIAN/control");
        let package = vendor.package(&vendor.later(1), &needs_more)?;
        let ends_as = |outcome: [&str; 2]| {
            fleet.has_stopped(&fleet.update(&package, "--all")?, outcome)?;
            shop.ensure_runs(&vendor.version)
        };

        // A running agent doesn't see new mounts.
        let folder = "/var/lib/holdfast-installer";
        let mount = format!("mount -t tmpfs -o size=20M,mode=755 tmpfs {folder}");
        let small_disk = format!("{mount}; systemctl start holdfast-installer; {RESTART_AGENT}");
        let usual_disk = format!("umount --lazy {folder}; {RESTART_AGENT}");
        for (trouble, words, remedy) in [
            ("touch /var/lib/dpkg/updates/0000", "dpkg --configure -a", "dpkg --configure -a"),
            (
                "echo holdfast-site hold | dpkg --set-selections",
                "on hold",
                "echo holdfast-site install | dpkg --set-selections",
            ),
            (small_disk.as_str(), "No space left", usual_disk.as_str()),
        ] {
            shop.machine.run(trouble)?;
            fleet.has_stopped(&fleet.update(&package, "--all")?, ["refused", words])?;
            shop.machine.run(remedy)?;
        }

        shop.machine.run(&format!("systemd-run --unit other /usr/bin/python3 -c \"{HOLD_DPKG_LOCK}\""))?;
        wait_until("dpkg is locked", PATIENCE, || Ok(shop.machine.path("/run/locked")?.exists()))?;
        let update = fleet.update(&package, "--all --no-wait")?;
        shop.await_installer("installing")?;
        let agent = shop.agent_process()?;
        shop.machine
            .run("test ! -e /var/lib/holdfast-installer/trial/earlier.deb && systemctl stop other")?;
        fleet.has_stopped(&update, ["went_back", "not-to-be-had"])?;
        shop.ensure_runs(&vendor.version)?;

        ends_as(["went_back", "not-to-be-had"])?;
        ends_as(["went_back", "not-to-be-had"])?;
        ends_as(["refused", "has failed here 3 times"])?;
        ensure!(shop.agent_process()? == agent, "the agent was restarted");
        Ok(())
    })
}
