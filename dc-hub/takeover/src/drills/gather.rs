//! Collects the reports of drills from all nodes: each has those of the sites that it kept at the time.

use std::collections::{BTreeMap, BTreeSet};

use api::drills::Report;
use cluster::relay::call;
use decide::SiteId;
use decide::control::NodeRole;
use serde::{Deserialize, Serialize};

use super::DrillService;

call!(REPORTS = "drill reports": Wanted => Gathered);
/// A node's answer ends with the drill that reaches this number.
const REPORTS_MAX: usize = 4000;

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Wanted {
    pub(super) drills: WantedDrills,
    /// `None` for all.
    pub(super) sites: Option<BTreeSet<SiteId>>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) enum WantedDrills {
    One(String),
    /// The latest of those whose ids are lower than `before`.
    Latest {
        before: Option<String>,
        count: usize,
    },
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Gathered {
    /// By drill, and in the order of their sites.
    pub(super) reports: BTreeMap<String, Vec<Report>>,
    /// Reports of drills with lower ids were left out.
    pub(super) complete_from: Option<String>,
    /// The drill that is being measured, by site.
    pub(super) measured: BTreeMap<SiteId, String>,
    /// Why a node couldn't be asked.
    #[serde(skip)]
    pub(super) unasked: Option<String>,
}

impl DrillService {
    pub(super) fn answer_other_nodes(&self) {
        self.inner.relay.answer(REPORTS, self, Self::own_reports);
    }

    pub(super) async fn gather(&self, wanted: Wanted) -> Result<Gathered, String> {
        let relay = &self.inner.relay;
        let mut others = relay.members();
        others.retain(|node, member| *node != relay.me() && member.role == NodeRole::Full);
        let answers = relay.ask_all(others.into_keys().collect(), REPORTS, &wanted).await;
        let mut all = self.clone().own_reports(wanted).await?;
        for answer in answers.into_values() {
            match answer {
                Ok(other) => all.add(other),
                Err(error) => all.unasked = Some(error.to_string()),
            }
        }
        Ok(all)
    }

    async fn own_reports(self, Wanted { drills, sites }: Wanted) -> Result<Gathered, String> {
        let read = move || {
            // First: a drill whose measuring ends meanwhile then has its report.
            let mut own = Gathered { measured: self.inner.measured.lock().clone(), ..Gathered::default() };
            let (ids, count) = match drills {
                WantedDrills::One(id) => (vec![id], usize::MAX),
                WantedDrills::Latest { before, count } => {
                    let is_earlier = |id: &String| before.as_ref().is_none_or(|before| id < before);
                    (self.store().ids().into_iter().filter(is_earlier).collect(), count)
                }
            };
            let is_wanted = |name: &str| {
                sites.as_ref().is_none_or(|sites| SiteId::new(name).is_ok_and(|site| sites.contains(&site)))
            };
            let mut total = 0;
            for id in ids {
                let reports = self.store().reports_of(&id, is_wanted);
                if reports.is_empty() {
                    continue;
                }
                total += reports.len();
                own.reports.insert(id.clone(), reports);
                if own.reports.len() >= count || total >= REPORTS_MAX {
                    own.complete_from = Some(id);
                    break;
                }
            }
            own
        };
        tokio::task::spawn_blocking(read).await.map_err(|error| error.to_string())
    }
}

impl Gathered {
    fn add(&mut self, other: Self) {
        self.complete_from = self.complete_from.take().max(other.complete_from);
        self.measured.extend(other.measured);
        for (id, more) in other.reports {
            let reports = self.reports.entry(id).or_default();
            reports.extend(more);
            // A site that moved during a drill may have two reports, of which one was interrupted.
            reports.sort_by_key(|report| (report.site.clone(), report.course.interrupted.is_some()));
            reports.dedup_by(|next, first| next.site == first.site);
        }
    }
}
