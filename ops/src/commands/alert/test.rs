//! `holdfast alert test`: lets every node send a message through every channel.

use api::alerts::{AlertTest, ChannelResult};
use ureq::http::Method;

use crate::commands::target::TargetArgs;
use crate::commands::{finish, print, print_json};

/// Arguments of `holdfast alert test`.
#[derive(clap::Args, Clone, Debug)]
pub(super) struct Args {
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: TargetArgs,
}

/// Returns whether there are channels, and all worked.
pub(super) fn run(args: &Args) -> anyhow::Result<bool> {
    finish(args.json, ask(args))
}

fn ask(args: &Args) -> anyhow::Result<bool> {
    let test = args.target.open()?.call::<AlertTest>(Method::POST, "/alerts/test", None::<&()>)?;
    if args.json {
        print_json(&test)?;
    } else {
        print(&in_words(&test.channels))?;
    }
    Ok(test.ok)
}

fn in_words(channels: &[ChannelResult]) -> String {
    if channels.is_empty() {
        return "Nobody is told about problems. Add an [[alert]] section to hub.toml, and reload the hub.\n"
            .to_owned();
    }
    let lines = channels.iter().map(|ChannelResult { node, channel, error }| match error {
        None => format!("sent    {node}: {channel}\n"),
        Some(error) => format!("FAILED  {node}: {channel}: {error}\n"),
    });
    lines.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_channel_has_a_line_with_its_node_and_error() {
        let result = |error| ChannelResult { node: "hub-1".into(), channel: "mail to a@b.c".into(), error };
        assert_eq!(
            in_words(&[result(None), result(Some("refused".into()))]),
            "sent    hub-1: mail to a@b.c\nFAILED  hub-1: mail to a@b.c: refused\n"
        );
        assert!(in_words(&[]).starts_with("Nobody is told"));
    }
}
