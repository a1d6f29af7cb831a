//! `holdfast init`: creates a certificate authority, and a folder for the hub and each site to copy to its
//! machine.
//!
//! ```text
//! DIR/ca/          ca.pem  ca-key.pem                        stays with the operator
//! DIR/hub/         hub.toml  ca.pem  hub.pem  hub-key.pem    goes to the hub; DIR/<node>/ each where it has several
//! DIR/sites/<id>/  site.toml  ca.pem  site.pem  site-key.pem goes to the site
//! ```
//!
//! `DIR/ca` and the first hub node also get the issuing authority, with which the hub lets machines join.
//!
//! It never overwrites files. Each folder is created completely or not at all. Keys and passwords are
//! readable by their owner only. Later runs use the same authority.

mod authority;
mod files;
mod plan;
mod renew;
mod template;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use api::defaults;
use serde::Deserialize;
use wire::SiteId;
use wire::discover::HubAddress;

use authority::Authority;
use files::File;
pub use plan::{
    CreatedInstallation, HubPlan, InstallationPlan, NodePlan, PlannedCamera, PlannedStream, SitePlan,
};
pub use renew::renew;
use service::config::loader;
pub(crate) use template::{allow_sections, camera_sections};

/// Arguments of `holdfast init`.
#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    /// Folder to create. If it exists, its certificate authority is used.
    pub dir: PathBuf,
    /// Site to create; repeat for more.
    #[arg(long = "site", value_name = "ID", value_parser = site_id)]
    pub sites: Vec<SiteId>,
    /// Hub node to create. Default: hub-1, if DIR has no hub yet. For a multi-node hub, repeat the option once
    /// per node, as NAME=HOST:PORT.
    #[arg(long, value_name = "NAME[=ADDRESS]")]
    pub hub: Vec<String>,
    /// Address that sites use to reach the hub: HOST:PORT, or the name of an SRV record. Default: the address
    /// used by other sites in DIR, or else hub.holdfast.internal:7443 (add that name to the sites' DNS).
    #[arg(long, value_name = "ADDRESS")]
    pub hub_address: Option<HubAddress>,
    /// Create new certificates for existing sites and hub nodes. Their configurations don't change
    #[arg(long, conflicts_with = "hub_address")]
    pub renew: bool,
}

const REPLACE: &str = "To give an existing site a new certificate, for example for a new machine, add --renew. If the old machine was stolen, run `holdfast revoke SITE` first.";

fn site_id(text: &str) -> Result<SiteId, wire::id::NameError> {
    SiteId::new(text)
}

/// `holdfast init`
pub fn run(args: Args) -> Result<()> {
    if args.renew {
        crate::terminal::write(&renewed(&renew(&args.dir, &args.sites, &args.hub)?))?;
        return Ok(());
    }
    let mut plan = InstallationPlan::new(args.dir);
    let hubs = hubs(&args.hub)?;
    let none_yet = !contains_hub(&plan.dir);
    plan.hub = hubs.first().cloned().or_else(|| none_yet.then(|| HubPlan::new(defaults::HUB_NAME)));
    plan.sites = args.sites.into_iter().map(SitePlan::new).collect();
    let hub_address = match args.hub_address {
        Some(given) => Some(given),
        None if plan.sites.is_empty() => None,
        None => known_hub_address(&plan.dir)?,
    };
    let address_given = hub_address.as_ref().is_some_and(|address| *address != plan.hub_address);
    plan.hub_address = hub_address.unwrap_or(plan.hub_address);
    let made = init(&plan)?;
    let mut others = Vec::new();
    for hub in hubs.into_iter().skip(1) {
        others.extend(init(&InstallationPlan { hub: Some(hub), sites: Vec::new(), ..plan.clone() })?.hub);
    }
    crate::terminal::write(&next_steps(&made, &others, address_given))?;
    Ok(())
}

/// The part of a site's configuration that is needed here.
#[derive(Deserialize, Default)]
#[serde(default)]
struct PartialSiteConfig {
    hub: PartialHubSection,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct PartialHubSection {
    address: Option<String>,
}

/// The hub address of the existing sites in `dir`.
fn known_hub_address(dir: &Path) -> Result<Option<HubAddress>> {
    let sites = std::fs::read_dir(dir.join("sites")).into_iter().flatten().flatten();
    // The rest of the file isn't checked: its cameras may be incomplete.
    let addresses = sites.filter_map(|site| {
        loader::load::<PartialSiteConfig>(&site.path().join("site.toml"), std::iter::empty())
            .value?
            .hub
            .address
    });
    let addresses: BTreeSet<String> = addresses.collect();
    ensure!(
        addresses.len() <= 1,
        "the sites in {} use different hub addresses ({}): choose one with --hub-address",
        dir.display(),
        addresses.into_iter().collect::<Vec<_>>().join(", ")
    );
    let parsed = addresses.first().map(|address| address.parse::<HubAddress>());
    parsed.transpose().with_context(|| format!("hub address of the sites in {}", dir.display()))
}

/// The instructions after a renewal.
fn renewed(folders: &[PathBuf]) -> String {
    let copy = |folder: &PathBuf| {
        format!(
            "Copy the .pem files in {} to the folder of the configuration on its machine, and reload the daemon.\n",
            folder.display()
        )
    };
    folders.iter().map(copy).collect()
}

/// Whether `dir` has the folder of a hub node.
fn contains_hub(dir: &Path) -> bool {
    let folders = std::fs::read_dir(dir).into_iter().flatten().flatten();
    folders.into_iter().any(|folder| folder.file_name() == "hub" || folder.path().join("hub.toml").exists())
}

/// The hub nodes from `--hub`: one name, or several names with addresses.
fn hubs(asked: &[String]) -> Result<Vec<HubPlan>> {
    if let [one] = asked
        && !one.contains('=')
    {
        return Ok(vec![HubPlan::new(one)]);
    }
    let member = |text: &String| {
        let (name, address) = text.split_once('=').with_context(|| {
            format!("--hub {text} has no address: with several nodes, write NAME=HOST:PORT for each")
        })?;
        Ok(NodePlan { name: name.to_owned(), address: address.to_owned() })
    };
    let members = asked.iter().map(member).collect::<Result<Vec<_>>>()?;
    ensure!(members.len() != 2, "a hub of two nodes stops if either fails: create one node, or three");
    let hub = |own: &NodePlan| HubPlan {
        folder: Some(own.name.clone()),
        members: members.clone(),
        ..HubPlan::new(&own.name)
    };
    Ok(members.iter().map(hub).collect())
}

/// Creates the files of `plan`.
pub fn init(plan: &InstallationPlan) -> Result<CreatedInstallation> {
    let ca = plan.dir.join("ca");
    let hub = plan.hub.as_ref().map(|hub| (hub, plan.dir.join(hub.folder.as_deref().unwrap_or("hub"))));
    let sites = plan.sites.iter().map(|site| (site, plan.dir.join("sites").join(site.id.as_str())));
    let sites: Vec<(&SitePlan, PathBuf)> = sites.collect();
    ensure!(
        hub.is_some() || !sites.is_empty(),
        "nothing to create: {} already has a hub; add sites with --site",
        plan.dir.display()
    );
    refuse_what_exists(hub.iter().map(|(_, to)| to).chain(sites.iter().map(|(_, to)| to)))?;

    let now = plan.now;
    let new = !ca.exists();
    let authority = if new { Authority::new(now)? } else { Authority::open(&ca, now)? };
    let mut folders = Vec::new();
    if new {
        folders.push((ca.clone(), 0o700, authority.files()));
    }
    if let Some((hub, to)) = &hub {
        let config = File::public("hub.toml", template::hub(hub));
        let addresses =
            hub.members.iter().filter(|member| member.name == hub.name).map(|own| own.address.clone());
        let names =
            https_names(template::hub_http_listen(hub), addresses.chain([plan.hub_address.to_string()]));
        let certificates = authority.hub(&hub.name)?.into_iter().chain(authority.https(names)?);
        folders.push((to.clone(), 0o755, with(config, certificates.collect())));
    }
    for (site, to) in &sites {
        // It will contain camera passwords.
        let config = File::private(
            "site.toml",
            template::site(site, site.hub_address.as_ref().unwrap_or(&plan.hub_address)),
        );
        let names = https_names(template::http_listen(site), []);
        let certificates = authority.site(&site.id)?.into_iter().chain(authority.https(names)?);
        folders.push((to.clone(), 0o755, with(config, certificates.collect())));
    }
    // All files are prepared before any is written, the authority's first: the others are useless without it.
    for (to, mode, files) in &folders {
        files::folder(to, *mode, files)?;
    }
    Ok(CreatedInstallation {
        ca: (ca, new),
        hub: hub.map(|(_, to)| to.join("hub.toml")),
        sites: sites.into_iter().map(|(site, to)| (site.id.clone(), to.join("site.toml"))).collect(),
    })
}

/// The names under which browsers reach a daemon: this machine, where it listens, and the hosts of `addresses`.
fn https_names(listen: &str, addresses: impl IntoIterator<Item = String>) -> Vec<String> {
    let host =
        |address: &str| address.rsplit_once(':').map(|(host, _)| host.trim_matches(['[', ']']).to_owned());
    let listen =
        listen.parse::<SocketAddr>().ok().map(|listen| listen.ip()).filter(|ip| !ip.is_unspecified());
    let addresses: Vec<String> = addresses.into_iter().collect();
    let mut names = vec!["localhost".to_owned(), "127.0.0.1".to_owned()];
    names.extend(listen.map(|ip| ip.to_string()));
    // The name of a DNS record for sites is no host.
    names.extend(addresses.iter().filter_map(|address| host(address)).filter(|host| !host.starts_with('_')));
    let mut seen = std::collections::BTreeSet::new();
    names.retain(|name| seen.insert(name.clone()));
    names
}

fn with(config: File, mut files: Vec<File>) -> Vec<File> {
    files.insert(0, config);
    files
}

fn refuse_what_exists<'a>(folders: impl Iterator<Item = &'a PathBuf>) -> Result<()> {
    let (mut exist, mut seen) = (Vec::new(), Vec::new());
    for folder in folders {
        ensure!(!seen.contains(&folder), "{} is listed twice", folder.display());
        seen.push(folder);
        if folder.symlink_metadata().is_ok() {
            exist.extend(files_in(folder));
        }
    }
    if exist.is_empty() {
        return Ok(());
    }
    bail!(
        "nothing was created, because these files exist already; move them or choose other names:\n  {}\n{REPLACE}",
        exist.join("\n  ")
    )
}

/// The files in a folder, or the folder itself if it is empty or can't be read.
fn files_in(folder: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let mut files: Vec<String> = entries.map(|entry| entry.path().display().to_string()).collect();
    files.sort();
    if files.is_empty() { vec![folder.display().to_string()] } else { files }
}

fn next_steps(made: &CreatedInstallation, others: &[PathBuf], address_given: bool) -> String {
    let mut steps = Vec::new();
    let (ca, new) = &made.ca;
    if *new {
        let ca = ca.display();
        steps.push(format!("Keep {ca} offline, with a backup: anyone who has it can impersonate any site."));
    }
    for config in made.hub.iter().chain(others) {
        let folder = config.parent().unwrap_or(config).display();
        steps.push(format!(
            "Copy {folder} to the hub's machine and start `dc-hub run --config hub.toml` in it."
        ));
    }
    for (site, config) in &made.sites {
        let folder = config.parent().unwrap_or(config).display();
        steps.push(format!("Add the cameras of {site} to {}.", config.display()));
        steps.push(format!(
            "So that the hub can record them if the recorder of {site} fails, allow their network with `holdfast site allow {site} RANGE`, or in the hub's configuration: [[standby.allow]]."
        ));
        steps.push(format!(
            "Copy {folder} to the site. Check it there with `site-agent check --cameras --config site.toml`, then start `site-agent run --config site.toml`."
        ));
    }
    if !address_given && !made.sites.is_empty() {
        let tell =
            "Add hub.holdfast.internal to the sites' DNS, or set the hub's address in their [hub] sections.";
        steps.push(tell.to_owned());
    }
    let steps = steps.iter().enumerate().map(|(at, step)| format!("{}. {step}\n", at + 1));
    format!("Done. Next:\n{}", steps.collect::<String>())
}
