//! The site agent of the arm64 package records a camera under qemu-user, and uploads to a hub on this machine.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};
use archive::Archive;
use holdfast_tests::scene::{QUICK, Scene, Side, camera, play, site};
use testbed::oracle;
use wire::StreamId;
use wire::clock::wall;

/// Unpacks the package. Returns a folder whose `site-agent` starts that of the package under emulation.
fn emulated_agent(scene: &Scene) -> anyhow::Result<PathBuf> {
    let name = format!("../target/debug/arm64/holdfast-site_{}-1_arm64.deb", env!("CARGO_PKG_VERSION"));
    let (package, folder) = (Path::new(env!("CARGO_MANIFEST_DIR")).join(name), scene.file("arm64"));
    ensure!(package.is_file(), "no {}: run ops/package.sh --for-tests --arm64", package.display());
    let unpacked = Command::new("dpkg-deb").arg("--extract").args([&package, &folder]).status()?;
    ensure!(unpacked.success(), "dpkg-deb can't unpack {}", package.display());
    let starter = folder.join("site-agent");
    let script = "#!/bin/sh\nexec qemu-aarch64 \"$(dirname \"$0\")/usr/bin/site-agent\" \"$@\"\n";
    std::fs::write(&starter, script).context("write the starter")?;
    std::fs::set_permissions(&starter, PermissionsExt::from_mode(0o755))?;
    Ok(folder)
}

#[test]
#[ignore = "long"]
fn the_arm64_agent_records_and_uploads_every_frame() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let shop = &scene.rig.sites[0];
        shop.install(Some(&emulated_agent(scene)?));
        scene.start()?;
        let began = wall();
        scene.await_recorded(Side::Hub, 0, began, 10.0)?;
        scene.await_acked(0, (began, wall()))?;
        scene.rig.stop()?;

        let stream = StreamId::new("till-1", "main")?;
        let read = |archive| oracle::read_open_archive(&Archive::open(archive)?, &shop.id, &stream);
        let sent = oracle::read_log(&shop.camera_logs.join("till-1.log"))?;
        let found = oracle::compare(&sent, &read(&shop.archive)?, &read(&scene.rig.vault)?)?;
        println!("{found:?}");
        ensure!(found.sent >= 100 && found.lost + found.foreign == 0, "{found:?}");
        Ok(())
    });
}
