//! `holdfast store`.

pub(super) mod status;

/// Arguments of `holdfast store`.
#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    #[command(subcommand)]
    what: StoreCommand,
}

#[derive(clap::Subcommand, Clone, Debug)]
enum StoreCommand {
    /// Show up to when footage is in the object store, and how long the nodes could do without it
    Status(status::Args),
}

pub fn run(args: &Args) -> anyhow::Result<bool> {
    match &args.what {
        StoreCommand::Status(args) => status::run(args),
    }
}
