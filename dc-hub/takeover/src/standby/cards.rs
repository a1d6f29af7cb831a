//! Fills the seconds of a takeover, and the standby's own gaps, from the cameras' cards, over the routes on which the standby records.

use std::sync::Arc;
use std::time::Duration;

use archive::Archive;
use archive::live::LiveSegments;
use decide::BootInstant;
use recorder::card::{CardContext, CardFiller, CardRole, Scope};
use recorder::recording::virtual_server::StreamStatuses;
use recorder::settings::{Camera, StandbyConfig};
use tokio::task::JoinSet;
use wire::{ReplicationMode, TimeRange, UnixMicros, clock};

/// What the site had recorded in this time before its last heartbeat may not have left it.
const UNSENT: Duration = Duration::from_secs(3);
/// How long the site is taken to have been silent, if this host hasn't heard it.
const SILENCE_ASSUMED: Duration = Duration::from_secs(10);
/// Nothing from longer before the takeover is fetched over the site's line. The site does that when it is back.
const REACH: Duration = Duration::from_secs(60);
/// The time that a card gets to write what it has recorded, and the standby to start all cameras.
const DELAY: Duration = Duration::from_secs(10);

/// The state of a site's standby.
pub(super) struct Takeover<'a> {
    /// With each camera on its chosen route.
    pub(super) config: Option<&'a Arc<StandbyConfig>>,
    pub(super) has_authority: bool,
    /// Of the present run.
    pub(super) statuses: Option<Arc<StreamStatuses>>,
    /// The last heartbeat of the site's own recorder.
    pub(super) home_beat: Option<BootInstant>,
}

pub(super) struct SiteCards {
    archive: Archive,
    live: Arc<LiveSegments>,
    filling: Option<Filling>,
    stopping: JoinSet<()>,
}

struct Filling {
    filler: CardFiller,
    statuses: Arc<StreamStatuses>,
}

impl SiteCards {
    pub(super) fn new(archive: Archive, live: Arc<LiveSegments>) -> Self {
        Self { archive, live, filling: None, stopping: JoinSet::new() }
    }

    /// Cards are only used while this host has authority.
    pub(super) fn update(&mut self, takeover: Takeover<'_>) {
        let Takeover { config: Some(config), has_authority: true, statuses: Some(statuses), home_beat } =
            takeover
        else {
            return self.stop();
        };
        if self.filling.as_ref().is_none_or(|filling| !Arc::ptr_eq(&filling.statuses, &statuses)) {
            self.stop();
            let filler = CardFiller::new(self.context(config, statuses.clone(), home_beat));
            self.filling = Some(Filling { filler, statuses });
        }
        // A card may hold any of the camera's streams.
        let may_leave_site =
            |camera: &&Camera| camera.streams.iter().all(|stream| stream.replicate != ReplicationMode::Never);
        if let Some(filling) = &mut self.filling {
            filling.filler.set_cameras(config.cameras.iter().filter(may_leave_site));
        }
    }

    fn context(
        &self,
        config: &StandbyConfig,
        statuses: Arc<StreamStatuses>,
        home_beat: Option<BootInstant>,
    ) -> CardContext {
        let (now, boot_us) = clock::wall_and_boot_time();
        let silence = home_beat.map_or(SILENCE_ASSUMED, |beat| BootInstant(boot_us).since(beat));
        let within = TimeRange::new(now - (silence + UNSENT + config.fragment).min(REACH), UnixMicros::MAX);
        CardContext {
            site: config.site.clone(),
            archive: self.archive.clone(),
            statuses,
            segment: config.segment,
            fragment: config.fragment,
            role: CardRole::Standby(self.live.clone()),
            scope: Box::new(move |_| Scope { within, ended_by: clock::wall() - DELAY }),
        }
    }

    fn stop(&mut self) {
        if let Some(filling) = self.filling.take() {
            self.stopping.spawn(filling.filler.stop());
        }
        while self.stopping.try_join_next().is_some() {}
    }

    /// What was fetched is committed when this returns.
    pub(super) async fn close(mut self) {
        self.stop();
        while self.stopping.join_next().await.is_some() {}
    }
}
