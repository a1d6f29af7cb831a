//! Invariant 5: once faults have healed, each side holds every seq or knows why it is gone, and knows the other side's
//! state.
//!
//! This is a liveness property, so it is checked only at the end of a run. It is the only check that catches a
//! miscomputed range of wanted entries, because neither side requests data that both believe to be replicated.

use wire::session::hub::VaultView;
use wire::{RangeSet, SegmentNumber, StreamPolicies};

use crate::state::archive::Row;
use crate::state::place::Place;
use crate::state::vault::Vault;

/// Compares a place with its vault and returns the first difference.
pub fn equal(place: &Place, vault: &Vault, policies: &StreamPolicies) -> Result<(), String> {
    for (id, row) in &place.archive.rows {
        let next = row.entries.len();
        let known = vault.store.rows.get(id);
        let theirs = known.map_or(0, |row| row.entries.len());
        if theirs < next {
            return Err(format!("{id} has {next} entries, the vault has {theirs}"));
        }
        // The vault may be ahead if the writer was restored from a snapshot.
        let withheld = policies.replicate(&id.stream).stays_at_site();
        let stays = if withheld { segments(row) } else { RangeSet::new() };
        let all = RangeSet::from(0..next as u64).difference(&stays);
        let wanted = all.difference(&known.map(|row| row.held.clone()).unwrap_or_default());
        if !wanted.is_empty() {
            return Err(format!("{id}: the vault does not hold {wanted:?} of {next}"));
        }
        if theirs == next && vault.store.ledger(id).1 != row.heads[next] {
            return Err(format!("{id}: the heads differ after {next} entries"));
        }
        let held = known.map(|row| row.held.clone()).unwrap_or_default();
        if stays.difference(&held) != stays {
            return Err(format!("{id}: the vault holds some of {stays:?}, which must stay at the site"));
        }
        // Ended ledgers of a withheld stream are no longer reported, so no ack is expected.
        if !withheld && !all.difference(&row.acked).is_empty() {
            return Err(format!(
                "{id}: the site does not know that {:?} is held",
                all.difference(&row.acked)
            ));
        }
        for number in row.numbers.keys().filter(|_| !withheld) {
            if !same_file(place, vault, id, row.known, *number) {
                return Err(format!("{id}: segment {number} differs"));
            }
        }
    }
    let unacked =
        place.run.as_ref().and_then(|run| run.uplink.as_ref()).map(|uplink| uplink.session.unacked());
    match unacked {
        None => Err("its uplink is not connected".to_owned()),
        Some(0) => Ok(()),
        Some(count) => Err(format!("its session counts {count} entries as unacked")),
    }
}

/// The seqs of the segment entries.
fn segments(row: &Row) -> RangeSet {
    row.numbers.values().map(|seq| seq.0..seq.0 + 1).collect()
}

fn same_file(place: &Place, vault: &Vault, id: &wire::LedgerId, known: u32, number: SegmentNumber) -> bool {
    let ours = place.archive.parts(known, number);
    ours.is_some() && ours == vault.file(id, number)
}
