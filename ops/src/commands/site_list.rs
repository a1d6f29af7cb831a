//! `holdfast site list`.

use std::collections::BTreeMap;

use api::footage::{SiteList, SiteState, SiteSummary};
use serde::Serialize;

use super::common::CommonArgs;
use super::table::{Table, cell};
use super::{colours, versions};

#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    /// Only sites with this label, such as wave=1; repeat it for sites that have all of several
    #[arg(long, value_name = "NAME=VALUE", value_parser = label)]
    label: Vec<Label>,
    /// Only sites that run an earlier version than the hub, or whose version isn't known
    #[arg(long)]
    outdated: bool,
    /// Print nothing but their IDs, one a line
    #[arg(long, conflicts_with = "json")]
    ids: bool,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(Clone, Debug)]
pub(super) struct Label {
    pub(super) name: String,
    pub(super) value: String,
}

#[derive(Serialize)]
struct Listed {
    sites: Vec<ListedSite>,
}

#[derive(Serialize)]
struct ListedSite {
    id: String,
    version: Option<String>,
    outdated: bool,
    state: SiteState,
    description: String,
    labels: BTreeMap<String, String>,
}

pub(super) fn label(text: &str) -> Result<Label, &'static str> {
    let (name, value) = text.split_once('=').ok_or("write NAME=VALUE, such as wave=1")?;
    Ok(Label { name: name.trim().to_owned(), value: value.trim().to_owned() })
}

pub(super) fn run(args: &Args) -> anyhow::Result<bool> {
    args.common.run(|hub| {
        let all = hub.fetch_pages::<SiteList>("/sites?sort=name")?;
        let sites = Vec::from_iter(all.sites.iter().map(ListedSite::from).filter(|site| args.selects(site)));
        let text = match args.ids {
            true => sites.iter().map(|site| site.id.clone() + "\n").collect(),
            false if sites.is_empty() => format!("No site matches, of {}.\n", all.sites.len()),
            false => table(&sites).render(colours()),
        };
        Ok((Listed { sites }, text))
    })
}

impl Args {
    fn selects(&self, site: &ListedSite) -> bool {
        self.label.iter().all(|label| site.labels.get(&label.name) == Some(&label.value))
            && (!self.outdated || site.outdated || site.version.is_none())
    }
}

impl From<&SiteSummary> for ListedSite {
    fn from(site: &SiteSummary) -> Self {
        Self {
            id: site.site.to_string(),
            version: site.figures.version.clone(),
            outdated: site.figures.outdated,
            state: site.state,
            description: site.description.clone(),
            labels: site.labels.clone(),
        }
    }
}

fn table(sites: &[ListedSite]) -> Table {
    let mut table = Table::with_heading(&["SITE", "NAME", "VERSION", "LABELS", "STATE"]);
    for site in sites {
        let name = site.labels.get("name").map_or("", String::as_str);
        let others = site.labels.iter().filter(|(label, _)| *label != "name");
        let labels = Vec::from_iter(others.map(|(name, value)| format!("{name}={value}")));
        let version = versions::marked(site.version.as_deref(), site.outdated);
        table.row([cell(&site.id), cell(name), version, cell(labels.join(", ")), cell(&site.description)]);
    }
    table.without_empty("NAME")
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: Args,
    }

    #[test]
    fn a_wave_has_all_its_labels_and_misses_no_site_of_unknown_version() {
        let site = |id: &str, wave: &str, version: Option<&str>, outdated| ListedSite {
            id: id.to_owned(),
            version: version.map(str::to_owned),
            outdated,
            state: SiteState::Recording,
            description: String::new(),
            labels: [("wave", wave), ("region", "north")].map(|(a, b)| (a.to_owned(), b.to_owned())).into(),
        };
        let sites = [
            site("done", "1", Some("0.2.0"), false),
            site("old", "1", Some("0.1.0"), true),
            site("unheard", "1", None, false),
            site("later", "2", Some("0.1.0"), true),
        ];
        let chosen = |line: &str| {
            let args = Line::try_parse_from(line.split(' ')).unwrap().args;
            Vec::from_iter(sites.iter().filter(|site| args.selects(site)).map(|site| site.id.as_str()))
        };
        assert_eq!(chosen("list --label wave=1 --outdated"), ["old", "unheard"]);
        assert_eq!(chosen("list --label wave=2 --label region=north"), ["later"]);
        assert!(chosen("list --label wave=2 --label region=south").is_empty());
        assert!(Line::try_parse_from(["list", "--label", "wave"]).is_err());
    }
}
