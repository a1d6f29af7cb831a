//! The spans that are drawn on a coverage bar.

use std::collections::BTreeMap;
use std::time::Duration;

use api::footage::{BarSpan, BarState};
use parking_lot::Mutex;
use wire::{SiteId, UnixMicros};

/// The strips by site.
#[derive(Default)]
pub(crate) struct Strips(pub(crate) Mutex<BTreeMap<SiteId, Vec<BarSpan>>>);

impl Strips {
    pub(crate) fn of(&self, site: &SiteId) -> Option<Vec<BarSpan>> {
        self.0.lock().get(site).cloned()
    }
}

/// The worst state of each time.
pub(crate) fn worst(spans: Vec<BarSpan>) -> Vec<BarSpan> {
    overlay(&[spans])
}

/// The worst state of several cameras at each time. A time counts as expired or not scheduled only if it does for all of them,
/// so that a camera that was added or removed doesn't hide what the others recorded.
pub(crate) fn overlay(bars: &[Vec<BarSpan>]) -> Vec<BarSpan> {
    const OFF: [BarState; 2] = [BarState::Expired, BarState::NotScheduled];
    let edges =
        bars.iter().flatten().flat_map(|span| [(span.from_us, span.state, 1), (span.to_us, span.state, -1)]);
    let mut edges: Vec<(UnixMicros, BarState, i64)> = edges.collect();
    edges.sort_unstable();
    let mut open: BTreeMap<BarState, i64> = BTreeMap::new();
    let mut result: Vec<BarSpan> = Vec::new();
    for (&(from_us, changed, change), &(to_us, ..)) in edges.iter().zip(edges.iter().skip(1)) {
        *open.entry(changed).or_default() += change;
        let off: i64 = OFF.iter().filter_map(|state| open.get(state)).sum();
        let all_off = usize::try_from(off).is_ok_and(|off| off >= bars.len());
        let worst = open.iter().rfind(|(state, count)| **count > 0 && (all_off || !OFF.contains(state)));
        let Some((&state, _)) = worst.filter(|_| from_us < to_us) else { continue };
        match result.last_mut() {
            Some(last) if last.state == state && last.to_us == from_us => last.to_us = to_us,
            _ => result.push(BarSpan { from_us, to_us, state }),
        }
    }
    result
}

/// Joins spans that a picture can't tell apart. What is between them takes the worse state. A span that is long enough
/// to be seen keeps its state.
pub(crate) fn join(spans: Vec<BarSpan>, resolution: Duration) -> Vec<BarSpan> {
    let mut joined: Vec<BarSpan> = Vec::new();
    for span in spans {
        let is_short = |span: &BarSpan| span.to_us.since(span.from_us) < resolution;
        match joined.last_mut() {
            Some(last)
                if span.from_us.since(last.to_us) < resolution
                    && (last.state == span.state || (is_short(last) && is_short(&span))) =>
            {
                (last.to_us, last.state) = (span.to_us, last.state.max(span.state));
            }
            _ => joined.push(span),
        }
    }
    joined
}

#[cfg(test)]
mod tests {
    use super::*;

    fn span(from: i64, to: i64, state: BarState) -> BarSpan {
        BarSpan { from_us: UnixMicros(from * 1_000_000), to_us: UnixMicros(to * 1_000_000), state }
    }

    #[test]
    fn a_camera_that_was_added_or_removed_does_not_blank_the_others() {
        let old = vec![span(0, 2, BarState::NotScheduled), span(4, 6, BarState::Standby)];
        let added = vec![span(0, 20, BarState::NotScheduled)];
        let removed = vec![span(0, 3, BarState::Expired), span(10, 24, BarState::NotScheduled)];
        assert_eq!(overlay(&[old.clone(), added, removed]), old);
    }

    #[test]
    fn the_worst_state_of_each_time_is_shown() {
        let spans = vec![
            span(0, 10, BarState::Standby),
            span(4, 6, BarState::Missing),
            span(8, 12, BarState::Standby),
        ];
        let expected =
            [span(0, 4, BarState::Standby), span(4, 6, BarState::Missing), span(6, 12, BarState::Standby)];
        assert_eq!(worst(spans), expected);
    }

    #[test]
    fn a_short_gap_does_not_turn_hours_on_standby_into_missing_footage() {
        let failover = vec![span(0, 2, BarState::Missing), span(2, 7200, BarState::Standby)];
        assert_eq!(join(failover.clone(), Duration::from_secs(60)), failover);
    }

    #[test]
    fn many_short_gaps_become_few_but_none_disappears() {
        let gaps = (0..100).map(|second| BarSpan {
            to_us: UnixMicros(second * 1_000_000 + 1000),
            ..span(second, second, BarState::Missing)
        });
        assert_eq!(join(gaps.collect(), Duration::from_secs(10)).len(), 1);
        let far = vec![span(0, 1, BarState::Missing), span(100, 101, BarState::Missing)];
        assert_eq!(join(far.clone(), Duration::from_secs(10)), far);
    }
}
