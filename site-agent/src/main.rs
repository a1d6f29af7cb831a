//! `site-agent`: records a site's cameras and streams them to the hub.

mod decrypt;

use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context;
use archive::Archive;
use archive::disks::{ArchiveOwner, DiskConfig};
use archive::import::{ImportReport, import_archive};
use archive::verify_command::run_verify;
use arguments::site::{Arguments, Command};
use recorder::recording::virtual_server;
use service::cli;
use service::config::{ConfigProblem, ValidationResult};
use service::signals::Signals;
use service::startup::{report, run_all_checks};
use site_agent::config::{self, SiteConfig};
use site_agent::support::RestartRequested;
use site_agent::{agent, gateway, join, signing, startup, storage};
use tokio::signal::unix::SignalKind;

fn main() -> ExitCode {
    service::allocator::share_one_heap();
    serve::set_web_interface(web::files!());
    let done = match cli::parse::<Arguments>(stamp::commit!()).command {
        Command::Run(arguments) => run(&arguments.config).map(|()| true).map_err(restart_if_requested),
        Command::Join { line, site, update_keys, proxy, config } => {
            join::join(&config.config, (&line, &proxy), site, &update_keys)
                .inspect(|done| println!("{done}"))
                .map(|_| true)
        }
        Command::Check { config, cameras, user, json } => {
            let file = &config.config;
            Ok(report((file, "site-agent.service"), (&user, json), || check(file, cameras)))
        }
        Command::Recover(arguments) => recover(&arguments.config).map(|()| true),
        Command::Adopt { config, dir, disks, json } => take_over(&config.config, (&dir, &disks), json),
        Command::Decrypt(arguments) => decrypt::run(&arguments),
        Command::ConfirmClock(arguments) => confirm_clock(&arguments.config).map(|()| true),
        Command::GatewayKey { config, rotate } => gateway_key(&config.config, rotate).map(|()| true),
        Command::MotionModule => return motion::run(),
        Command::Verify(verify) => run_verify(&verify.dir, &verify.disks, verify.json),
    };
    cli::exit_code("site-agent", done)
}

/// systemd starts the agent again by itself. Anything else may not, and then the site would stay without a recorder.
fn restart_if_requested(ended: anyhow::Error) -> anyhow::Error {
    if !ended.is::<RestartRequested>() || service::systemd::is_supervised() {
        return ended;
    }
    let mut words = std::env::args_os();
    let name = words.next().unwrap_or_default();
    // The name may be all that finds a program which a package has replaced meanwhile.
    let program =
        std::env::current_exe().ok().filter(|path| path.exists()).unwrap_or_else(|| name.clone().into());
    ended.context(std::process::Command::new(program).arg0(name).args(words).exec())
}

fn check(file: &Path, cameras: bool) -> ValidationResult<SiteConfig> {
    let loaded = config::load_site(file);
    let mut checked = startup::CheckedCameras::default();
    if let (true, Ok((config, _))) = (cameras, &loaded) {
        let runtime = tokio::runtime::Runtime::new();
        let runtime = runtime.map_err(|error| vec![ConfigProblem::with_key(file, "", error.to_string())])?;
        checked = runtime.block_on(startup::check_cameras(file, config));
    }
    checked.pictures.iter().for_each(|line| eprintln!("{line}"));
    match run_all_checks(file, loaded, startup::check_machine) {
        Ok(_) if !checked.problems.is_empty() => Err(checked.problems),
        Err(problems) => Err([problems, checked.problems].concat()),
        Ok((config, warnings)) => Ok((config, [warnings, checked.warnings].concat())),
    }
}

fn recover(file: &Path) -> anyhow::Result<()> {
    cli::init_logging();
    let config = cli::require_valid_config(file, config::load_site(file))?;
    let archive = storage::open_without_deleting(&config)?;
    signing::start_for_command(&archive, &config);
    archive.attach_available_disks(ArchiveOwner::Site(config.site.id.clone()))?;
    let count = virtual_server::recover(&archive, &config.site.id)?;
    println!("recovered {count} unfinished segments");
    Ok(())
}

fn take_over(file: &Path, (dir, disks): (&Path, &[PathBuf]), json: bool) -> anyhow::Result<bool> {
    cli::init_logging();
    let config = cli::require_valid_config(file, config::load_site(file))?;
    let site = &config.site.id;
    // Opening makes one where there is none.
    anyhow::ensure!(dir.join("index/CURRENT").is_file(), "there is no archive in {}", dir.display());
    let same = |path: &Path| path.canonicalize().ok();
    anyhow::ensure!(
        same(dir) != same(&config.archive.dir),
        "{} is this agent's own archive: specify the old archive's folder; if this is that folder, there is \
         nothing to import",
        dir.display()
    );
    let archive = storage::open_without_deleting(&config).context("stop the agent first, if it runs")?;
    // Not for the old archive: this machine can't vouch for what is on another's disk.
    signing::start_for_command(&archive, &config);
    let places = disks.iter().map(|dir| DiskConfig { dir: dir.clone(), same_file_system: false });
    let from = Archive::open_with(dir, &places.collect::<Vec<_>>())
        .with_context(|| format!("open the old archive {}", dir.display()))?;
    if let Some(other) = from.find_other_site(site) {
        anyhow::bail!(
            "{} holds recordings of site {other}, and site.id is `{site}`; nothing was touched",
            dir.display()
        );
    }
    from.attach_available_disks(ArchiveOwner::Site(site.clone()))?;
    archive.attach_available_disks(ArchiveOwner::Site(site.clone()))?;
    let out = from.disk_status().into_iter().find(|disk| !disk.in_use);
    if let Some(out) = out {
        anyhow::bail!("{}, a disk of the old archive: {}; name it with --disk", out.dir, out.detail);
    }
    if from.is_index_lost() {
        from.rebuild_index_alone(site).context("rebuild the old archive's index")?;
    }
    // Recover the open segments of both runs in place.
    virtual_server::recover(&from, site)?;
    virtual_server::recover(&archive, site)?;
    site_agent::encryption::Encryption::open(archive.clone(), config::RunningConfig::new(config.clone()));
    let mut shown = 0;
    let adopted = import_archive(&archive, &from, site, |so_far| {
        if so_far.segments >= shown + 100 {
            shown = so_far.segments;
            eprintln!("{shown} segments, {} MB", so_far.bytes / 1_000_000);
        }
    })?;
    let whole = adopted.bad.is_empty();
    if json {
        println!("{}", serde_json::to_string(&adopted)?);
    } else {
        adopted.bad.iter().for_each(|bad| println!("BAD   {bad}"));
        let ImportReport { ledgers, entries, segments, bytes, unacked, bad } = adopted;
        println!(
            "{segments} segments ({bytes} bytes) and {entries} entries of {ledgers} ledgers were imported; \
             the hub has not acknowledged {unacked} of the segments; {} are unreadable or damaged and will \
             be requested from the hub",
            bad.len()
        );
    }
    Ok(whole)
}

fn confirm_clock(file: &Path) -> anyhow::Result<()> {
    let config = cli::require_valid_config(file, config::load_site(file))?;
    service::clock::confirm(&config.archive.dir).context("tell the agent")?;
    println!("the clock is confirmed; a running agent resumes age-based deletion within seconds");
    Ok(())
}

fn gateway_key(file: &Path, rotate: bool) -> anyhow::Result<()> {
    let config = cli::require_valid_config(file, config::load_site(file))?;
    let key = gateway::key::public_key(&config.archive.dir)?;
    if rotate {
        gateway::key::request_rotation(&config.archive.dir)?;
        println!("the agent replaces the key {key} within seconds, or at its next start");
    } else {
        println!("{key}");
    }
    Ok(())
}

#[tokio::main]
async fn run(file: &Path) -> anyhow::Result<()> {
    cli::init_logging();
    let config = cli::require_valid_config(file, startup::load_for_start(file))?;
    service::allocator::keep_returning_free_memory(std::time::Duration::from_secs(60));
    let stop = cli::stop_or_restart_signal(&[SignalKind::user_defined2()])?;
    let reloads = Signals::listen(&[SignalKind::user_defined1(), SignalKind::hangup()])?;
    agent::run(config, (reloads, file.to_owned()), stop).await
}
