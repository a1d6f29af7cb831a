//! The reported status stays correct under every fault. A table lists faults of cameras, recorders, clocks, links, disks,
//! certificates and standbys. Throughout, an observer compares `holdfast status`, `why`, `coverage` and the metrics with
//! the actual processes and files.

mod installation;
mod standby_dies;

use std::time::Duration;

use anyhow::ensure;
use holdfast_tests::scene::{PATIENCE, STANDBY, play};
use holdfast_tests::status::Answer::{self, No, Unknown};
use holdfast_tests::status::{Recorder, Source};
use testbed::rig::wait_until;

use installation::{CAMERAS, Fault, Installation, sites};

const BY_SITE: Answer = Answer::By(Recorder::Site);
const BY_STANDBY: Answer = Answer::By(Recorder::Standby);

/// Longer than an answer may be wrong, and than the connection timeout, so that later answers are checked too.
const LASTS: Duration = Duration::from_secs(15);

/// A fault, and the status that a camera must then have.
struct Case {
    name: &'static str,
    camera: &'static str,
    /// The answer expected from every source.
    says: Answer,
    /// The cause expected from `holdfast status`. Empty if the camera is recorded.
    cause: &'static str,
    /// The fault to inject. `None` if an earlier one is still active.
    breaks: Option<Fault>,
    /// The fault to repair after the round, if any.
    mends: Option<Fault>,
}

/// A fault that is repaired after the round.
const fn case(
    name: &'static str,
    fault: Fault,
    camera: &'static str,
    says: Answer,
    cause: &'static str,
) -> Case {
    Case { name, camera, says, cause, breaks: Some(fault), mends: Some(fault) }
}

/// A fault that outlasts the round.
const fn lasting(
    name: &'static str,
    fault: Fault,
    camera: &'static str,
    says: Answer,
    cause: &'static str,
) -> Case {
    Case { mends: None, ..case(name, fault, camera, says, cause) }
}

/// A fault from an earlier round that is repaired after this one.
const fn still(
    name: &'static str,
    fault: Fault,
    camera: &'static str,
    says: Answer,
    cause: &'static str,
) -> Case {
    Case { breaks: None, ..case(name, fault, camera, says, cause) }
}

/// The faults of a round are injected together, each at a different site or camera.
const ROUNDS: &[&[Case]] = &[
    &[
        lasting("recorder killed", Fault::Killed(1), "bar-1", BY_STANDBY, ""),
        lasting("recorder killed, no standby", Fault::Killed(2), "gym-1", No, "host_down"),
        lasting("line cut", Fault::Cut(3), "inn-1", Unknown, "no_contact"),
    ],
    &[
        lasting("hub restarted", Fault::HubRestarted, "well-1", BY_SITE, ""),
        still("and a recorder is dead", Fault::Killed(1), "bar-1", BY_STANDBY, ""),
        still("and another, without a standby", Fault::Killed(2), "gym-1", Unknown, "no_contact"),
        still("and a line is cut", Fault::Cut(3), "inn-1", Unknown, "no_contact"),
    ],
    &[
        case("recorder hangs", Fault::Hangs(1), "bar-1", BY_STANDBY, ""),
        case("recorder hangs, no standby", Fault::Hangs(2), "gym-1", Unknown, "no_contact"),
        case("clock two hours ahead", Fault::ClockAhead(3), "inn-1", BY_SITE, ""),
    ],
    &[
        case("recorder stopped", Fault::Stopped(1), "bar-1", BY_STANDBY, ""),
        case("recorder stopped, no standby", Fault::Stopped(2), "gym-1", No, "stopped"),
        case("certificate expired", Fault::Expired(3), "inn-1", BY_STANDBY, ""),
    ],
    &[
        case("standby given up while it records", Fault::Unprotected(1), "bar-1", No, "host_down"),
        case("disk full, no standby", Fault::DiskFull(2), "gym-1", No, "disk_full"),
        case("disk full", Fault::DiskFull(3), "inn-1", BY_STANDBY, ""),
    ],
    &[
        lasting("camera dead", Fault::CameraDead("dead-1"), "dead-1", No, "camera_down"),
        lasting("camera hangs", Fault::CameraHangs("hung-1"), "hung-1", No, "camera_down"),
        lasting("other password", Fault::OtherPassword("safe-1"), "safe-1", No, "camera_refused"),
        lasting("other address", Fault::OtherAddress("moved-1"), "moved-1", No, "camera_refused"),
        lasting("site given up while a standby records", Fault::Revoked(1), "bar-1", No, "revoked"),
        lasting("site without power", Fault::Dark(3), "inn-1", Unknown, "no_contact"),
    ],
];

#[test]
#[ignore = "long"]
fn camera_status_is_correct_under_every_fault() {
    play(&sites(), &STANDBY, |scene| {
        let mut installation = Installation::start(scene)?;
        let mut wrong = Vec::new();
        for round in ROUNDS {
            wrong.extend(play_round(&mut installation, round)?);
        }
        ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
        // Footage that doesn't fit on gym-1's full disk is in no recorder's files, but still reaches the hub.
        installation.observer.check(|camera, source, answer| {
            (camera, source, answer) == ("gym-1", Source::Coverage, Answer::Recorded)
        })
    });
}

fn play_round(installation: &mut Installation<'_>, round: &[Case]) -> anyhow::Result<Vec<String>> {
    for fault in round.iter().filter_map(|case| case.breaks) {
        installation.begin(fault)?;
    }
    installation.await_control(LASTS)?;
    installation.observer.await_answers(PATIENCE)?;
    let causes = installation.causes()?;
    let wrong = round.iter().flat_map(|case| wrong(installation, case, causes.get(case.camera)));
    let wrong = wrong.collect();
    for fault in round.iter().filter_map(|case| case.mends) {
        installation.end(fault)?;
    }
    if round.iter().any(|case| case.mends.is_some()) {
        installation.observer.await_answers(PATIENCE)?;
        let all_well = || Ok(CAMERAS.iter().all(|camera| is_well(installation, camera)));
        wait_until("everybody says that every site records", PATIENCE, all_well)?;
    }
    Ok(wrong)
}

/// Lists the deviations from a case's expectations.
fn wrong(installation: &Installation<'_>, case: &Case, cause: Option<&String>) -> Vec<String> {
    let (recorders, answers) = installation.observer.now(case.camera);
    let is_so = match case.says {
        Answer::By(recorder) => recorders.contains(&recorder),
        No => recorders.is_empty(),
        Answer::Recorded | Unknown => true,
    };
    let mut wrong = Vec::new();
    if !is_so {
        wrong.push(format!("it should be {:?}, and {recorders:?} record it", case.says));
    }
    for source in Source::ALL {
        let answer = answers.get(&source);
        // Footage that doesn't fit on a full disk is still sent, so the hub's timeline has it.
        let at_hub = source == Source::Coverage && case.cause == "disk_full";
        let accepted = |answer: Answer| answer.agrees_with(case.says) || at_hub && answer == Answer::Recorded;
        if !answer.copied().is_some_and(accepted) {
            wrong.push(format!("{source:?} said {answer:?}, not {:?}", case.says));
        }
    }
    let cause = cause.map_or("", String::as_str);
    if cause != case.cause {
        wrong.push(format!("the cause is `{cause}`, not `{}`", case.cause));
    }
    wrong.into_iter().map(|what| format!("{}: {}: {what}", case.name, case.camera)).collect()
}

fn is_well(installation: &Installation<'_>, camera: &str) -> bool {
    let (recorders, answers) = installation.observer.now(camera);
    recorders.contains(&Recorder::Site)
        && Source::ALL
            .iter()
            .all(|source| answers.get(source).is_some_and(|answer| answer.agrees_with(BY_SITE)))
}
