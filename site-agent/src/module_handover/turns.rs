//! When the modules of a camera wait for a standby, and whether its state replaces the site's. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use wire::UnixMicros;

/// How long modules wait after a start for the nodes to answer, and for a standby to stop. A connection over TCP, through a
/// proxy or to a busy hub takes several seconds.
const STANDBY_MAX: Duration = Duration::from_secs(10);

/// The latest answer on one stream.
pub(super) struct NodeAnswer {
    pub(super) node: String,
    pub(super) running: BTreeSet<String>,
    /// The node with authority, or empty.
    pub(super) standby: String,
}

/// A state that a standby has continued.
pub(super) struct Offer<'a> {
    pub(super) camera: &'a str,
    pub(super) module: &'a str,
    pub(super) at: UnixMicros,
    /// Set if the standby has just stopped the module.
    pub(super) ran_since: Option<UnixMicros>,
    /// The time of the site's own state.
    pub(super) own: Option<UnixMicros>,
}

#[derive(Clone, Copy)]
enum Turn {
    Waiting { since: Instant },
    Watching { since: UnixMicros },
}

pub(super) struct Turns {
    /// `None` once it is known whether a standby has run modules while the agent was down.
    started: Option<Instant>,
    /// By stream.
    answers: BTreeMap<usize, NodeAnswer>,
    /// The cameras that are being recorded.
    cameras: BTreeMap<String, Turn>,
    /// When the standby began whose state was last taken, by camera and module.
    taken: BTreeMap<(String, String), UnixMicros>,
}

impl Turns {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            started: Some(now),
            answers: BTreeMap::new(),
            cameras: BTreeMap::new(),
            taken: BTreeMap::new(),
        }
    }

    /// The time before, in which the agent has recovered its segments, doesn't count: no node could answer.
    pub(super) fn begin_asking(&mut self, now: Instant) {
        self.started = self.started.map(|_| now);
    }

    /// `None` when the stream has ended.
    pub(super) fn set_answer(&mut self, stream: usize, answer: Option<NodeAnswer>) {
        match answer {
            Some(answer) => self.answers.insert(stream, answer),
            None => self.answers.remove(&stream),
        };
    }

    pub(super) fn update(&mut self, now: Instant, wall: UnixMicros, recorded: &BTreeSet<String>) {
        let has_answered = |node: &String| self.answers.values().any(|answer| answer.node == *node);
        let is_complete =
            self.answers.values().all(|answer| answer.standby.is_empty() || has_answered(&answer.standby));
        let is_known = is_complete && !self.answers.is_empty();
        self.started.take_if(|started| is_known || now >= *started + STANDBY_MAX);
        self.cameras.retain(|camera, _| recorded.contains(camera));
        for camera in recorded {
            let is_busy = self.is_elsewhere(camera);
            let turn = self.cameras.entry(camera.clone()).or_insert(Turn::Waiting { since: now });
            if matches!(*turn, Turn::Waiting { since } if !is_busy || now >= since + STANDBY_MAX) {
                *turn = Turn::Watching { since: wall };
            }
        }
    }

    /// Modules that are running never stop for a standby: it stops for them.
    pub(super) fn waits(&self, camera: &str) -> bool {
        match self.cameras.get(camera) {
            Some(turn) => matches!(turn, Turn::Waiting { .. }),
            None => self.is_elsewhere(camera),
        }
    }

    fn is_elsewhere(&self, camera: &str) -> bool {
        self.started.is_some() || self.runs_at_standby(camera)
    }

    pub(super) fn runs_at_standby(&self, camera: &str) -> bool {
        self.answers.values().any(|answer| answer.running.contains(camera))
    }

    /// Times alone can't decide: a site that began without the hub has newer states that come from an older one. So the
    /// standby's state counts if it began while the site wasn't watching.
    pub(super) fn takes(&mut self, offer: &Offer<'_>) -> bool {
        let began = offer.ran_since.unwrap_or(offer.at);
        if matches!(self.cameras.get(offer.camera), Some(Turn::Watching { since }) if *since <= began) {
            return false;
        }
        if offer.ran_since.is_none() {
            return offer.own < Some(offer.at);
        }
        // The same again, or from an earlier standby that was paused.
        let taken = self.taken.entry((offer.camera.to_owned(), offer.module.to_owned())).or_default();
        let is_later = *taken < began;
        *taken = began.max(*taken);
        is_later || (offer.own < Some(offer.at) && self.waits(offer.camera))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Site {
        turns: Turns,
        start: Instant,
    }

    fn at(second: i64) -> UnixMicros {
        UnixMicros((1000 + second) * 1_000_000)
    }

    impl Site {
        fn start() -> Self {
            let start = wire::clock::now();
            Self { turns: Turns::new(start), start }
        }

        fn hears(&mut self, node: usize, standby: &str, running: &[&str]) {
            let running = running.iter().map(|camera| (*camera).to_owned()).collect();
            let answer = NodeAnswer { node: format!("hub-{node}"), running, standby: standby.to_owned() };
            self.turns.set_answer(node, Some(answer));
        }

        fn waits_at(&mut self, second: u8) -> bool {
            let now = self.start + Duration::from_secs(second.into());
            self.turns.update(now, at(second.into()), &["door".to_owned()].into());
            self.turns.waits("door")
        }

        fn takes(&mut self, ran_since: Option<i64>, made: i64, own: i64) -> bool {
            let (ran_since, own) = (ran_since.map(at), Some(at(own)));
            self.turns.takes(&Offer { camera: "door", module: "count", at: at(made), ran_since, own })
        }
    }

    #[test]
    fn a_returning_site_waits_until_the_standby_has_stopped() {
        let mut site = Site::start();
        site.hears(1, "hub-2", &[]);
        assert!(site.waits_at(4), "the standby itself has to answer");
        site.hears(2, "hub-2", &["door"]);
        assert!(site.waits_at(5));
        assert!(site.takes(Some(-60), 5, -62));
        site.hears(2, "hub-2", &[]);
        assert!(!site.waits_at(5));
    }

    #[test]
    fn a_slow_start_and_a_slow_connection_leave_the_standby_its_turn() {
        let mut site = Site::start();
        site.turns.begin_asking(site.start + Duration::from_secs(20));
        assert!(site.waits_at(26));
        site.hears(2, "hub-2", &["door"]);
        assert!(site.waits_at(31));
    }

    #[test]
    fn no_wait_is_without_an_end() {
        let mut alone = Site::start();
        assert_eq!([0, 9, 10].map(|second| alone.waits_at(second)), [true, true, false]);
        for (node, running) in [(1, &[][..]), (2, &["door"])] {
            let mut site = Site::start();
            site.hears(node, "hub-2", running);
            assert_eq!([0, 9, 10].map(|second| site.waits_at(second)), [true, true, false]);
        }
        let mut at_home = Site::start();
        at_home.hears(1, "", &[]);
        assert!(!at_home.waits_at(0));
    }

    #[test]
    fn a_site_that_began_without_the_hub_takes_the_standbys_state_once_although_its_own_is_newer() {
        let mut site = Site::start();
        assert!(!site.waits_at(10));
        site.hears(2, "hub-2", &["door"]);
        assert!(!site.waits_at(100));
        assert!(site.takes(Some(-60), 99, 100));
        assert!(!site.takes(Some(-60), 99, 101), "it is the same");
        assert!(!site.takes(Some(-90), 102, 101), "it is of the standby before");
    }

    #[test]
    fn a_site_that_has_watched_all_the_time_keeps_its_state() {
        let mut site = Site::start();
        assert!(!site.waits_at(10));
        assert!(!site.takes(Some(50), 99, 98));
        assert!(!site.takes(None, 99, 98));
    }

    #[test]
    fn a_state_that_a_node_has_only_kept_must_be_newer() {
        let mut site = Site::start();
        assert!(!site.takes(None, -70, -60));
        assert!(site.takes(None, -50, -60));
    }
}
