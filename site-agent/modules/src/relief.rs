//! Lets one machine's modules go on in the video exactly where those of another have stopped.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use wire::{SiteId, UnixMicros};

use crate::feed::Fragment;

/// How far apart two machines may see the same keyframe.
pub(crate) const SAME_KEYFRAME: Duration = Duration::from_millis(300);
/// Of the video that is kept for a module that waits.
const KEPT_BYTES_MAX: usize = 32 << 20;

/// Shared by all clones.
#[derive(Clone, Default)]
pub struct Relief {
    held: watch::Sender<BTreeSet<String>>,
    watched_until: Arc<Mutex<BTreeMap<(SiteId, String), UnixMicros>>>,
}

impl Relief {
    /// The modules of these cameras of the machine's own site, and of no others, wait for a standby.
    pub fn hold(&self, cameras: BTreeSet<String>) {
        self.held.send_if_modified(|held| std::mem::replace(held, cameras) != *held);
    }

    pub(crate) fn held(&self) -> watch::Receiver<BTreeSet<String>> {
        self.held.subscribe()
    }

    /// How far a standby's modules have seen the camera's video.
    pub fn watched_until(&self, site: &SiteId, camera: &str) -> Option<UnixMicros> {
        self.watched_until.lock().get(&(site.clone(), camera.to_owned())).copied()
    }

    pub fn set_watched_until(&self, site: &SiteId, camera: &str, until: UnixMicros) {
        self.watched_until.lock().insert((site.clone(), camera.to_owned()), until);
    }
}

/// The video that arrives while a module waits. Pure.
#[derive(Default)]
pub(crate) struct KeptVideo(VecDeque<Fragment>);

impl KeptVideo {
    pub(crate) fn push(&mut self, fragment: Fragment) {
        self.0.push_back(fragment);
        while self.0.iter().map(Fragment::bytes).sum::<usize>() > KEPT_BYTES_MAX {
            self.0.pop_front();
        }
    }

    /// Whether the keyframe at which the standby has stopped is here, or can no longer come.
    pub(crate) fn reaches(&self, watched_until: UnixMicros) -> bool {
        let is_same = |kept: &Fragment| kept.is_key() && watched_until <= kept.start + SAME_KEYFRAME;
        self.0.iter().any(|kept| is_same(kept) || kept.end() > watched_until + SAME_KEYFRAME)
    }

    /// From the keyframe at which the standby has stopped. If it watched another stream, from the last one before.
    pub(crate) fn after(mut self, watched_until: Option<UnixMicros>) -> VecDeque<Fragment> {
        let Some(until) = watched_until else { return self.0 };
        let first = self.0.iter().rposition(|kept| kept.is_key() && kept.start <= until + SAME_KEYFRAME);
        self.0.split_off(first.unwrap_or(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::feed::tests::{at, fragment};

    #[test]
    fn a_module_begins_at_the_keyframe_before_which_the_standby_has_stopped() {
        let first = |until| {
            let mut kept = KeptVideo::default();
            (4..12).for_each(|second| kept.push(fragment(second)));
            kept.after(until).front().map(|first| first.start)
        };
        let latency = Duration::from_millis(80);
        assert_eq!(
            [at(8) + latency, at(8) - latency, at(10)].map(|until| first(Some(until))),
            [Some(at(8)); 3]
        );
        assert_eq!([None, Some(at(1))].map(first), [Some(at(4)); 2]);
    }

    #[test]
    fn a_short_fragment_just_before_that_keyframe_is_not_taken_for_it() {
        let mut kept = KeptVideo::default();
        (4..8).for_each(|second| kept.push(fragment(second)));
        let mut short = Fragment { start: at(8) - Duration::from_millis(100), ..fragment(7) };
        short.samples[0].duration = 9000;
        kept.push(short);
        assert!(!kept.reaches(at(8)), "that keyframe is still to come");
        assert!(kept.reaches(at(7)), "the standby has watched another stream");
        kept.push(fragment(8));
        assert!(kept.reaches(at(8)));
        assert_eq!(kept.after(Some(at(8)))[0].start, at(8));
    }
}
