//! Makes a failing history shorter. Pure.

use super::plan::History;

/// Leaves out ever smaller runs of steps, and keeps what still `fails`. Asks that at most `runs` times.
pub(super) fn shrink(mut history: History, mut runs: usize, fails: impl Fn(&History) -> bool) -> History {
    let mut size = history.steps.len().div_ceil(2);
    while size > 0 {
        let mut from = 0;
        while from < history.steps.len() && runs > 0 {
            let mut shorter = history.clone();
            shorter.steps.drain(from..(from + size).min(history.steps.len()));
            runs -= 1;
            if fails(&shorter) {
                history = shorter;
            } else {
                from += size;
            }
        }
        size /= 2;
    }
    history
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_steps_that_matter_stay() {
        let history = History::random(1, 180);
        let needed = vec![history.steps[3].clone(), history.steps[11].clone()];
        let fails = |history: &History| needed.iter().all(|step| history.steps.contains(step));
        assert_eq!(shrink(history.clone(), 100, fails).steps, needed);
        assert_eq!(shrink(history.clone(), 0, fails), history);
    }
}
