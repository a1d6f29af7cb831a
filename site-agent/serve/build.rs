//! Builds the web interface, which this crate embeds. Without it the daemons still work, and their page says what is missing.

use std::process::Command;

fn main() {
    for source in ["src", "index.html", "package-lock.json", "vite.config.ts"] {
        println!("cargo::rerun-if-changed=../../ops/web/{source}");
    }
    if let Err(why) = build_interface() {
        println!("cargo::warning=the web interface is left out: {why}");
        // So that it is embedded once it has been built by hand.
        println!("cargo::rerun-if-changed=../../ops/web/dist");
    }
}

fn build_interface() -> Result<(), String> {
    Command::new("npm").arg("--version").output().map_err(|_| "install Node.js 20.19 or later with npm")?;
    let built = Command::new("../../ops/ui.sh").output().map_err(|error| format!("ops/ui.sh: {error}"))?;
    built.status.success().then_some(()).ok_or_else(|| "ops/ui.sh has failed; run it to see why".to_owned())
}
