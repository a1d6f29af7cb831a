//! The control stream of one site. This task owns the replication session.

mod entries;
mod ledger_limit;
mod receipts;
mod stalled;

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Context, bail};
use archive::{ArchiveError, ArchiveEvent};
use custody::keepers::Holder;
use fleet::scrubs::{PendingScrubCalls, ScrubCall};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use sender::compression::MessageHistory;
use takeover::heartbeats;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use vault::salvage::{STALLED_AFTER, Stalls, salvage_unfinished_segments};
use vault::{CopiesView, VaultError};
use wire::session::hub::{AssemblyResult, HubAction, HubSession, Peer, VaultView, ledgers_in_offer};
use wire::{LedgerId, RangeSet, SegmentNumber, Seq, UnixMicros, frame, proto};

use self::ledger_limit::LedgerLimit;
use super::copies::{self, Claim};
use super::known_damage::KnownDamage;
use super::partner_copy::PartnerWants;
use super::session_locks::SessionLock;
use super::site_connection::{SiteConnection, StoredPart};
use super::site_events::MissedEvents;

/// Number of refused ledgers in one connection. The site is disconnected if it offers more.
const REFUSED_MAX: usize = 100_000;

/// Runs the session until the site says goodbye (`Ok`) or something fails.
pub(super) async fn run(
    peer: Arc<SiteConnection>,
    turn: SessionLock,
    send: quinn::SendStream,
    mut reader: frame::Reader<quinn::RecvStream>,
    mut stored: mpsc::Receiver<StoredPart>,
) -> anyhow::Result<()> {
    let mut store_replaced = copies::withdraw(&peer).await?;
    let mut outdated = copies::prepare(&peer).await?;
    if peer.sender.host.is_none() && !peer.downlink.sites.is_too_old(&peer.site) {
        peer.downlink.provisioning.send_locks_ahead(&peer.site, &peer.connection).await;
    }
    // Subscribe before anything is sent, so that no damage is missed.
    let mut events = peer.downlink.events.subscribe(&peer.site);
    let mut asked = peer.downlink.fetch_requests.changes();
    // A forwarding host doesn't have the site's archive.
    let mut questions = peer.sender.host.is_none().then(|| peer.downlink.scrubs.listen(&peer.site));
    let mut control = ControlStreamTask {
        session: new_session(&peer),
        damage: KnownDamage::of(peer.downlink.vault.archive(), &peer.sender),
        peer: peer.clone(),
        turn,
        send,
        completing: FuturesUnordered::new(),
        missing_entries: Some(BTreeMap::new()),
        lost: Vec::new(),
        short: BTreeMap::new(),
        asked_again: BTreeMap::new(),
        offered: false,
        unanswered: PendingScrubCalls::default(),
        ledger_limit: LedgerLimit::new(peer.downlink.limits.ledgers_per_site_max),
        partner: PartnerWants::default(),
        last_pruned: None,
        received: MessageHistory::default(),
        sent: MessageHistory::default(),
        stalls: Stalls::new(STALLED_AFTER),
    };
    let mut looks = tokio::time::interval(stalled::LOOK_EVERY);
    looks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        control.carry_out().await?;
        tokio::select! {
            () = &mut store_replaced => bail!("the object store was replaced: reconnecting"),
            message = reader.next::<proto::SiteMessage>() => {
                let Some(message) = message.context("read control stream")? else { return Ok(()) };
                if control.message(message).await? {
                    return Ok(());
                }
            }
            part = stored.recv() => {
                let Some(part) = part else { bail!("its data streams have ended") };
                control.stored(part, &mut stored);
            }
            event = events.recv() => match event.context("the vault is closed")? {
                Ok(ArchiveEvent::Damaged { ledger, seq, segment }) => control.handle_damage(&ledger, segment, seq),
                Ok(ArchiveEvent::Stored { ledger, seqs } | ArchiveEvent::Freed { ledger, seqs }) => {
                    control.handle_stored(&ledger, &seqs);
                }
                // Like a restart: the stored ranges have to be sent again.
                Ok(ArchiveEvent::DiskChanged { .. }) => bail!("a disk of the vault failed or is back: reconnecting"),
                Ok(_) => {}
                Err(MissedEvents) => control.catch_up()?,
            },
            () = &mut outdated => bail!("other nodes have more or less of its footage than before: reconnecting"),
            // The hub itself holds a sender.
            Ok(()) = asked.changed() => control.request_fetches().await?,
            wanted = control.partner.next() => {
                wanted?.iter().for_each(|(ledger, seqs)| control.request_bytes(ledger, seqs));
            }
            Some(question) = next(&mut questions) => control.ask_scrub(question).await?,
            _ = looks.tick() => {
                control.review_refused_ledgers()?;
                if peer.copies_of.is_none() {
                    control.salvage_stalled().await;
                }
            }
            Some(done) = control.completing.next() => {
                control.handle_assembled(done.context("can't assemble segment")?);
            }
        }
    }
}

fn new_session(peer: &SiteConnection) -> HubSession {
    let (vault, generation) = peer.downlink.vault.archive().identity();
    HubSession::new(vault, generation, peer.kind)
}

/// The next scrub request; waits forever if there can't be any.
async fn next(questions: &mut Option<mpsc::Receiver<ScrubCall>>) -> Option<ScrubCall> {
    questions.as_mut()?.recv().await
}

struct ControlStreamTask {
    peer: Arc<SiteConnection>,
    turn: SessionLock,
    send: quinn::SendStream,
    session: HubSession,
    damage: KnownDamage,
    completing: FuturesUnordered<JoinHandle<AssemblyOutcome>>,
    /// Offered ledgers with missing entries, and the sequence numbers that they reach; `None` once all
    /// entries have arrived.
    missing_entries: Option<BTreeMap<LedgerId, Seq>>,
    /// Ranges of offered ledgers that the sender has lost.
    lost: Vec<(LedgerId, RangeSet)>,
    /// Offered ledgers of which the hub has more entries than the sender, and the seqs at which they end there.
    short: BTreeMap<LedgerId, Seq>,
    /// Acknowledged segments that the site was asked to send again, because the object store fails.
    asked_again: BTreeMap<LedgerId, RangeSet>,
    /// Whether the offer is complete.
    offered: bool,
    /// Scrub requests that the site has not answered yet.
    unanswered: PendingScrubCalls,
    ledger_limit: LedgerLimit,
    partner: PartnerWants,
    /// Of the last `Pruned`. If its end is pruned here too, nothing else tells the head before the entries that follow.
    last_pruned: Option<entries::ChainPosition>,
    stalls: Stalls,
    received: MessageHistory,
    sent: MessageHistory,
}

/// The result of assembling a segment.
struct AssemblyOutcome {
    ledger: LedgerId,
    number: SegmentNumber,
    seq: Seq,
    completion: AssemblyResult,
}

impl ControlStreamTask {
    /// Handles a message. Returns `true` if it was the last one.
    async fn message(&mut self, message: proto::SiteMessage) -> anyhow::Result<bool> {
        use proto::site_message::Kind;
        match self.received.decompress(message)?.kind {
            Some(Kind::Compressed(_)) => bail!("received a message that is compressed twice"),
            Some(Kind::Hello(_)) => bail!("received a second hello message"),
            Some(Kind::Offer(offer)) => self.offer(&offer).await?,
            Some(Kind::Opened(opened)) => self.opened(&opened).await?,
            Some(Kind::Entries(entries)) => self.entries(&entries).await?,
            Some(Kind::Pruned(pruned)) => self.pruned(&pruned).await?,
            Some(Kind::WantReceipts(wanted)) => self.send_receipts(wanted).await?,
            Some(
                Kind::Beat(_)
                | Kind::Configuration(_)
                | Kind::CameraList(_)
                | Kind::PartnerOffer(_)
                | Kind::Problems(_),
            ) => {
                bail!("received a heartbeat message on the control stream")
            }
            Some(Kind::ScrubReport(scrubbed)) => self.unanswered.handle_report(scrubbed),
            Some(Kind::Bye(_)) => return Ok(true),
            None => {} // of a later version; what matters is announced by the protocol number
        }
        Ok(false)
    }

    async fn offer(&mut self, offer: &proto::Offer) -> anyhow::Result<()> {
        let mut claimed = Vec::new();
        let ledgers = ledgers_in_offer(offer).context("offer")?;
        // Before the claim, which gives such a ledger back to its host.
        let may_have_pruned_footage = self.peer.kind == Peer::Node
            && ledgers.iter().any(|ledger| self.peer.downlink.vault.is_returned_in_part(ledger));
        for (ledger, state) in ledgers.iter().zip(&offer.ledgers) {
            // Nothing of an ended ledger is sent before the answer, so any number can be refused without remembering them.
            if state.ended
                && let Some(why) = self.too_many(ledger, state)
            {
                self.send_refusal(ledger, proto::RefuseCode::Limit, &why).await?;
                continue;
            }
            let Some(claim) = self.claim(ledger, state).await? else { continue };
            if let Some(owed) = self.missing_entries.as_mut().filter(|_| claim == Claim::Send) {
                owed.insert(ledger.clone(), Seq(state.next));
                self.lost.push((ledger.clone(), RangeSet::from_proto(&state.gone)));
            }
            if state.ended && Seq(state.next) < self.peer.downlink.vault.ledger(ledger).0 {
                self.short.insert(ledger.clone(), Seq(state.next));
            }
            claimed.push(ledger.clone());
        }
        let peer = self.peer.clone();
        let (vault, site, by) = (&peer.downlink.vault, &peer.site, &peer.sender);
        let offered = peer.ledgers.accepted();
        let partial_ledgers = self.partially_held(offer);
        let answered = match peer.copies_of.is_some() || may_have_pruned_footage {
            true => {
                let view = CopiesView::new(vault, ledgers.iter().zip(&offer.ledgers));
                self.session.handle_offer((&view, &vault.sender_view(by)), claimed, partial_ledgers, offer)
            }
            false => {
                self.session.handle_offer((vault, &vault.sender_view(by)), claimed, partial_ledgers, offer)
            }
        };
        answered.with_context(|| format!("offer of {site}"))?;
        if offer.settled.is_some() {
            vault.end_earlier_ledgers(by, peer.origin, &offered).await.context("end ledgers")?;
        }
        let first = !self.offered && self.session.is_offer_complete();
        self.offered |= self.session.is_offer_complete();
        if first {
            self.request_fetches().await?;
        }
        self.handle_offer_complete().await
    }

    /// Requests the footage that operators want to fetch, once it is known what the site has.
    async fn request_fetches(&mut self) -> anyhow::Result<()> {
        // Standbys send everything without being asked, and `partner_copy` asks partners.
        if !self.offered || self.peer.sender.host.is_some() {
            return Ok(());
        }
        let peer = self.peer.clone();
        let wanted = tokio::task::spawn_blocking(move || peer.downlink.fetch_requests.wanted(&peer.site));
        for (ledger, seqs) in
            wanted.await.context("look up requested segments")?.context("look up requested segments")?
        {
            self.ask_again(&ledger, &seqs)?;
            self.request_bytes(&ledger, &seqs);
        }
        Ok(())
    }

    /// A site ignores requests for what is acknowledged, so it is told that those segments are lost.
    fn ask_again(&mut self, ledger: &LedgerId, seqs: &RangeSet) -> anyhow::Result<()> {
        let peer = self.peer.clone();
        let (vault, archive) = (&peer.downlink.vault, peer.downlink.vault.archive());
        let awaited =
            archive.awaited_files(ledger, &archive.ledger(ledger).unwrap_or_default()).intersection(seqs);
        if awaited.is_empty() {
            return Ok(());
        }
        self.may_send(ledger);
        let asked = self.asked_again.entry(ledger.clone()).or_default();
        for segment in archive.stored_segments(ledger, &awaited.difference(asked), usize::MAX)? {
            self.session.on_segment_damaged(vault, ledger, segment.number, segment.seq);
        }
        *asked = asked.union(&awaited);
        Ok(())
    }

    async fn ask_scrub(&mut self, question: ScrubCall) -> anyhow::Result<()> {
        let request = self.unanswered.put(question);
        heartbeats::write_message(&mut self.send, proto::hub_message::Kind::ScrubRequest(request)).await
    }

    fn request_bytes(&mut self, ledger: &LedgerId, seqs: &RangeSet) {
        self.may_send(ledger);
        self.session.want(&self.peer.downlink.vault, ledger, seqs);
    }

    /// Accepts parts of a ledger that the site has offered as part of a digest.
    fn may_send(&self, ledger: &LedgerId) {
        self.peer.ledgers.accept([ledger.clone()]);
    }

    /// Ledgers with unfinished segments that a site may have offered as part of a digest: it has to know
    /// which parts are here. One that hasn't ended here makes the digests differ, and is left for the site to offer, since only that
    /// shows whether it is shorter there.
    fn partially_held(&self, offer: &proto::Offer) -> Vec<LedgerId> {
        if offer.settled.is_none() {
            return Vec::new();
        }
        let unfinished = self.peer.downlink.vault.unfinished_ledgers(&self.peer.sender);
        self.peer.ledgers.accept(unfinished.iter().cloned());
        let archive = self.peer.downlink.vault.archive();
        unfinished
            .into_iter()
            .filter(|ledger| archive.ledger(ledger).is_some_and(|record| record.ended))
            .collect()
    }

    /// Once the site has sent all offered entries, salvages unfinished segments that no entry mentions.
    async fn handle_offer_complete(&mut self) -> anyhow::Result<()> {
        let vault = &self.peer.downlink.vault;
        let Some(owed) = self.missing_entries.as_mut().filter(|_| self.offered) else { return Ok(()) };
        owed.retain(|ledger, next| vault.ledger(ledger).0 < *next);
        if !owed.is_empty() {
            return Ok(());
        }
        self.missing_entries = None;
        if self.peer.copies_of.is_some() {
            return Ok(());
        }
        let mut lost = std::mem::take(&mut self.lost);
        if self.peer.sender.host.is_none() {
            // A site records its own losses. Of a ledger that it sends back, it has all that is left.
            let is_returned = |record: archive::LedgerRecord| record.host == archive::UNKNOWN_HOST;
            lost.retain(|(ledger, _)| vault.archive().ledger(ledger).is_some_and(is_returned));
            self.peer.downlink.sites.set_compared(&self.peer.site);
        }
        vault.record_lost(lost).await.context("record what its host has lost")?;
        if let Some((keepers, disk)) = self.peer.downlink.keepers.as_ref().zip(self.peer.disk.as_ref())
            && !self.peer.is_host_without_pair()
        {
            let holder = if self.peer.sender.host.is_none() { Holder::Site } else { Holder::Partner };
            keepers.note_disk(&self.peer.site, holder, disk, &std::mem::take(&mut self.short));
        }
        loop {
            match salvage_unfinished_segments(vault, &self.peer.sender, self.peer.origin).await {
                Err(error) if error.is_out_of_space() => vault.wait_for_space().await,
                Err(error) => return Err(error).context("salvage"),
                Ok(_) => break,
            }
        }
        if self.peer.sender.host.is_some() && self.peer.kind != Peer::Node {
            self.partner = PartnerWants::start(self.peer.clone());
        }
        // Unreadable files are tried again at the site's next connection.
        if self.peer.sender.host.is_none()
            && let Err(error) = vault.adopt_unindexed_files(&self.peer.site).await
        {
            tracing::error!(
                site = %self.peer.site, %error,
                "can't finish rebuilding the index from this site's segment files; trying again when the \
                 site next connects"
            );
        }
        Ok(())
    }

    async fn opened(&mut self, opened: &proto::Opened) -> anyhow::Result<()> {
        let Some(state) = &opened.ledger else { return Ok(()) };
        let ledger = LedgerId::from_proto(state.ledger.as_ref()).context("opened")?;
        if self.claim(&ledger, state).await?.is_some() {
            self.session.opened(ledger);
        }
        Ok(())
    }

    /// Assigns a ledger to the site. Returns `None` if it was refused.
    async fn claim(
        &mut self,
        ledger: &LedgerId,
        state: &proto::LedgerState,
    ) -> anyhow::Result<Option<Claim>> {
        let peer = self.peer.clone();
        if let Some(why) = self.too_many(ledger, state) {
            self.refuse_ledger(ledger, proto::RefuseCode::Limit, &why).await?;
            return Ok(None);
        }
        let refused = match copies::claim(&peer, ledger, state).await {
            Ok(claim) => {
                match claim {
                    Claim::Send => peer.ledgers.accept([ledger.clone()]),
                    Claim::Compare => peer.ledgers.refuse(ledger),
                }
                return Ok(Some(claim));
            }
            Err(VaultError::Archive(error)) => error,
            Err(error) => return Err(error).context("claim ledger"),
        };
        let code = match refused {
            ArchiveError::NotYours { .. } | ArchiveError::NotTheirs(_) | ArchiveError::WrittenHere(_) => {
                proto::RefuseCode::NotYours
            }
            ArchiveError::Quarantined { .. } | ArchiveError::Invalid { .. } => proto::RefuseCode::Chain,
            error => return Err(error).context("claim ledger"),
        };
        self.refuse_ledger(ledger, code, &refused.to_string()).await?;
        Ok(None)
    }

    /// Why a new ledger is refused, if the site has too many.
    fn too_many(&mut self, ledger: &LedgerId, state: &proto::LedgerState) -> Option<String> {
        let SiteConnection { downlink, site, sender, origin, .. } = &*self.peer;
        let archive = downlink.vault.archive();
        if archive.ledger(ledger).is_some() {
            return None;
        }
        let now = wire::clock::wall();
        let count = archive.usage(site).ledgers(now);
        let is_running = !state.ended && (sender.host.is_some() || ledger.origin == *origin);
        let running_since = is_running.then(|| UnixMicros(state.opened_us).clamp_to_plausible());
        let is_first_refusal = !self.ledger_limit.has_refused();
        if self.ledger_limit.admit(count, running_since, now) {
            return None;
        }
        let why = format!("the site has reached the per-site limit of ledgers at the hub ({count})");
        wire::limits::LEDGERS_OF_SITE.note_reached_by(site);
        if is_first_refusal {
            tracing::error!(
                %site, why,
                "refusing new recordings from this site. If its recorder keeps restarting, fix that; if it \
                 may have been stolen, revoke its certificate"
            );
        }
        Some(why)
    }

    /// Keeps the limit in the status while ledgers are refused for it. Fails once there is room, since only a new session offers
    /// them again.
    fn review_refused_ledgers(&self) -> anyhow::Result<()> {
        if !self.ledger_limit.has_refused() {
            return Ok(());
        }
        let now = wire::clock::wall();
        let count = self.peer.downlink.vault.archive().usage(&self.peer.site).ledgers(now);
        if self.ledger_limit.has_room_again(count, now) {
            bail!("there is room for recordings that were refused: reconnecting");
        }
        wire::limits::LEDGERS_OF_SITE.note_reached_by(&self.peer.site);
        Ok(())
    }

    /// Handles damage in the vault. Only footage of this sender can be requested again.
    fn handle_damage(&mut self, ledger: &LedgerId, number: SegmentNumber, seq: Seq) {
        let vault = &self.peer.downlink.vault;
        if vault.archive().ledger(ledger).is_some_and(|record| self.peer.sender.owns(&record)) {
            self.may_send(ledger);
            self.damage.add(ledger, seq.0);
            self.session.on_segment_damaged(vault, ledger, number, seq);
        }
    }

    fn handle_assembled(&mut self, AssemblyOutcome { ledger, number, seq, completion }: AssemblyOutcome) {
        if completion == AssemblyResult::Held {
            self.damage.remove(&ledger, &RangeSet::from(seq.0..seq.0 + 1));
            if let Some(asked) = self.asked_again.get_mut(&ledger) {
                asked.remove(seq.0..seq.0 + 1);
            }
        }
        self.session.handle_assembly_result(&self.peer.downlink.vault, &ledger, number, seq, completion);
    }

    /// Acknowledges entries that are in the object store, or have expired there.
    fn handle_stored(&mut self, ledger: &LedgerId, seqs: &RangeSet) {
        let vault = &self.peer.downlink.vault;
        // The sender has other entries than the store in a quarantined ledger.
        let record = self.session.knows(ledger).then(|| vault.archive().ledger(ledger)).flatten();
        let Some(record) = record.filter(|record| record.quarantined.is_empty()) else { return };
        let stored = seqs.intersection(&record.stored().union(&record.expired()));
        if stored.is_empty() {
            return;
        }
        self.damage.remove(ledger, &stored);
        self.session.on_stored(vault, ledger, &stored);
        // Another node has stored these, and the sender won't complete them here. This forgets their parts.
        for (number, _) in vault.tails(ledger) {
            let seq = vault.archive().seq_of(ledger, number).ok().flatten();
            if let Some(seq) = seq.filter(|seq| stored.contains(seq.0)) {
                self.assemble_segment(ledger.clone(), number, seq);
            }
        }
    }

    /// Does what the missed events of the archive would have caused, or fails if that takes a new session.
    fn catch_up(&mut self) -> anyhow::Result<()> {
        let archive = self.peer.downlink.vault.archive();
        if !self.peer.downlink.keeping().follows_store_rules()
            || !self.damage.is_complete(archive, &self.peer.sender)
        {
            bail!("missed events of the vault: reconnecting");
        }
        let known = |ledger: &LedgerId, _: &_| self.session.knows(ledger).then(|| ledger.clone());
        for ledger in archive.map_site_ledgers(&self.peer.site, known) {
            self.handle_stored(&ledger, &RangeSet::from(0..u64::MAX));
        }
        Ok(())
    }

    /// Acknowledges all durable parts with a single message.
    fn stored(&mut self, first: StoredPart, more: &mut mpsc::Receiver<StoredPart>) {
        let mut parts: BTreeMap<(LedgerId, SegmentNumber), RangeSet> = BTreeMap::new();
        let mut next = Some(first);
        while let Some(StoredPart { ledger, segment, part }) = next {
            parts.entry((ledger, segment)).or_default().insert_one(part.into());
            next = more.try_recv().ok();
        }
        let stored: Vec<_> =
            parts.into_iter().map(|((ledger, segment), parts)| (ledger, segment, parts)).collect();
        let vault = &self.peer.downlink.vault;
        self.session.parts_stored(vault, &stored);
        // Another sender was faster. This forgets the parts, and acknowledges the segment.
        for (ledger, number, _) in stored {
            let seq = vault.archive().seq_of(&ledger, number).ok().flatten();
            if let Some(seq) = seq.filter(|seq| vault.archive().has_enough_of(&ledger, *seq)) {
                self.assemble_segment(ledger, number, seq);
            }
        }
    }

    async fn carry_out(&mut self) -> anyhow::Result<()> {
        while let Some(output) = self.session.poll_output() {
            match output {
                HubAction::Control(message) => {
                    frame::write(&mut self.send, &message).await.context("write control stream")?;
                }
                HubAction::Assemble { ledger, number, seq } => self.assemble_segment(ledger, number, seq),
            }
        }
        Ok(())
    }

    /// Assembles a segment in the background, even if the connection ends meanwhile.
    fn assemble_segment(&self, ledger: LedgerId, number: SegmentNumber, seq: Seq) {
        let (peer, turn) = (Arc::clone(&self.peer), self.turn.clone());
        self.completing.push(tokio::spawn(async move {
            let completion = peer.downlink.vault.assemble_segment(&ledger, number, seq).await;
            if completion == AssemblyResult::Held {
                peer.downlink.live.closed(&peer.site, &ledger, number);
            }
            drop(turn);
            AssemblyOutcome { ledger, number, seq, completion }
        }));
    }

    async fn refuse_ledger(
        &mut self,
        ledger: &LedgerId,
        code: proto::RefuseCode,
        detail: &str,
    ) -> anyhow::Result<()> {
        if self.peer.ledgers.refused_count() >= REFUSED_MAX {
            bail!("{REFUSED_MAX} ledgers were refused, and the site keeps offering more: {detail}");
        }
        self.peer.ledgers.refuse(ledger);
        self.send_refusal(ledger, code, detail).await
    }

    async fn send_refusal(
        &mut self,
        ledger: &LedgerId,
        code: proto::RefuseCode,
        detail: &str,
    ) -> anyhow::Result<()> {
        let refuse =
            proto::Refuse { code: code.into(), detail: detail.to_owned(), ledger: Some(ledger.to_proto()) };
        heartbeats::write_message(&mut self.send, proto::hub_message::Kind::Refuse(refuse)).await
    }
}
