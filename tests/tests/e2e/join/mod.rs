//! Machines join with one-time tokens, renew their certificates, and are replaced.

mod gateways;
mod issuers;
mod nodes;
mod proxy;
mod renewal;
mod replacement;
mod sites;

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use enroll::authority::{CertificateAuthority, ISSUER_FILES, read_subject_alt_names};
use enroll::certificate::{LIFETIME, MachineCertificate, first_certificate_in_pem};
use enroll::install::https_certificate_path;
use holdfast_tests::scene::{PATIENCE, Scene, Side};
use testbed::rig::{Process, programs, wait_until};
use wire::UnixMicros;
use wire::transport::names::certificate_expiry;

pub(super) use renewal::start_joined;

const MINUTE: Duration = Duration::from_secs(60);

/// Runs `holdfast site …` and returns the command for the new machine.
fn invite(scene: &Scene, arguments: &str) -> anyhow::Result<String> {
    let arguments: Vec<_> = ["site"].into_iter().chain(arguments.split(' ')).collect();
    let answer = scene.holdfast(Side::Hub, 0, &arguments)?;
    Ok(answer["command"].as_str().with_context(|| answer.to_string())?.to_owned())
}

/// Runs a command line on the machine with this configuration.
fn run(line: &str, config: &Path) -> anyhow::Result<()> {
    let mut words = line.split(' ');
    let program = programs::sibling_binary(words.next().unwrap_or_default())?;
    let mut command = Command::new(program);
    let output = programs::without_proxy(&mut command).args(words).arg("--config").arg(config).output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

fn fails_with<T>(result: anyhow::Result<T>, message: &str) -> anyhow::Result<()> {
    let error = result.err().with_context(|| format!("it succeeded instead of saying `{message}`"))?;
    ensure!(format!("{error:#}").contains(message), "expected `{message}`, got: {error:#}");
    Ok(())
}

/// Starts a daemon with settings that keep it in the test's folder and on loopback.
fn start(program: &'static str, config: &Path, settings: &[String]) -> anyhow::Result<Process> {
    let settings = settings.iter().map(|setting| format!("HOLDFAST__{setting}"));
    let command: Vec<_> =
        ["env".to_owned()].into_iter().chain(settings).chain(programs::daemon(program, config)?).collect();
    let mut process = Process::start(program, &command, None, &config.with_extension("log"))?;
    process.await_line("serving HTTP", PATIENCE)?;
    Ok(process)
}

/// Rewrites a machine's certificates as the hub would have signed them long ago, so that they expire at `end`.
pub(super) fn backdate_certificate(
    certificate: &Path,
    hub_config: &Path,
    end: UnixMicros,
) -> anyhow::Result<()> {
    let issuer = CertificateAuthority::open(hub_config.parent().context("the hub's folder")?, ISSUER_FILES)?;
    let own = MachineCertificate::read(certificate)?;
    // A daemon may serve this one for some seconds, also after its renewal. One from `holdfast init` has none here yet.
    let https = https_certificate_path(certificate);
    let names = if https.exists() { read_subject_alt_names(&https)? } else { Vec::new() };
    let aged = issuer.issue((&own.holder, &own.key), own.issued, &names, end - LIFETIME)?;
    std::fs::write(https, aged.https)?;
    Ok(std::fs::write(certificate, aged.identity)?)
}

/// Whether both certificates of a machine have 90 days left.
fn is_fresh(certificate: &Path) -> anyhow::Result<bool> {
    let is_fresh = |file: &Path| {
        let left = certificate_expiry(&first_certificate_in_pem(&std::fs::read_to_string(file)?)?)?
            .since(wire::clock::wall());
        anyhow::Ok(left.abs_diff(90 * 24 * 60 * MINUTE) < 60 * MINUTE)
    };
    Ok(is_fresh(certificate)? && is_fresh(&https_certificate_path(certificate))?)
}

pub(super) fn await_renewal(certificate: &Path) -> anyhow::Result<()> {
    wait_until(&format!("{} is renewed", certificate.display()), PATIENCE, || is_fresh(certificate)).map(drop)
}

fn await_log(file: &Path, text: &str) -> anyhow::Result<()> {
    let what = format!("{} says `{text}`", file.display());
    wait_until(&what, PATIENCE, || Ok(std::fs::read_to_string(file).is_ok_and(|all| all.contains(text))))
        .map(drop)
}
