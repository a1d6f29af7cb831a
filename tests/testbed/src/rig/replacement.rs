//! A node that is lost with its disks, and replaced as `docs/guide/hub-recovery.md` says.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, ensure};

use super::daemon::Daemon;
use super::wait::eventually;

const PATIENCE: Duration = Duration::from_secs(60);

impl Daemon {
    /// Deletes a stopped node's vault and control log. Its configuration and certificate stay.
    pub fn wipe(&self) -> anyhow::Result<()> {
        ensure!(!self.is_running(), "{} is running", self.name);
        [self.store.clone(), self.store.with_file_name("control")].iter().try_for_each(|dir| {
            std::fs::remove_dir_all(dir).with_context(|| format!("wipe {}", dir.display()))
        })
    }

    /// Sets `vault.shorten_after_s` in a node's configuration.
    pub fn set_wait(&self, seconds: u64) -> anyhow::Result<()> {
        let changed = |line: &str| match line.trim_start_matches('#').starts_with("shorten_after_s = ") {
            true => format!("shorten_after_s = {seconds}\n"),
            false => format!("{line}\n"),
        };
        self.change(|text| text.lines().map(changed).collect())
    }

    /// Sets `standby.domain` in a node's configuration, which names none so far.
    pub fn set_domain(&self, domain: &str) -> anyhow::Result<()> {
        self.change(|text| text.replace("#domain = \"dc-1\"", &format!("domain = \"{domain}\"")))
    }

    /// `control.node` in a node's configuration.
    pub fn node_id(&self) -> anyhow::Result<u64> {
        let text = std::fs::read_to_string(&self.config).context("read the configuration")?;
        Ok(text.lines().find_map(|line| line.strip_prefix("node = ")).context("it has no id")?.parse()?)
    }

    /// Gives this one of `nodes` an id that none of them has had, and lists the others under their present ids.
    pub fn renumber<'a>(&self, nodes: impl IntoIterator<Item = &'a Self>) -> anyhow::Result<u64> {
        let nodes = Vec::from_iter(nodes);
        let ids = nodes.iter().map(|node| node.node_id()).collect::<anyhow::Result<Vec<_>>>()?;
        let new = ids.iter().max().context("a hub has a node")? + 1;
        let present = nodes.iter().zip(ids).map(|(node, id)| if node.name == self.name { new } else { id });
        // Its own id comes first, then the members in their order.
        let mut ids = std::iter::once(new).chain(present);
        let mut renumbered = |line: &str| match line.starts_with("node = ").then(|| ids.next()).flatten() {
            Some(id) => format!("node = {id}\n"),
            None => format!("{line}\n"),
        };
        self.change(|text| text.lines().map(&mut renumbered).collect())?;
        Ok(new)
    }

    /// Removes this one of `nodes`, which is dead and wiped, from the hub, and adds it again under a new id.
    pub fn rejoin<'a>(
        &self,
        nodes: impl Iterator<Item = &'a Self> + Clone,
        address: SocketAddr,
        environment: &[String],
    ) -> anyhow::Result<()> {
        nodes.clone().find(|node| node.is_running()).context("no node runs")?.remove_lost(self)?;
        self.join_anew(nodes, address, environment)
    }

    /// Starts this one of `nodes`, which has no control log and is no member, and adds it under a new id.
    pub fn join_anew<'a>(
        &self,
        nodes: impl Iterator<Item = &'a Self> + Clone,
        address: SocketAddr,
        environment: &[String],
    ) -> anyhow::Result<()> {
        let living = nodes.clone().find(|node| node.is_running()).context("no node runs")?;
        let id = self.renumber(nodes)?;
        self.start_with(environment)?;
        let add = format!("node add {}={address} --id {id} --two-voters", self.name);
        eventually(&format!("{} is a member again", self.name), PATIENCE, || living.holdfast(&add).map(drop))
    }

    /// Has the hub forget `lost`, which is dead.
    pub fn remove_lost(&self, lost: &Self) -> anyhow::Result<()> {
        eventually(&format!("{} is removed", lost.name), PATIENCE, || {
            match self.holdfast(&format!("node remove {} --lost", lost.name)) {
                // An attempt with an unknown outcome has succeeded.
                Err(error) if format!("{error:#}").contains("this hub has no node") => Ok(()),
                other => other.map(drop),
            }
        })
    }
}
