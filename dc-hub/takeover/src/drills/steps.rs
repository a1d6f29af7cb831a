//! A drill's report as steps with times. Pure.

use api::drills::{DrillStep, DrillStepName, Report, SiteDrill, TakeoverDecision};
use api::status::human;
use wire::UnixMicros;

pub(super) fn with_steps(report: Report) -> SiteDrill {
    use DrillStepName::{Agree, Detect, Failback, Record};
    let course = &report.course;
    let step = |name, from: Option<UnixMicros>, to: Option<UnixMicros>, text: &str| {
        // A hot standby records before the decision.
        Some(DrillStep { name, from_us: from?, to_us: to?.max(from?), text: text.to_owned() })
    };
    let decision = match course.verdict {
        Some(TakeoverDecision::RecorderLost) => "The hub nodes agreed that the recorder was lost.",
        Some(TakeoverDecision::Frozen) => "Too many sites were silent at once, so an operator was alerted.",
        _ => "The hub nodes agreed that the site could not be reached.",
    };
    let first_frames = || report.cameras.iter().filter_map(|camera| camera.first_frame_us);
    let host = course.host.as_deref().unwrap_or("The standby");
    let recorded = format!(
        "{host} connected to {} and began to record.",
        human::count(first_frames().count(), "camera")
    );
    let steps = [
        step(Detect, course.last_beat_us, course.suspect_us, "The hub noticed that heartbeats had stopped."),
        step(Agree, course.suspect_us, course.verdict_us, decision),
        step(Record, report.record_ms.and(course.verdict_us), first_frames().max(), &recorded),
        step(Failback, course.over_us, course.home_us, "The site returned to normal operation."),
    ];
    SiteDrill { steps: steps.into_iter().flatten().collect(), report }
}

#[cfg(test)]
mod tests {
    use super::super::report::tests::passing_report;
    use super::DrillStepName::*;
    use super::*;

    #[test]
    fn step_durations_match_the_report() {
        let lengths = |report: Report| -> Vec<_> {
            let steps = with_steps(report).steps.into_iter();
            steps.map(|step| (step.name, step.to_us.since(step.from_us).as_millis())).collect()
        };
        assert_eq!(
            lengths(passing_report()),
            [(Detect, 2000), (Agree, 200), (Record, 500), (Failback, 3000)]
        );
        assert_eq!(lengths(Report { course: Default::default(), ..passing_report() }), []);
    }
}
