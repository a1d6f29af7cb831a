//! `holdfast update`: sends signed packages to sites through the hub, and follows their installation.

mod package;
mod show;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::ensure;
use api::Outcome;
use api::updates::{
    AT_ONCE_DEFAULT, AT_ONCE_MAX, NewUpdate, SiteUpdateState, UpdateList, UpdateProgress, UpdateState,
    UploadedPackage,
};
use ureq::http::Method;

use super::common::CommonArgs;
use super::site_list::{Label, label};
use super::{line, progress, slug};
use crate::client::{Client, Verbatim};
use crate::terminal::tell;
use package::SignedPackage;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// When only offline sites are left. They may be changing to another node.
const OFFLINE_PATIENCE: Duration = Duration::from_secs(30);

#[derive(clap::Args, Clone, Debug)]
#[command(group(clap::ArgGroup::new("action").required(true).args(["packages", "list", "show", "cancel"])))]
#[command(group(clap::ArgGroup::new("choice").args(["label", "site", "all"]).conflicts_with_all(["list", "show", "cancel"])))]
pub struct Args {
    /// The site's Debian package, one for each architecture. Each needs its signature beside it, as PACKAGE.minisig
    #[arg(value_name = "PACKAGE", requires = "choice")]
    packages: Vec<PathBuf>,
    /// Update the sites with this label, such as wave=1; repeat it for sites that have all of several
    #[arg(long, value_name = "NAME=VALUE", value_parser = label)]
    label: Vec<Label>,
    /// Update this site; repeat it for several
    #[arg(long, value_name = "ID", value_parser = slug)]
    site: Vec<String>,
    /// Update all sites
    #[arg(long)]
    all: bool,
    /// How many sites may install at the same time. The first site always installs alone
    #[arg(long, value_name = "SITES", default_value_t = AT_ONCE_DEFAULT)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=i64::from(AT_ONCE_MAX)))]
    at_once: u32,
    /// List the last updates
    #[arg(long)]
    list: bool,
    /// Follow an update that has begun, and show each of its sites
    #[arg(long, value_name = "ID")]
    show: Option<u64>,
    /// Cancel an update, or dismiss one that has stopped. Sites that are installing finish
    #[arg(long, value_name = "ID")]
    cancel: Option<u64>,
    /// Only say what would happen
    #[arg(long, conflicts_with_all = ["list", "show"])]
    dry_run: bool,
    /// Don't follow the update; it goes on at the hub
    #[arg(long)]
    no_wait: bool,
    /// Stop following after this many seconds; the update goes on at the hub
    #[arg(long, value_name = "SECONDS", value_parser = crate::duration::seconds, conflicts_with = "no_wait")]
    timeout: Option<Duration>,
    #[command(flatten)]
    common: CommonArgs,
}

/// Where it follows or shows an update, it returns whether all its sites run the version.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    let query = if args.dry_run { "?dry_run=true" } else { "" };
    if args.list {
        return args.common.run(|hub| {
            let list = hub.fetch::<UpdateList>("/updates")?.value;
            let text = show::list(&list.updates);
            Ok((list, text))
        });
    }
    if let Some(id) = args.cancel {
        return args.common.run(|hub| {
            let path = format!("/updates/{id}{query}");
            let done = hub.call::<Outcome<UpdateProgress>>(Method::DELETE, &path, None::<&()>)?;
            let text = line(&done.message);
            Ok((done, text))
        });
    }
    if let Some(id) = args.show {
        return follow(args, &args.common.open()?, id);
    }
    let packages = args.packages.iter().map(|path| SignedPackage::read(path));
    let packages = packages.collect::<anyhow::Result<Vec<_>>>()?;
    let (mut new, hub) = (args.request(&packages)?, args.common.open()?);
    // So that a mistake is found before the packages are sent.
    let mut begun = hub.call::<Outcome<UpdateProgress>>(Method::POST, "/updates?dry_run=true", Some(&new))?;
    if !args.dry_run {
        for (package, sent) in packages.iter().zip(&mut new.packages) {
            tell(&line(&format!("Sending {} to the hub.", package.path.display())));
            sent.hash = Some(hub.upload::<UploadedPackage>("/updates/packages", &package.path)?.hash);
        }
        begun = hub.call(Method::POST, "/updates", Some(&new))?;
    }
    if args.dry_run || args.no_wait {
        return args.common.show(true, &begun, &(line(&begun.message) + &show::sites(&begun.result.sites)));
    }
    tell(&line(&format!("{}. It goes on if you interrupt this command.", begun.message)));
    follow(args, &hub, begun.result.update.id)
}

impl Args {
    fn request(&self, packages: &[SignedPackage]) -> anyhow::Result<NewUpdate> {
        let mut labels = BTreeMap::new();
        for Label { name, value } in &self.label {
            let is_new = labels.insert(name.clone(), value.clone()).is_none();
            ensure!(is_new, "--label names `{name}` twice, but a site has one value for it");
        }
        Ok(NewUpdate {
            packages: packages.iter().map(SignedPackage::request).collect(),
            all: self.all,
            sites: self.site.clone(),
            labels,
            at_once: Some(self.at_once),
        })
    }
}

/// Until no site that is connected has anything left to do.
fn follow(args: &Args, hub: &Client, id: u64) -> anyhow::Result<bool> {
    let (began, bar, mut told) = (wire::clock::now(), progress(), BTreeMap::new());
    let mut last_under_way = began;
    let last: Verbatim<UpdateProgress> = loop {
        let now = hub.fetch::<UpdateProgress>(&format!("/updates/{id}"))?.value;
        let is_under_way = now.sites.iter().any(|site| site.state.is_under_way());
        if is_under_way {
            last_under_way = wire::clock::now();
        }
        let awaits_offline =
            now.update.state == UpdateState::Running && last_under_way.elapsed() < OFFLINE_PATIENCE;
        let is_late = args.no_wait || args.timeout.is_some_and(|timeout| began.elapsed() >= timeout);
        if is_late || !(is_under_way || awaits_offline) {
            break now;
        }
        for site in &now.sites {
            let news = show::news(site);
            let is_idle = site.state == SiteUpdateState::Waiting && site.detail.is_empty();
            if !is_idle && told.insert(site.site.clone(), news.clone()).as_ref() != Some(&news) {
                bar.suspend(|| tell(&line(&news)));
            }
        }
        let downloads = || now.sites.iter().filter_map(|site| site.download);
        bar.set_length(downloads().map(|download| download.total_bytes).sum());
        bar.set_position(downloads().map(|download| download.received_bytes).sum());
        bar.set_message(show::counts(&now.update));
        std::thread::sleep(POLL_INTERVAL);
    };
    bar.finish_and_clear();
    args.common.show(last.update.state == UpdateState::Done, &last, &show::progress(&last))
}
