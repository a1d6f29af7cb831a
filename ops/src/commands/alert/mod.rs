//! `holdfast alert`: what people are told about problems.

mod alarms;
mod silences;
mod test;

use super::common::CommonArgs;

#[derive(clap::Subcommand, Clone, Debug)]
pub enum Command {
    /// Send a test message through every channel, from every hub node
    Test(CommonArgs),
    /// Say that you know of a problem, so that no alert begins for it until it is over
    Acknowledge(silences::AcknowledgeArgs),
    /// Keep alerts of a site, a camera or a kind from beginning until a time
    Silence(silences::SilenceArgs),
    /// End a silence or an acknowledgement
    Unsilence(silences::UnsilenceArgs),
    /// List the silences and acknowledgements in force
    Silences(CommonArgs),
    /// List the alarms that guards see, or acknowledge one
    Alarms(alarms::Args),
}

pub fn run(command: &Command) -> anyhow::Result<bool> {
    match command {
        Command::Test(arguments) => test::run(arguments),
        Command::Acknowledge(arguments) => arguments.run(),
        Command::Silence(arguments) => arguments.run(),
        Command::Unsilence(arguments) => arguments.run(),
        Command::Alarms(arguments) => arguments.run(),
        Command::Silences(common) => silences::list(common),
    }
}
