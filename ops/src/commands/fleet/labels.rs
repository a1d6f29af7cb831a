//! Chooses sites by their labels.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::ensure;
use api::fleet::FleetDescription;

#[derive(clap::Args, Clone, Debug)]
pub(super) struct OnlyArgs {
    /// Only the sites with this label, such as wave=first; if repeated, those with all of them
    #[arg(long, value_name = "LABEL=VALUE", value_parser = label)]
    only: Vec<Label>,
}

#[derive(Clone, Debug)]
struct Label {
    name: String,
    value: String,
}

fn label(text: &str) -> Result<Label, String> {
    let (name, value) = text.split_once('=').ok_or("write a label and its value, such as wave=first")?;
    access::LabelName::new(name.trim()).map_err(|error| error.to_string())?;
    Ok(Label { name: name.trim().to_owned(), value: value.trim().to_owned() })
}

impl OnlyArgs {
    pub(super) fn is_given(&self) -> bool {
        !self.only.is_empty()
    }

    pub(super) fn labels(&self) -> anyhow::Result<BTreeMap<String, String>> {
        let mut labels = BTreeMap::new();
        for Label { name, value } in &self.only {
            let is_new = labels.insert(name.clone(), value.clone()).is_none();
            ensure!(is_new, "--only names `{name}` twice, but a site has one value for it");
        }
        Ok(labels)
    }

    /// Their ids. Fails if labels are given that no site has.
    pub(super) fn sites(&self, fleet: &FleetDescription) -> anyhow::Result<BTreeSet<String>> {
        let labels = self.labels()?;
        let chosen = (fleet.sites.iter())
            .filter(|site| labels.iter().all(|(name, value)| site.labels.get(name) == Some(value)));
        let chosen: BTreeSet<_> = chosen.map(|site| site.id.clone()).collect();
        ensure!(labels.is_empty() || !chosen.is_empty(), "no site has the labels of --only");
        Ok(chosen)
    }
}
