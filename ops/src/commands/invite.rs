//! Creates a join token and prints the command for the new machine.

use std::time::Duration;

use api::joining::{CreatedJoinToken, JoinTokenOptions};
use serde::Serialize;
use ureq::http::Method;

use super::common::CommonArgs;
use crate::duration;

#[derive(clap::Args, Clone, Debug)]
pub struct InviteArgs {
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
    pub(super) fn options(&self) -> JoinTokenOptions {
        JoinTokenOptions { valid_s: Some(self.valid.as_secs()), url: self.url.clone() }
    }

    /// Only the command goes to standard output, so that scripts can pass it on.
    pub(super) fn run(&self, path: &str, request: &impl Serialize) -> anyhow::Result<bool> {
        self.common.run(|hub| {
            let answer = hub.call::<CreatedJoinToken>(Method::POST, path, Some(request))?;
            let expires = jiff::Timestamp::from_microsecond(answer.expires_us)?;
            if !answer.message.is_empty() {
                eprintln!("{}", answer.message);
            }
            eprintln!(
                "Run this as root on the new machine. It works once, until {}:",
                expires.strftime("%F %R UTC")
            );
            let line = format!("{}\n", answer.command);
            Ok((answer, line))
        })
    }
}
