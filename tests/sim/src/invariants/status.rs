//! Invariant 9: a camera's reported status is never wrong for more than 10 s.
//!
//! Every second, each hub node's status for each camera is compared with the actual state of machines, cameras and
//! disks. "Unknown" is acceptable only while the node can't hear the site's recorder.

use std::time::Duration;

use decide::control::SiteRecord;
use decide::recording::{NoStandbyReason, NotRecordedReason, OutageCause, RecordedBy};

use crate::indices::{HubIx, SiteIx};
use crate::state::place::{Place, Session};
use crate::state::watched::Error;
use crate::time::secs;
use crate::violation::Invariant;
use crate::world::World;

/// How long a status may be wrong.
const WRONG_MAX: Duration = secs(10);

impl World {
    /// Compares every hub node's cached status with the actual state.
    pub fn check_reported_status(&mut self) {
        for site in self.site_ixs() {
            for camera in 0..self.stage.params.cameras {
                let by_site = self.is_recorded(site, camera, true);
                let by_standby = self.is_recorded(site, camera, false);
                for hub in self.hub_ixs().filter(|hub| self.is_responsive(*hub)).collect::<Vec<_>>() {
                    self.check_answer(hub, (site, camera), (by_site, by_standby));
                }
            }
        }
    }

    fn check_answer(
        &mut self,
        hub: HubIx,
        (site, camera): (SiteIx, usize),
        (by_site, by_standby): (bool, bool),
    ) {
        let Some(reported) = &self.watched.reported[hub.index()][site.index()] else {
            self.watched.wrong[hub.index()][site.index()][camera] = None;
            return;
        };
        let recorded = reported.get(&camera).cloned();
        let is_heard = self.can_connect(site, hub);
        let answers = &mut self.watched.answers;
        let (count, error) = match &recorded {
            Some(RecordedBy::Site) => (&mut answers.by_site, wrong_recorder(by_site, by_standby)),
            Some(RecordedBy::Standby(_)) => (&mut answers.by_standby, wrong_recorder(by_standby, by_site)),
            Some(RecordedBy::Nobody(why)) => {
                let is_by_site = by_site && (is_heard || !has_ended_unwatched(why));
                (&mut answers.no, (is_by_site || by_standby).then_some(Error::SomebodyRecords))
            }
            // An omitted camera counts as unknown.
            Some(RecordedBy::Unknown(_)) | None => {
                (&mut answers.unknown, is_heard.then_some(Error::SiteIsHeard))
            }
        };
        *count += 1;
        let now = self.stage.now;
        let wrong = &mut self.watched.wrong[hub.index()][site.index()][camera];
        *wrong = error.map(|error| match wrong {
            Some((before, since)) if *before == error => (error, *since),
            _ => (error, now),
        });
        if let Some((error, since)) = *wrong
            && now.since(since) > WRONG_MAX
        {
            let what = format!("h{} of {site} camera {camera} since {since}: {error:?}: {recorded:?}", hub.0);
            self.stage.violate(Invariant::Status, what);
        }
    }

    /// Whether the camera is being recorded by its site (`at_home`) or by a standby (otherwise).
    fn is_recorded(&self, site: SiteIx, camera: usize, at_home: bool) -> bool {
        let mut places = self.places.iter().filter(|place| place.site == site);
        places.any(|place| (site.node() == place.node) == at_home && self.records(place, camera))
    }

    /// Whether this place is recording the camera in a way that counts. Excludes a revoked machine, its replacement
    /// until it has registered, and a machine with an expired certificate, which the hub can't tell from a dead one.
    fn records(&self, place: &Place, camera: usize) -> bool {
        let (machine, own) = (self.stage.node(place.node), &self.sites[place.site.index()]);
        let at_home = place.site.node() == place.node;
        let known = self.newest_state().site(&self.names.sites[place.site.index()]);
        let trusts = |site: &SiteRecord| site.trusts(own.certificate) && site.trusts(site.certificate);
        let trusted = !at_home || own.expired == 0 && known.is_none_or(trusts);
        let reached = at_home || self.stage.net.flows(place.node, place.site.node());
        let films = own.cameras[camera].delivers_video();
        let session = place.run.iter().flat_map(|run| &run.streams).any(|stream| {
            let began = |on: &Session| on.since <= self.stage.now && on.resets == own.cameras[camera].resets;
            stream.camera == camera && stream.on.as_ref().is_some_and(began)
        });
        let writes = place.archive.disk.trouble.is_none();
        machine.up && !machine.paused && trusted && reached && films && session && writes
    }
}

/// Nobody probes the cameras of a site without a standby. So no node can tell a recorder that stays down from one that has started
/// again behind a broken line.
fn has_ended_unwatched(why: &NotRecordedReason) -> bool {
    why.standby == NoStandbyReason::TierNone
        && matches!(why.cause, OutageCause::HostDown | OutageCause::Stopped)
}

fn wrong_recorder(records: bool, another: bool) -> Option<Error> {
    match (records, another) {
        (true, _) => None,
        (false, true) => Some(Error::AnotherRecords),
        (false, false) => Some(Error::NobodyRecords),
    }
}
