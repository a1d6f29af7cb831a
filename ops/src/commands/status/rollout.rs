//! How many sites have joined, and what each needs next.

use api::status::{NextStep, Rollout, SetUpStep};

use super::super::human;
use super::super::table::{Table, cell};

/// `None` once all have joined.
pub(super) fn progress(rollout: &Rollout) -> Option<String> {
    (rollout.joined < rollout.total).then(|| format!("{} of {} joined", rollout.joined, rollout.total))
}

/// The sites that have come furthest are first.
pub(super) fn describe(rollout: &Rollout, colours: bool) -> String {
    let mut sites: Vec<_> = rollout.next_steps.iter().collect();
    sites.sort_by_key(|(_, next)| std::cmp::Reverse(next.step));
    let mut table = Table::with_heading(&["SITE", "NAME", "NEXT STEP"]);
    for alike in sites.chunk_by(|(_, one), (_, other)| one.step == other.step) {
        for (site, next) in alike {
            let name = next.labels.get("name").map_or("", String::as_str);
            table.row([cell(site), cell(name), cell(advice(site, next))]);
        }
        if let Some(more) = rollout.omitted.get(&alike[0].1.step) {
            let more = format!("the same for {}; --all lists them", human::count(*more, "more site"));
            table.row([cell("…"), cell(""), cell(more)]);
        }
    }
    format!("\n{}", table.render(colours))
}

pub(in crate::commands) fn advice(site: &str, next: &NextStep) -> String {
    let what = match next.step {
        SetUpStep::Invite => "get its join command with `holdfast fleet invite --output join.csv`".to_owned(),
        SetUpStep::Join => "run its join command on its machine".to_owned(),
        SetUpStep::Connect => "start its recorder, and check that it can reach the hub".to_owned(),
        SetUpStep::AddCameras => "add its cameras".to_owned(),
        SetUpStep::WaitForCameras => "wait until it has its cameras".to_owned(),
        SetUpStep::CorrectCameras => "correct the camera that it has rejected".to_owned(),
        SetUpStep::AllowNetwork => {
            format!("let a standby reach its cameras with `holdfast site allow {site} RANGE`")
        }
        SetUpStep::Other => "see the web interface".to_owned(),
    };
    if next.detail.is_empty() { what } else { format!("{what} ({})", next.detail) }
}
