//! The hub serves HTTPS with a certificate from files, and uses a new one as soon as it is there.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, camera, play, site};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use testbed::rig::{programs, wait_until};

#[test]
fn a_hub_serves_https_and_reloads_its_certificate() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let dir = scene.file("https");
        std::fs::create_dir(&dir)?;
        let (first, second) = (authority("first")?, authority("second")?);
        certify(&first, &dir)?;
        for setting in ["CERTIFICATE=https.pem", "KEY=https-key.pem"] {
            let (key, file) = setting.split_once('=').context("a setting")?;
            scene.rig.environment.push(format!("HOLDFAST__HTTP__{key}={}", dir.join(file).display()));
        }
        scene.rig.start_hub()?;
        wait_until("it answers over HTTPS", PATIENCE, || Ok(status(scene, &dir.join("first.pem"))?.0))?;
        let (ok, error) = status(scene, &dir.join("second.pem"))?;
        ensure!(!ok && error.contains("certificate"), "it trusted a stranger: {error}");

        certify(&second, &dir)?;
        wait_until(
            "it uses the new certificate",
            PATIENCE,
            || Ok(status(scene, &dir.join("second.pem"))?.0),
        )?;
        std::fs::write(dir.join("https.pem"), "nonsense")?;
        let log = scene.file("logs/hub.log");
        let refused = || Ok(std::fs::read_to_string(&log)?.contains("keeping the old one"));
        wait_until("it says that a file is no certificate", PATIENCE, refused)?;
        ensure!(status(scene, &dir.join("second.pem"))?.0, "it dropped the certificate that works");
        scene.rig.stop_hub()
    });
}

type Authority = (&'static str, CertifiedIssuer<'static, KeyPair>);

fn authority(name: &'static str) -> anyhow::Result<Authority> {
    let mut params = CertificateParams::new(Vec::new())?;
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    Ok((name, CertifiedIssuer::self_signed(params, wire::new_key()?)?))
}

/// Writes a certificate for this machine, and the authority's own.
fn certify((name, authority): &Authority, dir: &Path) -> anyhow::Result<()> {
    let key = wire::new_key()?;
    let certificate = CertificateParams::new(vec!["127.0.0.1".to_owned()])?.signed_by(&key, authority)?;
    std::fs::write(dir.join(format!("{name}.pem")), authority.pem())?;
    std::fs::write(dir.join("https-key.pem"), key.serialize_pem())?;
    std::fs::write(dir.join("https.pem"), certificate.pem())?;
    Ok(())
}

/// Whether `holdfast hold list` succeeds, and its error message if not.
fn status(scene: &Scene, ca: &Path) -> anyhow::Result<(bool, String)> {
    let mut command = Command::new(programs::sibling_binary("holdfast")?);
    command
        .args(["hold", "list", "--json", "--at", &format!("https://{}", scene.rig.hub_http), "--ca"])
        .arg(ca);
    command.arg("--token-file").arg(scene.rig.vault.join("http-token"));
    let output = command.output().context("start holdfast")?;
    Ok((output.status.success(), String::from_utf8_lossy(&output.stderr).into_owned()))
}
