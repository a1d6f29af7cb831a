//! The site's side of a replication session.
//!
//! It sends entries (on the control stream, in order per ledger), live parts (one stream per ledger, while
//! they are recorded) and backlog (complete segments, without the parts that the hub already has). If live
//! parts are sent too slowly, they are dropped from the queue, and sent as backlog once their segment is
//! committed. Each stream's policy, as announced in Hello, decides whether and when footage is sent.
//!
//! `hub_messages` handles the hub's messages, and `thin_line` a line that can't carry everything.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::time::{Duration, Instant};

use super::backlog::{BacklogJobs, URGENT_MAX};
use super::ledger::Ledger;
use super::offering::{SettledOffers, state_of};
use super::settled::LedgerNameCodec;
use crate::chain::ChainHead;
use crate::entry::part_count;
use crate::id::{LedgerId, NameError, SegmentNumber, Seq, StreamId, VaultId};
use crate::policy::{ReplicationMode, SessionPolicies};
use crate::proto;
use crate::range::RangeSet;

pub use super::backlog::{Precedence, PreferredSegment};
pub use super::ledger_summary::{LedgerSummary, LivePart, OwnHead};
pub use super::owed::{NeedsNewOffer, OwedEntries};

/// The limits on what a [`SiteSession`] queues and sends at once.
#[derive(Clone, Debug)]
pub struct SiteSessionLimits {
    /// If the oldest queued live part is older than this, the queue is dropped, and its parts are sent as
    /// backlog.
    pub live_age_max: Duration,
    /// The number of backlog segments sent at the same time. The same number is allowed for segments that
    /// the hub requests.
    pub backlog_jobs: usize,
    pub entries_per_message: u64,
}

impl Default for SiteSessionLimits {
    fn default() -> Self {
        Self { live_age_max: Duration::from_secs(10), backlog_jobs: 8, entries_per_message: 512 }
    }
}

/// What the caller has to do.
#[derive(Clone, Debug, PartialEq)]
#[allow(clippy::large_enum_variant)] // one at a time, and sent at once
pub enum SiteAction {
    /// Send this on the control stream.
    Control(proto::SiteMessage),
    /// Read these entries and send them on the control stream. At pruned ones, call [`SiteSession::reach_pruned`].
    Entries { ledger: LedgerId, seqs: Range<u64> },
    /// Send the missing parts of this segment as backlog, then call [`SiteSession::backlog_sent`].
    Backlog {
        ledger: LedgerId,
        /// If this entry isn't a segment, there is nothing to send.
        seq: Seq,
        /// Whether the hub has requested the segment, which is then sent before other backlog.
        requested: bool,
    },
    /// Store that the vault has these entries, durably.
    Acked {
        ledger: LedgerId,
        seqs: RangeSet,
        /// If set, replace what was stored before: the vault has listed everything that it has.
        all: bool,
    },
    /// These are all entries of the ledger that the hub has received and not acknowledged; they replace the set that was reported
    /// before. They are no backlog while this connection lasts, and must not be deleted.
    Received { ledger: LedgerId, seqs: RangeSet },
    /// The hub has these parts of a segment. This serves only to measure the delay.
    TailAcked { ledger: LedgerId, segment: SegmentNumber, parts: RangeSet },
    /// The two sides have different entries in this ledger, or the hub has refused it. The ledger isn't sent any more, and an
    /// operator has to look at it.
    Quarantined { ledger: LedgerId, detail: String },
    /// The hub has refused the session.
    Refused(proto::Refuse),
}

/// How far a session has got in its handshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// The site waits for the hub's Welcome.
    Greeting,
    /// The site has offered its ledgers, and waits for the end of the hub's answer.
    Offering,
    /// The hub has answered the offer, so entries and footage are sent.
    Running,
}

/// The site's side of one connection. Every connection has a new session.
#[derive(Debug)]
pub struct SiteSession {
    pub(super) limits: SiteSessionLimits,
    pub(super) policies: SessionPolicies,
    /// The entries around events, whose footage is sent although their stream isn't sent as a whole.
    pub(super) owed: OwedEntries,
    /// Whether a transfer window for scheduled streams is open.
    pub(super) window: bool,
    pub(super) is_backlog_stopped: bool,
    pub(super) phase: Phase,
    /// The vault and its generation, as the hub's Welcome names them. Acknowledgements that name another don't count.
    pub(super) vault: Option<(VaultId, u64)>,
    /// Ledgers in which something may be left to exchange.
    pub(super) ledgers: BTreeMap<LedgerId, Ledger>,
    /// The ledgers that are believed to be equal at the hub, and are offered only as a digest.
    pub(super) settled: SettledOffers,
    pub(super) jobs: BacklogJobs,
    /// The actions that [`Self::poll_output`] has yet to return.
    pub(super) out: VecDeque<SiteAction>,
}

impl SiteSession {
    /// Begins a session and queues the Hello. The session obeys the policies that the Hello announces.
    pub fn new(hello: proto::Hello, ledgers: Vec<LedgerSummary>, limits: SiteSessionLimits) -> Self {
        Self::owing(hello, ledgers, OwedEntries::default(), limits)
    }

    /// Begins a session as [`Self::new`] does, for a site with streams that are sent around events. `owed` lists the entries around
    /// those events.
    pub fn owing(
        hello: proto::Hello,
        ledgers: Vec<LedgerSummary>,
        owed: OwedEntries,
        limits: SiteSessionLimits,
    ) -> Self {
        let policies = SessionPolicies::of_own_hello(&hello);
        let (others, settled) = SettledOffers::new(ledgers, &policies, &owed);
        let mut session = Self {
            limits,
            policies,
            owed,
            window: false,
            is_backlog_stopped: false,
            phase: Phase::Greeting,
            vault: None,
            ledgers: BTreeMap::new(),
            settled,
            jobs: BacklogJobs::default(),
            out: VecDeque::new(),
        };
        session.add_ledgers(others);
        // A hub refuses a session without the first, and a node of the previous release takes an absent one for false.
        let hello = proto::Hello { knows_received: true, knows_cards: true, knows_pruning: true, ..hello };
        session.send_control(proto::site_message::Kind::Hello(hello));
        session
    }

    /// Opens or closes the transfer window for scheduled streams.
    pub fn set_window(&mut self, open: bool) {
        self.window = open;
    }

    /// Stops or resumes the backlog. While it is stopped, only segments that the hub requests begin. Segments under way are
    /// finished.
    pub fn stop_backlog(&mut self, is_stopped: bool) {
        self.is_backlog_stopped = is_stopped;
    }

    /// Sets the order in which backlog is sent, for example to send first what retention will delete soon.
    /// Everything that isn't listed is sent afterwards.
    pub fn set_backlog_order(&mut self, order: impl IntoIterator<Item = (LedgerId, Seq)>) {
        self.jobs.set_backlog_order(order.into_iter().collect());
    }

    /// Sets the entries around events whose footage the site owes the hub. Within a connection, what was owed once stays owed.
    ///
    /// Returns [`NeedsNewOffer`] if footage is now owed of a ledger that this connection has offered only in the digest.
    pub fn set_owed(&mut self, owed: OwedEntries) -> Result<(), NeedsNewOffer> {
        let before = std::mem::replace(&mut self.owed, owed);
        let mut result = Ok(());
        for ledger in self.owed.changed_since(&before) {
            if let Some(view) = self.ledgers.get_mut(ledger) {
                let newly_owed = view.owe(self.owed.of(ledger));
                let latest: Vec<_> = newly_owed.values().rev().take(URGENT_MAX).collect();
                latest.into_iter().rev().for_each(|seq| self.jobs.send_soon(ledger, Seq(seq)));
            } else if self.settled.get(ledger).is_some_and(|facts| self.owed.has_unacked(facts)) {
                result = Err(NeedsNewOffer);
            }
        }
        result
    }

    /// Begins to track these ledgers individually, each with its policy and its owed entries.
    pub(super) fn add_ledgers(&mut self, ledgers: impl IntoIterator<Item = LedgerSummary>) {
        for facts in ledgers {
            let policy = self.policies.of(&facts.ledger);
            let mut view = Ledger::new(facts, policy);
            view.owe(self.owed.of(&view.facts.ledger));
            self.ledgers.insert(view.facts.ledger.clone(), view);
        }
    }

    /// Returns the next thing that the caller has to do, if any.
    pub fn poll_output(&mut self) -> Option<SiteAction> {
        match self.out.pop_front() {
            // Split only now, since a pruned range can be of any length.
            Some(SiteAction::Entries { ledger, seqs }) => {
                let end = seqs.end.min(seqs.start.saturating_add(self.limits.entries_per_message));
                if end < seqs.end {
                    self.out.push_front(SiteAction::Entries { ledger: ledger.clone(), seqs: end..seqs.end });
                }
                Some(SiteAction::Entries { ledger, seqs: seqs.start..end })
            }
            action => action.or_else(|| self.next_backlog()),
        }
    }

    /// Skips a pruned range, in which the next entries to send lie. The caller sends a `Pruned` in their place.
    pub fn reach_pruned(&mut self, ledger: &LedgerId, pruned: Range<u64>) {
        self.out.retain_mut(|action| match action {
            SiteAction::Entries { ledger: queued, seqs } if queued == ledger => {
                // Entries before the range are queued if the hub has asked for the ledger again.
                if seqs.start >= pruned.start {
                    seqs.start = seqs.start.max(pruned.end);
                }
                seqs.start < seqs.end
            }
            _ => true,
        });
        self.gone(ledger, &RangeSet::from(pruned));
    }

    /// Returns whether the hub has answered the offer completely.
    pub fn is_running(&self) -> bool {
        self.phase == Phase::Running
    }

    /// The number of committed entries that the vault hasn't acknowledged. If a stream's footage stays at
    /// the site, only requested and owed entries and those not sent yet count.
    pub fn unacked(&self) -> u64 {
        self.ledgers.values().map(|view| view.unacked().len()).sum()
    }

    /// The number of [`Self::unacked`] entries that the hub hasn't received either.
    pub fn unreceived(&self) -> u64 {
        self.ledgers.values().map(|view| view.unacked().difference(&view.received).len()).sum()
    }

    /// Returns, for each stream that owes entries around events, how many of them the hub hasn't received.
    pub fn owed_by_stream(&self) -> BTreeMap<StreamId, u64> {
        let mut streams = BTreeMap::new();
        for (ledger, view) in self.ledgers.iter().filter(|(_, view)| !view.owed.is_empty()) {
            *streams.entry(ledger.stream.clone()).or_default() += view.owed.difference(&view.received).len();
        }
        streams
    }

    /// Returns the entries whose footage the hub waits for, even if their stream isn't sent as a whole: those that it has
    /// requested, and those that are owed.
    pub fn awaited(&self) -> OwedEntries {
        let mut awaited = OwedEntries::default();
        for (ledger, view) in &self.ledgers {
            view.requested.iter().chain(view.owed.iter()).for_each(|seqs| awaited.insert(ledger, seqs));
        }
        awaited
    }

    /// Returns whether there is backlog to be sent now.
    pub fn has_backlog(&self) -> bool {
        !self.jobs.is_idle() || self.ledgers.values().any(|ledger| ledger.next_backlog(self.window).is_some())
    }

    /// A new ledger was opened. Calling it again for the same ledger has no effect.
    pub fn ledger_opened(&mut self, facts: LedgerSummary) {
        if self.ledgers.contains_key(&facts.ledger) || self.settled.contains(&facts.ledger) {
            return;
        }
        if self.phase != Phase::Greeting {
            let state = state_of(&facts, facts.ledger.to_proto());
            self.send_control(proto::site_message::Kind::Opened(proto::Opened { ledger: Some(state) }));
        }
        self.add_ledgers([facts]);
    }

    /// Queues a newly recorded part to be sent live, and returns whether it was queued. A queue that is too old is dropped.
    ///
    /// Of a stream that is sent around events, pass only the segments that are around an event. Of a partner's copy, pass only the
    /// segments that the hub needs now.
    pub fn part_recorded(&mut self, ledger: &LedgerId, part: LivePart) -> bool {
        let age_max = self.live_age_max();
        let Some(view) = self.ledgers.get_mut(ledger).filter(|view| !view.quarantined) else { return false };
        if !matches!(view.policy.replicate, ReplicationMode::Live | ReplicationMode::Events) {
            return false;
        }
        if view.sent_whole.contains(part.segment.0) {
            return false; // the segment has arrived, or is being sent as backlog
        }
        let parts = view.parts.entry(part.segment).or_default();
        if parts.contains(u64::from(part.part)) {
            return false; // the hub has it from an earlier connection, or it is being sent as backlog
        }
        // The queue is also limited before the hub has answered.
        if view.live.front().is_some_and(|front| part.since.saturating_duration_since(front.since) > age_max)
        {
            view.drop_live_queue();
            return false;
        }
        parts.insert_one(u64::from(part.part));
        view.live.push_back(part);
        true
    }

    /// An entry was committed. For a segment, `segment` is its number and the number of its parts. Calling
    /// it again for an entry that is already known is allowed.
    pub fn committed(
        &mut self,
        ledger: &LedgerId,
        seq: Seq,
        head: ChainHead,
        segment: Option<(SegmentNumber, u32)>,
    ) {
        let running = self.phase == Phase::Running;
        let Some(view) = self.ledgers.get_mut(ledger) else { return };
        if seq >= view.facts.next {
            view.facts.next = Seq(seq.0 + 1);
            view.facts.head = head;
        }
        match segment {
            None => view.sent.insert_one(seq.0),
            Some((number, count)) => {
                // The hub can't use the parts that it has without the others.
                if view.parts.contains_key(&number) {
                    view.owe(&RangeSet::from(seq.0..seq.0 + 1));
                }
                // A segment that stays at the site, or that the line has no room for, would never be removed from `view.seqs`.
                let is_left_out = self.jobs.is_thin && !view.parts.contains_key(&number);
                if !(view.policy.replicate.stays_at_site() || is_left_out) || view.owed.contains(seq.0) {
                    view.seqs.insert(number, seq);
                }
                let complete =
                    view.parts.get(&number).is_some_and(|parts| parts.contains_all(0..u64::from(count)));
                if complete || view.sent_whole.contains(number.0) {
                    view.sent.insert_one(seq.0);
                } else {
                    view.mark_unsent(seq);
                }
            }
        }
        if running {
            self.queue_entries(ledger);
        }
    }

    /// Footage was deleted at the site and can't be read any more. Queued live parts are in memory and are
    /// still sent.
    pub fn gone(&mut self, ledger: &LedgerId, seqs: &RangeSet) {
        let Some(view) = self.ledgers.get_mut(ledger) else {
            return self.settled.footage_deleted(ledger, seqs);
        };
        view.facts.gone = view.facts.gone.union(seqs);
        view.requested = view.requested.difference(seqs);
        view.owed = view.owed.difference(seqs);
        let numbers: Vec<_> =
            view.seqs.iter().filter(|(_, seq)| seqs.contains(seq.0)).map(|(number, _)| *number).collect();
        for number in numbers {
            view.seqs.remove(&number);
            view.parts.remove(&number);
            view.resends.remove(&number);
        }
    }

    /// Takes the oldest live part from a ledger's queue. A queue that is too old is dropped instead.
    pub fn next_live(&mut self, ledger: &LedgerId, now: Instant) -> Option<LivePart> {
        if self.phase != Phase::Running {
            return None;
        }
        let age_max = self.live_age_max();
        let view = self.ledgers.get_mut(ledger)?;
        let late = view.live.front().is_some_and(|part| now.saturating_duration_since(part.since) > age_max);
        if late {
            view.drop_live_queue();
        }
        view.live.pop_front()
    }

    /// A part from [`Self::next_live`] could not be sent. It will be sent as backlog.
    pub fn on_live_send_failed(&mut self, ledger: &LedgerId, part: &LivePart) {
        let Some(view) = self.ledgers.get_mut(ledger) else { return };
        view.live.push_front(*part);
        view.drop_live_queue();
    }

    /// Returns the parts of a committed segment that the hub still needs. They count as sent from now on.
    pub fn missing(&mut self, ledger: &LedgerId, segment: &proto::Segment) -> RangeSet {
        let number = SegmentNumber(segment.number);
        let known = |ledger: &LedgerId, number: SegmentNumber| {
            self.ledgers.get(ledger).and_then(|view| view.parts.get(&number)).cloned().unwrap_or_default()
        };
        let mut have = known(ledger, number);
        let Some(view) = self.ledgers.get(ledger) else { return RangeSet::new() };
        if view.sent_whole.contains(number.0) {
            return RangeSet::new();
        }
        // Parts sent under the segment's name before a crash count too, unless the hub has discarded the segment's parts.
        if !view.resends.contains_key(&number)
            && let Some((before, number)) = recovered_from(segment)
        {
            have = have.union(&known(&before, number));
        }
        let missing = RangeSet::from(0..u64::from(part_count(segment))).difference(&have);
        if let Some(view) = self.ledgers.get_mut(ledger) {
            match view.parts.get_mut(&number) {
                Some(parts) => *parts = parts.union(&missing),
                None => view.sent_whole.insert_one(number.0),
            }
        }
        missing
    }

    /// A backlog segment was sent, or there was nothing to send.
    pub fn backlog_sent(&mut self, ledger: &LedgerId, seq: Seq) {
        let Some(view) = self.ledgers.get_mut(ledger) else { return };
        self.jobs.done(view, seq.0);
        if view.send_again.contains(seq.0) {
            view.send_again.remove(seq.0..seq.0 + 1);
        } else {
            view.sent.insert_one(seq.0);
        }
    }

    pub(super) fn send_control(&mut self, kind: proto::site_message::Kind) {
        self.out.push_back(SiteAction::Control(proto::SiteMessage { kind: Some(kind) }));
    }

    pub(super) fn offer(&mut self, offers: Vec<proto::Offer>) {
        offers.into_iter().for_each(|offer| self.send_control(proto::site_message::Kind::Offer(offer)));
    }

    /// Queues the entries that weren't sent yet.
    pub(super) fn queue_entries(&mut self, ledger: &LedgerId) {
        let Some(view) = self.ledgers.get_mut(ledger).filter(|view| !view.quarantined) else { return };
        let end = view.facts.next.0;
        if view.entries_sent < end {
            self.out.push_back(SiteAction::Entries { ledger: ledger.clone(), seqs: view.entries_sent..end });
            view.entries_sent = end;
        }
    }

    fn next_backlog(&mut self) -> Option<SiteAction> {
        if self.phase != Phase::Running {
            return None;
        }
        let (ledger, seq, requested) = self.jobs.next(
            &mut self.ledgers,
            (self.limits.backlog_jobs, self.window),
            self.is_backlog_stopped,
        )?;
        Some(SiteAction::Backlog { ledger, seq: Seq(seq), requested })
    }
}

/// Returns the name that a recovered segment had before the crash.
pub fn recovered_from(segment: &proto::Segment) -> Option<(LedgerId, SegmentNumber)> {
    segment.recovered_from.as_ref().and_then(parse_segment_name)
}

/// Parses a segment's name in a message. Returns `None` if the name is invalid.
pub fn parse_segment_name(name: &proto::SegmentName) -> Option<(LedgerId, SegmentNumber)> {
    let ledger = proto::Ledger { origin: name.origin.clone(), stream: name.stream.clone() };
    LedgerId::from_proto(Some(&ledger)).ok().map(|ledger| (ledger, SegmentNumber(name.number)))
}

/// Returns the ids of the ledgers that a Have lists, in its order.
pub fn ledgers_in_have(have: &proto::Have) -> Result<Vec<LedgerId>, NameError> {
    let mut names = LedgerNameCodec::default();
    have.ledgers.iter().map(|listed| names.read(listed.ledger.as_ref())).collect()
}
