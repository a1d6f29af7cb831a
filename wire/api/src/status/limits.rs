//! How much of each limit is used.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::SiteId;
use wire::limits::{self, Limit};

use super::problem::{Problem, ProblemKind};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct LimitUse {
    /// As in the reference of limits.
    pub name: String,
    /// What is counted.
    pub what: String,
    /// Null unless it is about one site.
    pub site: Option<String>,
    /// Null if it isn't counted.
    pub used: Option<usize>,
    /// Null if it isn't counted.
    pub max: Option<usize>,
    /// Something is turned away for it, or was in the last five minutes.
    pub is_reached: bool,
}

impl LimitUse {
    pub fn counted(limit: &Limit, used: usize, max: usize) -> Self {
        Self { used: Some(used), max: Some(max), is_reached: used > max, ..Self::reached(limit, None) }
    }

    pub fn reached(limit: &Limit, site: Option<&SiteId>) -> Self {
        let (name, what) = (limit.name.to_owned(), limit.what.to_owned());
        Self { name, what, site: site.map(SiteId::to_string), used: None, max: None, is_reached: true }
    }

    /// Whether a node watches nine tenths of the sites that it can. Further ones would be unprotected, so that is said beforehand.
    pub fn is_nearly_reached(&self) -> bool {
        let is_near = self.used.zip(self.max).is_some_and(|(used, max)| limits::is_near(used, max));
        self.name == limits::WATCHED_SITES.name && is_near && !self.is_reached
    }

    pub(super) fn problem(&self) -> Option<Problem> {
        if !self.is_reached && !self.is_nearly_reached() {
            return None;
        }
        let what = match &self.site {
            _ if !self.is_reached => format!("the limit on {} is nearly reached", self.what),
            Some(site) if self.name == limits::WATCHED_SITES.name => {
                format!("site {site} has no standby, since the nodes can't watch that many sites")
            }
            Some(site) if self.name == limits::STANDBY_STREAMS.name => {
                format!("site {site} has no standby, since no node has room for it")
            }
            Some(site) => format!("site {site} is beyond the limit on {}", self.what),
            None => format!("the limit on {} is reached", self.what),
        };
        let why =
            self.used.zip(self.max).map(|(used, max)| format!("there are {used}, and the limit is {max}"));
        let subject = format!("{} {}", self.name, self.site.as_deref().unwrap_or_default());
        let mut problem = Problem::new(ProblemKind::LimitReached, &subject, what, &why.unwrap_or_default());
        problem.site.clone_from(&self.site);
        // A later release may have more.
        if let Some(limit) = Limit::named(&self.name) {
            (problem.consequence, problem.advice) = (limit.beyond.to_owned(), limit.advice.to_owned());
        }
        Some(problem)
    }
}
