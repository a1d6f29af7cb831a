//! Updates a chain of release 0.5.0 by the changelog's steps, once one of its shops has locked itself out.

use std::path::Path;
use std::time::Duration;

use anyhow::ensure;
use wire::clock::wall;

use super::Run;
use super::faults::accept_lines;
use super::host::{Host, Role};
use super::install::{await_json, await_success};
use super::layout::Shop;
use super::script::Fault;
use crate::shop_cameras::{CAMERAS, SUB};
use crate::shop_footage::{StreamAt, periods_with};

/// A shop is locked out if none of its pictures of this long has reached the hub.
const SILENT_FOR: Duration = Duration::from_secs(60);
const LOOK_EVERY: Duration = Duration::from_secs(10);
/// Frees the lines for the shops' answers, and gives the standbys half of each, as `site-updates.md` says.
const QUIET_PROFILE: &str =
    "[[profile]]\nname = \"update\"\nreplicate = \"on_demand\"\nreplicate_sub = \"live\"\nuplink_mbit = 5\n";

pub(super) fn play(run: &Run<'_>, packages: &Path) -> anyhow::Result<()> {
    let chain = run.chain;
    let hub = &chain.nodes[0];
    run.suffer(Fault::EarlierRelease, || {
        let locked_out = await_lock_out(run)?;
        run.say(&format!("{} has locked itself out", locked_out.id));
        hub.machine.run("holdfast node backup hub-backup.json")?;
        for node in &chain.nodes {
            node.install(packages)?;
            await_json(node, "holdfast status --json", |status| {
                status["problems"]
                    .as_array()
                    .is_some_and(|all| all.iter().all(|one| one["kind"] != "node_down"))
            })?;
            run.say(&format!("{} is updated", node.name));
        }
        while is_silent(hub, locked_out)? {
            ensure!(wall() < run.period.end, "updating the hub hasn't freed {}", locked_out.id);
            run.wait_for(wall() + LOOK_EVERY)?;
        }
        run.say(&format!("pictures of {} arrive again", locked_out.id));
        chain
            .shops
            .iter()
            .flat_map(|shop| &shop.gateway)
            .try_for_each(|gateway| gateway.install(packages))?;
        hub.machine.run(&format!(
            "cat > update.toml <<'END'\n{QUIET_PROFILE}END\nholdfast apply update.toml --yes"
        ))?;
        let package = sign(hub, packages)?;
        for (index, shop) in chain.shops.iter().enumerate() {
            let update = format!("holdfast update {package} --site {} --timeout 300", shop.id);
            run.suffer(Fault::ShopUpdated { shop: index }, || hub.machine.run(&update).map(drop))?;
        }
        hub.machine.run("holdfast fleet rollback --yes")?;
        accept_lines(run)
    })?;
    run.say(await_success(hub, "holdfast site list")?.trim());
    Ok(())
}

fn await_lock_out<'a>(run: &Run<'a>) -> anyhow::Result<&'a Shop> {
    run.wait_for(run.period.start + SILENT_FOR)?;
    loop {
        for shop in &run.chain.shops {
            if is_silent(&run.chain.nodes[0], shop)? {
                return Ok(shop);
            }
        }
        ensure!(wall() < run.period.end, "no shop has locked itself out");
        run.wait_for(wall() + LOOK_EVERY)?;
    }
}

fn is_silent(hub: &Host, shop: &Shop) -> anyhow::Result<bool> {
    let period = wall() - SILENT_FOR..wall();
    for camera in CAMERAS {
        let stream = StreamAt { site: &shop.id, camera, stream: SUB };
        let timeline = hub.ask(|client| stream.timeline(client, &period))?;
        if !periods_with(&timeline, &["recorded"]).is_empty() {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Puts the site's package on a node and signs it as `site-updates.md` says. Returns its name there.
fn sign(hub: &Host, packages: &Path) -> anyhow::Result<String> {
    let name = hub.receive(&Role::Recorder.package_in(packages)?)?;
    let format = "package=${Package} version=${Version} architecture=${Architecture}";
    hub.machine.run(&format!(
        "facts=$(dpkg-deb --show --showformat='{format}' {name})\n\
         minisign -S -s minisign.key -m {name} -t \"$facts sha256=$(sha256sum < {name} | cut -c1-64)\""
    ))?;
    Ok(name)
}
