//! `holdfast alert`: what people are told about problems.

mod silences;
mod test;

/// Arguments of `holdfast alert`.
#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Subcommand, Clone, Debug)]
enum Command {
    /// Send a test message through every channel, from every hub node
    Test(test::Args),
    /// Say that you know of a problem, so that no alert begins for it until it is over
    Acknowledge(silences::AcknowledgeArgs),
    /// Keep alerts of a site, a camera or a kind from beginning until a time
    Silence(silences::SilenceArgs),
    /// End a silence or an acknowledgement
    Unsilence(silences::UnsilenceArgs),
    /// List the silences and acknowledgements in force
    Silences(silences::ListArgs),
}

pub fn run(arguments: &Args) -> anyhow::Result<bool> {
    match &arguments.command {
        Command::Test(arguments) => test::run(arguments),
        Command::Acknowledge(arguments) => arguments.run(),
        Command::Silence(arguments) => arguments.run(),
        Command::Unsilence(arguments) => arguments.run(),
        Command::Silences(arguments) => arguments.run(),
    }
}
