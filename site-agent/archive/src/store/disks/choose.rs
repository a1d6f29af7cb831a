//! Selects the disk for a group of segments. Pure.
//!
//! This is weighted rendezvous hashing: each disk gets a number calculated from the key, and the highest
//! one wins. A disk with twice as much free space wins twice as often. Nothing has to be stored, the same
//! key stays on the same disk as long as free space changes little, and if a disk fails, its share is
//! spread over the others.

use super::DiskNumber;

/// Selects a disk for `key`. `rooms` is the free space on each disk.
pub(super) fn choose(key: &[u8], rooms: &[(DiskNumber, u64)]) -> Option<DiskNumber> {
    let drawn = rooms.iter().map(|(number, room)| (draw(key, *number, *room), *number));
    drawn.max_by(|a, b| a.0.total_cmp(&b.0)).map(|(_, number)| number)
}

/// A value up to 0. The more space there is, the closer to 0 it tends to be.
fn draw(key: &[u8], number: DiskNumber, room: u64) -> f64 {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&number.to_be_bytes()).update(key);
    let mut bytes = [0; 8];
    hasher.finalize_xof().fill(&mut bytes);
    // 53 bits, the precision of a float. Never 0.
    let part = ((u64::from_be_bytes(bytes) >> 11) as f64 + 0.5) / (1u64 << 53) as f64;
    part.ln() / room.max(1) as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shares(rooms: &[(DiskNumber, u64)]) -> Vec<usize> {
        let chosen = |disk| (0..3000u32).filter(move |n| choose(&n.to_be_bytes(), rooms) == Some(disk));
        rooms.iter().map(|(disk, _)| chosen(*disk).count()).collect()
    }

    #[test]
    fn disks_are_chosen_by_free_space_and_offline_ones_skipped() {
        let shares_of = shares(&[(0, 1 << 30), (1, 2 << 30)]);
        assert!((900..1100).contains(&shares_of[0]) && shares_of[0] + shares_of[1] == 3000, "{shares_of:?}");
        let three = [(0, 1 << 30), (1, 1 << 30), (2, 1 << 30)];
        let moved = |n: &u32| {
            let before = choose(&n.to_be_bytes(), &three);
            before != Some(2) && choose(&n.to_be_bytes(), &three[..2]) != before
        };
        assert_eq!((0..3000).filter(moved).count(), 0, "only what was the third's moves");
        assert_eq!(choose(b"", &[]), None);
    }
}
