//! A stream of which only every other segment has been sent, for months.

use bytes::Bytes;
use prost::Message;

use super::vault_model::{VaultLedger, VaultModel};
use crate::chain::ChainHead;
use crate::frame::CONTROL_BYTES_MAX;
use crate::proto::{self, hub_message, site_message};
use crate::session::hub::{HubAction, HubSession, Peer, ledgers_in_offer};
use crate::session::site::{LedgerSummary, OwnHead, SiteAction, SiteSession, SiteSessionLimits};
use crate::{LedgerId, OriginId, RangeSet, Seq, UnixMicros, VaultId};

/// Every fourth of these entries makes a set that is too large for one message.
const ENTRIES: u64 = 1_800_000;

fn every_fourth(first: u64, end: u64) -> RangeSet {
    (first..end).step_by(4).map(|seq| seq..seq + 1).collect()
}

#[test]
fn a_ledger_with_more_holes_than_fit_into_a_message_is_compared_exactly() {
    let ledger = LedgerId { origin: OriginId([7; 16]), stream: "till-1/main".parse().unwrap() };
    let durable = every_fourth(0, ENTRIES);
    let gone = every_fourth(1, 1000);
    let received = every_fourth(2, ENTRIES / 8);
    assert!(proto::Ack { seqs: durable.to_proto(), ..Default::default() }.encoded_len() > CONTROL_BYTES_MAX);
    let mut vault = VaultModel::default();
    let held = durable.union(&received);
    let known = VaultLedger { held, gone: gone.clone(), received: received.clone(), ..Default::default() };
    vault.ledgers.insert(ledger.clone(), known);
    let summary = LedgerSummary {
        head: ChainHead::genesis(&ledger),
        ledger,
        next: Seq(ENTRIES),
        ended: false,
        gone: durable.clone(),
        acked: RangeSet::new(),
        opened: UnixMicros(1),
    };
    let mut site = SiteSession::new(proto::Hello::default(), vec![summary], SiteSessionLimits::default());
    let mut hub = HubSession::new(VaultId([1; 16]), 0, Peer::Site);
    let welcome = proto::Welcome { vault: Bytes::from_static(&[1; 16]), ..Default::default() };
    let welcome = proto::HubMessage { kind: Some(hub_message::Kind::Welcome(welcome)) };
    site.handle_message(welcome, &|_, _| OwnHead::Pruned).unwrap();
    while let Some(SiteAction::Control(message)) = site.poll_output() {
        assert!(message.encoded_len() <= CONTROL_BYTES_MAX);
        if let Some(site_message::Kind::Offer(offer)) = message.kind {
            hub.handle_offer((&vault, &vault), ledgers_in_offer(&offer).unwrap(), Vec::new(), &offer)
                .unwrap();
        }
    }
    while let Some(HubAction::Control(message)) = hub.poll_output() {
        assert!(message.encoded_len() <= CONTROL_BYTES_MAX);
        assert!(!site.is_running(), "it would send what the hub has");
        site.handle_message(message, &|_, _| OwnHead::Pruned).unwrap();
    }
    assert!(site.is_running());
    let view = site.ledgers.values().next().unwrap();
    assert!(view.acked == durable.union(&gone) && view.received == received);
}
