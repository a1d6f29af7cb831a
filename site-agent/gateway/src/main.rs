//! The camera gateway.

use std::process::ExitCode;

use arguments::gateway::{Arguments, Command};
use gateway::config::GatewayConfig;
use gateway::{commands, daemon, join};

fn main() -> ExitCode {
    service::allocator::return_buffers_from(service::allocator::BELOW_ENDPOINT_BUFFER_BYTES);
    service::cli::init_logging();
    service::cli::exit_code("holdfast-gateway", run(service::cli::parse(stamp::commit!())).map(|()| true))
}

fn run(arguments: Arguments) -> anyhow::Result<()> {
    let config =
        || service::cli::require_valid_config(&arguments.config, GatewayConfig::load(&arguments.config));
    match arguments.command {
        Command::Run => daemon::run(config()?),
        Command::Join(args) => join::join(&arguments.config, &args),
        Command::Check => commands::check(config()?),
        Command::Status { json } => commands::status(&config()?.state_dir, json),
        Command::Off => commands::switch_off(&config()?.state_dir),
        Command::On => commands::switch_on(&config()?.state_dir),
        Command::Pin { key } => commands::pin_recorder_key(&config()?.state_dir, key),
        Command::ForgetNodes => commands::forget_nodes(&config()?.state_dir),
    }
}
