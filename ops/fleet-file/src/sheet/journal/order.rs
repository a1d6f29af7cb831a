//! Places the rows of the hour that comes twice when clocks go back, by the order in which a journal has them.

use jiff::{SignedDuration, Timestamp};

/// Only the rows this near to that hour have to be in order.
const NEAR: SignedDuration = SignedDuration::from_hours(12);

/// The first and the second moment that a row's time may mean. They are the same for most rows.
pub(super) type Meanings = [Timestamp; 2];

/// Returns the moment of each row, or `None` if the order leaves it open. The rows may begin with the oldest or the newest.
pub(super) fn settle(rows: &[Meanings]) -> Vec<Option<Timestamp>> {
    let mut settled: Vec<_> =
        rows.iter().map(|[first, second]| (first == second).then_some(*first)).collect();
    let Some([hour, _]) = rows.iter().find(|[first, second]| first != second) else { return settled };
    let near: Vec<_> =
        (0..rows.len()).filter(|at| rows[*at][0].duration_since(*hour).abs() <= NEAR).collect();
    let forwards: Vec<_> = near.iter().map(|at| rows[*at]).collect();
    let backwards: Vec<_> = forwards.iter().rev().copied().collect();
    let reversed = |moments: Vec<Timestamp>| moments.into_iter().rev().collect::<Vec<_>>();
    // Every reading in which the rows are in order lies between two of these.
    let extremes = [
        in_order(&forwards, Timestamp::le),
        in_order(&forwards, Timestamp::ge),
        in_order(&backwards, Timestamp::le).map(reversed),
        in_order(&backwards, Timestamp::ge).map(reversed),
    ];
    for (place, at) in near.into_iter().enumerate() {
        let mut moments = extremes.iter().flatten().map(|reading| reading[place]);
        let agreed = moments.next().filter(|first| moments.all(|other| other == *first));
        settled[at] = settled[at].or(agreed);
    }
    settled
}

/// Gives each row the nearest of its moments that keeps the order, which `precedes` defines. `None` if there is no such one.
fn in_order(rows: &[Meanings], precedes: fn(&Timestamp, &Timestamp) -> bool) -> Option<Vec<Timestamp>> {
    let mut moments: Vec<Timestamp> = Vec::new();
    for &[first, second] in rows {
        let nearest_first = if precedes(&first, &second) { [first, second] } else { [second, first] };
        let fits = |moment: &Timestamp| moments.last().is_none_or(|last| precedes(last, moment));
        let moment = nearest_first.into_iter().find(fits)?;
        moments.push(moment);
    }
    Some(moments)
}
