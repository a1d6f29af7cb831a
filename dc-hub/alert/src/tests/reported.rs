use api::alerts::AlertEvent::{Begun, Over};
use api::status::{ProblemKind, ReportedProblem};
use wire::proto;

use super::world::{World, events};

fn report(world: &mut World, site: usize, problems: &[(&str, usize)]) {
    let problem = |(kind, id): &(&str, usize)| proto::SiteProblem {
        id: id.to_string(),
        kind: (*kind).to_owned(),
        summary: "it is broken".to_owned(),
        ..Default::default()
    };
    let list = proto::SiteProblems { problems: problems.iter().map(problem).collect(), ..Default::default() };
    world.link(site).reported_problems = ReportedProblem::all_from_proto(&list);
}

#[test]
fn a_sites_problem_is_told_and_is_not_over_while_the_site_is_away() {
    let mut world = World::new(1);
    report(&mut world, 0, &[("fan_stopped", 1)]);
    let sent = world.pass(100);
    let [message] = &sent[..] else { panic!("{sent:#?}") };
    let item = &message.items[0];
    assert_eq!(message.subject, "Warning: site shop-0: it is broken (fan_stopped)");
    assert_eq!((item.kind, item.reported_kind.as_deref()), (ProblemKind::Other, Some("fan_stopped")));

    world.link(0).connected = false;
    assert_eq!(events(&world.pass(600)), [(Begun, vec!["site/shop-0"])]);
    world.link(0).connected = true;
    assert_eq!(events(&world.pass(100)), [(Over, vec!["site/shop-0"])]);
    report(&mut world, 0, &[]);
    assert_eq!(events(&world.pass(100)), [(Over, vec![item.key.as_str()])]);
}

#[test]
fn a_site_that_keeps_inventing_problems_causes_few_messages_and_delays_no_others() {
    let mut world = World::new(2);
    let mut sent = 0;
    for round in 0..120 {
        report(&mut world, 0, &[("disk", round)]);
        sent += world.pass(90).len();
    }
    // Eight changes, and one for each ten minutes of three hours. A change can be a beginning and an end.
    assert!((8..=2 * (8 + 18)).contains(&sent), "{sent} messages");

    world.stop_recording(0, 0, "camera_down");
    report(&mut world, 1, &[("disk", 1)]);
    let told = Vec::from_iter(world.pass(70).into_iter().flat_map(|message| message.items));
    assert!(told.iter().any(|item| item.key == "camera/shop-0/till-0"), "{told:#?}");
    assert!(told.iter().any(|item| item.site.as_deref() == Some("shop-1")), "{told:#?}");
}
