//! The options of every command that asks a daemon.

use serde::Serialize;

use super::print_answer;
use super::target::TargetArgs;
use crate::client::Client;

#[derive(clap::Args, Clone, Debug)]
pub struct CommonArgs {
    /// Print the result as JSON, on the last line of output
    #[arg(long)]
    pub(super) json: bool,
    #[command(flatten)]
    pub(super) target: TargetArgs,
}

impl CommonArgs {
    pub(super) fn open(&self) -> anyhow::Result<Client> {
        self.target.open()
    }

    /// Returns `ok`.
    pub(super) fn show(&self, ok: bool, answer: &impl Serialize, text: &str) -> anyhow::Result<bool> {
        print_answer(self.json, ok, answer, text)
    }

    /// For a command that is ok whenever `act` returns its answer and the same in words.
    pub(super) fn run<T: Serialize>(
        &self,
        act: impl FnOnce(&Client) -> anyhow::Result<(T, String)>,
    ) -> anyhow::Result<bool> {
        let (answer, text) = act(&self.open()?)?;
        self.show(true, &answer, &text)
    }
}
