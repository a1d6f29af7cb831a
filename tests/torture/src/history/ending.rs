//! After the last fault: all becomes well without help, and every node then knows everything.

use std::time::Duration;

use anyhow::ensure;
use serde_json::Value;
use testbed::rig::eventually;
use wire::UnixMicros;
use wire::time::rfc3339;

use super::answers::{Answer, LASTING_PROBLEMS, period_of};
use super::model::{Period, Rule, SECOND};
use super::plan::{Machine, SITES};
use super::play::{Player, now};
use super::stage::Lines;
use crate::ask::{self, list};

const WELL_WITHIN: Duration = Duration::from_secs(120);
/// Then for answers that still say "not known". A former keeper waits 30 s before it salvages an unfinished segment.
const KNOWN_WITHIN: Duration = Duration::from_secs(40);
const FIGURES_AGREE_WITHIN: Duration = Duration::from_secs(5);
const SEGMENTS_IN_EXPORT_MAX: usize = 30;
const FIGURE_TOLERANCE_S: f64 = 0.01;

impl<N: Lines> Player<N> {
    pub(super) fn end(&mut self) -> anyhow::Result<()> {
        self.tell(format_args!("the faults have ended"));
        self.let_store_loss_be_noticed()?;
        let until = now();
        let mut settled = eventually("all is well", WELL_WITHIN, || self.settle());
        if settled.is_err() && self.explain_lost_objects() {
            settled = eventually("all else is well", FIGURES_AGREE_WITHIN, || self.settle());
        }
        if let Err(error) = settled {
            self.violate(Rule::NeverWell, format!("{error:#}"));
        }
        if let Err(error) =
            eventually("there is footage to ask for", KNOWN_WITHIN, || self.has_kept_footage())
        {
            self.violate(Rule::NeverWell, format!("{error:#}"));
        }
        self.await_refill();
        self.tell(format_args!("the last checks begin"));
        for node in self.stage.answering_nodes() {
            for site in 0..SITES {
                self.demand(|player| player.coverage(node, site));
                self.demand(|player| player.events(node, site));
                self.demand(|player| player.own_copy(node, site));
                for footage in self.sites[site].kept_misdated(now()) {
                    self.demand(|player| player.misdated(node, site, footage).err().unwrap_or(Answer::Right));
                }
                let kept = self.sites[site].kept(now());
                let runs = kept
                    .chunk_by(|one, next| one.to == next.from)
                    .flat_map(|run| run.chunks(SEGMENTS_IN_EXPORT_MAX));
                for run in runs {
                    self.demand(|player| {
                        player.export(node, site, Period { from: run[0].from, to: run[run.len() - 1].to })
                    });
                }
                let range = Period { from: self.began, to: (until - 5 * SECOND).max(self.began + 1) };
                if let Err(error) = eventually("the figures agree", FIGURES_AGREE_WITHIN, || {
                    self.compare_figures(node, site, range)
                }) {
                    self.violate(Rule::FiguresDiffer, format!("{error:#}"));
                }
                for closed in self.sites[site].closed.clone() {
                    let compare = || self.compare_closed(node, site, closed);
                    if let Err(error) =
                        eventually("a closed period is as it was", FIGURES_AGREE_WITHIN, compare)
                    {
                        self.violate(Rule::PastChanged, format!("{error:#}"));
                    }
                }
                if self.is_known_to_the_hub(site) {
                    let count = || self.count_reported_frames(node, site, range);
                    match eventually("what is reported has its frames", FIGURES_AGREE_WITHIN, count) {
                        Ok(()) => self.count("reports"),
                        Err(error) => self.violate(Rule::FalselyRecorded, format!("{error:#}")),
                    }
                }
            }
            (0..self.cases.len()).for_each(|case| self.demand(|player| player.case(node, case)));
            self.demand(|player| player.holds(node));
            self.demand(|player| player.closed_doors(node));
            self.demand(|player| player.finished_roll_outs(node));
        }
        Ok(())
    }

    /// Whether the hub must know what has become of a site. It can't know of a theft unless it was told, and it may have lost all
    /// that it knew of a site that is gone.
    fn is_known_to_the_hub(&self, site: usize) -> bool {
        let model = &self.sites[site];
        let is_told = model.revoked.is_some() || self.stage.sites[site].is_running();
        !model.is_gone || (is_told && self.disk_lost.is_none() && self.past.store_lost_at.is_none())
    }

    /// Retention is lengthened, so that the last checks have something that stands still.
    fn settle(&mut self) -> anyhow::Result<()> {
        self.stage.restart_ended();
        let nodes = self.stage.answering_nodes();
        let is_there =
            |node: usize| nodes.contains(&node) || self.stage.retired.contains(&Machine::Node(node));
        ensure!((0..self.stage.hubs.len()).all(is_there), "a node doesn't run");
        self.note_faults();
        self.install_packages();
        self.end_drains_without_room(nodes[0])?;
        self.lengthen_all(nodes[0])?;
        self.review(nodes[0])?;
        if self.stage.layout.encrypt && self.stage.layout.pair_and_gateway {
            // A pair shares its address. In other layouts, keys must come back without help.
            self.stage.hubs[nodes[0]].holdfast("encryption confirm --all --yes")?;
        }
        let gone = self.stage.sites.iter().zip(&self.sites).filter(|(_, model)| model.is_gone);
        let gone: Vec<_> = gone.map(|(site, _)| site.name.as_str()).collect();
        // The model has given up the cases whose every copy may have been on lost disks, and the hub is right to report those.
        let is_given_up = |problem: &Value| {
            let is_demanded = self.cases.iter().any(|case| problem["message"].to_string().contains(&case.id));
            problem["kind"] == "case_missing" && self.disk_lost.is_some() && !is_demanded
        };
        // The update of a machine is left out if that is broken at the time.
        let is_left_behind = |problem: &Value| {
            let is_named = |name: &str| problem["message"].to_string().contains(name);
            (problem["kind"] == "sites_outdated" || problem["kind"] == "nodes_outdated")
                && self.stage.daemons().any(|daemon| !daemon.is_current() && is_named(&daemon.name))
        };
        let is_excused = |problem: &&Value| {
            LASTING_PROBLEMS.iter().any(|kind| problem["kind"] == *kind)
                || is_given_up(problem)
                || self.is_hold_rightly_at_risk(problem)
                || is_left_behind(problem)
                || problem["kind"] == "approval_waits" && self.people.unanswered_requests > 0
                || self.is_of_lost_store(problem, nodes[0])
                || gone.iter().any(|site| problem["message"].as_str().is_some_and(|text| text.contains(site)))
        };
        for daemon in
            self.stage.daemons().filter(|daemon| daemon.is_running() && !gone.contains(&&*daemon.name))
        {
            let status = daemon.get("/status")?;
            let problems: Vec<_> = list(&status["problems"])
                .iter()
                .filter(|one| !is_excused(one))
                .map(|one| &one["message"])
                .collect();
            ensure!(problems.is_empty(), "{} has the problems {}", daemon.name, serde_json::json!(problems));
        }
        Ok(())
    }

    /// A fault that lasted to the end may have let all earlier footage go, which would leave the last checks nothing to export.
    fn has_kept_footage(&mut self) -> anyhow::Result<()> {
        self.note_acked();
        for (site, model) in self.stage.sites.iter().zip(&self.sites) {
            ensure!(
                model.is_gone || !model.kept(now()).is_empty(),
                "the hub acknowledges nothing of {}",
                site.name
            );
        }
        Ok(())
    }

    /// A case needs two nodes. While drains leave fewer, the hub is right to report that, and only an operator can end it.
    fn end_drains_without_room(&self, via: usize) -> anyhow::Result<()> {
        let hub = &self.stage.hubs[via];
        let status = hub.get("/status")?;
        let (draining, others): (Vec<_>, Vec<_>) =
            list(&status["nodes"]).iter().partition(|node| node["draining"] == true);
        if others.len() < 2 {
            for name in draining.iter().filter_map(|node| node["name"].as_str()) {
                hub.holdfast(&format!("node drain {name} --cancel"))?;
            }
        }
        Ok(())
    }

    pub(super) fn demand(&mut self, mut ask: impl FnMut(&mut Self) -> Answer) {
        let patience = if self.has_broken(Rule::NeverWell) { Duration::ZERO } else { KNOWN_WITHIN };
        let known = eventually("it is known", patience, || match ask(self) {
            Answer::Unknown(why) => Err(anyhow::Error::msg(why)),
            answer => Ok(answer),
        });
        self.judge(vec![known.unwrap_or_else(|error| Answer::Wrong(Rule::NeverWell, format!("{error:#}")))]);
    }

    /// How much is missing, by the timeline, the list of gaps, the report and the command line.
    fn compare_figures(&self, node: usize, site: usize, range: Period) -> anyhow::Result<()> {
        if !self.is_known_to_the_hub(site) {
            return Ok(());
        }
        let (node, name) = (&self.stage.hubs[node], &self.stage.sites[site].name);
        // The command line writes milliseconds.
        let range = Period { from: range.from / 1000 * 1000 + 1000, to: range.to / 1000 * 1000 + 2000 };
        let coverage =
            ask::json(node, &format!("{}/coverage?{}", self.stage.camera_path(site), range.query()))?;
        let is_missing = |span: &&Value| {
            span["state"] == "gap" && span["cause"] != "expired" && span["cause"] != "not_scheduled"
        };
        let timeline_us: i64 = list(&coverage["spans"])
            .iter()
            .filter(is_missing)
            .map(period_of)
            .map(|gap| gap.to - gap.from)
            .sum();
        let [from, to] = [range.from, range.to].map(|time| rfc3339(UnixMicros(time)));
        let mut gaps = ask::json(node, &format!("/gaps?site={name}&{}", range.query()))?;
        let figures = [
            gaps["missing_s"].take(),
            ask::json(node, &format!("/report?site={name}&{}", range.query()))?["sites"][0]["missing_s"]
                .take(),
            node.holdfast_of(None, &format!("report --site {name} --from {from} --to {to}"))?.json["sites"]
                [0]["missing_s"]
                .take(),
        ];
        let timeline_s = timeline_us as f64 / SECOND as f64;
        let agrees = |figure: &Value| {
            figure.as_f64().is_some_and(|seconds| (seconds - timeline_s).abs() < FIGURE_TOLERANCE_S)
        };
        ensure!(
            figures.iter().all(agrees),
            "{} says of {name}: {timeline_s} s in the timeline, {} in the gaps, {} in the report, {} on the command line\n\
             the timeline's gaps: {}\nthe list: {gaps}",
            node.name,
            figures[0],
            figures[1],
            figures[2],
            Value::from_iter(list(&coverage["spans"]).iter().filter(is_missing).cloned())
        );
        Ok(())
    }
}
