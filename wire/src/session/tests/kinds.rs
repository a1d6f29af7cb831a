//! What a sender does with the ledgers of cards and partners.

use bytes::Bytes;

use crate::chain::ChainHead;
use crate::proto::{self, hub_message, site_message};
use crate::session::site::{LedgerSummary, SiteAction, SiteSession, SiteSessionLimits};
use crate::{LedgerId, OriginId, OriginKind, RangeSet, ReplicationMode, Seq, StreamPolicies, StreamPolicy};

fn ledger(kind: OriginKind, stream: &str) -> LedgerId {
    LedgerId { origin: OriginId([7; 16]).with_kind(kind), stream: stream.parse().unwrap() }
}

/// With three entries.
fn summary(ledger: &LedgerId) -> LedgerSummary {
    LedgerSummary {
        ledger: ledger.clone(),
        next: Seq(3),
        head: ChainHead::genesis(ledger).after(b"entries"),
        ended: false,
        gone: RangeSet::new(),
        acked: RangeSet::new(),
        opened: crate::UnixMicros(1),
    }
}

fn tell(session: &mut SiteSession, kind: hub_message::Kind) -> Vec<SiteAction> {
    session.handle_message(proto::HubMessage { kind: Some(kind) }, &|_, _| None).unwrap();
    std::iter::from_fn(|| session.poll_output()).collect()
}

/// Everything that the sender does for an empty hub.
fn connect(session: &mut SiteSession) -> Vec<SiteAction> {
    let welcome = proto::Welcome { vault: Bytes::from_static(&[1; 16]), ..Default::default() };
    let mut actions = tell(session, hub_message::Kind::Welcome(welcome));
    actions.extend(tell(session, hub_message::Kind::Have(proto::Have { last: true, ..Default::default() })));
    actions
}

fn footage(actions: &[SiteAction], of: &LedgerId) -> Vec<u64> {
    let seq = |action: &SiteAction| match action {
        SiteAction::Backlog { ledger, seq, .. } if ledger == of => Some(seq.0),
        _ => None,
    };
    actions.iter().filter_map(seq).collect()
}

#[test]
fn cards_are_offered_and_sent_as_backlog() {
    let [open, settled, later] = ["a/main", "b/main", "c/main"].map(|name| ledger(OriginKind::Card, name));
    let done = LedgerSummary { ended: true, acked: RangeSet::from(0..3), ..summary(&settled) };
    let ledgers = vec![summary(&open), done];
    let mut session = SiteSession::new(proto::Hello::default(), ledgers, SiteSessionLimits::default());
    let actions = connect(&mut session);
    let offered = actions.iter().find_map(|action| match action {
        SiteAction::Control(proto::SiteMessage { kind: Some(site_message::Kind::Offer(offer)) }) => {
            Some((offer.ledgers.len() as u64, offer.settled.as_ref()?.count))
        }
        _ => None,
    });
    assert_eq!(offered, Some((1, 1)));
    assert_eq!(footage(&actions, &open).len(), 3);
    session.ledger_opened(summary(&later));
    assert!(session.poll_output().is_some());
    assert_eq!(session.unacked(), 6);
}

#[test]
fn a_partner_sends_all_entries_and_only_the_footage_that_is_wanted_and_may_leave() {
    let [copy, secret] = ["a/main", "safe/main"].map(|name| ledger(OriginKind::Partner, name));
    let standby = ledger(OriginKind::Recorder, "a/main");
    let never = StreamPolicy { replicate: ReplicationMode::Never, ..StreamPolicy::default() };
    let policies = StreamPolicies::from_iter([(secret.stream.clone(), never)]).to_proto();
    let hello = proto::Hello { purpose: proto::Purpose::Host.into(), policies, ..Default::default() };
    let ledgers = [&copy, &secret, &standby].map(summary).into();
    let mut session = SiteSession::new(hello, ledgers, SiteSessionLimits::default());
    let actions = connect(&mut session);
    for ledger in [&copy, &secret] {
        assert!(actions.contains(&SiteAction::Entries { ledger: ledger.clone(), seqs: 0..3 }));
        assert!(footage(&actions, ledger).is_empty());
    }
    assert_eq!(footage(&actions, &standby), [0, 1, 2]);
    for (ledger, sent) in [(&copy, vec![1]), (&secret, vec![])] {
        let want = proto::Want { ledger: Some(ledger.to_proto()), seqs: RangeSet::from(1..2).to_proto() };
        assert_eq!(footage(&tell(&mut session, hub_message::Kind::Want(want)), ledger), sent);
        assert_eq!(session.awaited().of(ledger).values().collect::<Vec<_>>(), sent);
    }
}
