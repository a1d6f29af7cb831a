//! Ends drills when their time has passed.
//!
//! A new leader ends running drills: something has really failed. A site that is disconnected by its drill
//! can't be told and comes back when the time has passed.

use std::time::Duration;

use super::{Leader, Proposals, SiteView};
use crate::authority::AuthorityState;
use crate::control::{ControlCommand, DrillKind};
use crate::quorum::retry::ProposalKind;

/// A camera can miss a probe while it closes the session of the recorder that the drill has stopped.
const CAMERA_SILENCE_MAX: Duration = Duration::from_secs(3);

impl Leader {
    /// Ends the simulated failure when its time has passed or it would only lose footage. Closes the drill
    /// once the site has its authority back, or the time for that has passed.
    pub(super) fn advance_drill(&self, look: &SiteView<'_>, says: &mut Proposals<'_>) {
        let (Some(drill), Some(known)) = (&look.site.drill, look.watched.drill) else { return };
        let (site, index) = (look.name.clone(), drill.index);
        let Some(over) = known.failure_ended.filter(|_| drill.failure_over) else {
            let of_another =
                drill.begun.is_some_and(|begun| begun.term != self.term) && !drill.is_site_disconnected();
            if of_another
                || look.now.since(known.started) >= drill.order.length
                || look.nobody_can_take_over()
            {
                says.propose(look.name, ProposalKind::Drill, || ControlCommand::EndSimulatedFailure {
                    site,
                    drill: index,
                    by: None,
                });
            }
            return;
        };
        let settings = &look.watch.settings;
        let limit = if look.is_home_recording() { settings.drill_return_max } else { settings.drill_grace };
        let home = look.site.authority == AuthorityState::Home && look.is_home_recording();
        if home || look.now.since(over) >= limit {
            says.propose(look.name, ProposalKind::Drill, || ControlCommand::FinishDrill {
                site,
                drill: index,
            });
        }
    }
}

impl SiteView<'_> {
    /// Whether the drill has really stopped the recorder, while no camera answers the standby: nobody would
    /// record.
    fn nobody_can_take_over(&self) -> bool {
        let order = self.site.drill.as_ref().map(|drill| &drill.order);
        let real = order.is_some_and(|order| order.kind == DrillKind::Recorder && !order.shadow);
        real && !self.site.is_taken_over()
            && !self.watched.home.camera_answered_within(self.now, CAMERA_SILENCE_MAX)
    }

    /// Whether a drill has ended, so that the site gets its authority back without waiting.
    pub(super) fn drill_is_over(&self) -> bool {
        let over = self.site.drill.as_ref().is_some_and(|drill| drill.failure_over);
        over && !self.site.pinned && self.site.planned_outage.is_none()
    }
}
