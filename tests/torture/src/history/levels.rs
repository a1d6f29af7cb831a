//! Which retention must apply after it was set at several levels. Pure, and written from the guide alone.

use super::model::{DAY, SLACK, Time};
use super::plan::{Level, SITES};

/// The age of footage that is kept until the disk is full.
pub(super) const UNLIMITED: Time = Time::MAX;

/// What one level says about the age.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Stated {
    #[default]
    Nothing,
    Age(Time),
    /// A request had no clear answer, or a cancellation has put back what the guide doesn't spell out.
    Unknown,
}

/// The ages that a camera's retention may have, with both ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Allowed {
    pub(super) least: Time,
    pub(super) most: Time,
}

/// The place of a copy of a site's footage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    Hub,
    Site,
}

/// The levels of one copy of one site's footage. The first that states an age wins.
#[derive(Clone, Copy, Default)]
struct Layers {
    camera: Stated,
    site: Stated,
    /// Stays empty at the hub, where a profile writes the site's rule.
    profile: Stated,
    default: Stated,
    /// When a request last concerned it.
    changed: Time,
    /// The least age before that request.
    earlier: Time,
    /// The age that a cancellation has promised. It holds until the next request that concerns the copy.
    promised: Time,
}

pub(super) struct Levels {
    at_hub: [Layers; SITES],
    at_site: [Layers; SITES],
    /// The age in the nodes' files.
    configured: Time,
    is_removed: [bool; SITES],
    /// Whether a command has ever given the site a rule of its own at the hub.
    has_own_rule: [bool; SITES],
    has_profile: bool,
    has_cancelled: bool,
    /// Whether any request has asked for an age that finds footage to delete.
    pub(super) has_asked_to_delete: bool,
}

impl Levels {
    pub(super) fn new(configured: Time) -> Self {
        Self {
            at_hub: Default::default(),
            at_site: Default::default(),
            configured,
            is_removed: [false; SITES],
            has_own_rule: [false; SITES],
            has_profile: false,
            has_cancelled: false,
            has_asked_to_delete: false,
        }
    }

    fn copy(&self, site: usize, place: Place) -> &Layers {
        if place == Place::Hub { &self.at_hub[site] } else { &self.at_site[site] }
    }

    fn copy_mut(&mut self, site: usize, place: Place) -> &mut Layers {
        if place == Place::Hub { &mut self.at_hub[site] } else { &mut self.at_site[site] }
    }

    pub(super) fn allowed(&self, site: usize, place: Place) -> Allowed {
        let copy = self.copy(site, place);
        let levels = [copy.camera, copy.site, copy.profile, copy.default];
        let age = match levels.into_iter().find(|stated| *stated != Stated::Nothing) {
            Some(Stated::Age(age)) => age,
            Some(_) => {
                let least = if self.has_asked_to_delete { 0 } else { DAY };
                return Allowed { least: copy.promised.max(least), most: UNLIMITED };
            }
            None if place == Place::Hub => self.configured,
            None => UNLIMITED,
        };
        Allowed { least: age, most: age }
    }

    pub(super) fn changed(&self, site: usize, place: Place) -> Time {
        self.copy(site, place).changed
    }

    /// Follows a request. `stated` is [`Stated::Unknown`] if it had no clear answer.
    ///
    /// A profile replaces a site's own rule at the hub unless a plan has made that the site's own setting. So there the answer counts,
    /// and `announced` has the sites for which it names a new rule.
    pub(super) fn set(&mut self, level: Level, stated: Stated, announced: &[usize], now: Time) {
        if let Level::SiteAtHub(site) = level {
            self.has_own_rule[site] = true;
        }
        let in_service = Vec::from_iter((0..SITES).filter(|site| !self.is_removed[*site]));
        // Sites for which something was cancelled have settings of their own, which the command names.
        let unless_cancelled = if self.has_cancelled { Stated::Unknown } else { stated };
        match level {
            Level::Default => (0..SITES).for_each(|site| self.touch(site, Place::Hub, now).default = stated),
            Level::Everywhere => {
                for site in 0..SITES {
                    self.touch(site, Place::Hub, now).default = unless_cancelled;
                    self.touch(site, Place::Site, now).default = unless_cancelled;
                }
            }
            Level::Profile => {
                self.has_profile = true;
                for site in in_service {
                    if !self.has_own_rule[site] || announced.contains(&site) || stated == Stated::Unknown {
                        self.touch(site, Place::Hub, now).site = unless_cancelled;
                    }
                    self.touch(site, Place::Site, now).profile = stated;
                }
            }
            // Without its rule, the site's next plan may give it that of its profile.
            Level::SiteAtHub(site) if stated == Stated::Nothing && self.has_profile => {
                self.touch(site, Place::Hub, now).site = Stated::Unknown;
            }
            Level::SiteAtHub(site) => self.touch(site, Place::Hub, now).site = stated,
            Level::CameraAtHub(site) => self.touch(site, Place::Hub, now).camera = stated,
            Level::SiteItself(site) => self.touch_by_file(site, now).site = stated,
            Level::CameraAtSite(site) => self.touch_by_file(site, now).camera = stated,
        }
    }

    /// A fleet file that describes a site also gives it its profiles again, which may ask for what was cancelled.
    fn touch_by_file(&mut self, site: usize, now: Time) -> &mut Layers {
        if self.has_cancelled && self.has_profile {
            self.touch(site, Place::Hub, now).site = Stated::Unknown;
        }
        self.touch(site, Place::Site, now)
    }

    fn touch(&mut self, site: usize, place: Place, now: Time) -> &mut Layers {
        let earlier = self.allowed(site, place).least;
        let copy = self.copy_mut(site, place);
        *copy = Layers { changed: now, earlier, promised: 0, ..*copy };
        copy
    }

    /// Follows a cancellation of all that waits. A change waits for `wait`, and is through after `through`.
    pub(super) fn cancel(&mut self, now: Time, wait: Time, through: Time) {
        self.has_cancelled = true;
        for copy in self.at_hub.iter_mut().chain(&mut self.at_site) {
            if now - copy.changed > through {
                continue;
            }
            for level in [&mut copy.camera, &mut copy.profile, &mut copy.default] {
                *level = Stated::Unknown;
            }
            copy.site = Stated::Unknown;
            if now - copy.changed < wait - 2 * SLACK {
                copy.promised = copy.promised.max(copy.earlier);
            }
            copy.changed = now;
        }
    }

    /// A new machine hears of its settings only now, and they may have to wait.
    pub(super) fn note_new_machine(&mut self, site: usize, now: Time) {
        for place in [Place::Hub, Place::Site] {
            let copy = self.copy_mut(site, place);
            *copy = Layers { changed: now, earlier: 0, ..*copy };
        }
    }

    pub(super) fn remove(&mut self, site: usize) {
        self.is_removed[site] = true;
    }
}

#[cfg(test)]
mod tests {
    use super::super::model::SECOND;
    use super::*;

    fn days(levels: &Levels, site: usize, place: Place) -> [Time; 2] {
        let Allowed { least, most } = levels.allowed(site, place);
        [least, most].map(|age| if age == UNLIMITED { age } else { age / DAY })
    }

    #[test]
    fn the_most_specific_level_wins_and_a_removed_site_still_inherits_the_default() {
        let mut levels = Levels::new(30 * DAY);
        levels.remove(2);
        levels.set(Level::Everywhere, Stated::Age(10 * DAY), &[], 1);
        levels.set(Level::Default, Stated::Age(90 * DAY), &[], 2);
        assert_eq!([days(&levels, 0, Place::Hub), days(&levels, 0, Place::Site)], [[90; 2], [10; 2]]);
        levels.set(Level::CameraAtHub(1), Stated::Age(20 * DAY), &[], 3);
        levels.set(Level::Profile, Stated::Age(40 * DAY), &[], 4);
        assert_eq!([0, 1, 2].map(|site| days(&levels, site, Place::Hub)), [[40; 2], [20; 2], [90; 2]]);
    }

    #[test]
    fn a_cancellation_promises_the_earlier_age_until_the_next_request() {
        let mut levels = Levels::new(30 * DAY);
        levels.set(Level::Profile, Stated::Age(10 * DAY), &[], 100 * SECOND);
        levels.cancel(105 * SECOND, 30 * SECOND, 50 * SECOND);
        assert_eq!(days(&levels, 0, Place::Hub), [30, UNLIMITED]);
        assert_eq!(days(&levels, 0, Place::Site), [UNLIMITED; 2]);
        levels.set(Level::CameraAtHub(0), Stated::Age(20 * DAY), &[], 110 * SECOND);
        assert_eq!(days(&levels, 0, Place::Hub), [20; 2]);
    }
}
