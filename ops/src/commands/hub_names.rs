//! `holdfast node names`.

use api::Outcome;
use api::joining::HubNames;
use ureq::http::Method;

use super::common::CommonArgs;
use crate::client::{Verbatim, clean_lines};

#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    /// Host names or IP addresses, which replace the present ones [default: only show them]
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    /// Remove all
    #[arg(long, conflicts_with = "names")]
    none: bool,
    #[command(flatten)]
    common: CommonArgs,
}

pub(super) fn run(Args { names, none, common }: Args) -> anyhow::Result<bool> {
    if names.is_empty() && !none {
        return common.run(|hub| {
            let answer: Verbatim<HubNames> = hub.fetch("/hub-names")?.value;
            let text = match answer.names.is_empty() {
                true => "the nodes have no name in common\n".to_owned(),
                false => clean_lines(&answer.names.join("\n")),
            };
            Ok((answer, text))
        });
    }
    common.run(|hub| {
        let answer = hub.call::<Outcome<HubNames>>(Method::PUT, "/hub-names", Some(&HubNames { names }))?;
        let text = clean_lines(&answer.message);
        Ok((answer, text))
    })
}
