//! `holdfast pair add` and `remove`. The list of pairs is in [`pairs`].

use anyhow::{anyhow, bail, ensure};
use api::fleet::FleetPlan;
use api::pairs::SetPartner;
use catalog::settings::{Decimal, PartnerSettings, PartnerStream};
use ureq::http::Method;
use wire::SiteId;

use super::common::CommonArgs;
use super::{fleet, line, pairs, print};
use crate::client::Verbatim;

/// The subcommands of `holdfast pair`.
#[derive(clap::Subcommand, Clone, Debug)]
pub enum Action {
    /// Let a second machine record a site's cameras as well. It is another site at the same location
    Add(PairArgs),
    /// List pairs, and the cameras that only one machine records
    List(pairs::Args),
    /// End a pair. The partner stops recording the site's cameras
    Remove(UnpairArgs),
}

/// Runs a subcommand of `holdfast pair`.
pub fn run(action: &Action) -> anyhow::Result<bool> {
    match action {
        Action::Add(arguments) => arguments.run(),
        Action::List(arguments) => pairs::run(arguments),
        Action::Remove(arguments) => arguments.run(),
    }
}

/// Arguments of `holdfast pair add`.
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = "\
It replaces all that was set for the site's pair. Each machine has a say in its own site.toml: the partner connects
only to addresses in `pair.allow`, and gets the cameras' passwords only if the site lists it in `pair.share_with`.")]
pub struct PairArgs {
    /// The site whose cameras are to be recorded twice
    #[arg(value_parser = |text: &str| SiteId::new(text))]
    site: SiteId,
    /// The site at the same location whose machine records them as well
    #[arg(value_parser = |text: &str| SiteId::new(text))]
    partner: SiteId,
    /// Only this camera; can be repeated [default: all, also those added later]
    #[arg(long = "camera", value_name = "CAMERA", value_delimiter = ',')]
    cameras: Vec<String>,
    /// Which stream the partner records [default: main]
    #[arg(long, value_enum)]
    stream: Option<Stream>,
    /// For how many days the partner keeps its copy [default: as its own footage]
    #[arg(long, value_name = "DAYS", value_parser = decimal)]
    keep_days: Option<Decimal>,
    /// How many gigabytes of each camera the partner keeps [default: as of its own footage]
    #[arg(long, value_name = "GB", value_parser = decimal)]
    keep_gb: Option<Decimal>,
    #[command(flatten)]
    change: ChangeArgs,
}

/// Arguments of `holdfast pair remove`.
#[derive(clap::Args, Clone, Debug)]
pub struct UnpairArgs {
    /// The site whose cameras its partner is to stop recording
    #[arg(value_parser = |text: &str| SiteId::new(text))]
    site: SiteId,
    #[command(flatten)]
    change: ChangeArgs,
}

#[derive(clap::Args, Clone, Debug)]
struct ChangeArgs {
    /// Only report what would happen
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(clap::ValueEnum, Clone, Copy, Debug)]
enum Stream {
    /// Each camera's first stream
    Main,
    /// Each camera's smallest stream
    Sub,
}

fn decimal(text: &str) -> anyhow::Result<Decimal> {
    let number = input::number::read(text).map_err(|_| anyhow!("it must be a number, without a unit"))?;
    Decimal::try_from(number).map_err(|why| anyhow!(why))
}

impl PairArgs {
    pub fn run(&self) -> anyhow::Result<bool> {
        let body = SetPartner { partner: self.settings()?, dry_run: self.change.dry_run };
        let path = format!("/sites/{}/partner", self.site);
        self.change.report(&self.change.common.open()?.call(Method::PUT, &path, Some(&body))?)?;
        if !self.change.common.json && !self.change.dry_run {
            print(&format!("`holdfast pair list {}` shows which cameras both record.\n", self.site))?;
        }
        Ok(true)
    }

    fn settings(&self) -> anyhow::Result<PartnerSettings> {
        ensure!(self.site != self.partner, "a site can't be its own partner");
        let settings = PartnerSettings {
            site: self.partner.clone(),
            cameras: Some(self.cameras.clone()).filter(|cameras| !cameras.is_empty()),
            stream: self.stream.map(|stream| match stream {
                Stream::Main => PartnerStream::Main,
                Stream::Sub => PartnerStream::Sub,
            }),
            keep_days_max: self.keep_days,
            keep_gb_max: self.keep_gb,
        };
        if let Some((key, why)) = settings.check().first() {
            let option = match key.as_str() {
                "partner_cameras" => "--camera",
                "partner_keep_days_max" => "--keep-days",
                "partner_keep_gb_max" => "--keep-gb",
                other => other,
            };
            bail!("{option} {why}");
        }
        Ok(settings)
    }
}

impl UnpairArgs {
    pub fn run(&self) -> anyhow::Result<bool> {
        let query = if self.change.dry_run { "?dry_run=true" } else { "" };
        let path = format!("/sites/{}/partner{query}", self.site);
        self.change.report(&self.change.common.open()?.call(Method::DELETE, &path, None::<&()>)?)
    }
}

impl ChangeArgs {
    fn report(&self, plan: &Verbatim<FleetPlan>) -> anyhow::Result<bool> {
        let notes = plan.notes.iter().map(|note| format!("note: {note}"));
        let lines =
            plan.changes.iter().map(fleet::describe_change).chain(notes).chain([plan.message.clone()]);
        self.common.show(true, plan, &lines.map(|text| line(&text)).collect::<String>())
    }
}
