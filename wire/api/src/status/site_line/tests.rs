use wire::UnixMicros;

use super::*;
use crate::status::{HubStatus, SiteLink, diagnose};

const SHOP: LineLoad = LineLoad {
    measured_bps: 10_000_000,
    is_lower_bound: false,
    limit_bps: None,
    wanted_bps: 35_200_000,
    cameras: 8,
    cameras_live: 8,
    cameras_in_full: 1,
    is_second_line: false,
};
const FIT: TakeoverFit =
    TakeoverFit { rate_bps: 10_000_000, cameras: 8, in_main_stream: 1, in_sub_stream: 7, left_out: 0 };

fn line(load: LineLoad) -> SiteLine {
    SiteLine { load: Some(load), takeover: Some(FIT), ..SiteLine::default() }.judged()
}

fn after_accepting(load: LineLoad) -> SiteLine {
    SiteLine { accepted: line(SHOP).shortfall(), ..line(load) }.judged()
}

/// The hub's problems with a site that is about to delete footage which it hasn't sent.
fn problems_days_later(line: SiteLine) -> Vec<(ProblemKind, Severity)> {
    let mut link = SiteLink { connected: true, ..SiteLink::default() };
    link.outlook.first_loss_us = Some(UnixMicros(9));
    let hub = HubStatus {
        sites: [("shop".to_owned(), link)].into(),
        lines: [("shop".to_owned(), line)].into(),
        ..HubStatus::default()
    };
    let problems = diagnose::hub(&hub, UnixMicros(1));
    problems.iter().filter(|one| one.site.is_some()).map(|one| (one.kind, one.severity)).collect()
}

#[test]
fn the_sentence_says_what_arrives_and_what_is_only_assumed() {
    assert_eq!(
        line(SHOP).description,
        "the line carries 10 Mbit/s while the cameras make 35 Mbit/s, and the hub gets 1 of 8 cameras in full and the \
         rest in a smaller stream; a takeover would record every camera, 1 in the main stream and 7 in the sub stream"
    );
    let unmeasured = line(LineLoad::default()).description;
    assert!(
        unmeasured.starts_with("the line is not measured yet; a takeover counts on 10 Mbit/s"),
        "{unmeasured}"
    );
}

#[test]
fn a_thin_line_is_one_problem_and_none_once_it_is_accepted() {
    assert_eq!(problems_days_later(line(SHOP)), [(ProblemKind::LineTooThin, Severity::Critical)]);
    assert_eq!(problems_days_later(after_accepting(SHOP)), []);
    let at_night = LineLoad { wanted_bps: 8_000_000, cameras_in_full: 8, ..SHOP };
    assert_eq!(problems_days_later(after_accepting(at_night)), []);
}

#[test]
fn a_loss_with_another_cause_is_still_reported() {
    let fast = LineLoad { measured_bps: 100_000_000, cameras_in_full: 8, ..SHOP };
    for load in [fast, LineLoad { is_second_line: true, ..SHOP }] {
        assert_eq!(
            problems_days_later(after_accepting(load)),
            [(ProblemKind::WillBeLost, Severity::Critical)]
        );
    }
}

#[test]
fn an_accepted_line_may_vary_but_not_get_worse() {
    assert!(
        !after_accepting(LineLoad { measured_bps: 8_500_000, cameras_in_full: 0, ..SHOP }).needs_attention
    );
    for worse in [
        LineLoad { measured_bps: 7_000_000, ..SHOP },
        LineLoad { wanted_bps: 50_000_000, ..SHOP },
        LineLoad { cameras: 9, cameras_live: 9, ..SHOP },
        LineLoad { cameras_live: 7, ..SHOP },
    ] {
        assert!(after_accepting(worse).needs_attention, "{worse:?}");
        assert!(!SiteLine { is_shared: true, ..after_accepting(worse) }.judged().needs_attention);
    }
}

#[test]
fn a_takeover_is_a_problem_only_if_it_leaves_cameras_out() {
    let only_sub_streams_live = line(LineLoad { wanted_bps: 3_200_000, cameras_in_full: 8, ..SHOP });
    assert!(!only_sub_streams_live.needs_attention);
    let takeover = Some(TakeoverFit { in_sub_stream: 6, left_out: 1, ..FIT });
    assert!(SiteLine { takeover, ..only_sub_streams_live }.judged().needs_attention);
}
