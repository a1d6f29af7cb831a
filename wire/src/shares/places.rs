//! Counts what callers have at the moment.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;

use super::limit::{Refusal, SharedLimit};

/// Clones share the limit.
#[derive(Clone, Debug)]
pub struct Places {
    limit: SharedLimit,
    taken: Arc<Mutex<Taken>>,
}

#[derive(Debug, Default)]
struct Taken {
    /// The numbers of the places. Only callers who have one are listed.
    by_caller: BTreeMap<String, BTreeSet<u64>>,
    last: u64,
}

/// Given back when it is dropped.
#[derive(Debug)]
pub struct Place {
    taken: Arc<Mutex<Taken>>,
    caller: String,
    number: u64,
}

impl Places {
    pub fn new(limit: SharedLimit) -> Self {
        Self { limit, taken: Arc::default() }
    }

    pub fn take(&self, caller: &str) -> Result<Place, Refusal> {
        let mut taken = self.taken.lock();
        self.admit(&taken, caller).map(|()| self.add(&mut taken, caller))
    }

    /// For so few places that none can be kept free. If there is no room, the caller who has most loses his newest, provided
    /// that he then still has as many as this one. Holders have to watch [`Place::is_recalled`].
    pub fn take_or_recall(&self, caller: &str) -> Result<Place, Refusal> {
        let mut taken = self.taken.lock();
        if let Err(refusal) = self.admit(&taken, caller) {
            let own = taken.by_caller.get(caller).map_or(0, BTreeSet::len);
            let most = taken.by_caller.values_mut().max_by_key(|numbers| numbers.len());
            most.filter(|numbers| numbers.len() >= own + 2).and_then(BTreeSet::pop_last).ok_or(refusal)?;
        }
        Ok(self.add(&mut taken, caller))
    }

    fn admit(&self, taken: &Taken, caller: &str) -> Result<(), Refusal> {
        let used = taken.by_caller.iter().map(|(owner, numbers)| (owner, numbers.len() as u64));
        self.limit.admit(caller, 1, used)
    }

    fn add(&self, taken: &mut Taken, caller: &str) -> Place {
        taken.last += 1;
        taken.by_caller.entry(caller.to_owned()).or_default().insert(taken.last);
        Place { taken: self.taken.clone(), caller: caller.to_owned(), number: taken.last }
    }
}

impl Place {
    /// Whether another caller has it now.
    pub fn is_recalled(&self) -> bool {
        !self.taken.lock().by_caller.get(&self.caller).is_some_and(|numbers| numbers.contains(&self.number))
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let by_caller = &mut self.taken.lock().by_caller;
        let Some(numbers) = by_caller.get_mut(&self.caller) else { return };
        numbers.remove(&self.number);
        if numbers.is_empty() {
            by_caller.remove(&self.caller);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_caller_leaves_places_for_others_and_gets_his_own_back() {
        let places = Places::new(SharedLimit::new("streams", 20));
        let fill = |caller| Vec::from_iter(std::iter::from_fn(|| places.take(caller).ok()));
        let (first, second) = (fill("a"), fill("b"));
        assert_eq!([first.len(), second.len(), fill("c").len()], [18, 2, 0]);
        drop((first, second));
        assert_eq!(fill("a").len(), 18);
        assert!(places.taken.lock().by_caller.is_empty());
    }

    #[test]
    fn scarce_places_are_recalled_until_callers_have_as_many() {
        let places = Places::new(SharedLimit::new("conversions", 5));
        let fill = |caller| Vec::from_iter(std::iter::from_fn(|| places.take_or_recall(caller).ok()));
        let (mut wall, guard) = (fill("wall"), fill("guard"));
        assert_eq!(Vec::from_iter(wall.iter().map(Place::is_recalled)), [false, false, false, true, true]);
        wall.truncate(3);
        assert_eq!([guard.len(), fill("wall").len(), fill("guard").len()], [2, 0, 0]);
    }
}
