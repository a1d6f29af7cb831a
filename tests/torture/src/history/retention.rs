//! Changes of retention at the hub and at the sites.

use anyhow::ensure;
use testbed::rig::Daemon;

use super::answers::SPREAD_WITHIN;
use super::model::{DAY, SHORT_AT_HUB, SHORT_AT_SITE, Time};
use super::plan::{Copies, SITES};
use super::play::{Player, now};
use super::stage::{LONG_DAYS, Lines};
use crate::ask::list;

fn days(short: bool, short_age: Time) -> f64 {
    if short { short_age as f64 / DAY as f64 } else { LONG_DAYS.into() }
}

/// Without telling the model.
pub(super) fn set_at_hub(node: &Daemon, site: &str, short: bool) -> anyhow::Result<()> {
    node.holdfast(&format!("retention set {site} --days {} --yes", days(short, SHORT_AT_HUB))).map(drop)
}

impl<N: Lines> Player<N> {
    pub(super) fn set_retention(&mut self, via: usize, site: usize, short: bool) -> anyhow::Result<()> {
        self.change_retention(via, site, short, Copies::Hub, |node, site| set_at_hub(node, site, short))
    }

    pub(super) fn apply_retention(
        &mut self,
        via: usize,
        site: usize,
        short: bool,
        copies: Copies,
    ) -> anyhow::Result<()> {
        let file = self.stage.dir().join("fleet.toml");
        self.change_retention(via, site, short, copies, |node, site| {
            let mut text = format!("[[site]]\nid = \"{site}\"\npriority = {}\n", now() % 256);
            for (key, is_meant, age) in [
                ("hub_keep_days_max", copies.at_hub(), SHORT_AT_HUB),
                ("keep_days_max", copies.at_site(), SHORT_AT_SITE),
            ] {
                if is_meant {
                    text += &format!("{key} = {}\n", days(short, age));
                }
            }
            std::fs::write(&file, text)?;
            node.holdfast(&format!("apply {} --yes", file.display())).map(drop)
        })
    }

    fn change_retention(
        &mut self,
        via: usize,
        site: usize,
        short: bool,
        copies: Copies,
        request: impl FnOnce(&Daemon, &str) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let (model, waited) = (&mut self.sites[site], now() + self.stage.wait());
        if short && copies.at_hub() {
            model.at_hub.shorten(waited);
        }
        if short && copies.at_site() {
            model.at_site.shorten(waited);
        }
        request(&self.stage.hubs[via], &self.stage.sites[site].name)?;
        if !short && copies.at_hub() {
            model.at_hub.lengthen(now());
        }
        if !short && copies.at_site() {
            model.at_site.lengthening = Some(now());
        }
        Ok(())
    }

    pub(super) fn cancel_deletions(&mut self, via: usize) -> anyhow::Result<()> {
        // The command also fails if it has cancelled something that a site may delete all the same.
        let answer = self.stage.hubs[via].holdfast_of(None, "deletions cancel").and_then(|printed| {
            ensure!(printed.json["error"].is_null(), "`holdfast deletions cancel` failed: {}", printed.json);
            Ok(printed.json)
        });
        let is_undone = answer.as_ref().is_ok_and(|answer| list(&answer["not_undone"]).is_empty());
        let certain_wait = if is_undone { self.stage.wait() } else { 0 };
        self.levels.cancel(now(), certain_wait, self.through_within());
        if self.has_levels {
            self.follow_levels(now() - self.stage.wait());
            return answer.map(drop);
        }
        let answer = answer?;
        ensure!(list(&answer["not_undone"]).is_empty(), "it can't undo {}", answer["not_undone"]);
        for model in &mut self.sites {
            if model.at_hub.is_waiting(now()) {
                model.at_hub.lengthen(now());
            }
            if model.at_site.is_waiting(now()) {
                model.at_site.lengthening = Some(now());
            }
        }
        Ok(())
    }

    /// A site has what the hub has set for it once nothing has stood between them for a while.
    pub(super) fn note_settings_delivered(&mut self) {
        let since = now() - SPREAD_WITHIN;
        let is_calm = self.stage.is_calm_since(since) && self.past.is_calm_since(since);
        for model in self.sites.iter_mut().filter(|model| is_calm && !model.is_gone) {
            if model.at_site.lengthening.is_some_and(|asked| asked <= since) {
                model.at_site.lengthen(now());
            }
        }
    }

    pub(super) fn lengthen_all(&mut self, via: usize) -> anyhow::Result<()> {
        for site in 0..SITES {
            if self.sites[site].at_hub.is_short() {
                self.set_retention(via, site, false)?;
            }
            let model = &self.sites[site];
            if model.at_site.is_short() && model.at_site.lengthening.is_none() && !model.is_gone {
                self.apply_retention(via, site, false, Copies::Both)?;
            }
        }
        Ok(())
    }
}
