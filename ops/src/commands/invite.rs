//! Creates a join token and prints the command for the new machine.

use std::time::Duration;

use anyhow::Context;
use serde_json::{Value, json};

use super::account::CommonArgs;
use crate::duration;

#[derive(clap::Args, Clone, Debug)]
pub(super) struct InviteArgs {
    /// How long the join token is valid, at most 30d
    #[arg(long = "for", value_name = "DURATION", default_value = "24h", value_parser = duration::parse)]
    valid: Duration,
    /// URL of the hub's API for the new machine, for example that of a proxy [default: the hub's own address]
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    #[command(flatten)]
    common: CommonArgs,
}

impl InviteArgs {
    /// Only the command goes to standard output, so that scripts can pass it on.
    pub(super) fn run(&self, path: &str, mut request: Value) -> anyhow::Result<bool> {
        (request["valid_s"], request["url"]) = (json!(self.valid.as_secs()), json!(self.url));
        self.common.run(|hub| {
            let answer = hub.post(path, &request)?;
            let command = answer["command"].as_str().with_context(|| hub.unexpected("no command"))?;
            let expires =
                jiff::Timestamp::from_microsecond(answer["expires_us"].as_i64().unwrap_or_default())?;
            if let Some(message) = answer["message"].as_str().filter(|message| !message.is_empty()) {
                eprintln!("{message}");
            }
            eprintln!(
                "Run this as root on the new machine. It works once, until {}:",
                expires.strftime("%F %R UTC")
            );
            let line = format!("{command}\n");
            Ok((answer, line))
        })
    }
}
