//! Missing footage of all cameras, and the outages that it comes from.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::{SiteId, UnixMicros};

use crate::names::SiteNames;
use crate::period::Period;

/// Gaps from one cause start and end within this time of each other: each camera loses up to a segment, and
/// reconnects on its own.
const SAME_CAUSE: Duration = Duration::from_secs(15);

/// What is missing in a range of time.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Gaps {
    #[serde(flatten)]
    pub range: Period,
    /// The number of cameras that were searched.
    pub cameras: usize,
    /// The 5,000 worst: those that go on first, then the longest.
    pub gaps: Vec<Gap>,
    /// How many are left out.
    pub gaps_more: usize,
    /// Times of which nothing is known yet, for example because the site isn't connected.
    pub unknown: Vec<Gap>,
    pub unknown_more: usize,
    /// The listed gaps and unknown times, grouped by outage. Those that go on first, then the longest.
    #[serde(default)]
    #[schema(required = true)]
    pub incidents: Vec<Incident>,
    /// Streams that weren't configured to be recorded in the whole range.
    pub not_scheduled: Vec<Unscheduled>,
    /// Sites that weren't searched, and why: the store's index isn't read yet. Time on a hub node that is down is listed under `unknown`.
    #[schema(value_type = BTreeMap<String, String>)]
    pub not_kept_here: BTreeMap<SiteId, String>,
    pub missing_s: f64,
    /// The number of gaps without a known cause.
    pub unexplained: usize,
    pub unexplained_s: f64,
    /// The number of gaps shorter than `min_ms`.
    pub shorter: usize,
    pub shorter_s: f64,
    /// Footage that was deleted because of its age.
    pub expired_s: f64,
    /// What would be missing without the cameras' cards.
    #[serde(default)]
    pub from_card_s: f64,
    /// What would be missing without the site's partner.
    #[serde(default)]
    pub from_partner_s: f64,
    /// Of the sites in `gaps` and `unknown` that have any.
    #[serde(default)]
    pub names: BTreeMap<String, SiteNames>,
}

/// A time in which a camera wasn't recorded.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Gap {
    #[serde(flatten)]
    pub period: Period,
    #[schema(value_type = String)]
    pub site: SiteId,
    pub camera: String,
    pub stream: String,
    pub cause: Option<String>,
    pub detail: String,
    /// Whether nothing was recorded since.
    pub ongoing: bool,
    /// Another stream of the camera that was recorded meanwhile.
    pub recorded_instead: Option<String>,
}

/// A stream that nobody was to record.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Unscheduled {
    #[schema(value_type = String)]
    pub site: SiteId,
    pub camera: String,
    pub stream: String,
    pub detail: String,
}

/// What one outage has left in the cameras of a site: gaps with the same cause at about the same time.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Incident {
    /// The earliest start and the latest end of its gaps: Unix time in microseconds.
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    /// It isn't known yet whether the cameras were recorded.
    pub unknown: bool,
    /// Positions in the answer's `gaps`, or in its `unknown` if this is unknown. One for each stream, the earliest first.
    pub gaps: Vec<usize>,
}

impl Gap {
    pub fn length(&self) -> Duration {
        self.period.to_us.since(self.period.from_us)
    }
}

impl Gaps {
    pub fn of<'a>(&'a self, incident: &'a Incident) -> impl Iterator<Item = &'a Gap> + Clone {
        let list = if incident.unknown { &self.unknown } else { &self.gaps };
        incident.gaps.iter().filter_map(|position| list.get(*position))
    }

    /// Derives the incidents from the other members.
    #[must_use]
    pub fn grouped(self) -> Self {
        let mut incidents = group(&self.gaps, false);
        incidents.extend(group(&self.unknown, true));
        incidents.sort_by_cached_key(|incident| {
            let (gaps, count) = (self.of(incident), incident.gaps.len());
            let (is_over, longest) =
                (gaps.clone().all(|gap| !gap.ongoing), gaps.clone().map(Gap::length).max());
            (
                is_over,
                Reverse(longest),
                Reverse(count),
                gaps.map(|gap| gap.site.clone()).next(),
                incident.from_us,
            )
        });
        Self { incidents, ..self }
    }
}

fn group(list: &[Gap], unknown: bool) -> Vec<Incident> {
    let mut gaps = Vec::from_iter(list.iter().enumerate());
    gaps.sort_by_key(|(_, gap)| (&gap.site, gap.period.from_us));
    let mut incidents: Vec<Incident> = Vec::new();
    for (position, gap) in gaps {
        let Period { from_us, to_us, .. } = gap.period;
        let is_near =
            |one: UnixMicros, other: UnixMicros| one.since(other).max(other.since(one)) <= SAME_CAUSE;
        let is_alike = |other: &Gap| {
            (&other.cause, other.ongoing, &other.recorded_instead)
                == (&gap.cause, gap.ongoing, &gap.recorded_instead)
                && (&other.camera, &other.stream) != (&gap.camera, &gap.stream)
        };
        let same = incidents
            .iter_mut()
            .rev()
            .take_while(|one| list[one.gaps[0]].site == gap.site && is_near(one.from_us, from_us))
            .find(|one| is_near(one.to_us, to_us) && one.gaps.iter().all(|other| is_alike(&list[*other])));
        match same {
            Some(incident) => {
                incident.gaps.push(position);
                incident.to_us = incident.to_us.max(to_us);
            }
            None => incidents.push(Incident { from_us, to_us, unknown, gaps: vec![position] }),
        }
    }
    incidents
}

#[cfg(test)]
mod tests {
    use super::*;

    fn gap(camera: &str, from_s: i64, to_s: i64) -> Gap {
        Gap {
            period: Period::new(UnixMicros(from_s * 1_000_000), UnixMicros(to_s * 1_000_000)),
            site: SiteId::new("shop-1").unwrap(),
            camera: camera.to_owned(),
            stream: "main".to_owned(),
            cause: Some("host_down".to_owned()),
            detail: String::new(),
            ongoing: false,
            recorded_instead: None,
        }
    }

    fn camera_down(gap: Gap) -> Gap {
        Gap { cause: Some("camera_down".to_owned()), ..gap }
    }

    /// The cameras of each incident.
    fn incidents(gaps: &[Gap], unknown: &[Gap]) -> Vec<String> {
        let all = Gaps { gaps: gaps.to_vec(), unknown: unknown.to_vec(), ..Gaps::default() }.grouped();
        let cameras =
            |incident| all.of(incident).map(|gap| gap.camera.as_str()).collect::<Vec<_>>().join(",");
        all.incidents.iter().map(cameras).collect()
    }

    #[test]
    fn only_gaps_of_the_same_site_cause_and_time_are_one_incident() {
        let door = || gap("door", 0, 2);
        assert_eq!(incidents(&[gap("till", 0, 2), gap("door", 0, 3)], &[]), ["till,door"]);
        for other in [
            gap("till", 0, 2),
            gap("door", 0, 60),
            camera_down(door()),
            Gap { site: SiteId::new("shop-2").unwrap(), ..door() },
            Gap { ongoing: true, ..door() },
            Gap { recorded_instead: Some("sub".to_owned()), ..door() },
        ] {
            assert_eq!(incidents(&[gap("till", 0, 2), other], &[]).len(), 2);
        }
    }

    #[test]
    fn gaps_of_one_outage_are_one_incident() {
        let gaps = [gap("b", 11, 14), gap("a", 10, 13), camera_down(gap("c", 11, 13)), gap("a", 50, 60)];
        assert_eq!(incidents(&gaps, &[]), ["a", "a,b", "c"]);
    }

    #[test]
    fn cameras_may_stop_a_segment_apart_and_what_goes_on_comes_first() {
        let gaps = [gap("a", 100, 160), gap("b", 103, 161), gap("c", 108, 163), gap("d", 116, 160)];
        let unknown = Gap { cause: None, ongoing: true, ..gap("e", 3590, 3600) };
        assert_eq!(incidents(&gaps, &[unknown]), ["e", "a,b,c", "d"]);
    }
}
