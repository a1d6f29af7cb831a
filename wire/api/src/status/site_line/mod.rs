//! What a site's line carries of its cameras, and whether that needs an operator.

mod load;
mod sentence;
#[cfg(test)]
mod tests;

pub use catalog::line::LineShortfall;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::problem::{Problem, ProblemKind, Severity};
pub use load::LineLoad;

/// A line that carries this many times a site's live streams catches up with a backlog in reasonable time.
const AMPLE_FACTOR: u64 = 2;

/// A site's line: what reaches the hub over it, and what a takeover would record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct SiteLine {
    /// All of this in one sentence.
    pub description: String,
    /// The line is too thin, and nobody has accepted it as it is now.
    pub needs_attention: bool,
    /// The fleet's `uplink_mbit`. Only a hub knows it.
    pub stated_bps: Option<u64>,
    /// Null while the site isn't connected or doesn't report it.
    pub load: Option<LineLoad>,
    /// Only a hub knows it.
    pub takeover: Option<TakeoverFit>,
    /// A standby may be using a part of the line for the time being.
    pub is_shared: bool,
    /// What an operator has accepted.
    pub accepted: Option<LineShortfall>,
}

/// What a standby would record of a site. Cameras that it can't record for other reasons than the line are only in `cameras`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TakeoverFit {
    /// The rate of the line that it counts on. It uses 80 % of that.
    pub rate_bps: u64,
    pub cameras: u32,
    pub in_main_stream: u32,
    pub in_sub_stream: u32,
    /// Cameras for which the line has no room.
    pub left_out: u32,
}

impl SiteLine {
    /// Derives `description` and `needs_attention` from the other members.
    #[must_use]
    pub fn judged(mut self) -> Self {
        self.needs_attention = self.shortfall().is_some_and(|present| {
            self.accepted.is_none_or(|accepted| !self.is_shared && present.is_worse_than(&accepted))
        });
        self.description = sentence::describe(&self);
        self
    }

    /// The lower of what the operator and the site say.
    pub fn rate_bps(&self) -> Option<u64> {
        self.load.and_then(|load| load.rate_bps()).into_iter().chain(self.stated_bps).min()
    }

    /// Returns `None` unless the line is known to be too thin. A camera that a takeover records in its sub stream is protected.
    pub fn shortfall(&self) -> Option<LineShortfall> {
        let load = self.load.filter(|load| !load.is_second_line)?;
        let takeover = self.takeover.filter(|_| self.rate_bps().is_some()).unwrap_or_default();
        (load.is_thin() || takeover.left_out > 0).then(|| LineShortfall {
            // The site judges its live streams too, and knows only its own figure.
            rate_bps: load.rate_bps().unwrap_or(load.measured_bps),
            wanted_bps: load.wanted_bps,
            cameras: load.cameras.max(takeover.cameras),
            reduced: load.cameras.saturating_sub(load.cameras_in_full),
            not_live: load.cameras.saturating_sub(load.cameras_live),
            unprotected: takeover.left_out,
        })
    }

    /// Whether it follows from the line that the site deletes footage which the hub lacks. An accepted line also explains that
    /// in its better hours, which are too few for the backlog, and while a restarted site measures it anew.
    pub fn explains_loss(&self) -> bool {
        let Some(load) = self.load.filter(|load| !load.is_second_line) else { return false };
        let still_applies = |accepted: LineShortfall| {
            accepted.reduced > 0 && load.measured_bps / AMPLE_FACTOR < accepted.wanted_bps
        };
        load.is_thin() || self.accepted.is_some_and(still_applies)
    }

    /// Whether an operator has agreed to that loss.
    pub fn is_loss_accepted(&self) -> bool {
        self.explains_loss() && !self.needs_attention
    }

    /// Adds the line's problem to those of its site, in place of the forecast loss that follows from it.
    pub(super) fn diagnose(&self, site: &str, problems: &mut Vec<Problem>) {
        let follows = |problem: &Problem| problem.kind == ProblemKind::WillBeLost && self.explains_loss();
        let loss = problems.iter().position(follows).map(|at| problems.remove(at));
        if !self.needs_attention {
            return;
        }
        let mut what = match self.accepted {
            None => format!("the line of site {site} is too thin for its cameras"),
            Some(_) => {
                format!("the line of site {site} falls further short of its cameras than was accepted")
            }
        };
        what.extend(loss.iter().map(|loss| format!(", and {}", loss.summary)));
        let mut problem = Problem::about(ProblemKind::LineTooThin, site, what, &self.description);
        problem.advice = problem.advice.replace("SITE", site);
        if loss.is_some() {
            problem.severity = Severity::Critical;
        }
        problems.push(problem);
    }
}
