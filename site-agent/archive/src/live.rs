//! Passes parts on while they are recorded, in memory: to the connection to the hub, and to viewers.
//!
//! The parts of each stream's open segment are kept, so that a new subscriber starts with the header and
//! the latest keyframe, even if that is in an earlier segment. A stream can have two recorders at the same time (its own and a standby), each with
//! its own open segment. Queues are limited: a slow subscriber loses parts and receives an error
//! ([`RecvError::Lagged`]), but recording never waits. Fragments that can be read from their segment's file leave the
//! memory at the next keyframe, or sooner if keyframes are rare. A viewer never starts with fragments from before a silence of
//! their recorder, since they are no longer live, and not every viewer may see the past.
//!
//! At a hub, the memory for open segments is limited ([`LiveSegments::bounded`]). If it is exceeded, the site that
//! uses the most loses its longest open segment, and new viewers of that stream have to wait for the next
//! one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::broadcast;
pub use tokio::sync::broadcast::error::RecvError;
use wire::{LedgerId, SegmentNumber, SiteId, StreamId, UnixMicros};

use crate::WrittenPart;
use crate::hub_copies::HubCopies;
use crate::previews::SitePreviews;

/// The queue of a subscriber of one stream: about a minute.
const FOLLOWER_PARTS: usize = 64;
/// The queue of a subscriber of all streams.
const TAP_PARTS: usize = 4096;
/// If another recorder of the same stream is active, a recorder without parts for this time counts as
/// stopped.
const GONE_AFTER: Duration = Duration::from_secs(30);
/// A recorder is silent if its next part is overdue by this time.
const SILENT_AFTER: Duration = Duration::from_secs(4);
/// Limits what a site can claim about the length of its fragments.
const FRAGMENT_MAX: Duration = Duration::from_secs(10);
/// Larger open segments aren't kept: a new subscriber waits for the next one.
const OPEN_BYTES_MAX: usize = 64 << 20;
/// The fragments since a keyframe outlast their segment if they cover this much time, since the next segment may continue them.
const LEAD_IN_MIN: Duration = Duration::from_secs(media::KEYFRAME_PATIENCE.as_secs() / 2);
/// If a keyframe is older than this, new viewers read it and what follows from the disk. So with usual cameras they need no disk.
const GROUP_IN_MEMORY_MAX: Duration = Duration::from_secs(10);
/// A new viewer waits this long for the disk, and then for the next keyframe.
const LOAD_TIMEOUT: Duration = Duration::from_secs(3);
/// The number of recorders per stream. There are two while a standby is active, and more after restarts.
const RECORDERS_MAX: usize = 8;

/// A part of a segment that was just recorded (at a site) or synced to the journal (at a hub).
#[derive(Clone, Debug)]
pub struct LivePart {
    pub site: SiteId,
    pub ledger: LedgerId,
    pub segment: SegmentNumber,
    /// 0 for the header, n for the nth fragment.
    pub part: u32,
    /// As in the segment's file.
    pub data: Bytes,
    /// BLAKE3 of the file up to the end of this part.
    pub running_hash: [u8; 32],
    /// The arrival of its first frame at the site. For the header: of the segment's first frame.
    pub start: UnixMicros,
    /// The end of the recording so far.
    pub end: UnixMicros,
    /// Does it begin with a keyframe?
    pub key: bool,
    /// See [`media::SegmentPart::continues`]. It is only known where the part was recorded, and false at a hub.
    pub continues: bool,
    /// When its first frame arrived (at a site) or when it was synced (at a hub), by the monotonic clock. For a part that
    /// the site couldn't write, when that became clear.
    pub since: Instant,
}

/// A part of an open segment, whose bytes may be in its file only.
#[derive(Clone, Debug)]
pub struct KeptPart {
    /// Without `data` if it has left the memory.
    part: Arc<LivePart>,
    written: Option<WrittenPart>,
    /// The length of its data, wherever that is.
    bytes: usize,
}

impl KeptPart {
    fn new(part: Arc<LivePart>, written: Option<WrittenPart>) -> Self {
        Self { bytes: part.data.len(), part, written }
    }

    /// Its `data` may be missing.
    pub fn description(&self) -> &LivePart {
        &self.part
    }

    /// May block. `None` if the file can't be read.
    pub fn load(self) -> Option<Arc<LivePart>> {
        match (self.in_memory(), &self.written) {
            (None, Some(written)) => {
                Some(Arc::new(LivePart { data: written.read().ok()?, ..LivePart::clone(&self.part) }))
            }
            (part, _) => part,
        }
    }

    fn in_memory(&self) -> Option<Arc<LivePart>> {
        (self.written.is_none() || !self.part.data.is_empty()).then(|| self.part.clone())
    }

    fn leave_memory(&mut self) {
        if self.part.part > 0 && self.written.is_some() && !self.part.data.is_empty() {
            self.part = Arc::new(LivePart { data: Bytes::new(), ..LivePart::clone(&self.part) });
        }
    }
}

/// Returns the parts with their data. If a recorder's fragments can't all be read in time, only its header is returned, since
/// the others couldn't be decoded.
pub async fn load_for_viewer(kept: Vec<KeptPart>) -> Vec<Arc<LivePart>> {
    let mut loaded = Vec::from_iter(kept.iter().map(KeptPart::in_memory));
    if loaded.iter().any(Option::is_none) {
        let wanted = kept.clone();
        let reading =
            tokio::task::spawn_blocking(move || Vec::from_iter(wanted.into_iter().map(KeptPart::load)));
        if let Ok(Ok(read)) = tokio::time::timeout(LOAD_TIMEOUT, reading).await {
            loaded = read;
        }
    }
    let missing = kept.iter().zip(&loaded).filter(|(_, part)| part.is_none());
    let incomplete = BTreeSet::from_iter(missing.map(|(kept, _)| &kept.part.ledger));
    loaded.into_iter().flatten().filter(|part| part.part == 0 || !incomplete.contains(&part.ledger)).collect()
}

#[derive(Debug)]
struct Feed {
    /// The open segment of each recorder; the one updated last is at the end.
    open: Vec<Open>,
    followers: broadcast::Sender<Arc<LivePart>>,
}

/// The parts of a recorder's open segment. Empty if it was too large.
#[derive(Debug)]
struct Open {
    ledger: LedgerId,
    segment: SegmentNumber,
    parts: Vec<KeptPart>,
    bytes: usize,
    /// What viewers need of earlier segments, until this one has a keyframe.
    lead_in: Option<LeadIn>,
    /// The segment was too large: nothing more of it is kept.
    dropped: bool,
    heard: Instant,
}

/// The fragments of closed segments from the latest keyframe on.
#[derive(Debug)]
struct LeadIn {
    header: Bytes,
    fragments: Vec<KeptPart>,
    bytes: usize,
}

/// The open segments of all streams.
#[derive(Debug)]
pub struct LiveSegments {
    open: Mutex<Feeds>,
    tap: broadcast::Sender<Arc<LivePart>>,
    previews: Mutex<BTreeMap<SiteId, SitePreviews>>,
    /// The parts of segments that have ended, and that have yet to be committed.
    ended: Mutex<Vec<KeptPart>>,
    /// The sender tells the recorders through this.
    pub hub_copies: HubCopies,
}

#[derive(Debug)]
struct Feeds {
    of: BTreeMap<(SiteId, StreamId), Feed>,
    /// Bytes kept for each site.
    kept: BTreeMap<SiteId, usize>,
    /// The sum of `kept`.
    kept_by_all: usize,
    kept_max: usize,
}

impl Default for LiveSegments {
    /// Unlimited, for a site: its memory use is limited by its number of streams.
    fn default() -> Self {
        Self::bounded(u64::MAX)
    }
}

impl LiveSegments {
    /// Keeps at most `bytes` for all sites together.
    pub fn bounded(bytes: u64) -> Self {
        let kept_max = usize::try_from(bytes).unwrap_or(usize::MAX);
        let open = Mutex::new(Feeds { of: BTreeMap::new(), kept: BTreeMap::new(), kept_by_all: 0, kept_max });
        Self {
            open,
            tap: broadcast::channel(TAP_PARTS).0,
            previews: Mutex::default(),
            ended: Mutex::default(),
            hub_copies: HubCopies::default(),
        }
    }

    /// Passes a part on to all subscribers.
    pub fn publish(&self, part: LivePart) {
        self.publish_written(part, None);
    }

    /// Likewise, and says where the part can be read again.
    pub fn publish_written(&self, part: LivePart, written: Option<WrittenPart>) {
        let part = Arc::new(part);
        let mut feeds = self.open.lock();
        let feed = feeds.change((part.site.clone(), part.ledger.stream.clone()), |feed| {
            feed.take(KeptPart::new(part.clone(), written))
        });
        let _ = feed.followers.send(part.clone()); // there may be no subscribers
        feeds.make_room();
        let _ = self.tap.send(part);
    }

    /// Keeps a segment among the [unfinished](Self::unfinished) ones until it is [closed](Self::closed), although the next one begins.
    pub fn keep_until_closed(&self, site: &SiteId, ledger: &LedgerId, segment: SegmentNumber) {
        let mut parts = self.kept(site, &ledger.stream);
        parts.retain(|kept| kept.part.ledger == *ledger && kept.part.segment == segment);
        self.ended.lock().extend(parts);
    }

    /// All parts of a stream's segments that are open, or wait for their commit.
    pub fn unfinished(&self, site: &SiteId, stream: &StreamId) -> Vec<KeptPart> {
        let mut open = self.kept(site, stream);
        let is_of_stream = |kept: &&KeptPart| kept.part.site == *site && kept.part.ledger.stream == *stream;
        let mut parts = Vec::from_iter(self.ended.lock().iter().filter(is_of_stream).cloned());
        open.retain(|kept| {
            !parts
                .iter()
                .any(|ended| ended.part.ledger == kept.part.ledger && ended.part.segment == kept.part.segment)
        });
        parts.append(&mut open);
        parts
    }

    /// The segment is complete. Only what viewers of the next one may need is kept.
    pub fn closed(&self, site: &SiteId, ledger: &LedgerId, segment: SegmentNumber) {
        self.ended.lock().retain(|kept| kept.part.ledger != *ledger || kept.part.segment != segment);
        let (mut feeds, stream) = (self.open.lock(), (site.clone(), ledger.stream.clone()));
        if feeds.of.contains_key(&stream) {
            let stays = |open: &mut Open| {
                if open.ledger != *ledger || open.segment != segment {
                    return true;
                }
                open.close();
                open.lead_in.is_some()
            };
            let feed = feeds.change(stream.clone(), |feed| feed.open.retain_mut(stays));
            if feed.open.is_empty() && feed.followers.receiver_count() == 0 {
                feeds.of.remove(&stream);
            }
        }
    }

    /// Subscribes to one stream. Returns what [`Self::open`] does of the latest open segment; the receiver continues after
    /// the last of them, with parts of all recorders.
    pub fn follow(
        &self,
        site: &SiteId,
        stream: &StreamId,
    ) -> (Vec<KeptPart>, broadcast::Receiver<Arc<LivePart>>) {
        let mut feeds = self.open.lock();
        let feed = feeds.of.entry((site.clone(), stream.clone())).or_insert_with(Feed::new);
        let newest = feed.open.last().map(|open| open.for_viewers(wire::clock::now())).unwrap_or_default();
        (newest, feed.followers.subscribe())
    }

    /// The site must exist, since its entry is never removed.
    pub fn previews(&self, site: &SiteId) -> SitePreviews {
        self.previews.lock().entry(site.clone()).or_default().clone()
    }

    /// Subscribes to all streams.
    pub fn tap(&self) -> (Vec<KeptPart>, broadcast::Receiver<Arc<LivePart>>) {
        let feeds = self.open.lock();
        (feeds.of.values().flat_map(Feed::parts).collect(), self.tap.subscribe())
    }

    /// Of each of a stream's open segments at least what a viewer needs: the header, and all from the latest keyframe on, as far
    /// as it came after the recorder's last silence. Only headers are sure to have their data; see [`load_for_viewer`].
    pub fn open(&self, site: &SiteId, stream: &StreamId) -> Vec<KeptPart> {
        let feeds = self.open.lock();
        let open = feeds.of.get(&(site.clone(), stream.clone())).into_iter().flat_map(|feed| &feed.open);
        open.flat_map(|open| open.for_viewers(wire::clock::now())).collect()
    }

    /// All parts of a stream's open segments.
    pub fn kept(&self, site: &SiteId, stream: &StreamId) -> Vec<KeptPart> {
        let feeds = self.open.lock();
        feeds.of.get(&(site.clone(), stream.clone())).map(|feed| feed.parts().collect()).unwrap_or_default()
    }
}

impl Feeds {
    /// Changes what is kept for a stream, and updates the totals.
    fn change(&mut self, stream: (SiteId, StreamId), change: impl FnOnce(&mut Feed)) -> &Feed {
        let site = stream.0.clone();
        let feed = self.of.entry(stream).or_insert_with(Feed::new);
        let before = feed.kept();
        change(feed);
        self.kept_by_all = self.kept_by_all + feed.kept() - before;
        let kept = self.kept.entry(site.clone()).or_default();
        *kept = *kept + feed.kept() - before;
        if *kept == 0 {
            self.kept.remove(&site);
        }
        feed
    }

    fn make_room(&mut self) {
        while self.kept_by_all > self.kept_max {
            let Some((site, _)) = self.kept.iter().max_by_key(|(_, kept)| **kept) else { return };
            let of_site = self.of.iter().filter(|((of, _), _)| of == site);
            let Some((stream, _)) = of_site.max_by_key(|(_, feed)| feed.kept()) else { return };
            self.change(stream.clone(), |feed| {
                if let Some(longest) = feed.open.iter_mut().max_by_key(|open| open.kept()) {
                    longest.drop_parts();
                }
            });
        }
    }
}

impl Open {
    fn kept(&self) -> usize {
        if self.dropped { 0 } else { self.bytes + self.lead_in.as_ref().map_or(0, |lead_in| lead_in.bytes) }
    }

    /// Forgets the segment's parts, except those that belong to the next one's lead-in.
    fn close(&mut self) {
        let mut parts = std::mem::take(&mut self.parts).into_iter();
        self.bytes = 0;
        let Some(header) = parts.next() else { return };
        let mut fragments = self.lead_in.take().map(|lead_in| lead_in.fragments).unwrap_or_default();
        fragments.extend(parts);
        fragments.drain(..fragments.iter().rposition(|kept| kept.part.key).unwrap_or(fragments.len()));
        let ends = fragments.first().zip(fragments.last());
        let length = ends.map(|(first, last)| last.part.end.since(first.part.start));
        if header.part.part == 0 && length >= Some(LEAD_IN_MIN) {
            let bytes = fragments.iter().map(|kept| kept.bytes).sum();
            self.lead_in = Some(LeadIn { header: header.part.data.clone(), fragments, bytes });
        }
    }

    /// Returns the lead-in for the segment that begins with this part, if that may continue this one.
    fn into_lead_in_for(mut self, first: &LivePart) -> Option<LeadIn> {
        self.close();
        let is_next = self.segment.0.checked_add(1) == Some(first.segment.0);
        self.lead_in.filter(|lead_in| is_next && lead_in.header == first.data)
    }

    /// The lead-in, and then the segment's own parts.
    fn all_parts(&self) -> impl DoubleEndedIterator<Item = &KeptPart> {
        self.lead_in.iter().flat_map(|lead_in| &lead_in.fragments).chain(&self.parts)
    }

    /// Whether the latest keyframe is too old to stay in memory.
    fn is_group_long(&self, now: Instant) -> bool {
        let first = self.all_parts().rfind(|kept| kept.part.key).or(self.parts.first());
        first.is_some_and(|first| now > first.part.since + GROUP_IN_MEMORY_MAX)
    }

    fn leave_memory(&mut self) {
        let lead_in = self.lead_in.iter_mut().flat_map(|lead_in| &mut lead_in.fragments);
        lead_in.chain(&mut self.parts).for_each(KeptPart::leave_memory);
    }

    /// The header, and the fragments that lead up to `now` without a silence. Before the latest keyframe, only those in memory
    /// count.
    fn for_viewers(&self, now: Instant) -> Vec<KeptPart> {
        if self.parts.is_empty() {
            return Vec::new();
        }
        let parts = || self.all_parts().map(KeptPart::description);
        let lengths = parts().filter(|part| part.part > 0).map(|part| part.end.since(part.start));
        // At a site, a part is dated by its first frame, and the next one is there only after its last.
        let patience = lengths.max().unwrap_or_default().min(FRAGMENT_MAX) * 2 + SILENT_AFTER;
        let mut next = now;
        let is_live = |part: &&LivePart| std::mem::replace(&mut next, part.since) <= part.since + patience;
        let first_live = parts().count() - parts().rev().take_while(is_live).count();
        let keyframes = parts().enumerate().skip(first_live).filter(|(_, part)| part.key);
        let latest_key = keyframes.map(|(at, _)| at).max();
        let is_wanted = |at: usize, kept: &KeptPart| {
            kept.part.part == 0
                || latest_key.is_some_and(|key| at >= key)
                || (at >= first_live && kept.in_memory().is_some())
        };
        let wanted = self.all_parts().enumerate().filter(|(at, kept)| is_wanted(*at, kept));
        let mut wanted = Vec::from_iter(wanted.map(|(_, kept)| kept.clone()));
        // The header comes before the lead-in, for which it is valid too.
        wanted.sort_by_key(|kept| kept.part.part > 0);
        wanted
    }

    fn drop_parts(&mut self) {
        self.parts = Vec::new();
        self.lead_in = None;
        self.dropped = true;
    }
}

impl Feed {
    fn kept(&self) -> usize {
        self.open.iter().map(Open::kept).sum()
    }

    fn new() -> Self {
        Self { open: Vec::new(), followers: broadcast::channel(FOLLOWER_PARTS).0 }
    }

    fn parts(&self) -> impl Iterator<Item = KeptPart> {
        self.open.iter().flat_map(|open| open.parts.iter().cloned())
    }

    fn take(&mut self, kept: KeptPart) {
        let part = &kept.part;
        let at = self.open.iter().position(|open| open.ledger == part.ledger);
        let mut before = at.map(|at| self.open.remove(at));
        let known = before.take_if(|open| open.segment == part.segment);
        let now = part.since;
        self.open.retain(|open| now.saturating_duration_since(open.heard) < GONE_AFTER);
        let mut open = known.unwrap_or_else(|| Open {
            ledger: part.ledger.clone(),
            segment: part.segment,
            parts: Vec::new(),
            bytes: 0,
            lead_in: before.and_then(|open| open.into_lead_in_for(part)),
            dropped: false,
            heard: now,
        });
        open.heard = now;
        open.bytes += part.data.len();
        if open.bytes > OPEN_BYTES_MAX {
            open.drop_parts();
        }
        if part.key || open.kept() > OPEN_BYTES_MAX {
            open.lead_in = None;
        }
        if part.key || open.is_group_long(now) {
            open.leave_memory();
        }
        if !open.dropped {
            open.parts.push(kept);
        }
        if self.open.len() >= RECORDERS_MAX {
            self.open.remove(0);
        }
        self.open.push(open);
    }
}

#[cfg(test)]
mod tests {
    use wire::OriginId;

    use super::*;

    fn part(site: &str, stream: &str, part: u32, bytes: usize) -> LivePart {
        LivePart {
            site: SiteId::new(site).unwrap(),
            ledger: LedgerId { origin: OriginId([1; 16]), stream: stream.parse().unwrap() },
            segment: SegmentNumber(3),
            part,
            data: vec![0; bytes].into(),
            running_hash: [0; 32],
            start: UnixMicros(0),
            end: UnixMicros(1),
            key: true,
            continues: false,
            since: wire::clock::now(),
        }
    }

    #[test]
    fn eviction_hits_the_site_that_uses_most_memory() {
        let live = LiveSegments::bounded(1000);
        let kept =
            |site: &str, stream: &str| live.open(&SiteId::new(site).unwrap(), &stream.parse().unwrap()).len();
        live.publish(part("shop-1", "till-1/main", 0, 100));
        live.publish(part("shop-1", "till-1/main", 1, 200));
        for number in 0..100 {
            live.publish(part("shop-2", &format!("fake-{number}/main"), 0, 300));
        }
        assert_eq!(kept("shop-1", "till-1/main"), 2);
        let kept_by_all = live.open.lock().kept_by_all;
        assert_eq!((kept_by_all, live.open.lock().kept.values().sum::<usize>()), (900, 900));
        let fakes = (0..100).filter(|number| kept("shop-2", &format!("fake-{number}/main")) > 0);
        assert_eq!(fakes.count(), 2);
    }

    #[test]
    fn fragments_before_the_latest_keyframe_are_read_from_their_file() {
        let (dir, live) = (tempfile::tempdir().unwrap(), LiveSegments::default());
        let one = part("shop-1", "till-1/main", 0, 0);
        let mut file = crate::OpenSegment::create(dir.path(), &one.ledger, one.segment).unwrap();
        for (number, key, is_written) in
            [(0, false, true), (1, true, true), (2, false, false), (3, true, true), (4, false, true)]
        {
            let data = Bytes::from(vec![number as u8; 10 + number as usize]);
            let written = is_written.then(|| file.append(&data).map(|()| file.last_part()).unwrap());
            live.publish_written(LivePart { part: number, key, data, ..one.clone() }, written);
        }
        let in_memory: Vec<_> =
            live.open(&one.site, &one.ledger.stream).iter().map(|kept| kept.part.part).collect();
        assert_eq!(in_memory, [0, 2, 3, 4]);
        let loaded: Vec<_> =
            live.tap().0.into_iter().map(|kept| kept.load().unwrap().data.to_vec()).collect();
        assert_eq!(loaded, (0..5).map(|number| vec![number as u8; 10 + number]).collect::<Vec<_>>());
    }

    #[test]
    fn a_viewer_starts_with_nothing_from_before_a_silence() {
        let first = part("shop-1", "till-1/main", 0, 10);
        let start = first.since;
        let mut feed = Feed::new();
        let mut given_after = |number: u32, heard_s: u64, now_s: u64| {
            let since = start + Duration::from_secs(heard_s);
            let part = LivePart { part: number, end: UnixMicros(1_000_000), since, ..first.clone() };
            feed.take(KeptPart::new(Arc::new(part), None));
            let given = feed.open[0].for_viewers(start + Duration::from_secs(now_s));
            Vec::from_iter(given.iter().map(|kept| kept.part.part))
        };
        assert_eq!(given_after(0, 0, 0), [0]);
        assert_eq!(given_after(1, 1, 4), [0, 1], "a hiccup is no silence");
        assert_eq!(given_after(2, 4, 74), [0]);
        assert_eq!(given_after(3, 75, 76), [0, 3]);
    }

    #[test]
    fn a_viewer_starts_at_a_keyframe_of_an_earlier_segment() {
        let live = LiveSegments::default();
        let one = part("shop-1", "till-1/main", 0, 10);
        let publish = |segment, part, key| {
            let end = UnixMicros(30_000_000);
            live.publish(LivePart { segment: SegmentNumber(segment), part, key, end, ..one.clone() });
        };
        let given = || {
            Vec::from_iter(
                live.open(&one.site, &one.ledger.stream)
                    .iter()
                    .map(|kept| (kept.part.segment.0, kept.part.part)),
            )
        };
        for segment in 0..3 {
            publish(segment, 0, false);
            publish(segment, 1, segment == 0);
            // A hub may get the next header before the entry.
            if segment == 0 {
                live.closed(&one.site, &one.ledger, SegmentNumber(0));
            }
        }
        assert_eq!(given(), [(2, 0), (0, 1), (1, 1), (2, 1)]);
        assert_eq!(live.tap().0.len(), 2, "only the open segment is sent to the hub");
        publish(2, 2, true);
        assert_eq!(given(), [(2, 0), (2, 1), (2, 2)]);
        assert_eq!(live.open.lock().kept_by_all, 30);
    }

    /// Records one group of pictures, in fragments of a second that end now, and in segments of 30 fragments. The nth fragment
    /// consists of the byte n.
    fn record_group(live: &LiveSegments, dir: &std::path::Path, seconds: u8) -> Vec<std::path::PathBuf> {
        let one = part("shop-1", "till-1/main", 0, 10);
        let numbers = Vec::from_iter(0..seconds);
        let record_segment = |(segment, numbers): (u64, &[u8])| {
            let segment = SegmentNumber(segment);
            let mut file = crate::OpenSegment::create(dir, &one.ledger, segment).unwrap();
            let at = |number: u8| LivePart {
                segment,
                key: false,
                start: UnixMicros(i64::from(number) * 1_000_000),
                end: UnixMicros(i64::from(number + 1) * 1_000_000),
                since: one.since - Duration::from_secs((seconds - number).into()),
                ..one.clone()
            };
            let fragments = (1..).zip(numbers).map(|(part, &number)| LivePart {
                part,
                key: number == 0,
                data: vec![number].into(),
                ..at(number)
            });
            for part in std::iter::once(at(numbers[0])).chain(fragments) {
                file.append(&part.data).unwrap();
                live.publish_written(part, Some(file.last_part()));
            }
            file.close()
        };
        (0..).zip(numbers.chunks(30)).map(record_segment).collect()
    }

    #[tokio::test]
    async fn a_long_group_leaves_the_memory_and_a_viewer_reads_it_from_its_files() {
        let one = part("shop-1", "till-1/main", 0, 10);
        // Seconds, fragments in memory, and fragments that a viewer gets once the first file can't be read.
        for (seconds, in_memory, without_disk) in [(11, 11, 11), (12, 1, 0), (42, 1, 0)] {
            let dir = tempfile::tempdir().unwrap();
            let live = LiveSegments::default();
            let files = record_group(&live, dir.path(), seconds);
            let open = live.open(&one.site, &one.ledger.stream);
            assert_eq!(open[1..].iter().filter_map(KeptPart::in_memory).count(), in_memory);

            let loaded = load_for_viewer(open.clone()).await;
            assert_eq!(loaded[0].data, one.data);
            let fragments = Vec::from_iter(loaded[1..].iter().flat_map(|part| part.data.to_vec()));
            assert_eq!(fragments, Vec::from_iter(0..seconds));

            std::fs::write(&files[0], b"").unwrap();
            assert_eq!(load_for_viewer(open).await.len(), 1 + without_disk);
        }
    }

    #[test]
    fn closed_segments_no_longer_count() {
        let live = LiveSegments::bounded(1000);
        let one = part("shop-1", "till-1/main", 0, 900);
        live.publish(one.clone());
        live.closed(&one.site, &one.ledger, one.segment);
        let feeds = live.open.lock();
        assert!(feeds.kept_by_all == 0 && feeds.kept.is_empty() && feeds.of.is_empty());
    }

    #[test]
    fn a_segment_that_waits_for_its_commit_stays_unfinished_beside_the_next() {
        let live = LiveSegments::default();
        let first = LivePart { segment: SegmentNumber(0), ..part("shop-1", "till-1/main", 0, 10) };
        let segments = || {
            let parts = live.unfinished(&first.site, &first.ledger.stream);
            Vec::from_iter(parts.iter().map(|kept| kept.part.segment.0))
        };
        live.publish(first.clone());
        live.keep_until_closed(&first.site, &first.ledger, first.segment);
        assert_eq!(segments(), [0]);
        live.publish(LivePart { segment: SegmentNumber(1), ..first.clone() });
        assert_eq!(segments(), [0, 1]);
        live.closed(&first.site, &first.ledger, first.segment);
        assert_eq!(segments(), [1]);
    }
}
