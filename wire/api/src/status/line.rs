//! A site's lines to the hub, and the problems that follow from their use.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use super::human;
use super::problem::{Problem, ProblemKind};

/// From this share of a budget on, it is a problem.
const WARNING_PERCENT: u128 = 80;

/// One of `[[uplink.path]]`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UplinkLine {
    pub name: String,
    /// Since when it stands in for the first line. Null in the first 30 s of that.
    #[schema(value_type = Option<i64>)]
    pub stands_in_since_us: Option<UnixMicros>,
    /// Null if it has none.
    pub budget: Option<LineBudget>,
}

/// What a line may carry in a month, in both directions together and with headers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LineBudget {
    pub bytes: u64,
    pub used_bytes: u64,
    /// The day of the month on which the count begins anew.
    pub day: u8,
    /// An estimate of what the line carries in a month without any pictures.
    #[serde(default)]
    pub floor_bytes: u64,
}

impl LineBudget {
    pub fn is_used_up(&self) -> bool {
        self.used_bytes >= self.bytes
    }

    pub fn is_low(&self) -> bool {
        u128::from(self.used_bytes) * 100 >= u128::from(self.bytes) * WARNING_PERCENT
    }

    pub fn description(&self) -> String {
        let (used, all) = (human::bytes(self.used_bytes), human::bytes(self.bytes));
        format!("{used} of {all} used; the count begins anew on day {} of the month", self.day)
    }
}

impl UplinkLine {
    pub(super) fn problems(&self, site: &str) -> impl Iterator<Item = Problem> + use<> {
        let (name, subject) = (&self.name, format!("{site}/{}", self.name));
        let stands_in = self.stands_in_since_us.map(|since| {
            let what = format!("site {site} reaches the hub over its second line {name}");
            let why = "its first line is down, or has used up its budget";
            Problem::new(ProblemKind::SecondLine, &subject, what, why).since(since)
        });
        let budget = self.budget.filter(LineBudget::is_low).map(|budget| {
            let (kind, state) = match budget.is_used_up() {
                true => (
                    ProblemKind::LineBudgetUsedUp,
                    format!("used up the budget of its line {name}, which carries no more footage"),
                ),
                false => {
                    (ProblemKind::LineBudgetLow, format!("nearly used up the budget of its line {name}"))
                }
            };
            // Without the bytes used, which would make it another message every second.
            let why =
                format!("the line has {} a month, from day {} on", human::bytes(budget.bytes), budget.day);
            Problem::new(kind, &subject, format!("site {site} has {state}"), &why)
        });
        let too_small = self.budget.filter(|budget| budget.bytes < budget.floor_bytes).map(|budget| {
            let what = format!("the budget of line {name} of site {site} won't last a month");
            let why = format!(
                "it is {}, and the line needs about {} without any pictures",
                human::bytes(budget.bytes),
                human::bytes(budget.floor_bytes)
            );
            let advice = "Get a larger contract, raise the line's budget_gb in the site's configuration, and reload it.";
            Problem { advice: advice.to_owned(), ..Problem::new(ProblemKind::LineBudgetLow, &subject, what, &why) }
        });
        stands_in.into_iter().chain(budget.or(too_small))
    }
}

#[cfg(test)]
mod tests {
    use super::super::{AgentStatus, Uplink, diagnose};
    use super::*;

    fn problems(stands_in_since_us: Option<UnixMicros>, used_bytes: u64) -> Vec<Problem> {
        let budget = Some(LineBudget { bytes: 1000, used_bytes, day: 1, floor_bytes: 1000 });
        let lines = vec![UplinkLine { name: "lte".to_owned(), stands_in_since_us, budget }];
        let uplink = Uplink { lines, ..Uplink::default() };
        let status = AgentStatus { site: "shop-1".to_owned(), uplink, ..AgentStatus::default() };
        diagnose::agent(&status, UnixMicros(9))
    }

    #[test]
    fn a_line_that_stands_in_is_a_problem_that_names_it() {
        let [problem] = &problems(Some(UnixMicros(1)), 0)[..] else { panic!("not exactly one problem") };
        assert_eq!(problem.summary, "site shop-1 reaches the hub over its second line lte");
        assert_eq!((problem.site.as_deref(), problem.camera.as_deref()), (Some("shop-1"), None));
    }

    #[test]
    fn a_budget_warns_at_four_fifths_and_is_another_problem_once_it_is_used_up() {
        use ProblemKind::{LineBudgetLow, LineBudgetUsedUp};
        let kinds = |used| problems(None, used).iter().map(|problem| problem.kind).collect::<Vec<_>>();
        assert_eq!(
            [799, 800, 999, 1000].map(kinds),
            [vec![], vec![LineBudgetLow], vec![LineBudgetLow], vec![LineBudgetUsedUp]]
        );
    }
}
