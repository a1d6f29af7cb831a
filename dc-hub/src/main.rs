//! `dc-hub`: takes in what many sites record, keeps it, serves it.

use std::path::Path;
use std::process::ExitCode;

use anyhow::Context;
use archive::verify_command::run_verify;
use arguments::hub::{Arguments, Command, RebuildArgs};
use cluster::config::{self, HubConfig};
use cluster::threads::NodeThreads;
use dc_hub::node::{run, setup};
use service::signals::Signals;
use service::{cli, startup};
use tokio::signal::unix::SignalKind;

/// More than a usual fragment, less than a pack.
const LARGE_BUFFER_BYTES: i32 = 1 << 20;

fn main() -> ExitCode {
    service::allocator::return_buffers_from(LARGE_BUFFER_BYTES);
    serve::set_web_interface(web::files!());
    let done = match cli::parse::<Arguments>(stamp::commit!()).command {
        Command::Run(arguments) => run(&arguments.config).map(|()| true),
        Command::Init { address, authority, config } => {
            setup::init(&config.config, &address, &authority).map(report)
        }
        Command::Join { line, config } => setup::join(&config.config, &line).map(report),
        Command::Check { config, user, json } => {
            let file = &config.config;
            let check =
                || startup::run_all_checks(file, config::load_hub(file), dc_hub::node::startup::check);
            Ok(startup::report((file, "dc-hub.service"), (&user, json), check))
        }
        Command::Restore { config, from, ignore_newer, .. } => {
            restore(&config.config, from.as_deref(), ignore_newer).map(report)
        }
        Command::Rebuild(arguments) => rebuild(&arguments),
        Command::ConfirmClock(arguments) => confirm_clock(&arguments.config).map(report),
        Command::MotionModule => return motion::run(),
        Command::Verify(verify) => run_verify(&verify.dir, &verify.disks, verify.json),
    };
    cli::exit_code("dc-hub", done)
}

fn report(done: String) -> bool {
    println!("{done}");
    true
}

fn confirm_clock(file: &Path) -> anyhow::Result<String> {
    let vault = cli::require_valid_config(file, config::load_hub(file))?.vault.dir;
    service::clock::confirm(&vault).with_context(|| format!("write to {}", vault.display()))?;
    Ok("the clock is confirmed; a running node takes that up within seconds".to_owned())
}

fn restore(file: &Path, from: Option<&Path>, ignores_newer: bool) -> anyhow::Result<String> {
    let config = cli::require_valid_config(file, config::load_hub(file))?;
    dc_hub::node::restore::restore(&config, from, ignores_newer)
}

#[tokio::main(flavor = "current_thread")]
async fn rebuild(arguments: &RebuildArgs) -> anyhow::Result<bool> {
    service::secret_memory::protect_command();
    // Nothing repeats a rebuild that has given up on a store with a quota.
    let rebuilding = store::patiently(std::time::Duration::MAX, dc_hub::node::rebuild::rebuild(arguments));
    match (rebuilding.await, arguments.json) {
        (Ok(rebuilt), true) => println!("{}", serde_json::to_string(&rebuilt)?),
        (Ok(rebuilt), false) => {
            rebuilt.warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
            println!("{}", rebuilt.message);
        }
        (Err(error), json) => {
            if json {
                println!("{}", serde_json::json!({ "ok": false, "error": format!("{error:#}") }));
            }
            return Err(error);
        }
    }
    Ok(true)
}

fn run(file: &Path) -> anyhow::Result<()> {
    cli::init_logging();
    let config = cli::require_valid_config(
        file,
        startup::run_startup_checks(file, config::load_hub(file), dc_hub::node::startup::check),
    )?;
    // What the node acknowledged meanwhile would be hidden once the disk is mounted.
    if let Some(missing) = archive::mount::find_missing_disk(&config.vault.dir, &config.identity.certificate)
    {
        anyhow::bail!("the disk of vault.dir {} is missing: {missing}", config.vault.dir.display());
    }
    cluster::threads::run_node(config.hub.threads, async |threads| serve(config, file, threads).await)
        .context("start the node's threads")?
}

async fn serve(config: HubConfig, file: &Path, threads: NodeThreads) -> anyhow::Result<()> {
    service::allocator::keep_returning_free_memory(std::time::Duration::from_secs(10));
    let stop = cli::stop_signal()?;
    let reloads = Signals::listen(&[SignalKind::hangup(), SignalKind::user_defined1()])?;
    let identity = dc_hub::node::startup::node_identity(&config).map_err(anyhow::Error::msg)?;
    run::run(config, (reloads, file.to_owned()), &identity, &threads, stop).await
}
