//! What follows from a site's report. Pure.

use decide::control::updates::{SiteOutcome, SiteResult, UpdateRecord};
use wire::SiteId;
use wire::proto::{UpdateReport, UpdateStage as Stage};

/// A site's words are kept in the control log.
const DETAIL_CHARS_MAX: usize = 500;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Ask again after a pause.
    Wait,
    SendPiece,
    AskForTurn,
    /// Unless something has begun to hinder it since it got the turn.
    Install,
    ReturnTurn,
    Stop,
    /// It keeps its turn, so a version that dies after its trial stops the update too.
    AwaitCameras,
    Conclude(SiteResult),
}

pub(super) fn detail(report: &UpdateReport) -> String {
    wire::text::plain(&report.detail).chars().take(DETAIL_CHARS_MAX).collect()
}

/// `update` must be no later than the order that `report` answers, or a turn could be taken from a site that has begun.
/// `awaits_cameras` says that the standby has them, and will return them by itself.
pub(super) fn next(
    update: &UpdateRecord,
    site: &SiteId,
    report: &UpdateReport,
    awaits_cameras: bool,
) -> Step {
    let conclude = |outcome| Step::Conclude(SiteResult { outcome, detail: detail(report) });
    let has_turn = update.installing.contains_key(site);
    match report.stage() {
        Stage::Updated if has_turn && awaits_cameras => Step::AwaitCameras,
        Stage::Updated => conclude(SiteOutcome::Updated),
        Stage::WentBack => conclude(SiteOutcome::WentBack),
        Stage::Refused => conclude(SiteOutcome::Refused),
        Stage::NoKey => conclude(SiteOutcome::NoKey),
        Stage::NotPackaged => conclude(SiteOutcome::NotPackaged),
        Stage::NoPackage => conclude(SiteOutcome::NoPackage),
        Stage::GoingBack if has_turn && update.stopped.is_none() => Step::Stop,
        Stage::GoingBack | Stage::Installing | Stage::Unspecified => Step::Wait,
        // In the remaining stages it hasn't begun to install.
        _ if update.has_vanished(site) => Step::Conclude(SiteResult {
            outcome: SiteOutcome::Skipped,
            detail: "it was away during its turn, and has installed nothing".to_owned(),
        }),
        Stage::Ready if has_turn && update.is_running() => Step::Install,
        _ if has_turn => Step::ReturnTurn,
        Stage::Ready => Step::AskForTurn,
        Stage::Downloading => Step::SendPiece,
        Stage::Waiting => Step::Wait,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// An update of `shop-1` with these members.
    fn step(members: &serde_json::Value, stage: Stage, awaits_cameras: bool) -> Step {
        let spec =
            json!({ "version": "1", "packages": [], "chosen": "", "at_once": 1, "by": "ada", "asked": 1 });
        let mut update =
            json!({ "spec": spec, "waiting": [], "installing": {}, "results": {}, "is_proven": false });
        update.as_object_mut().unwrap().extend(members.as_object().unwrap().clone());
        let (update, site) = (serde_json::from_value(update).unwrap(), SiteId::new("shop-1").unwrap());
        next(&update, &site, &UpdateReport { stage: stage.into(), ..Default::default() }, awaits_cameras)
    }

    fn steps(members: serde_json::Value) -> [Step; 5] {
        [Stage::Waiting, Stage::Downloading, Stage::Ready, Stage::Installing, Stage::GoingBack]
            .map(|stage| step(&members, stage, false))
    }

    #[test]
    fn a_site_that_has_installed_is_updated_only_once_it_has_its_cameras_back() {
        let (turn, no_turn) = (json!({ "installing": { "shop-1": 9 } }), json!({ "waiting": ["shop-1"] }));
        assert_eq!(step(&turn, Stage::Updated, true), Step::AwaitCameras);
        for (members, awaits_cameras) in [(&turn, false), (&no_turn, true)] {
            assert!(matches!(step(members, Stage::Updated, awaits_cameras), Step::Conclude(_)));
        }
    }

    #[test]
    fn a_site_installs_only_in_its_turn_and_keeps_that_only_once_it_has_begun() {
        use Step::{AskForTurn, Install, ReturnTurn, SendPiece, Stop, Wait};
        assert_eq!(steps(json!({ "waiting": ["shop-1"] })), [Wait, SendPiece, AskForTurn, Wait, Wait]);
        let turn = json!({ "shop-1": 9 });
        assert_eq!(steps(json!({ "installing": turn })), [ReturnTurn, ReturnTurn, Install, Wait, Stop]);
        let cancelled = steps(json!({ "installing": turn, "cancelled_by": "ada" }));
        assert_eq!(cancelled, [ReturnTurn, ReturnTurn, ReturnTurn, Wait, Stop]);
        let vanished = steps(json!({ "results": { "shop-1": { "outcome": "Vanished", "detail": "" } } }));
        assert_eq!(vanished.map(|step| matches!(step, Step::Conclude(_))), [true, true, true, false, false]);
    }
}
