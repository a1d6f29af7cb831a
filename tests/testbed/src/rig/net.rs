//! Runs `ip` and `nft`.

use std::io::Write;
use std::process::Command;

use anyhow::{Context, ensure};

/// The port of a site's API that cuts spare and routers forward, for the test's own requests.
pub(super) const SITE_HTTP_PORT: u16 = 8081;

pub(super) fn nft(namespace: &str, rules: &str) -> anyhow::Result<()> {
    let mut nft = Command::new("ip")
        .args(["netns", "exec", namespace, "nft", "-f", "-"])
        .stdin(std::process::Stdio::piped())
        .spawn()
        .context("start nft: run ops/setup.sh")?;
    nft.stdin.take().context("nft's input")?.write_all(rules.as_bytes()).context("tell nft")?;
    ensure!(nft.wait()?.success(), "nft refused the rules for {namespace}");
    Ok(())
}

/// Runs `ip` in a namespace. `arguments` are separated by spaces.
pub fn ip(namespace: &str, arguments: &str) -> anyhow::Result<()> {
    run("ip", &["-n", namespace].into_iter().chain(arguments.split(' ')).collect::<Vec<_>>()).map(drop)
}

pub(super) fn run(program: &str, arguments: &[&str]) -> anyhow::Result<String> {
    let output = Command::new(program)
        .args(arguments)
        .output()
        .with_context(|| format!("start {program}: run ops/setup.sh"))?;
    ensure!(
        output.status.success(),
        "{program} {}: {}",
        arguments.join(" "),
        String::from_utf8_lossy(&output.stderr).trim()
    );
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
