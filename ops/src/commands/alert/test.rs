//! `holdfast alert test`: lets every node send a message through every channel.

use api::alerts::{AlertTest, ChannelResult};
use ureq::http::Method;

use crate::commands::common::CommonArgs;

/// Returns whether there are channels, and all worked.
pub(super) fn run(common: &CommonArgs) -> anyhow::Result<bool> {
    let test = common.open()?.call::<AlertTest>(Method::POST, "/alerts/test", None::<&()>)?;
    common.show(test.ok, &test, &in_words(&test.channels))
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
