//! What `holdfast user remove` and `holdfast token remove` have in common.

use api::Outcome;
use api::accounts::Made;
use serde::de::DeserializeOwned;
use ureq::http::Method;

use crate::client::{Client, Verbatim, clean};

#[derive(clap::Args, Clone, Debug)]
pub struct RemovalArgs {
    /// Also end the tokens and links that it has made, and those that these tokens have made
    #[arg(long)]
    all: bool,
    /// Only list what it has made
    #[arg(long)]
    dry_run: bool,
}

impl RemovalArgs {
    /// Returns the answer, and the same in words.
    pub(super) fn run<T: DeserializeOwned>(
        &self,
        hub: &Client,
        (name, path): (&str, &str),
        made_of: fn(&T) -> &Made,
    ) -> anyhow::Result<(Verbatim<Outcome<T>>, String)> {
        let query = match (self.all, self.dry_run) {
            (false, false) => "",
            (false, true) => "?dry_run=true",
            (true, false) => "?all=true",
            (true, true) => "?all=true&dry_run=true",
        };
        let answer = hub.call::<Outcome<T>>(Method::DELETE, &format!("{path}{query}"), None::<&()>)?;
        let mut text = format!("{} {name}.\n", if self.dry_run { "Would remove" } else { "Removed" });
        let made = made_of(&answer.result);
        let named = made.in_words();
        if !named.is_empty() {
            text += match (self.all, self.dry_run) {
                (true, false) => "It has made these, which have ended too:\n",
                (true, true) => "It has made these, which would end too:\n",
                (false, true) => "It has made these, which would go on working without --all:\n",
                (false, false) => {
                    "It has made these, which go on working. End them with `holdfast token remove` and `holdfast case withdraw`:\n"
                }
            };
            text.extend(named.iter().map(|one| format!("  {}\n", clean(one))));
        }
        Ok((answer, text))
    }
}
