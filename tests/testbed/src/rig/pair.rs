//! Two sites of which one records the other's cameras as well.

use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::Value;
use wire::SiteId;

use super::plan::{CameraPlan, SiteSpec};
use super::wait::eventually;
use super::{Network, Rig};

const PAIRED: Duration = Duration::from_secs(60);

/// Positions in the rig's sites.
#[derive(Clone, Copy, Debug)]
pub struct Pair {
    pub site: usize,
    pub partner: usize,
}

impl Pair {
    /// Of the sites of a [`PairPlan`].
    pub const FIRST: Self = Self { site: 0, partner: 1 };
}

/// `shop-a` and its partner `shop-b`, in one building: they reach the same cameras, and share one line.
#[derive(Clone, Debug, Default)]
pub struct PairPlan {
    pub cameras: Vec<CameraPlan>,
    /// The partner's own. Their ids must be among those of `cameras`.
    pub partner_cameras: Vec<CameraPlan>,
}

impl PairPlan {
    /// The partner has no cameras of its own.
    pub fn new(cameras: Vec<CameraPlan>) -> Self {
        Self { cameras, partner_cameras: Vec::new() }
    }

    pub fn sites(self) -> anyhow::Result<[SiteSpec; 2]> {
        let site = SiteSpec::new(SiteId::new("shop-a")?, self.cameras);
        Ok([site, SiteSpec::new(SiteId::new("shop-b")?, self.partner_cameras).beside_first()])
    }
}

impl<N: Network> Rig<N> {
    /// Starts everything with consent and allowed addresses, pairs the sites, and waits until the partner records.
    pub fn start_paired(&self, pair: Pair) -> anyhow::Result<()> {
        self.prepare_pair(pair)?;
        self.start()?;
        self.pair(pair, "")?;
        self.await_pair(pair, self.sites[pair.site].cameras.len())
    }

    /// Writes the site's consent and the partner's allowed addresses. Agents that run have to be reloaded.
    pub fn prepare_pair(&self, pair: Pair) -> anyhow::Result<()> {
        self.set_pair_key(pair.site, "share_with", &format!("[\"{}\"]", self.sites[pair.partner].id))?;
        let cameras = self.sites[self.installer.plan.cameras_of(pair.site)].camera_server.address();
        self.set_pair_key(pair.partner, "allow", &format!("[\"{cameras}/32\"]"))
    }

    /// Sets a key of `[pair]` in a site's file. `value` is TOML.
    pub fn set_pair_key(&self, site: usize, key: &str, value: &str) -> anyhow::Result<()> {
        const HEAD: &str = "\n[pair]\n";
        let file = &self.sites[site].config;
        let text = std::fs::read_to_string(file).context("read the configuration")?;
        let (before, after) = text.split_once(HEAD).unwrap_or((&text, ""));
        let others = after.lines().filter(|line| !line.starts_with(&format!("{key} =")));
        let others: String = others.flat_map(|line| [line, "\n"]).collect();
        std::fs::write(file, format!("{before}{HEAD}{key} = {value}\n{others}"))
            .context("write the configuration")
    }

    /// Runs `holdfast pair` at the first node, once that knows both sites. `options` may be empty.
    pub fn pair(&self, pair: Pair, options: &str) -> anyhow::Result<Value> {
        let command =
            format!("pair add {} {} {options}", self.sites[pair.site].id, self.sites[pair.partner].id);
        eventually("the hub pairs the sites", PAIRED, || self.hubs[0].holdfast(command.trim_end()))
    }

    pub fn unpair(&self, pair: Pair) -> anyhow::Result<Value> {
        self.hubs[0].holdfast(&format!("pair remove {}", self.sites[pair.site].id))
    }

    /// Waits until the partner says that it records exactly this many of the site's cameras.
    pub fn await_pair(&self, pair: Pair, cameras: usize) -> anyhow::Result<()> {
        eventually(&format!("the partner records {cameras} cameras"), PAIRED, || {
            let copy = self.pair_status(pair)?;
            let listed = copy["cameras"].as_array().into_iter().flatten();
            ensure!(listed.filter(|one| one["at_partner"] == true).count() == cameras, "{copy}");
            Ok(())
        })
    }

    /// What the partner's status says of the pair; null if they aren't paired.
    pub fn pair_status(&self, pair: Pair) -> anyhow::Result<Value> {
        let status = self.sites[pair.partner].get("/status")?;
        let is_it = |one: &&Value| one["site"] == self.sites[pair.site].id.as_str();
        Ok(status["pairs"].as_array().into_iter().flatten().find(is_it).cloned().unwrap_or_default())
    }
}
