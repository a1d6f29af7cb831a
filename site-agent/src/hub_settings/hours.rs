//! Gives the cameras of the catalog the hub's hours of recording. Pure, but for looking up the time zone.

use catalog::settings::ExceptionReason::{InFile, Invalid};
use recorder::settings::Schedule;

use super::exceptions::Exceptions;
use super::guard::Guard;
use super::retention::RunningTime;
use crate::config::SiteConfig;

/// `config` must still have the machine's own time zone, since the hub's applies to hours only after their wait.
pub(super) fn layer(guard: &Guard, config: &mut SiteConfig, time: RunningTime, found: &mut Exceptions) {
    let wanted = guard.waiting_hours.as_ref().map_or(&guard.hours, |(wanted, _)| wanted);
    if let Some((_, since)) = guard.waiting_hours {
        let due = Some(since + config.fleet.shorten_after).filter(|due| time.now < *due);
        let when = if due.is_some() { "" } else { ", as soon as it permits that" };
        found.delayed(
            "hours",
            due.map(|due| time.epoch + due),
            format!("the hub narrows the hours of recording{when}"),
        );
    }
    for camera in config.cameras.iter_mut().filter(|_| !wanted.is_unstated()) {
        let id = Some(camera.id.as_str());
        let hours = if guard.hours.records_more_of(id, wanted) { &guard.hours } else { wanted };
        if config.fleet.stated.events.contains_key(&camera.id) {
            if wanted.of_camera(id) != "always" {
                found.add(
                    "hours",
                    InFile,
                    format!("site.toml defines {}, so only its hours apply, not the hub's", camera.id),
                );
            }
            continue;
        }
        // Standbys and partners get the zone by its name.
        let name = hours
            .zone
            .as_deref()
            .filter(|_| !config.fleet.stated.time_zone)
            .or(config.site.time_zone.iana_name());
        match name.and_then(input::zone::named) {
            Some(zone) => camera.schedule = Schedule::read(hours.of_camera(id), zone).ok().flatten(),
            None if hours.of_camera(id) == "always" => {}
            None => found.add(
                "hours",
                Invalid,
                format!("{} is recorded always: hours need a time_zone that the machine knows", camera.id),
            ),
        }
    }
}
